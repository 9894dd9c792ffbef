package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// sealTimeout is how long SealMove copies before it gives up, because hosts wait meanwhile.
const sealTimeout = 500 * time.Millisecond

// errNotReady is the response to a SealMove that has too much left to copy.
var errNotReady = fmt.Errorf("the copies lag behind: %w", peer.ErrBusy)

// stageVolumes sets m.dirs, the directories to copy. These are the replicas of the volumes. For a clone, the directory
// with its source is copied, too, if the new pool lacks that snapshot point. The error is an ErrBusy if a replica is
// missing for the moment. The caller holds passLock.
func (m *poolMove) stageVolumes(volumes []ids.Volume) error {
	counts, depth := map[*replica]bool{}, map[*replica]int{}
	var all []*replica
	for _, v := range volumes {
		r := m.from.find(v)
		switch {
		case r == nil || m.to.find(v) != nil:
			return fmt.Errorf("volume %s is not in the old pool alone: %w", v, peer.ErrBusy)
		case r.foreign != nil:
			return fmt.Errorf("the replica of volume %s: %w", v, r.foreign)
		}
		all, counts[r] = append(all, r), true
	}
	for _, r := range slices.Clone(all) {
		line, needed, err := m.ancestors(r, counts)
		if err != nil {
			return err
		}
		for i, x := range line {
			if _, has := depth[x]; !has && !counts[x] && i < needed {
				all = append(all, x)
			}
			if i < needed || counts[x] {
				depth[x] = len(line) - i
			}
		}
	}
	m.dirs = slices.DeleteFunc(m.dirs, func(s *stagedReplica) bool {
		_, stays := depth[s.r]
		if !stays {
			s.discard()
		}
		return !stays
	})
	for _, r := range all {
		if err := m.stage(r, counts[r], depth[r]); err != nil {
			return err
		}
	}
	slices.SortStableFunc(m.dirs, func(a, b *stagedReplica) int { return cmp.Compare(b.depth, a.depth) })
	return nil
}

// ancestors returns the chain of a clone in the old pool: r, then its parent (the replica that stores its source), then
// the parent's parent, and so on. Only the first `needed` of them have to be copied: the last of these has no source,
// or the new pool already has that source.
func (m *poolMove) ancestors(r *replica, counts map[*replica]bool) (line []*replica, needed int, err error) {
	for isNeeded := true; ; {
		if line = append(line, r); isNeeded {
			needed++
		}
		source, _ := r.cloneSource()
		if source.IsZero() {
			return line, needed, nil
		}
		_, lacks := m.to.findSource(source)
		r, err = m.from.findSource(source)
		switch isNeeded = isNeeded && (lacks != nil || counts[r]); {
		case err == nil && !slices.Contains(line, r):
		case !isNeeded:
			return line, needed, nil
		case errors.Is(err, peer.ErrNoReplica):
			return nil, 0, fmt.Errorf("%w: %v", peer.ErrBusy, err)
		default:
			return nil, 0, fmt.Errorf("%w: what a clone reads is not whole (%v)", ErrCorrupt, err)
		}
	}
}

// stage adds the directory of r to m.dirs, unless it is there already. The parameter counts says that the copy is to be
// its volume's replica, and not just a retained directory for clones.
func (m *poolMove) stage(r *replica, counts bool, depth int) error {
	i := slices.IndexFunc(m.dirs, func(s *stagedReplica) bool { return s.r == r })
	if i < 0 {
		s, err := newStagedReplica(m, r)
		if err != nil {
			return err
		}
		i, m.dirs = len(m.dirs), append(m.dirs, s)
		taken := s.allocatedBytes()
		m.mu.Lock()
		m.state.Total, m.state.Ready = m.state.Total+taken, false
		m.mu.Unlock()
	}
	m.dirs[i].isReplica, m.dirs[i].depth = counts, depth
	return nil
}

// seal executes peer.SealMove: it locks the replicas, copies their last changes, and turns the copies into replicas of
// the new pool. After an ErrBusy the move continues; after any other outcome it has ended.
func (m *poolMove) seal(ctx context.Context, volumes []ids.Volume) error {
	ctx, cancel := context.WithTimeoutCause(ctx, sealTimeout, errNotReady)
	defer cancel()
	select {
	case m.passLock <- struct{}{}:
		defer func() { <-m.passLock }()
	case <-ctx.Done():
		return errNotReady
	}
	if m.ctx.Err() != nil {
		return context.Cause(m.ctx)
	}
	m.sealing = true
	err := m.sealLocked(ctx, volumes)
	m.sealing = false
	switch {
	case err == nil:
		m.drop()
	case errors.Is(err, peer.ErrBusy) || errors.Is(err, context.Cause(ctx)):
		return errNotReady
	default:
		err = moveError(err)
		m.stop(err)
	}
	return err
}

// sealLocked makes the last pass while nothing can change the replicas, and renames the copies to their final names.
func (m *poolMove) sealLocked(ctx context.Context, volumes []ids.Volume) error {
	defer m.to.refreshSourceHolds() // after the locks are free
	m.from.provisionMu.Lock()
	defer m.from.provisionMu.Unlock()
	m.to.provisionMu.Lock()
	defer m.to.provisionMu.Unlock()
	if err := m.stageVolumes(volumes); err != nil {
		return err
	}
	var sources []peer.CloneSource
	for _, s := range m.dirs {
		if source, _ := s.r.cloneSource(); !source.IsZero() {
			sources = append(sources, source)
			// Ignore the error: the source may be one of the copies, and so not in the new pool yet. It is looked for
			// again after the copies are installed.
			_ = m.to.claimSource(source)
		}
	}
	for _, s := range m.dirs { // a clone's commands wait for its ancestors, so the clone is locked first
		defer s.r.lockExclusive()()
		s.r.snapshots.maintainer.end()
		if s.r.gone || s.r.brokenErr() != nil {
			return cmp.Or(s.r.brokenErr(), peer.ErrBusy)
		}
	}
	err := inParallel(m.atOnce, m.dirs, func(s *stagedReplica) error { return s.catchUp(ctx) })
	if err = cmp.Or(err, m.check()); err != nil {
		return err
	}
	if err := m.install(); err != nil {
		return err
	}
	for _, source := range sources {
		if _, err := m.to.findSource(source); err != nil {
			return fmt.Errorf("%w: the copy of what a clone reads (%v)", ErrCorrupt, err)
		}
	}
	return nil
}

// install turns the copies into replicas and retained directories. Every copy that was renamed to a replica's name is
// listed as a replica, also after an error, so that a leader sees it and deletes it.
func (m *poolMove) install() (err error) {
	p, parent := m.to, filepath.Join(m.to.path, dirReplicas)
	dirs := m.dirs
	m.dirs = nil
	for _, s := range dirs {
		s.close()
		name := filepath.Join(parent, s.r.volume().String())
		if !s.isReplica {
			name = p.freer.newDeletedName(name, extRetained)
		}
		if failed := p.disk.Rename(s.dir, name); failed != nil {
			err = failed
			p.freer.add(s.dir)
		}
		s.dir = name
	}
	synced := p.disk.SyncDir(parent)
	opened := inParallel(m.atOnce, dirs, func(s *stagedReplica) error { // it never fails, so that all are listed
		v := s.r.volume()
		if !s.isReplica {
			p.addRetained(p.openForClones(s.dir, v))
			return nil
		}
		twin := p.openCopy(s.dir, v, s.r.knownChecksums())
		twin.incarnation = s.r.incarnation // it has everything durably that the replica has answered
		s.r.sealedCopy.Store(twin)
		p.put(v, twin)
		p.verifier.wake()
		return nil
	})
	for _, s := range dirs {
		if s.isReplica {
			err = cmp.Or(err, s.r.sealedCopy.Load().foreign)
		}
	}
	return cmp.Or(err, synced, opened, m.check())
}
