package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// timedReport is the Report of a node, with the time when it arrived.
type timedReport struct {
	Report
	at time.Duration
}

// handOverStep says how far a hand-over of the leadership has come.
type handOverStep uint8

const (
	handOverChoosing     handOverStep = iota // the other nodes are asked whether they can lead
	handOverDraining                         // a node is chosen, and the mirrors finish their I/O
	handOverTransferring                     // Raft gives the leadership to that node
)

// handOverState is a hand-over that is under way. While a node is being chosen, everything else goes on as usual. Once
// the mirrors have been told to drain, this epoch ends in any case, because a drained mirror never resumes I/O. Either
// another node leads, or a new epoch begins here.
type handOverState struct {
	request uint64 // the number of the admin's request; 0: this node hands over by itself
	step    handOverStep
	until   time.Duration // when the present step is given up
	to      ids.Node      // the node that is to lead; zero: it is not chosen yet
	waiting int           // how many mirrors have not finished their I/O yet

	// For handOverChoosing.
	candidates []ids.Node    // the nodes that may lead
	asked      time.Duration // when they were last asked for their reports: older reports do not count
	backoff    backoff       // the pause before they are asked again, if none of them can lead
}

const (
	// reportWait is how long a hand-over waits for the reports of all nodes, to choose the best one. After that it
	// takes the best of those that have reported. The wait exceeds half a second, which is how long a node takes to
	// report if one of its peers is unreachable.
	reportWait = 700 * time.Millisecond
	// successorWait is how long a requested hand-over looks for a node that can lead. Hosts are served meanwhile. A
	// node that has just started, or whose machine is busy, may need some time.
	successorWait = 3 * time.Second
)

// yieldState is what a leader remembers of its attempts to hand over to a node that can serve more volumes (invariant
// 19). It is kept from one epoch to the next, so that the pauses between attempts grow.
type yieldState struct {
	lacksMembers    bool          // this node reaches no in-sync member of some volume
	since           time.Duration // when lacksMembers became true
	asked           time.Duration // when the other nodes were last asked for their reports
	queryBackoff    backoff       // the pause before they are asked again
	handOverBackoff backoff       // the pause before the next hand-over
}

// storeReport stores the report of a node.
func (c *Core) storeReport(ev Reported) {
	c.reports[ev.Node] = timedReport{Report: ev.Report, at: c.now}
	if c.current != nil {
		c.current.reachDue = true
	}
}

// otherStorageNodes lists all storage nodes except this one.
func (c *Core) otherStorageNodes() []ids.Node {
	var out []ids.Node
	for i := range c.view.Nodes {
		if n := &c.view.Nodes[i]; !n.Witness && n.ID != c.self {
			out = append(out, n.ID)
		}
	}
	return out
}

// electable returns the newest report of a node. The boolean is true if the report says that the node can lead, and did
// not arrive before the time in the parameter since.
func (c *Core) electable(n ids.Node, since time.Duration) (Report, bool) {
	s, ok := c.reports[n]
	return s.Report, ok && s.at >= since && s.Electable
}

// anyUnreported tells whether one of the nodes has no report, or only a report that arrived before the time in the
// parameter since.
func (c *Core) anyUnreported(ns []ids.Node, since time.Duration) bool {
	return slices.ContainsFunc(ns, func(n ids.Node) bool {
		s, ok := c.reports[n]
		return !ok || s.at < since
	})
}

// queryReports asks nodes for their reports, and deletes their older reports.
func (c *Core) queryReports(ns []ids.Node) {
	for _, n := range ns {
		delete(c.reports, n)
	}
	if len(ns) > 0 {
		c.emit(QueryReports{Nodes: ns})
	}
}

// countServable counts the volumes that have an in-sync member on a node for which the function reaches returns true.
func (c *Core) countServable(reaches func(ids.Node) bool) int {
	count := 0
	for i := range c.view.Volumes {
		v := &c.view.Volumes[i]
		if !v.Foreign && slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return reaches(p.Node) }) {
			count++
		}
	}
	return count
}

// countServableBy counts the volumes that another node could serve, according to its report.
func (c *Core) countServableBy(r Report) int {
	return c.countServable(func(n ids.Node) bool { return slices.Contains(r.Reaches, n) })
}

// successors lists the storage nodes to which this one may hand over if nobody has named one. These are all others,
// except those that are being drained or are in maintenance.
func (c *Core) successors() []ids.Node {
	return slices.DeleteFunc(c.otherStorageNodes(), c.shouldNotLead)
}

// bestSuccessor returns the electable node that could serve the most volumes. The longest Raft log breaks a tie. A node
// qualifies only if its number of volumes exceeds the parameter least.
func (c *Core) bestSuccessor(among []ids.Node, since time.Duration, least int) (to ids.Node, found bool) {
	var log uint64
	for _, n := range among {
		r, ok := c.electable(n, since)
		if !ok {
			continue
		}
		if k := c.countServableBy(r); k > least || (found && k == least && r.LastIndex > log) {
			to, found, least, log = n, true, k, r.LastIndex
		}
	}
	return to, found
}

// isHandingOver tells whether the leadership is about to go to another node. It is false while a node is still being
// chosen.
func (c *Core) isHandingOver() bool {
	return c.current.handOver != nil && c.current.handOver.step != handOverChoosing
}

// isCreatingOrDeleting tells whether volumes are being created or deleted. A hand-over would interrupt that.
func (c *Core) isCreatingOrDeleting() bool {
	return len(c.current.creating) > 0 || len(c.current.deleting) > 0
}

// isReached tells whether there is a session with a node.
func (c *Core) isReached(id ids.Node) bool {
	n := c.current.nodes[id]
	return n != nil && n.up
}

// beginHandOver begins a hand-over that an admin has asked for.
func (c *Core) beginHandOver(ev HandOver) {
	reply := Reply{Request: ev.Request}
	among := c.successors()
	if !ev.To.IsZero() {
		among = []ids.Node{ev.To}
	}
	switch {
	case !c.hasTakenOver():
		reply.Err = ErrNotLeading
	case c.current.handOver != nil:
		reply.Err = ErrBusy
	case !ev.To.IsZero() && !slices.Contains(c.otherStorageNodes(), ev.To):
		reply.Err = fmt.Errorf("%w: %s is not another storage node", ErrInvalid, ev.To)
	case len(among) == 0:
		reply.Err = ErrNoTarget
	default:
		c.beginChoosing(&handOverState{request: ev.Request, candidates: among, until: c.now + successorWait})
		return
	}
	c.emit(reply)
}

// beginChoosing begins a hand-over for which a node is still to be chosen.
func (c *Core) beginChoosing(h *handOverState) {
	c.current.handOver = h
	c.queryCandidates(h)
}

// queryCandidates asks the nodes that may lead for their reports.
func (c *Core) queryCandidates(h *handOverState) {
	h.asked = c.now
	h.backoff.increase(c.now, c.cfg.RetryMin, c.cfg.RetryMax)
	c.queryReports(h.candidates)
	c.wakeAt(h.asked + reportWait)
}

// driveHandOver advances a hand-over of the leadership. It aborts the hand-over if draining the mirrors or Raft's
// transfer times out.
func (c *Core) driveHandOver(h *handOverState) {
	switch {
	case h.step == handOverChoosing:
		c.chooseSuccessor(h)
	case c.now < h.until:
		c.wakeAt(h.until)
	default:
		c.abortHandOver(h, ErrTimeout)
	}
}

// chooseSuccessor picks the next leader from the candidates' reports, and begins to drain the mirrors. If no candidate
// can lead, it asks them again with backoff until h.until. A report that arrives after reportWait is still used. The
// drain does not begin while volumes are being created or deleted.
func (c *Core) chooseSuccessor(h *handOverState) {
	isComplete := !c.anyUnreported(h.candidates, h.asked)
	if !isComplete && c.now < h.asked+reportWait {
		c.wakeAt(h.asked + reportWait)
		return
	}
	to, found := c.bestSuccessor(h.candidates, h.asked, -1)
	isBusy := c.isCreatingOrDeleting()
	switch {
	case found && !isBusy:
		h.to = to
		c.drainAll(h)
	case c.now >= h.until || !slices.ContainsFunc(h.candidates, c.isReached):
		err := ErrNoTarget
		if found {
			err = ErrBusy
		}
		c.current.handOver = nil // no mirror was told to stop, so everything goes on
		c.emit(Reply{Request: h.request, Err: err})
	case isComplete && c.now >= h.backoff.next:
		c.queryCandidates(h)
	case isComplete:
		c.wakeAt(min(h.backoff.next, h.until))
	default:
		c.wakeAt(h.until)
	}
}

// drainAll tells all mirrors to drain (finish their I/O). It skips mirrors that are holding I/O because a member is
// missing, since these cannot drain. Closing such a mirror loses nothing, because the held I/O was never acknowledged.
func (c *Core) drainAll(h *handOverState) {
	h.step, h.until = handOverDraining, c.now+c.cfg.DrainTimeout
	if h.to != c.self {
		c.logEvent(event.HandingOver, ids.Volume{}, h.to, event.Args{})
	}
	for _, v := range c.current.list {
		switch {
		case v.stage == opening:
			h.waiting++
		case v.isMoving: // its mirror is already draining, for a move to another server
			h.waiting++
			v.isMoving = false
		case v.stage == open && v.holds == "":
			h.waiting++
			c.drainForHandOver(h, v)
		}
	}
	c.wakeAt(h.until)
	c.transferLeadership(h)
}

// drainForHandOver tells a mirror to finish its I/O for a hand-over. It is also called later for a mirror that was
// still opening when drainAll ran. drainAll has already counted such a mirror in h.waiting.
func (c *Core) drainForHandOver(h *handOverState, v *vol) {
	v.stage, v.state, v.reason = draining, Draining, "the leadership is handed over"
	c.emit(DrainMirror{Volume: v.id})
}

// drainedForHandOver is called when a mirror has finished its I/O for a hand-over, or could not.
func (c *Core) drainedForHandOver(h *handOverState, v *vol, err error) {
	if err != nil {
		c.abortHandOver(h, fmt.Errorf("%w: volume %s: %w", ErrTimeout, v.id, err))
		return
	}
	v.stage = drained
	h.waiting--
	c.transferLeadership(h)
}

// transferLeadership gives the leadership away once all mirrors have finished their I/O.
func (c *Core) transferLeadership(h *handOverState) {
	switch {
	case h.waiting > 0 || h.step != handOverDraining:
	case h.to == c.self:
		c.finishHandOverToSelf(h)
	default:
		h.step, h.until = handOverTransferring, c.now+c.cfg.DrainTimeout
		c.emit(TransferLeadership{To: h.to})
	}
}

// abortHandOver fails a hand-over whose drain has begun. It also ends the epoch, because drained mirrors do not resume
// I/O; this node then takes over again.
func (c *Core) abortHandOver(h *handOverState, err error) {
	c.current.handOver = nil
	if h.request != 0 {
		c.emit(Reply{Request: h.request, Err: err})
	}
	c.endEpoch(fmt.Sprintf("the hand-over to node %s was given up: %v", c.nodeName(h.to), err))
}

// transferFailed is called when this node still leads although it tried to give the leadership away.
func (c *Core) transferFailed(ev TransferFailed) {
	if c.current != nil && c.current.handOver != nil && c.current.handOver.step == handOverTransferring {
		c.abortHandOver(c.current.handOver, fmt.Errorf("transfer the leadership: %w", ev.Err))
		return
	}
	if w := &c.witness; w.step == witnessHandsOver {
		c.witnessFailed(w)
	}
}

// driveYield hands over to a node that reaches in-sync members of strictly more volumes than this one (invariant 19).
// The volumes of both nodes are counted by the same rule: a member counts only if there is a connection to its node. So
// two nodes that see the same connections get the same count, and the leadership does not flap between them.
func (c *Core) driveYield() {
	cur, y := c.current, &c.yield
	if cur.handOver != nil {
		return
	}
	if settled := cur.began + c.cfg.Grace; c.now < settled {
		c.wakeAt(settled)
		return
	}
	due := y.since + c.cfg.YieldAfter
	if !cur.reachDue && (!y.lacksMembers || c.now < max(due, y.queryBackoff.next)) {
		if y.lacksMembers {
			c.wakeAt(max(due, y.queryBackoff.next))
		}
		return
	}
	cur.reachDue = false
	mine := c.countServable(c.isReached)
	all := c.countServable(func(ids.Node) bool { return true })
	if mine == all {
		*y = yieldState{handOverBackoff: y.handOverBackoff}
		if c.now >= cur.began+c.cfg.YieldMax {
			y.handOverBackoff = backoff{}
		}
		return
	}
	if !y.lacksMembers {
		y.lacksMembers, y.since = true, c.now
		due = y.since + c.cfg.YieldAfter
	}
	if c.now < due {
		c.wakeAt(due)
		return
	}
	if c.now >= y.queryBackoff.next {
		y.asked = c.now
		y.queryBackoff.increase(c.now, c.cfg.YieldAfter, c.cfg.YieldMax)
		c.queryReports(c.otherStorageNodes())
	}
	c.wakeAt(y.queryBackoff.next)
	to, ok := c.bestSuccessor(c.successors(), y.asked, mine)
	if ok && c.now >= y.handOverBackoff.next && !c.isCreatingOrDeleting() {
		y.handOverBackoff.increase(c.now, c.cfg.YieldMin, c.cfg.YieldMax)
		c.logEvent(event.Yielding, ids.Volume{}, to, event.Args{Count: int64(mine)})
		cur.handOver = &handOverState{to: to}
		c.drainAll(cur.handOver)
	}
}
