package mirror

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// maxEffectsPerCaller is how many effects a goroutine carries out before it leaves the rest to the mirror's own
	// goroutine.
	maxEffectsPerCaller = 256
	// proposeWait is how long the mirror waits for the catalog's answer to a proposal. After that the outcome is
	// unknown.
	proposeWait = 3 * time.Second
	// After a reconnect, a replica's pool may still be executing commands of an earlier leader. awaitReplica polls such
	// a pool up to busyPolls times, at intervals of busyPause.
	busyPolls = 20
	busyPause = 100 * time.Millisecond
)

// runEffects carries out the effects that the Core has decided on, unless another goroutine is doing that. The
// parameter own is set when the mirror's own goroutine takes over the effects that another goroutine has left. The
// caller holds the lock; runEffects releases it.
func (m *Mirror) runEffects(own bool) {
	m.queue = m.core.Effects(m.queue)
	if m.busy && !own {
		m.mu.Unlock()
		return
	}
	m.busy = true
	for n := 0; len(m.queue) > 0; {
		if n >= maxEffectsPerCaller && !own {
			select { // busy stays set until the mirror's own goroutine has carried out the rest
			case m.wake <- struct{}{}:
			default:
			}
			m.mu.Unlock()
			return
		}
		batch := m.queue
		m.queue = m.spareQueue[:0]
		m.mu.Unlock()
		for i := range batch {
			m.carryOut(&batch[i])
		}
		n += len(batch)
		clear(batch)
		m.mu.Lock()
		m.spareQueue = batch
	}
	m.busy = false
	m.armTimer()
	if m.closing && !m.isIdle && m.core.Idle() {
		m.isIdle = true
		close(m.idle)
	}
	m.mu.Unlock()
}

// armTimer sets the timer to the time at which the Core next has something to do, if the timer would fire later than
// that.
func (m *Mirror) armTimer() {
	at, ok := m.core.Next()
	if !ok || at >= m.timerAt {
		return
	}
	m.timerAt = at
	m.timer.Reset(max(at-time.Since(m.start), time.Millisecond))
}

// loop is the mirror's own goroutine. It serves the timer, and carries out effects when there are too many for the
// goroutine that has begun with them.
func (m *Mirror) loop() {
	for {
		select {
		case <-m.timer.C:
			m.mu.Lock()
			m.timerAt = 1<<63 - 1
			m.core.Tick(time.Since(m.start))
			m.runEffects(false)
			m.mu.Lock()
			// If another goroutine is carrying out effects, runEffects has returned without setting the timer.
			m.armTimer()
			m.mu.Unlock()
		case <-m.wake:
			m.mu.Lock()
			m.runEffects(true)
		case <-m.quit:
			return
		}
	}
}

// carryOut executes one effect of the Core: for example, it sends a command, completes a client's request, or calls a
// callback. Effects that block run in goroutines of their own.
func (m *Mirror) carryOut(e *Effect) {
	switch e.Kind {
	case Send:
		e.Call.Done = m.answered
		if s := m.session(e.Node); s != nil {
			s.Submit(e.Call)
			return
		}
		e.Call.Err = peer.ErrLost
		m.callDone(e.Call)
	case Complete:
		if m.cfg.Budget != nil {
			m.cfg.Budget.ObserveGuestIO(e.Request, e.Took)
		}
		e.Request.Done(e.Request)
	case Propose:
		p := *e
		m.wg.Go(func() { m.propose(p) })
	case Reconnect:
		node := e.Node
		m.wg.Go(func() { m.reconnect(node) })
	case RequestBudget:
		n, who := e.Bytes, e.BudgetUser
		m.wg.Go(func() {
			if m.cfg.Budget.Wait(m.ctx, n) == nil {
				m.withCore(func(c *Core) { c.BudgetGranted(who) })
			}
		})
	case Report:
		m.logNotice(e.Notice)
	case Drained:
		close(m.drained)
	case Ended:
		m.log.Warn("mirror ended", "error", e.Err)
		m.mu.Lock()
		m.end(e.Err)
		m.mu.Unlock()
	case RequestSpace:
		m.cfg.RequestSpace(e.Node)
	case PointStepDone:
		if m.cfg.PointStepDone != nil {
			m.cfg.PointStepDone(*e.Point)
		}
	case FlattenDone:
		if m.cfg.Flattened != nil {
			m.cfg.Flattened(e.Flatten, e.Err)
		}
	case ResyncDone:
		if m.cfg.Resynced != nil {
			m.cfg.Resynced(e.Node, e.Resync, e.Err)
		}
	}
}

// propose proposes a command to the catalog and tells the Core the outcome.
func (m *Mirror) propose(e Effect) {
	ctx, cancel := context.WithTimeout(m.ctx, proposeWait)
	defer cancel()
	out, err := m.cfg.Catalog.Propose(ctx, e.Proposal)
	m.withCore(func(c *Core) { c.Decided(e.ID, out, err) })
}

// session returns the session in use with a node, or nil.
func (m *Mirror) session(node ids.Node) peer.Session {
	for _, l := range *m.sessions.Load() {
		if l.node == node {
			return l.session
		}
	}
	return nil
}

// useSession makes s the session that the mirror uses with a node, and watches for its end. The caller holds the lock.
func (m *Mirror) useSession(node ids.Node, s peer.Session) {
	if m.session(node) == s || m.closing {
		return
	}
	m.replaceSession(node, s)
	m.wg.Go(func() {
		select {
		case <-s.Done():
		case <-m.quit:
			return
		}
		m.mu.Lock()
		if m.session(node) != s { // a newer session has replaced it
			m.mu.Unlock()
			return
		}
		m.replaceSession(node, nil)
		m.core.Tick(time.Since(m.start))
		m.core.SessionLost(node)
		m.runEffects(false)
	})
}

// replaceSession puts s in the place of the session with a node; nil means none. It stores a new list and does not
// change the old one, because other goroutines read the list without the lock.
func (m *Mirror) replaceSession(node ids.Node, s peer.Session) {
	var links []nodeSession
	for _, l := range *m.sessions.Load() {
		if l.node != node {
			links = append(links, l)
		}
	}
	if s != nil {
		links = append(links, nodeSession{node, s})
	}
	m.sessions.Store(&links)
}

// reconnect makes one attempt to get a session with a node. If the node should have a replica of the volume, reconnect
// also looks for it there.
func (m *Mirror) reconnect(node ids.Node) {
	s, err := m.cfg.Sessions.Session(m.ctx, node)
	if err != nil {
		m.withCore(func(c *Core) { c.Unreachable(node, err) })
		return
	}
	seq, inc, err := m.awaitReplica(node, s)
	if err != nil {
		m.withCore(func(c *Core) { c.Unreachable(node, err) })
		return
	}
	m.mu.Lock()
	m.useSession(node, s)
	m.core.Tick(time.Since(m.start))
	m.core.Reconnected(node, seq, inc)
	m.runEffects(false)
}

// awaitReplica looks for the volume's replica on the node of a session. It returns the highest sequence number that
// the replica has recorded, and the replica's incarnation. While the replica's pool is busy (commands of an earlier
// leader may still reach its disk), awaitReplica waits.
//
// It stops waiting once the replica has left the in-sync set. This matters on the mirror's own node: all I/O needs a
// session with that node, so a longer wait would block the volume. It is safe because the busy pool then gets no I/O;
// only a resync brings its replica back.
func (m *Mirror) awaitReplica(node ids.Node, s peer.Session) (peer.Seq, ids.ID, error) {
	m.mu.Lock()
	f := s.FenceReport()
	again := m.session(node) == s // the session is not new, so what its node said when it was opened is out of date
	m.mu.Unlock()
	for range busyPolls {
		m.mu.Lock()
		needed, pool := m.core.NeedsReplica(node), m.core.poolOn(node)
		m.mu.Unlock()
		if !needed {
			return 0, ids.ID{}, nil
		}
		if again {
			var err error
			if f, err = s.Poll(m.ctx); err != nil {
				return 0, ids.ID{}, err
			}
		}
		seq, inc, busy, err := findReplica(f, &m.cfg.Params.Volume, pool)
		if !busy && (err == nil || again) {
			return seq, inc, err
		}
		// Ask again even if there was no replica: its pool may have appeared since the session was opened.
		again = true
		select {
		case <-time.After(busyPause):
		case <-m.ctx.Done():
			return 0, ids.ID{}, peer.ErrLost
		}
	}
	return 0, ids.ID{}, errBusyPool
}

var errBusyPool = errors.New("mirror: the member's pool is not fenced")

// findReplica looks for a volume's replica in f, a node's description of its pools. Unless expected is zero, it
// looks only in that pool, because another one may have a retired replica, which lacks the newer writes. The result
// busy says that commands of an earlier leader may still reach the disk of the replica, or of a pool in which the
// replica may be.
func findReplica(f peer.FenceReport, v *catalog.Volume, expected ids.Pool) (seq peer.Seq, inc ids.ID, busy bool,
	err error) {
	for _, p := range f.Pools {
		if p.Pool != expected && !expected.IsZero() {
			continue
		}

		for _, r := range p.Replicas {
			if r.Spec.Volume == v.ID && !r.Foreign && v.Owns(p.Pool, r.Spec.Lineage) {
				return r.Seq, r.Incarnation, p.Busy, nil
			}
		}
		busy = busy || p.Busy // the replica may be in this pool
	}
	return 0, ids.ID{}, busy, peer.ErrNoReplica
}

// logNotice writes a Notice to the log, and passes it on.
func (m *Mirror) logNotice(n *Notice) {
	a := []any{"notice", n.Code.String()}
	if !n.Node.IsZero() {
		a = append(a, "node", n.Node.String())
	}
	if n.Off != 0 {
		a = append(a, "offset", n.Off)
	}
	if n.Count != 0 {
		a = append(a, "count", n.Count)
	}
	if n.Err != nil {
		a = append(a, "error", n.Err)
	}
	m.log.Info("mirror", a...)
	if m.cfg.Notify != nil {
		m.cfg.Notify(*n)
	}
}
