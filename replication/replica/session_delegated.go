package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// This file has the sessions of servers: nodes that serve volumes in the leader's place (DESIGN.md, "Generations").

// OpenServer opens a session for a serving node, to which the leader of epoch e has delegated volumes. The parameter
// server is that node's id. OpenServer ends the node's former session, and waits a short time for its commands.
//
// Unlike Open, it fences nothing and records no epoch. So the leader must have opened a session of epoch e since this
// process started; otherwise the error is a peer.ErrNotAnnounced. If this node has accepted a higher epoch, the error
// is a *peer.EpochError.
func (n *Store) OpenServer(ctx context.Context, server ids.Node, e peer.Epoch) (peer.Session, error) {
	s, err := n.newServer(server, e)
	if err != nil {
		return nil, err
	}
	defer s.release()
	s.withdrawFormerJobs()
	s.waitForFormer(ctx)
	s.setReport(s.serverReport())
	return s, nil
}

// newServer makes the session of a serving node, and ends that node's former sessions. The new session begins with a
// hold (Session.hold), so the caller has to call its method release.
func (n *Store) newServer(server ids.Node, e peer.Epoch) (*Session, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case n.closed:
		return nil, ErrClosed
	case e < n.accepted:
		return nil, &peer.EpochError{Accepted: n.accepted}
	case e > n.accepted || n.generations == nil:
		return nil, fmt.Errorf("epoch %d: %w", e, peer.ErrNotAnnounced)
	case server.IsZero():
		return nil, fmt.Errorf("a server without an id: %w", peer.ErrInvalid)
	}
	s := newSession(n, e)
	s.server, s.count = server, 1
	n.sessions = slices.DeleteFunc(n.sessions, (*Session).isDrained)
	for _, x := range n.sessions {
		if x.server != server {
			continue
		}
		if x.end(peer.ErrLost); !x.isDrained() {
			s.former = append(s.former, x)
		}
	}
	n.sessions = append(n.sessions, s)
	return s, nil
}

// isServer reports whether a server has opened the session, and not a leader.
func (s *Session) isServer() bool { return !s.server.IsZero() }

// admitByGeneration checks a command against the generation of its volume, and returns true if the caller may execute
// it. Otherwise it answers the command with an error. It executes SetGeneration itself, and returns false for it, too.
func (s *Session) admitByGeneration(c *peer.Call) bool {
	switch {
	case c.Kind == peer.SetGeneration && c.Generation != 0 && !s.isServer():
		s.setGeneration(c)
		return false
	case c.Kind == peer.SetGeneration, c.Generation == 0:
		c.Err = fmt.Errorf("command %d with the generation %d: %w", c.Kind, c.Generation, peer.ErrInvalid)
	case c.Kind.CreatesReplica(), c.Kind == peer.Delete, c.Kind == peer.Grow, c.Kind == peer.SetLineage:
		c.Err = fmt.Errorf("only the leader makes, deletes and enlarges replicas: %w", peer.ErrInvalid)
	default:
		c.Err = s.generations.check(c.Volume, c.Generation)
	}
	if c.Err == nil {
		return true
	}
	if cause := s.Err(); cause != nil {
		c.Err = cause
	}
	c.Done(c)
	return false
}

// beginCommand is called just before a command is executed, which may be long after it was accepted. It returns an
// error if the session has ended, or the volume has got a higher generation; the command must not be executed then.
// Otherwise a command with a generation counts as in progress under it until finishCommand is called.
func (s *Session) beginCommand(c *peer.Call) error {
	err := s.Err()
	if err == nil && c.Generation != 0 {
		err = s.generations.enter(c.Volume, c.Generation)
	}
	return err
}

// finishCommand is called when a command was carried out, before it is answered.
func (s *Session) finishCommand(c *peer.Call) {
	if c.Generation != 0 {
		s.generations.leave(c.Volume, c.Generation)
	}
}

// setGeneration executes peer.SetGeneration, which fences one volume: commands of lower generations are refused from
// now on. Before it answers, it waits at most drainWait for earlier commands, in another goroutine.
func (s *Session) setGeneration(c *peer.Call) {
	if !s.hold() {
		c.Err = s.Err()
		c.Done(c)
		return
	}
	over, ready := s.generations.raise(c.Volume, c.Generation)
	wait := []<-chan struct{}{over}
	for _, x := range s.node.unfinishedWriters(c.Volume) {
		wait = append(wait, x.idle)
	}
	if ready || over == nil && len(wait) == 1 {
		s.completeSetGeneration(c, time.Now())
		return
	}
	go func() { // the session counts this as a command in progress, so Store.Close waits for it
		began := time.Now()
		s.await(context.Background(), wait)
		s.completeSetGeneration(c, began)
	}()
}

// await waits until each non-nil channel in the list is closed. It gives up after drainWait, or when ctx or the session
// ends.
func (s *Session) await(ctx context.Context, all []<-chan struct{}) {
	limit := time.NewTimer(drainWait)
	defer limit.Stop()
	for _, c := range all {
		if c == nil {
			continue
		}
		select {
		case <-c:
		case <-limit.C:
			return
		case <-s.done:
			return
		case <-ctx.Done():
			return
		}
	}
}

// completeSetGeneration answers SetGeneration. If earlier commands are still running, the error is ErrBusy. It is
// ErrBusyProgressing if their disk has made progress since the wait started (the parameter began).
func (s *Session) completeSetGeneration(c *peer.Call, began time.Time) {
	c.Err = s.generations.finishRaise(c.Volume, c.Generation, len(s.node.unfinishedWriters(c.Volume)) > 0)
	if c.Err == peer.ErrBusy && s.node.isProgressing(c.Volume, began) {
		c.Err = peer.ErrBusyProgressing
	}
	if cause := s.release(); cause != nil {
		c.Err = cause
	}
	c.Done(c)
}

// unfinishedWriters returns the leader's ended sessions whose commands in progress may still change the replica of a
// volume. These commands have no generation, so the generationTable does not count them.
func (n *Store) unfinishedWriters(v ids.Volume) []*Session {
	n.mu.Lock()
	pools, lost := n.pools, n.sessionsToDrain()
	n.mu.Unlock()
	return slices.DeleteFunc(lost, func(s *Session) bool {
		busy := s.inProgress()
		return !slices.ContainsFunc(pools, func(p *pool) bool {
			return slices.Contains(busy, p.id) && p.find(v) != nil
		})
	})
}

// allowServer reports whether a server's session may use a pool, and remembers it if it may. There are two conditions:
// a session of the leader must have been allowed to use the pool, and no command of the server's former sessions may be
// in progress there (invariant 4). For the sessions of leaders it returns false: fencePools admits these. The caller
// holds mu.
func (s *Session) allowServer(id ids.Pool) bool {
	if !s.isServer() || !s.generations.allowed(id) ||
		slices.ContainsFunc(s.former, func(x *Session) bool { return slices.Contains(x.inProgress(), id) }) {
		return false
	}
	s.admitted[id] = true
	return true
}

// pollServer is Poll for a serving node's session: it waits briefly for the node's former sessions, reopens broken
// replicas, and returns a new report. It does not need the fence lock, so a leader's fence that is in progress does not
// delay it.
func (s *Session) pollServer(ctx context.Context) (peer.FenceReport, error) {
	if !s.hold() {
		return peer.FenceReport{}, s.Err()
	}
	defer s.release()
	s.waitForFormer(ctx)
	s.node.reopenBroken(ctx, s.node.poolList(), nil)
	f := s.serverReport()
	s.setReport(f)
	return f, s.Err()
}

// withdrawFormerJobs cancels the commands of the server's former sessions that are still queued behind long-running
// jobs, which may take minutes. So the new session does not have to wait for them.
func (s *Session) withdrawFormerJobs() {
	s.mu.Lock()
	former := s.former
	s.mu.Unlock()
	for _, p := range s.node.poolList() {
		for _, x := range former {
			for _, j := range p.provisioner.withdraw(x) {
				j.end(x.Err())
			}
		}
	}
}

// waitForFormer waits until the commands of the server's former sessions have ended, but not longer than drainWait.
func (s *Session) waitForFormer(ctx context.Context) {
	var all []<-chan struct{}
	s.mu.Lock()
	for _, x := range s.former {
		all = append(all, x.idle)
	}
	s.mu.Unlock()
	s.await(ctx, all)
}

// serverReport builds the fence report for a serving node. It lists only the replicas of volumes for which the leader
// has sent SetGeneration. A pool that the session may not use yet is reported as busy. A pool that has failed to record
// an epoch counts as absent.
func (s *Session) serverReport() peer.FenceReport {
	f := peer.FenceReport{Highest: s.epoch}
	for _, p := range s.node.poolList() {
		if _, failed, _ := p.acceptedEpochs(); failed != nil && !vfs.IsFull(failed) {
			continue
		}
		s.mu.Lock()
		fp := peer.FencedPool{Pool: p.id, Busy: !s.admitted[p.id] && !s.allowServer(p.id)}
		s.mu.Unlock()
		if !fp.Busy {
			for _, r := range p.all() {
				if d := r.describe(); s.generations.has(d.Spec.Volume) {
					fp.Replicas = append(fp.Replicas, d)
				}
			}
			s.admit(p, fp.Replicas)
		}
		f.Pools = append(f.Pools, fp)
	}
	return f
}
