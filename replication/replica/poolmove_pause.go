package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file pauses a pool move when the process stops in order, and lets the next process resume it (DESIGN.md, "A move
// across a restart").

const (
	// extPaused is the suffix of a copy that nothing has changed since its move was paused.
	extPaused = ".paused"
	// extMoving is the suffix of a copy that is being made, and may be resumed after a crash.
	extMoving = ".moving"
	// pausedMoveLife is how long an open pool keeps what a paused move has left, if no leader resumes the move.
	pausedMoveLife = 30 * time.Minute
)

// errMovePaused ends a move whose copies are to be kept.
var errMovePaused = fmt.Errorf("the node stops: %w", errMoveEnded)

// pausedMove is what a replica knows about its paused copy in another pool. Whoever takes it out of replica.paused owns
// it. After a crash the move record has no files.
type pausedMove struct {
	moveRecord
	changeMap *changeMap // the replica's; nil: it has none
	failures  uint64     // how many flushes had failed on the replica's disk when the tracking began
	expires   time.Time  // see pausedMoveLife
}

// endTracking stops noting the changes of the replica.
func (m *pausedMove) endTracking(r *replica) {
	r.tracker.CompareAndSwap(m.changes, nil)
	m.changeMap.abandon()
}

func keptCopyName(v ids.Volume, number uint64, ext string) string {
	return fmt.Sprintf("%s.%d%s", v, number, ext)
}

// newCopyNumber returns a random number for the name of a copy. The freer may count on from it.
func newCopyNumber() uint64 { return rand.Uint64() >> 2 }

// mayKeepMoves reports whether the upgrade is finished, so that moves may store their progress.
func (p *pool) mayKeepMoves() bool { return p.formats.mayRecordGrains() }

// pauseMove pauses the move out of a pool whose sessions have ended, and waits for that. The move record follows when
// the pool is closed.
func (p *pool) pauseMove() {
	if m := p.moving.Load(); m != nil && m.from == p && p.mayKeepMoves() {
		m.stop(errMovePaused)
		p.endMove()
	}
}

// pauseOrDiscard keeps the copy if its move was paused and has copied something, and otherwise gives it up.
func (s *stagedReplica) pauseOrDiscard() {
	files := map[string]copyProgress{}
	for name, f := range s.files {
		if f.isResumable() {
			files[name] = f.progress
		}
	}
	if !errors.Is(context.Cause(s.m.ctx), errMovePaused) || len(files) == 0 {
		s.discard()
	} else if err := s.pause(files); err != nil {
		s.m.from.log.Warn(cannotPause, "replica", s.r.dir, "err", err)
		s.discard()
	}
}

const cannotPause = "a move to another pool will begin again, because its progress cannot be stored"

// pause makes some files of the copy durable, and renames the copy so that the next process keeps it. The changes of
// the replica are still noted afterwards.
func (s *stagedReplica) pause(files map[string]copyProgress) error {
	to, parent := s.m.to.disk, filepath.Dir(s.dir)
	for _, f := range s.files {
		f.close()
	}
	if err := errors.Join(flushFiles(to, s.dir, files), s.m.check()); err != nil {
		return err
	}
	number := newCopyNumber()
	dir := filepath.Join(parent, keptCopyName(s.r.volume(), number, extPaused))
	if err := to.Rename(s.dir, dir); err != nil {
		return err
	}
	s.dir = dir
	if err := to.SyncDir(parent); err != nil {
		return err
	}
	s.r.paused.Store(&pausedMove{number: number, files: files, changes: s.changes,
		changeMap: s.originalMap, failures: s.m.failures[0], expires: time.Now().Add(pausedMoveLife)})
	return nil
}

// flushFiles makes some files of a directory durable, and all its names.
func flushFiles(d vfs.Disk, dir string, files map[string]copyProgress) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := flushFile(d, dir, name); err != nil {
			return err
		}
	}
	return d.SyncDir(dir)
}

func flushFile(d vfs.Disk, dir, name string) error {
	f, err := d.Open(filepath.Join(dir, name), int(grainOfFile(name)))
	if err != nil {
		return err
	}
	return errors.Join(f.Flush(), f.Close())
}

// takePausedCopy takes a name off the pool's list of paused copies, and reports whether it was there.
func (p *pool) takePausedCopy(name string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.pausedCopies, name)
	if i >= 0 {
		p.pausedCopies = slices.Delete(p.pausedCopies, i, i+1)
	}
	return i >= 0
}

// dropPausedMoves frees the pool's paused copies, and stops noting changes for copies in other pools. It does not wait
// for the disk.
func (p *pool) dropPausedMoves() {
	p.freePausedCopies()
	for _, r := range p.replicasAndRetained(ids.Volume{}) {
		r.dropPausedMove(r.paused.Load())
	}
}

// expirePausedMoves drops what has waited too long for a leader. Like a move, it leaves the last space to hosts.
func (p *pool) expirePausedMoves(now time.Time) {
	p.mu.Lock()
	hasCopies := len(p.pausedCopies) > 0
	p.mu.Unlock()
	if hasCopies {
		size, free, err := p.disk.Usage(p.path)
		if now.After(p.pausedCopiesExpire) || err == nil && poolspace.InHostReserve(size, free) {
			p.freePausedCopies()
		}
	}
	for _, r := range p.replicasAndRetained(ids.Volume{}) {
		if paused := r.paused.Load(); paused != nil && now.After(paused.expires) {
			r.dropPausedMove(paused)
		}
	}
}

func (p *pool) freePausedCopies() {
	p.mu.Lock()
	names := p.pausedCopies
	p.pausedCopies = nil
	p.mu.Unlock()
	for _, name := range names {
		p.freer.add(filepath.Join(p.path, dirReplicas, name))
	}
}

func (r *replica) dropPausedMove(paused *pausedMove) {
	if paused != nil && r.paused.CompareAndSwap(paused, nil) {
		paused.endTracking(r)
	}
}
