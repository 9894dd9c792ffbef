package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// Open implements fencing. It fences the node for a new epoch: it ends the sessions of former leaders and of their
// servers, and records the epoch in each pool. It returns the session of the new leader (invariant 8). If the leader of
// the current epoch calls Open again, because its connection was lost, only the leader's former session ends.
func (n *Store) Open(ctx context.Context, e peer.Epoch) (peer.Session, error) {
	select {
	case n.fence <- struct{}{}:
		defer func() { <-n.fence }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	n.mu.Lock()
	switch {
	case n.closed:
		n.mu.Unlock()
		return nil, ErrClosed
	case e < n.accepted || e == 0:
		defer n.mu.Unlock()
		return nil, &peer.EpochError{Accepted: n.accepted}
	}
	highest := n.accepted
	if e > n.accepted {
		n.endAll(&peer.EpochError{Accepted: e})
	} else {
		n.endLeader()
	}
	// From here on no command of a former leader begins.
	n.accepted = e
	if n.generations == nil {
		n.generations = newGenerationTable()
	}
	s := newSession(n, e)
	n.mu.Unlock()
	for _, p := range n.poolList() {
		p.resetFreeAtResync()
	}
	if err := n.fencePools(ctx, s); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed || n.accepted > e {
		return nil, &peer.EpochError{Accepted: n.accepted}
	}
	s.report.Highest = highest
	n.sessions = append(n.sessions, s)
	return s, nil
}

// fencePools records the session's epoch in each pool that lacks it, and waits briefly for the commands of ended
// sessions. It lets the session use the pools that are not busy, and updates the session's fence report. The caller
// holds the fence lock.
func (n *Store) fencePools(ctx context.Context, s *Session) error {
	n.mu.Lock()
	pools := slices.Clone(n.pools)
	n.mu.Unlock()
	for _, p := range pools {
		p.metadata.fenced.Store(uint64(s.epoch))
	}
	written := n.cfg.Writes()
	recorded := n.recordEpoch(ctx, s, pools, written)
	if err := n.writeNodeRecord(s.epoch, recorded, written); err != nil {
		return err
	}
	busy := n.drain(ctx)
	for p := range n.reopenBroken(ctx, pools, busy) {
		busy[p] = busy[p] || !s.admits(p) // a pool that the session may use already is not called busy for this
	}
	f := peer.FenceReport{Highest: s.report.Highest}
	for _, p := range pools {
		st, known := s.pools[p.id]
		if !known {
			continue // the pool could not record the epoch, so it counts as absent
		}
		fp := peer.FencedPool{Pool: p.id, Accepted: st.before, Reverted: st.reverted, Busy: !st.recorded || busy[p.id]}
		fp.Progressing = fp.Busy && p.queue.IsProgressing(s.began)
		if k := len(st.before); k > 0 {
			fp.Previous = st.before[k-1].Hi
		}
		if !fp.Busy {
			for _, r := range p.all() {
				fp.Replicas = append(fp.Replicas, r.describe())
			}
			s.admit(p, fp.Replicas)
			s.generations.allow(p.id)
		}
		f.Pools = append(f.Pools, fp)
	}
	s.setReport(f)
	return nil
}

// reopenBroken reopens the replicas whose disk has failed a flush. It does so in all pools in parallel, except in busy
// ones. A disk that has failed a flush may hang next, so it waits at most recordWait, and returns the pools that have
// not finished by then.
func (n *Store) reopenBroken(ctx context.Context, pools []*pool, busy map[ids.Pool]bool) map[ids.Pool]bool {
	under := map[ids.Pool]<-chan struct{}{}
	for _, p := range pools {
		if busy[p.id] {
			continue
		}
		if over := p.startReopen(n.logReopened); over != nil {
			under[p.id] = over
		}
	}
	left := map[ids.Pool]bool{}
	if len(under) == 0 {
		return left
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(n.cfg.recordWait, recordWait))
	defer cancel()
	for p, over := range under {
		select {
		case <-over:
			continue
		default:
		}
		select {
		case <-over:
		case <-ctx.Done():
			left[p] = true
		}
	}
	return left
}

// logReopened logs that a replica was reopened because its disk had failed a flush.
func (n *Store) logReopened() {
	n.cfg.Log.Warn("a replica was reopened after its disk had failed to write")
}

// recordEpoch records the epoch in all pools in parallel, and returns the pools that have recorded it. If a pool's disk
// takes too long, its write continues in the background, and the next call of recordEpoch collects the result. The
// caller holds the fence lock.
func (n *Store) recordEpoch(ctx context.Context, s *Session, pools []*pool, w catalog.WriteCount) (have []ids.Pool) {
	for _, p := range pools {
		st := s.pools[p.id]
		if st.recorded || st.result != nil {
			continue
		}
		before, failed, ok := p.acceptedEpochs()
		switch {
		case failed != nil && !vfs.IsFull(failed):
			delete(s.pools, p.id)
			continue
		case !ok: // an earlier epoch is still being recorded: the pool is busy
		case n.nodeRecord.epoch == s.epoch && slices.Contains(n.nodeRecord.pools, p.id) && !peer.ContainsEpoch(before,
			s.epoch):
			// The pool had recorded this very epoch, and does not have it any more: its disk was reverted to an earlier
			// state. To record the epoch again would hide that.
			st.before, st.recorded, st.reverted = before, true, true
		default:
			result := make(chan error, 1)
			if before, ok := p.beginRecordEpoch(s.epoch, w, func(err error) { result <- err }); ok {
				st.before, st.result, st.loggedFull = before, result, failed != nil
			}
		}
		s.pools[p.id] = st
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(n.cfg.recordWait, recordWait))
	defer cancel()
	// A leader gives up on the fence after about recordWait. So if a pool's write of the epoch is only waiting in a
	// long disk queue, stop waiting after drainWait: the response then tells the leader in time that the disk is making
	// progress.
	defer time.AfterFunc(drainWait, func() {
		if slices.ContainsFunc(pools, func(p *pool) bool { return p.isRecording() && p.queue.IsProgressing(s.began) }) {
			cancel()
		}
	}).Stop()
	for _, p := range pools {
		st, known := s.pools[p.id]
		if !known || !st.recorded && st.result == nil {
			continue
		}
		if !st.recorded {
			ok, err := awaitResult(ctx, st.result)
			if !ok {
				continue
			}
			if err != nil {
				if !st.loggedFull {
					n.cfg.Log.Error("a pool could not record an epoch",
						"pool", p.path, "epoch", uint64(s.epoch), "err", err)
				}
				delete(s.pools, p.id)
				continue
			}
			st.recorded, st.result = true, nil
			s.pools[p.id] = st
		}
		have = append(have, p.id)
	}
	return have
}

// awaitResult returns the outcome of recording an epoch. ok is false if ctx ends before the outcome arrives. An outcome
// that is there already is returned even if ctx has ended, because the wait for other pools may have used up the shared
// timeout.
func awaitResult(ctx context.Context, from <-chan error) (ok bool, failed error) {
	select {
	case failed = <-from:
		return true, failed
	default:
	}
	select {
	case failed = <-from:
		return true, failed
	case <-ctx.Done():
		return false, nil
	}
}

// writeNodeRecord records the epoch on the catalog's disk, together with the pools that have recorded it.
func (n *Store) writeNodeRecord(e peer.Epoch, pools []ids.Pool, w catalog.WriteCount) error {
	if n.broken != nil {
		return n.broken
	}
	next := nodeRecord{count: n.record.Count + 1, epoch: e, pools: slices.Clone(pools), written: w}
	if n.nodeRecord.epoch == e {
		for _, p := range n.nodeRecord.pools {
			if !slices.Contains(next.pools, p) {
				next.pools = append(next.pools, p)
			}
		}
		if len(next.pools) == len(n.nodeRecord.pools) {
			return nil
		}
	}
	if len(next.pools) > maxNodePools {
		next.pools = next.pools[:maxNodePools]
	}
	if err := n.record.Write(next.encode()); err != nil {
		err = diskError("recording the epoch on the catalog's disk", err)
		if !errors.Is(err, peer.ErrNoSpace) {
			n.broken = err
		}
		return err
	}
	n.nodeRecord = next
	return nil
}

// sessionsToDrain returns the sessions that have ended and for whose commands the fence has to wait. It leaves out the
// sessions that serving nodes have opened under the current generationTable, because SetGeneration waits for their
// commands. The caller holds mu.
func (n *Store) sessionsToDrain() (out []*Session) {
	for _, s := range n.sessions {
		if s.Err() != nil && (!s.isServer() || s.generations != n.generations) {
			out = append(out, s)
		}
	}
	return out
}

// drain waits until the commands of sessions that have ended are done, but not longer than drainWait. It returns the
// pools in which commands are still in progress.
func (n *Store) drain(ctx context.Context) map[ids.Pool]bool {
	n.mu.Lock()
	sessions := n.sessionsToDrain()
	n.mu.Unlock()
	limit := time.NewTimer(drainWait)
	defer limit.Stop()
	busy := map[ids.Pool]bool{}
	over := false
	for _, s := range sessions {
		if !over {
			select {
			case <-s.idle:
			case <-limit.C:
				over = true
			case <-ctx.Done():
				over = true
			}
		}
		for _, p := range s.inProgress() {
			busy[p] = true
		}
	}
	n.mu.Lock()
	n.sessions = slices.DeleteFunc(n.sessions, func(s *Session) bool { return s.isDrained() })
	n.mu.Unlock()
	return busy
}
