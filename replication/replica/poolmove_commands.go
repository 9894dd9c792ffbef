package replica

import (
	"context"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// submitMove carries out a command about a move between two pools. Only SealMove waits for a disk. The command counts
// as in progress in both pools, so the next leader uses neither pool before the command has ended.
func (s *Session) submitMove(c *peer.Call) {
	from, to, err := s.enterMove(c)
	if err != nil {
		c.Err = err
		c.Done(c)
		return
	}
	answer := func(err error) {
		s.commandEnded(to)
		if cause := s.commandEnded(from); cause != nil {
			err = cause
		}
		c.Err = err
		c.Done(c)
	}
	switch c.Kind {
	case peer.BeginMove:
		answer(s.node.beginMove(from, to, c.Move.Volumes))
	case peer.ReadMove:
		answer(s.node.readMove(from, c))
	case peer.Supersede:
		answer(s.supersede(from, to, c.Move.Volumes))
	default:
		go func() { // the session counts this as a command in progress, so Store.Close waits for it
			err := errMoveEnded
			if m := from.moving.Load(); m != nil && m.from == from && m.to == to {
				left, right := from.queue.BeginWait(), to.queue.BeginWait()
				err = m.seal(s.ctx, c.Move.Volumes)
				left()
				right()
			}
			answer(err)
		}()
	}
}

// enterMove finds the two pools of a command, and counts it as in progress in both. For ReadMove, both results are the
// old pool.
func (s *Session) enterMove(c *peer.Call) (from, to *pool, err error) {
	if c.Move == nil || c.Generation != 0 || c.Kind != peer.ReadMove && c.Move.From == c.Move.To {
		return nil, nil, fmt.Errorf("only the leader moves replicas, between two pools: %w", peer.ErrInvalid)
	}
	for _, p := range s.node.poolList() {
		if p.id == c.Move.From {
			from = p
		}
		if p.id == c.Move.To {
			to = p
		}
	}
	if c.Kind == peer.ReadMove {
		to = from
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.cause != nil:
		return nil, nil, s.cause
	case from == nil || to == nil || !s.admitted[from.id] || !s.admitted[to.id]:
		return nil, nil, fmt.Errorf("a pool of the move is absent, or not fenced: %w", peer.ErrNoReplica)
	}
	s.running[from.id]++
	s.running[to.id]++
	s.count += 2
	return from, to, nil
}

// beginMove executes peer.BeginMove: it starts to copy the volumes' replicas to the other pool, or renews the lease of
// the move that does so already. It stops any other move of the two pools. With no volumes, it only stops moves.
func (n *Store) beginMove(from, to *pool, volumes []ids.Volume) error {
	n.mu.Lock() // only whoever holds it changes pool.moving
	defer n.mu.Unlock()
	if m := from.moving.Load(); m != nil && m.from == from && m.to == to && len(volumes) > 0 &&
		!m.dropped.Load() { // a move that has failed stays, so that ReadMove tells why
		m.renewLease(volumes)
		return nil
	}
	isFree := true
	for _, p := range []*pool{from, to} {
		if m := p.moving.Load(); m != nil {
			m.drop()
			if n.cfg.free && !m.hasEnded() {
				m.end()
			}
			if isFree = isFree && m.hasEnded(); m.hasEnded() {
				p.moving.Store(nil)
			}
		}
	}
	if len(volumes) == 0 {
		from.dropPausedMoves()
		to.dropPausedMoves()
		return nil
	}
	if !isFree {
		return fmt.Errorf("another move is just ending: %w", peer.ErrBusy)
	}
	m := newPoolMove(n.cfg, from, to)
	m.renewLease(volumes)
	from.moving.Store(m)
	to.moving.Store(m)
	if !n.cfg.free {
		go m.run() // pool.close waits for it
	}
	return nil
}

// readMove answers peer.ReadMove with the progress of the move out of a pool, or with the error that has ended it.
func (n *Store) readMove(from *pool, c *peer.Call) error {
	m := from.moving.Load()
	if m == nil || m.from != from {
		return errMoveEnded
	}
	if n.cfg.free {
		m.runPass()
	}
	if err := context.Cause(m.ctx); err != nil {
		if err != errMoveEnded {
			n.cfg.Log.Warn("replicas cannot move to another pool", "from", from.path, "to", m.to.path, "err", err)
		}
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	c.MoveState = m.state
	c.MoveState.Total = max(m.state.Total, m.state.Done)
	return nil
}

// endMove stops the move in which the pool takes part, and waits until it has ended.
func (p *pool) endMove() {
	if m := p.moving.Load(); m != nil {
		m.drop()
		if p.freer.inline && !m.hasEnded() {
			m.end()
		}
		<-m.ended
	}
}

// supersede executes peer.Supersede. For volumes that have a replica in both pools, it makes later commands go to the
// replica in the pool named to, and ignore the other one.
func (s *Session) supersede(from, to *pool, volumes []ids.Volume) error {
	if slices.ContainsFunc(volumes, func(v ids.Volume) bool { return !to.find(v).isCurrent() }) {
		return fmt.Errorf("a replica that is to count is missing: %w", peer.ErrNoReplica)
	}
	for _, v := range volumes {
		r, stays := from.find(v), to.find(v)
		if r == nil || stays == nil {
			continue
		}
		r.superseded.Store(true)
		// After a restart the two replicas have different incarnations. If the session expects that of the superseded
		// replica, make it expect that of the replica that stays.
		old, now := r.describe().Incarnation, stays.describe().Incarnation
		s.mu.Lock()
		if s.incarnations[v] == old {
			s.incarnations[v] = now
		}
		s.mu.Unlock()
	}
	return nil
}

// isCurrent reports whether r is not nil, and has not been superseded by its copy in another pool (peer.Supersede).
func (r *replica) isCurrent() bool { return r != nil && !r.superseded.Load() }

// isSealed reports whether a pool move has finished (sealed) a copy of the replica, which may replace it. Nothing may
// change the replica then, because the copy would miss the change. Commands that arrive after the seal are refused
// anyway, because the node has two replicas of the volume. This check stops the commands that had arrived before.
func (r *replica) isSealed() bool {
	twin := r.sealedCopy.Load()
	return twin != nil && twin.isCurrent() && !twin.closed.Load()
}
