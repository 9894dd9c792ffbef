package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stamped is the Report of a node, with the time when it arrived.
type stamped struct {
	Report
	at time.Duration
}

// handStep says how far a hand-over of the leadership has come.
type handStep uint8

const (
	handChoosing     handStep = iota // the other nodes are asked whether they can lead
	handDraining                     // a node is chosen, and the mirrors finish their I/O
	handTransferring                 // Raft gives the leadership to that node
)

// handing is a hand-over that is under way. While a node is being chosen, everything else goes on as usual. Once
// mirrors have been told to finish their I/O, this reign (leadership under one epoch) ends in any case, since such a
// mirror does not go on. Either another node leads, or a new reign begins here.
type handing struct {
	request uint64 // the number of the admin's request; 0: this node hands over by itself
	step    handStep
	until   time.Duration // when the present step is given up
	to      ids.Node      // the node that is to lead; zero: it is not chosen yet
	waiting int           // how many mirrors have not finished their I/O yet

	// For handChoosing.
	among []ids.Node    // the nodes that may lead
	asked time.Duration // when they were last asked for their reports: older reports do not count
	again pace          // the pause before they are asked again, if none of them can lead
}

const (
	// reportWait is how long a hand-over waits for the reports of all nodes, to choose the best one. After that it
	// takes the best of those that have reported. If a node cannot reach another one, it needs half a second for its
	// report.
	reportWait = 700 * time.Millisecond
	// successorWait is how long a hand-over that was asked for looks for a node that can lead. Hosts are served
	// meanwhile. A node that has just started, or whose machine is busy, may need some time.
	successorWait = 3 * time.Second
)

// yielding is what a leader remembers of its attempts to hand over to a node that can serve more volumes (invariant
// 19). It is kept from one reign to the next, so that the pauses between attempts grow.
type yielding struct {
	out   bool          // this node reaches no in-sync member of some volume
	since time.Duration // when out became true
	asked time.Duration // when the other nodes were last asked for their reports
	ask   pace          // the pause before they are asked again
	hand  pace          // the pause before the next hand-over
}

// reported stores the report of a node.
func (c *Core) reported(ev Reported) {
	c.reports[ev.Node] = stamped{Report: ev.Report, at: c.now}
	if c.r != nil {
		c.r.reachDue = true
	}
}

// others lists all storage nodes except this one.
func (c *Core) others() []ids.Node {
	var out []ids.Node
	for i := range c.view.Nodes {
		if n := &c.view.Nodes[i]; !n.Witness && n.ID != c.self {
			out = append(out, n.ID)
		}
	}
	return out
}

// electable returns the report of a node. ok is true if the report has arrived at the time since or later, and says
// that the node can lead.
func (c *Core) electable(n ids.Node, since time.Duration) (Report, bool) {
	s, ok := c.reports[n]
	return s.Report, ok && s.at >= since && s.Electable
}

// silent tells whether at least one of the nodes has not reported at the time since or later.
func (c *Core) silent(ns []ids.Node, since time.Duration) bool {
	return slices.ContainsFunc(ns, func(n ids.Node) bool {
		s, ok := c.reports[n]
		return !ok || s.at < since
	})
}

// ask asks nodes for their reports, and deletes their older reports.
func (c *Core) ask(ns []ids.Node) {
	for _, n := range ns {
		delete(c.reports, n)
	}
	if len(ns) > 0 {
		c.emit(AskReports{Nodes: ns})
	}
}

// reach counts the volumes that have an in-sync member on a node for which reaches returns true.
func (c *Core) reach(reaches func(ids.Node) bool) int {
	count := 0
	for i := range c.view.Volumes {
		v := &c.view.Volumes[i]
		if !v.Foreign && slices.ContainsFunc(v.InSync, func(p catalog.Place) bool { return reaches(p.Node) }) {
			count++
		}
	}
	return count
}

// reachOf counts the volumes that another node could serve, according to its report.
func (c *Core) reachOf(r Report) int {
	return c.reach(func(n ids.Node) bool { return slices.Contains(r.Reaches, n) })
}

// successors lists the storage nodes to which this one may hand over if nobody has named one. These are all others,
// except those that are being drained or are in maintenance.
func (c *Core) successors() []ids.Node { return slices.DeleteFunc(c.others(), c.shouldNotLead) }

// best returns the electable node that reaches the most volumes. If several nodes reach equally many, it is the one
// with the longest Raft log. The node must reach more volumes than least.
func (c *Core) best(among []ids.Node, since time.Duration, least int) (to ids.Node, found bool) {
	var log uint64
	for _, n := range among {
		r, ok := c.electable(n, since)
		if !ok {
			continue
		}
		if k := c.reachOf(r); k > least || (found && k == least && r.LastIndex > log) {
			to, found, least, log = n, true, k, r.LastIndex
		}
	}
	return to, found
}

// isHandingOver tells whether the leadership is about to go to another node. It is false while a node is still being
// chosen.
func (c *Core) isHandingOver() bool { return c.r.handing != nil && c.r.handing.step != handChoosing }

// isMakingOrDeleting tells whether volumes are being created or deleted. A hand-over would interrupt that.
func (c *Core) isMakingOrDeleting() bool { return len(c.r.making) > 0 || len(c.r.deleting) > 0 }

// isReached tells whether there is a session with a node.
func (c *Core) isReached(id ids.Node) bool {
	n := c.r.nodes[id]
	return n != nil && n.up
}

// askHandOver begins a hand-over that an admin has asked for.
func (c *Core) askHandOver(ev HandOver) {
	reply := Reply{Request: ev.Request}
	among := c.successors()
	if !ev.To.IsZero() {
		among = []ids.Node{ev.To}
	}
	switch {
	case !c.reigns():
		reply.Err = ErrNotLeading
	case c.r.handing != nil:
		reply.Err = ErrBusy
	case !ev.To.IsZero() && !slices.Contains(c.others(), ev.To):
		reply.Err = fmt.Errorf("%w: %s is not another storage node", ErrInvalid, ev.To)
	case len(among) == 0:
		reply.Err = ErrNoTarget
	default:
		c.beginChoosing(&handing{request: ev.Request, among: among, until: c.now + successorWait})
		return
	}
	c.emit(reply)
}

// beginChoosing begins a hand-over for which a node is still to be chosen.
func (c *Core) beginChoosing(h *handing) {
	c.r.handing = h
	c.askAmong(h)
}

// askAmong asks the nodes that may lead for their reports.
func (c *Core) askAmong(h *handing) {
	h.asked = c.now
	h.again.later(c.now, c.cfg.RetryMin, c.cfg.RetryMax)
	c.ask(h.among)
	c.at(h.asked + reportWait)
}

// driveHanding goes on with a hand-over, and gives it up if a step takes too long.
func (c *Core) driveHanding(h *handing) {
	switch {
	case h.step == handChoosing:
		c.chooseSuccessor(h)
	case c.now < h.until:
		c.at(h.until)
	default:
		c.giveUp(h, ErrTimeout)
	}
}

// chooseSuccessor begins to hand over as soon as a node can lead. If none can, the nodes are asked again and again.
// An answer that comes late counts, too. If volumes are being created or deleted, the hand-over waits for that.
func (c *Core) chooseSuccessor(h *handing) {
	isComplete := !c.silent(h.among, h.asked)
	if !isComplete && c.now < h.asked+reportWait {
		c.at(h.asked + reportWait)
		return
	}
	to, found := c.best(h.among, h.asked, -1)
	isBusy := c.isMakingOrDeleting()
	switch {
	case found && !isBusy:
		h.to = to
		c.drainAll(h)
	case c.now >= h.until || !slices.ContainsFunc(h.among, c.isReached):
		err := ErrNoTarget
		if found {
			err = ErrBusy
		}
		c.r.handing = nil // no mirror was told to stop, so everything goes on
		c.emit(Reply{Request: h.request, Err: err})
	case isComplete && c.now >= h.again.next:
		c.askAmong(h)
	case isComplete:
		c.at(min(h.again.next, h.until))
	default:
		c.at(h.until)
	}
}

// drainAll tells all mirrors to finish their I/O, except those that make I/O wait because a member is missing. Such a
// mirror cannot finish. It can be closed without loss: the I/O that waits was never answered.
func (c *Core) drainAll(h *handing) {
	h.step, h.until = handDraining, c.now+c.cfg.DrainTimeout
	if h.to != c.self {
		c.tell(event.HandingOver, ids.Volume{}, h.to, event.Args{})
	}
	for _, v := range c.r.list {
		switch {
		case v.stage == opening:
			h.waiting++
		case v.isMoving: // it finishes its I/O already
			h.waiting++
			v.isMoving = false
		case v.stage == open && v.holds == "":
			h.waiting++
			c.drainFor(h, v)
		}
	}
	c.at(h.until)
	c.transfer(h)
}

// drainFor tells a mirror to finish its I/O for a hand-over. It is also called for a mirror that was still being
// opened during drainAll, which has counted it already.
func (c *Core) drainFor(h *handing, v *vol) {
	v.stage, v.state, v.reason = draining, Draining, "the leadership is handed over"
	c.emit(DrainMirror{Volume: v.id})
}

// drainedFor is called when a mirror has finished its I/O for a hand-over, or could not.
func (c *Core) drainedFor(h *handing, v *vol, err error) {
	if err != nil {
		c.giveUp(h, fmt.Errorf("%w: volume %s: %w", ErrTimeout, v.id, err))
		return
	}
	v.stage = drained
	h.waiting--
	c.transfer(h)
}

// transfer gives the leadership away once all mirrors have finished their I/O.
func (c *Core) transfer(h *handing) {
	switch {
	case h.waiting > 0 || h.step != handDraining:
	case h.to == c.self:
		c.handToSelf(h)
	default:
		h.step, h.until = handTransferring, c.now+c.cfg.DrainTimeout
		c.emit(TransferLeadership{To: h.to})
	}
}

// giveUp ends a hand-over without success.
func (c *Core) giveUp(h *handing, err error) {
	c.r.handing = nil
	if h.request != 0 {
		c.emit(Reply{Request: h.request, Err: err})
	}
	c.endReign(fmt.Sprintf("the hand-over to node %s was given up: %v", c.nodeName(h.to), err))
}

// transferFailed is called when this node still leads although it tried to give the leadership away.
func (c *Core) transferFailed(ev TransferFailed) {
	if c.r != nil && c.r.handing != nil && c.r.handing.step == handTransferring {
		c.giveUp(c.r.handing, fmt.Errorf("transfer the leadership: %w", ev.Err))
		return
	}
	if w := &c.witness; w.step == witnessHandsOver {
		c.witnessFailed(w)
	}
}

// driveYield hands over to a node that reaches in-sync members of strictly more volumes than this one (invariant 19).
// Both numbers count only nodes with a connection. So two nodes that see the same connections never hand over to each
// other in turn.
func (c *Core) driveYield() {
	r, y := c.r, &c.yield
	if r.handing != nil {
		return
	}
	if settled := r.began + c.cfg.Grace; c.now < settled {
		c.at(settled)
		return
	}
	due := y.since + c.cfg.YieldAfter
	if !r.reachDue && (!y.out || c.now < max(due, y.ask.next)) {
		if y.out {
			c.at(max(due, y.ask.next))
		}
		return
	}
	r.reachDue = false
	mine := c.reach(c.isReached)
	all := c.reach(func(ids.Node) bool { return true })
	if mine == all {
		*y = yielding{hand: y.hand}
		if c.now >= r.began+c.cfg.YieldMax {
			y.hand = pace{}
		}
		return
	}
	if !y.out {
		y.out, y.since = true, c.now
		due = y.since + c.cfg.YieldAfter
	}
	if c.now < due {
		c.at(due)
		return
	}
	if c.now >= y.ask.next {
		y.asked = c.now
		y.ask.later(c.now, c.cfg.YieldAfter, c.cfg.YieldMax)
		c.ask(c.others())
	}
	c.at(y.ask.next)
	to, ok := c.best(c.successors(), y.asked, mine)
	if ok && c.now >= y.hand.next && !c.isMakingOrDeleting() {
		y.hand.later(c.now, c.cfg.YieldMin, c.cfg.YieldMax)
		c.tell(event.Yielding, ids.Volume{}, to, event.Args{Count: int64(mine)})
		r.handing = &handing{to: to}
		c.drainAll(r.handing)
	}
}
