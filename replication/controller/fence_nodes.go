package controller

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// node is what the leader knows of a storage node during one epoch: the session with it,
// and its answers.
type node struct {
	id     ids.Node
	expect []ids.Pool // the pools that the node has according to the catalog

	// attempt is the id of the session, or of the attempt to open one. If it is 0, there is neither, and the next
	// attempt begins at retry.next.
	attempt uint64
	up      bool // the session is open
	retry   backoff
	since   time.Duration // when the last session ended; if there was none, when the node appeared in the catalog
	err     string        // why the last session or attempt has ended; empty: a session is open, or none was tried yet
	refuses bool          // the connection was refused, so the node's process is probably down

	// lastQuery is the number (common.nextID) of the newest query to the node about its pools, and lastAnswered is that
	// of the newest query that it has answered. The fence of a session is such a query, and so is a Poll.
	lastQuery, lastAnswered uint64

	// What the node has answered in the newest session.
	pools  map[ids.Pool]*pool
	listed []ids.Pool // the keys of pools, in the order of the answers

	// The map fenced contains the pools that were fenced in any session of this epoch. Such a pool has durably recorded
	// the epoch, so if it later reports an earlier one, its disk was reverted to an earlier state.
	fenced map[ids.Pool]bool

	polling  bool // a Poll is under way
	pollNext bool // the node is to be asked again, although all known pools are fenced
	poll     backoff
	deleted  []replicaKey // the replicas that were deleted while the Poll was under way; its answer may still have them

	// generations contains the volume generations that the node has confirmed in this session, and sendingGenerations
	// those that are being sent to it. mayLackGenerations says that the node may not know the present generation of
	// some volume. resendGenerationsAt is when an unconfirmed generation is sent again.
	generations         map[ids.Volume]confirmedGeneration
	sendingGenerations  map[ids.Volume]bool
	mayLackGenerations  bool
	resendGenerationsAt time.Duration
	// The map working contains the volumes whose generation the node could not confirm yet, because a disk is still
	// executing commands of the former generation.
	working map[ids.Volume]bool

	// serveBackoff is the period in which no volume is delegated to the node, because it has failed or is shutting
	// down.
	serveBackoff backoff
	leaving      []uint64 // EvacuateServer requests, waiting until the node serves no volume

	secondCopies *secondCopies // never nil
	// The field sealed is a logical timestamp (common.nextID) of the end of the last peer command SealMove on this
	// node. That command completes the copies of a move between pools, so the node may since have a replica in both
	// pools (pool_move_cleanup.go).
	sealed uint64

	resync ids.Volume              // the volume whose replica on this node is being resynced; zero: none
	slow   map[ids.Pool]*probation // pools whose disk was too slow
}

// pool is a pool as its node described it when it was fenced. Replicas that were made, grown or deleted since are
// updated here.
type pool struct {
	peer.FencedPool
	replicas map[ids.Volume]peer.FencedReplica
	order    []ids.Volume  // the keys of replicas, in the order of the answers
	fencedAt time.Duration // when it was first fenced in this session
}

// adoptNodes updates the list of nodes from the catalog.
func (c *Core) adoptNodes() {
	cur := c.current
	there := make(map[ids.Node]bool, len(c.view.Nodes))
	for i := range c.view.Nodes {
		x := &c.view.Nodes[i]
		if x.Witness {
			continue
		}
		there[x.ID] = true
		n := cur.nodes[x.ID]
		if n == nil {
			n = &node{id: x.ID, since: c.now, fenced: make(map[ids.Pool]bool), secondCopies: &secondCopies{}}
			cur.nodes[x.ID] = n
			cur.order = append(cur.order, n)
		}
		if len(n.expect) != len(x.Pools) {
			n.pollNext, n.poll = true, backoff{} // the node has a new pool, so it is asked at once
		}
		n.expect = x.Pools
	}
	sortNodes(cur.order)
	kept := cur.order[:0]
	for _, n := range cur.order {
		if there[n.id] {
			kept = append(kept, n)
			continue
		}
		if n.attempt != 0 {
			c.emit(CloseSession{Attempt: n.attempt, Node: n.id})
		}
		delete(cur.nodes, n.id)
	}
	cur.order = kept
}

// driveNodes opens the sessions that are due. It also asks nodes again if some of their pools are not fenced yet.
func (c *Core) driveNodes() {
	for _, n := range c.current.order {
		switch {
		case n.attempt == 0 && c.now >= n.retry.next:
			n.attempt = c.nextID()
			c.emit(OpenSession{Attempt: n.attempt, Node: n.id, Epoch: c.current.epoch})
		case n.attempt == 0:
			c.wakeAt(n.retry.next)
		case n.up && !n.polling:
			c.drivePoll(n)
		}
	}
}

// drivePoll sends a Poll to a node when one is due. The interval starts at Config.PollBusy if a pool is still executing
// commands of a former leader. It is the longer Config.PollAbsent if the only reason to poll is a missing pool.
func (c *Core) drivePoll(n *node) {
	lo, hi := never, c.cfg.RetryMax
	if n.pollNext || n.lastAnswered < c.current.restored {
		lo = c.cfg.PollBusy
	}
	for _, id := range n.listed {
		if n.pools[id].Busy {
			lo = c.cfg.PollBusy
		}
	}
	for _, id := range n.expect {
		if n.pools[id] == nil && lo == never {
			lo, hi = c.cfg.PollAbsent, c.cfg.PollAbsent
		}
	}
	switch {
	case lo == never:
	case c.now < n.poll.next:
		c.wakeAt(n.poll.next)
	default:
		n.poll.increase(c.now, lo, max(lo, hi))
		n.polling, n.pollNext, n.lastQuery, n.deleted = true, false, c.nextID(), nil
		c.emit(Poll{Attempt: n.attempt, Node: n.id})
	}
}

// nodeOf returns the node to which a session, or an attempt to open one, belongs. It returns nil if the attempt was
// given up.
func (c *Core) nodeOf(attempt uint64) *node {
	if c.current != nil {
		for _, n := range c.current.order {
			if n.attempt == attempt {
				return n
			}
		}
	}
	return nil
}

func (c *Core) sessionOpened(ev SessionOpened) {
	n := c.nodeOf(ev.Attempt)
	if n == nil {
		return // Controller closes the session
	}
	n.up, n.err, n.refuses, n.retry = true, "", false, backoff{}
	n.lastAnswered = ev.Attempt
	n.pools, n.listed, n.deleted = make(map[ids.Pool]*pool), nil, nil
	n.polling, n.pollNext, n.poll = false, false, backoff{next: c.now + c.cfg.PollBusy}
	n.generations, n.sendingGenerations, n.mayLackGenerations = make(map[ids.Volume]confirmedGeneration),
		make(map[ids.Volume]bool), true
	n.working = make(map[ids.Volume]bool)
	n.secondCopies = &secondCopies{superseded: make(map[replicaKey]bool), deleting: retryTask{longest: resyncMax}}
	if c.mergeFenceAnswer(n, ev.Fenced) {
		c.logEvent(event.NodeFenced, ids.Volume{}, n.id, event.Args{Epoch: uint64(c.current.epoch)})
		c.handleLeftovers(n)
		c.snapshots.refreshNode(n.id)
	}
}

func (c *Core) polled(ev Polled) {
	n := c.nodeOf(ev.Attempt)
	if n == nil || !n.up {
		return
	}
	n.polling = false
	if ev.Err != nil {
		return // a SessionLost event follows if the session has ended
	}
	n.lastAnswered = n.lastQuery
	var late []ids.Pool // pools that were not fenced before this answer
	for i := range ev.Fenced.Pools {
		if id := ev.Fenced.Pools[i].Pool; !n.fencedNow(id) {
			late = append(late, id)
		}
	}
	if !c.mergeFenceAnswer(n, ev.Fenced) {
		return
	}
	c.handleLeftovers(n)
	for _, id := range late {
		if n.fencedNow(id) {
			c.snapshots.refreshPool(catalog.Place{Node: n.id, Pool: id})
		}
	}
}

// mergeFenceAnswer stores a node's answer to the fence or to a Poll. It adds to the earlier answers of this session and
// removes nothing, because an answer to a Poll may be older than a replica that was created in the meantime. It returns
// false if the answer has ended the epoch.
func (c *Core) mergeFenceAnswer(n *node, f peer.FenceReport) bool {
	cur := c.current
	for i := range f.Pools {
		p := &f.Pools[i]
		switch {
		case p.Previous > cur.epoch:
			// The pool was offline when this leader took over, and another leader has fenced it since.
			c.refusedBy(n.id, p.Previous)
			return false
		case p.Reverted, n.fenced[p.Pool] && !p.Busy && !n.fencedNow(p.Pool) && p.Previous != cur.epoch:
			c.distrustPool(n.id, p.Pool)
			return false
		}
	}
	for i := range f.Pools {
		fp := f.Pools[i]
		p, wasFenced := n.pools[fp.Pool], n.fencedNow(fp.Pool)
		if p == nil {
			p = &pool{replicas: make(map[ids.Volume]peer.FencedReplica, len(fp.Replicas))}
			n.pools[fp.Pool] = p
			n.listed = append(n.listed, fp.Pool)
		}
		if !wasFenced {
			p.fencedAt = c.now
		}
		p.FencedPool = fp
		for _, rep := range fp.Replicas {
			if !slices.Contains(n.deleted, replicaKey{rep.Spec.Volume, catalog.Place{Node: n.id, Pool: fp.Pool}}) {
				p.put(rep)
			}
		}
		n.fenced[fp.Pool] = n.fenced[fp.Pool] || !fp.Busy
	}
	c.recheckAll()
	return true
}

// fencedNow tells whether the pool was already fenced in the present session. If so, later answers in this session are
// not checked for whether the pool has forgotten the present epoch.
func (n *node) fencedNow(id ids.Pool) bool {
	p := n.pools[id]
	return p != nil && !p.Busy
}

// distrustPool is called when a pool does not know the present epoch any more, although it had recorded it. So its disk
// was put back to an earlier state. The leader takes over again, and judges the replicas under a higher epoch.
// distrustPool also remembers that the pool has forgotten the present epoch. If the pool lists this epoch again later,
// that is no proof that it has the writes of the epoch.
func (c *Core) distrustPool(n ids.Node, p ids.Pool) {
	const most = 64
	es := append(c.distrusted[p], c.current.epoch)
	c.distrusted[p] = es[max(0, len(es)-most):]
	c.logEvent(event.MemberStale, ids.Volume{}, n, event.Args{Case: event.Reverted, Pool: p.String(),
		Epoch: uint64(c.current.epoch)})
	c.endEpoch("a pool was reverted")
}

// put stores a replica of the pool.
func (p *pool) put(rep peer.FencedReplica) {
	if _, ok := p.replicas[rep.Spec.Volume]; !ok {
		p.order = append(p.order, rep.Spec.Volume)
	}
	p.replicas[rep.Spec.Volume] = rep
}

// sessionFailed is called when a session could not be opened.
func (c *Core) sessionFailed(ev SessionFailed) {
	n := c.nodeOf(ev.Attempt)
	if n == nil {
		return
	}
	n.attempt = 0
	n.retry.increase(c.now, c.cfg.RetryMin, c.cfg.RetryMax)
	first := n.err == ""
	n.err, n.refuses = errText(ev.Err), errors.Is(ev.Err, syscall.ECONNREFUSED)
	if c.takeOverIfOutbid(n, ev.Err) {
		return
	}
	if first {
		c.logEvent(event.NodeUnreachable, ids.Volume{}, n.id, event.Args{Error: n.err}.With(ev.Err))
	}
	c.recheckAll()
}

// sessionLost is called when a session has ended. The next one is opened at once.
func (c *Core) sessionLost(ev SessionLost) {
	n := c.nodeOf(ev.Attempt)
	if n == nil {
		return
	}
	n.attempt, n.up, n.polling = 0, false, false
	n.since, n.retry = c.now, backoff{}
	n.err = errText(ev.Err)
	if c.takeOverIfOutbid(n, ev.Err) {
		return
	}
	c.logEvent(event.NodeUnreachable, ids.Volume{}, n.id, event.Args{Case: event.Ended, Error: n.err}.With(ev.Err))
	c.snapshots.sessionLost(n.id)
	c.recheckAll()
}

// takeOverIfOutbid takes over again, under a higher epoch, if a session ended because the node has accepted a higher
// epoch than this one. If the error does not name the higher epoch, the leader learns it from the next attempt to open
// a session.
func (c *Core) takeOverIfOutbid(n *node, err error) bool {
	var e *peer.EpochError
	if !errors.As(err, &e) || e.Accepted == 0 {
		return false
	}
	c.refusedBy(n.id, e.Accepted)
	return true
}

// nodeAlive is called when gossip sees a node again. The session with it is then opened at once.
func (c *Core) nodeAlive(id ids.Node) {
	if c.current != nil {
		if n := c.current.nodes[id]; n != nil && n.attempt == 0 {
			n.retry = backoff{}
		}
	}
}

func errText(err error) string {
	if err == nil {
		return "the session ended"
	}
	return fault.ShortMessage(err)
}
