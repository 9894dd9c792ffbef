package controller

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Replicas move to another pool of their node: see "Moves between the pools of a node" in DESIGN.md. This file has the
// copy, pool_move_switch.go the switch to the copies, and pool_move_cleanup.go the deletion of what is left.

// movePollInterval is how often a node is asked how far its copy is.
const movePollInterval = 250 * time.Millisecond

// moveStage says how far a move between two pools has come.
type moveStage uint8

const (
	moveCopies  moveStage = iota // the node copies, and the volumes are served
	moveCloses                   // the mirrors of the volumes finish their I/O, and are closed
	moveSeals                    // the node completes the copies
	moveCommits                  // SwitchPool is proposed, until it is decided and the view shows that
)

// poolMove is the catalog.PoolMove on which the leader works at one node.
type poolMove struct {
	catalog.PoolMove
	node    ids.Node
	began   time.Duration
	stage   moveStage
	family  ids.Volume     // a volume of the family that is copied
	volumes []ids.Volume   // the volumes that move together; from moveCloses on they do not change
	next    retryTask      // the next command or proposal
	state   peer.MoveState // what the node has said last
	waits   string         // what the copy or the switch waits for; empty: nothing is in the way
	failed  string         // why the move has to be given up; empty: it does not
	until   time.Duration  // moveCloses: when the attempt is given up
	backoff backoff        // the pause after an attempt that was given up
	applied bool           // moveCommits: the catalog has applied SwitchPool

	yieldsAt time.Duration // from when on another family may go first; 0: the move is still copying
}

func (m *poolMove) from() catalog.Place { return catalog.Place{Node: m.node, Pool: m.From} }
func (m *poolMove) to() catalog.Place   { return catalog.Place{Node: m.node, Pool: m.To} }

// command returns a command about the move.
func (m *poolMove) command(k peer.Kind) peer.Command {
	return peer.Command{Kind: k, Move: &peer.Move{From: m.From, To: m.To, Volumes: m.volumes}}
}

// poolMoves is the state of the moves between pools during one epoch.
type poolMoves struct {
	scanSchedule
	active []*poolMove // at most one for each node
	ending retryTask   // the proposal of EndPoolMove

	pausedUntil time.Duration // no move begins to copy before, because one has met a disk error

	setbacks  map[ids.Volume]uint64 // by poolMove.family, a number that orders the latest failures and yields
	announced map[ids.Node]uint64   // by node, PoolMove.Since of the move whose beginning was logged last
}

// drivePoolMoves does the next step of all moves between pools. Each node has one move at a time.
func (c *Core) drivePoolMoves() {
	p := &c.current.poolMoves
	if len(c.view.PoolMoves)+len(p.active) == 0 || !p.begin(c.common) {
		return
	}
	p.active = slices.DeleteFunc(p.active, c.dropPoolMove)
	for _, n := range c.current.order {
		if !slices.ContainsFunc(p.active, func(m *poolMove) bool { return m.node == n.id }) {
			c.beginPoolMove(n.id)
		}
	}
	for _, m := range p.active {
		if m.stage == moveCopies {
			c.drivePoolCopy(m)
		}
		c.driveSwitch(m)
	}
	c.dropSecondCopies()
	c.endPoolMoves()
	c.wakeAt(p.at)
}

// beginPoolMove lets a node that has no move under way begin with its next family, if it has one.
func (c *Core) beginPoolMove(n ids.Node) {
	p, m := &c.current.poolMoves, c.nextPoolMove(n)
	if m == nil {
		return
	}

	p.active = append(p.active, m)
	if p.announced == nil {
		p.announced = map[ids.Node]uint64{}
	}

	// The move of a whole pool is logged once, and not for each family.
	if !m.Volume.IsZero() || p.announced[n] != m.Since {
		p.announced[n] = m.Since
		c.logEvent(event.PoolMove, m.Volume, n, c.moveArgs(m, ""))
	}
}

// nodeWith returns the node that has a pool, or zero.
func (c *Core) nodeWith(pool ids.Pool) ids.Node {
	for i := range c.view.Nodes {
		if n := &c.view.Nodes[i]; slices.Contains(n.Pools, pool) {
			return n.ID
		}
	}
	return ids.Node{}
}

// canRunPoolMove tells whether a move is still wanted, has volumes to move, and can use both its pools.
func (c *Core) canRunPoolMove(m *poolMove) bool {
	isWanted := func(w catalog.PoolMove) bool { return w.Since == m.Since && w.IsWanted() }
	return slices.ContainsFunc(c.view.PoolMoves, isWanted) && c.isFenced(m.from()) && c.isFenced(m.to()) &&
		len(c.movingFamily(m)) > 0
}

// dropPoolMove decides whether the leader abandons a move. If so, the node is told to free what it has copied.
func (c *Core) dropPoolMove(m *poolMove) bool {
	if m.stage != moveCopies || m.next.busy || c.canRunPoolMove(m) && !c.yieldsToAnotherFamily(m) {
		return false
	}
	c.stopPoolCopy(m)
	return true
}

func (c *Core) stopPoolCopy(m *poolMove) {
	if m.volumes != nil && c.isReached(m.node) {
		m.volumes = nil
		c.send(m.from(), m.command(peer.BeginMove), nil)
	}
}

// drivePoolCopy tells the node to copy the replicas to the new pool, and polls its progress.
func (c *Core) drivePoolCopy(m *poolMove) {
	p := &c.current.poolMoves
	if !m.next.due(c.now, p.dueBy) {
		return
	}
	if m.failed == "" && c.isPoolDraining(m.to()) {
		m.failed = "the new pool is being emptied"
	}
	if m.failed != "" {
		c.failPoolMove(m)
		return
	}
	if c.awaitsRepair(m) {
		m.waits = "a disk has failed to read or to write, so a scrub first repairs what it can"
		m.noteWaiting(c.now)
		m.next.pause.next = c.now + movePollInterval
		p.dueBy(m.next.pause.next)
		return
	}
	if m.volumes == nil {
		m.yieldsAt = 0 // It has only waited for a repair so far.
	}
	m.volumes = c.volumesOfMove(m)
	c.sendAttempt(&m.next, m.from(), m.command(peer.BeginMove), func(ev CommandDone) {
		if ev.Err != nil {
			p.dueNow()
			return
		}
		c.sendAttempt(&m.next, m.from(), m.command(peer.ReadMove), func(ev CommandDone) {
			p.dueNow()
			c.notePoolMoveFailure(m, ev)
			if ev.Err != nil {
				return
			}
			m.state, m.waits, m.next.pause.next = ev.Answer.MoveState, "", c.now+movePollInterval
			if m.state.Ready {
				m.noteWaiting(c.now)
			}
			if m.state.Ready && c.now >= m.backoff.next {
				c.beginSwitch(m)
			}
		})
	})
}

// volumesOfMove returns the volumes that a move copies next.
func (c *Core) volumesOfMove(m *poolMove) (out []ids.Volume) {
	for _, tv := range c.movingFamily(m) {
		out = append(out, tv.ID)
	}
	return out
}

// notePoolMoveFailure sets m.failed, which aborts the move, if a peer command has failed for lack of space, by a disk
// error, or as invalid. After any other error the command is retried.
func (c *Core) notePoolMoveFailure(m *poolMove, ev CommandDone) {
	switch err := ev.Err; {
	case errors.Is(err, peer.ErrFileTooLarge):
		m.failed = "the file system of the new pool allows no file of that size: choose a pool on a whole disk or " +
			"on XFS"
	case errors.Is(err, peer.ErrNoSpace):
		m.failed = "the new pool has too little free space"
	case errors.Is(err, peer.ErrMedium), errors.Is(err, peer.ErrInvalid):
		m.failed = "a disk has failed to read or to write, or a replica is corrupt; the log of the node shows which"
		c.requestScrubs(m, ev.Now)
	}
}

// failPoolMove has the catalog record why a move has failed.
func (c *Core) failPoolMove(m *poolMove) {
	c.noteSetback(m)
	c.stopPoolCopy(m)
	c.proposeAttempt(&m.next, catalog.EndPoolMove{Epoch: c.current.epoch, Since: m.Since, Failed: m.failed},
		func(d Decided) {
			c.current.poolMoves.dueNow()
			if d.Err == nil {
				a := c.moveArgs(m, "")
				a.Why = m.failed
				c.logEvent(event.PoolMoveFailed, m.Volume, m.node, a)
				m.next.pause.next = c.now + c.cfg.RetryMax // the view shows it by then
			}
		})
}

// moveArgs returns the arguments of an event about a move.
func (c *Core) moveArgs(m *poolMove, which event.Case) event.Args {
	a := event.Args{Case: which, From: c.view.PoolPath(m.From), To: c.view.PoolPath(m.To)}
	switch m.Why {
	case catalog.WhyClass:
		a.Why = "the volume is to lie in a pool of another class"
	case catalog.WhyFull:
		a.Why = "the pool is filling up"
	}
	return a
}

// isEmptyingWithinNode tells whether all replicas of a pool are to move to another pool of its node.
func (c *Core) isEmptyingWithinNode(p catalog.Place) bool {
	return slices.ContainsFunc(c.view.PoolMoves, func(w catalog.PoolMove) bool {
		return w.From == p.Pool && w.Volume.IsZero() && w.IsWanted() && c.isFenced(p) &&
			c.isFenced(catalog.Place{Node: p.Node, Pool: w.To})
	})
}

// PoolMoveStatus is the progress of a catalog.PoolMove on which the leader works.
type PoolMoveStatus struct {
	Since       uint64  // as in catalog.PoolMove
	Done, Total int64   // bytes of the volumes that move together at present
	Seconds     float64 // how long the copy will still take; 0: not known
	Waits       string  // what the copy or the switch waits for

	Volumes []ids.Volume // those that move together at present
}

// poolMoveStatus returns the progress of the moves that are copying the volume v at present, or of all if v is zero.
func (c *Core) poolMoveStatus(v ids.Volume) (out []PoolMoveStatus) {
	for _, m := range c.current.poolMoves.active {
		if v.IsZero() || slices.Contains(m.volumes, v) {
			out = append(out, PoolMoveStatus{Since: m.Since, Done: m.state.Done, Total: m.state.Total, Waits: m.waits,
				Seconds: m.secondsLeft(c.now), Volumes: m.volumes})
		}
	}
	return out
}

// secondsLeft estimates the remaining time of a copy from its speed so far. It returns 0 for the move of a whole pool,
// which consists of many separate copies.
func (m *poolMove) secondsLeft(now time.Duration) float64 {
	if m.Volume.IsZero() || m.state.Done <= 0 {
		return 0
	}
	return (now - m.began).Seconds() * float64(max(m.state.Total-m.state.Done, 0)) / float64(m.state.Done)
}
