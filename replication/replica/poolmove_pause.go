package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file pauses a pool move when the process stops in order, and lets the next process resume it (DESIGN.md, "A move
// across a restart").

const (
	// extPaused is the suffix of a copy that nothing has changed since its move was paused.
	extPaused = ".paused"
	// pausedMoveLife is how long an open pool keeps what a paused move has left, if no leader resumes the move.
	pausedMoveLife = 30 * time.Minute
)

// errMovePaused ends a move whose copies are to be kept.
var errMovePaused = fmt.Errorf("the node stops: %w", errMoveEnded)

// pausedMove is what a replica knows about its paused copy in another pool. Whoever takes it out of replica.paused owns
// it.
type pausedMove struct {
	moveRecord
	failures uint64    // how many flushes had failed on the replica's disk when the tracking began
	expires  time.Time // see pausedMoveLife
}

func pausedCopyName(v ids.Volume, number uint64) string {
	return fmt.Sprintf("%s.%d%s", v, number, extPaused)
}

// pauseMove pauses the move out of a pool whose sessions have ended, and waits for that. The move record follows when
// the pool is closed.
func (p *pool) pauseMove() {
	if m := p.moving.Load(); m != nil && m.from == p && p.mayRecordGrains != nil && p.mayRecordGrains() {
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
	number := rand.Uint64() >> 2 // the freer may count on from it
	dir := filepath.Join(parent, pausedCopyName(s.r.volume(), number))
	if err := to.rename(s.dir, dir); err != nil {
		return err
	}
	s.dir = dir
	if err := to.syncDir(parent); err != nil {
		return err
	}
	s.r.paused.Store(&pausedMove{moveRecord: moveRecord{number: number, files: files, changes: s.changes},
		failures: s.m.failures[0], expires: time.Now().Add(pausedMoveLife)})
	return nil
}

// flushFiles makes some files of a directory durable, and all its names.
func flushFiles(d disk, dir string, files map[string]copyProgress) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := d.open(filepath.Join(dir, name), int(grainOfFile(name)))
		if err != nil {
			return err
		}
		if err := errors.Join(f.flush(), f.close()); err != nil {
			return err
		}
	}
	return d.syncDir(dir)
}

// resume makes the replica's paused copy the directory of s. It returns false if the new pool has no such copy, or if a
// change of the replica may not have been noted. After an error the caller discards s.
func (s *stagedReplica) resume() (isResumed bool, err error) {
	m, paused := s.m, s.r.paused.Swap(nil)
	if paused == nil {
		return false, nil
	}
	name := pausedCopyName(s.r.volume(), paused.number)
	if paused.failures != m.failures[0] || !m.to.takePausedCopy(name) {
		s.r.tracker.CompareAndSwap(paused.changes, nil)
		return false, nil
	}
	s.changes = paused.changes
	s.changes.writeDelay.Store(&m.writeDelay)
	s.dir = filepath.Join(filepath.Dir(s.dir), name)
	dir, err := unpauseCopy(m.to.disk, s.dir)
	if err != nil {
		return false, err
	}
	s.dir = dir
	names, err := m.to.disk.list(s.dir)
	if err != nil {
		return false, err
	}
	for _, name := range names {
		progress, isKept := paused.files[name]
		s.files[name] = &stagedFile{s: s, name: name, progress: progress}
		if !isKept {
			s.changes.replaced(name)
		}
		m.mu.Lock()
		m.state.Done += progress.Done
		m.mu.Unlock()
	}
	return true, nil
}

// unpauseCopy durably gives a paused copy the name of a deleted replica, and returns that path. This precedes every
// change of the copy, also its removal, which may be interrupted. It may be repeated.
func unpauseCopy(d disk, dir string) (string, error) {
	gone := strings.TrimSuffix(dir, extPaused) + extGone
	if err := d.rename(dir, gone); err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	return gone, d.syncDir(filepath.Dir(dir))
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
		size, free, err := p.disk.usage(p.path)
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
		r.tracker.CompareAndSwap(paused.changes, nil)
	}
}
