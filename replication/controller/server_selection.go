package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The leader serves a volume, unless an admin wants another node to do so, or the volume follows its hosts to one: see
// "Other nodes that serve" in DESIGN.md.

const (
	// serverMin and serverMax bound the back-off for a failed server. After a mirror on a node has ended by itself, no
	// volume is delegated to that node for serverMin. The pause doubles with each failure, up to serverMax, and is
	// reset after serverMax without a failure.
	serverMin, serverMax = 10 * time.Second, 10 * time.Minute
	// maxServerMoves is how many volumes move to another server at the same time, or are about to. For a volume that is
	// about to move, all nodes are asked for their sessions, to find out whether its hosts can follow.
	maxServerMoves = 4
	// leaveWait is how long a node that is shutting down gets no volumes, in case it does not exit after all.
	leaveWait = 30 * time.Second
)

// EvacuateServer moves all delegated volumes off a node that is shutting down. The Reply comes when it serves none any
// more.
type EvacuateServer struct {
	Request uint64
	Node    ids.Node
}

func (ev EvacuateServer) apply(c *Core) { c.evacuateServer(ev) }

// EvacuateServer waits until a node that is shutting down serves no delegated volume any more.
func (r *Controller) EvacuateServer(ctx context.Context, n ids.Node) error {
	_, err := r.submitRequest(ctx, func(id uint64) Event { return EvacuateServer{Request: id, Node: n} })
	return err
}

func (c *Core) evacuateServer(ev EvacuateServer) {
	if !c.hasTakenOver() || c.current.nodes[ev.Node] == nil {
		c.emit(Reply{Request: ev.Request, Err: ErrNotLeading})
		return
	}
	n := c.current.nodes[ev.Node]
	n.leaving = append(n.leaving, ev.Request)
	n.serveBackoff.next = max(n.serveBackoff.next, c.now+leaveWait)
	c.current.judge.dueNow()
}

// serverFor returns the node that is to serve a volume. If that is not the preferred server, the result why gives the
// reason. The parameter now is the node that serves the volume at present, or zero.
func (c *Core) serverFor(tv *catalog.Volume, now ids.Node) (server ids.Node, why string) {
	paths, isWished := c.view.DelegationPaths[tv.ID]
	want := tv.PreferredServer()
	n := c.current.nodes[want]
	isMember := func(p catalog.Place) bool { return p.Node == want && c.fencedPool(p) != nil }
	switch {
	case want.IsZero() || want == c.self:
		return c.self, ""
	case !isWished:
		return c.self, "only the leader can serve it at present"
	case paths != catalog.PathsNodes && (paths != "" || c.hasVirtualAddress()):
		return c.self, "some host reaches it at one address only"
	case c.current.vols[tv.ID].recall.isDue:
		return c.self, "some host has no session with that node"
	case n == nil:
		return c.self, "that node is not in the cluster any more"
	case c.nodeView(want).Maintenance:
		return c.self, "that node is in maintenance"
	case c.now < n.serveBackoff.next:
		c.current.judge.dueBy(n.serveBackoff.next)
		return c.self, "that node is shutting down, or has recently failed to serve it"
	case !catalog.HasNode(tv.Replicas, want):
		return c.self, "that node has no replica of it"
	case now == want: // it keeps serving while its mirror runs, even if its replica is not in sync
	case !n.up:
		return c.self, "that node cannot be reached"
	case !slices.ContainsFunc(tv.InSync, isMember):
		return c.self, "that node has no replica in sync"
	}
	return want, ""
}

func (c *Core) hasVirtualAddress() bool { return c.cfg.Virtual || c.view.HasVirtualAddress }

// chooseServer decides which node a volume without a mirror is opened on. It returns false if it had to raise the
// volume's generation for that node; the members must confirm the new generation before the mirror is opened.
func (c *Core) chooseServer(tv *catalog.Volume, v *vol) (isKnown bool) {
	v.chosen, v.notPreferred = c.serverFor(tv, ids.Node{})
	v.former = tv.ServedBy
	// A volume that follows its hosts needs no check of their sessions: these hosts connect through a floating address,
	// so they reach the volume at any node. The exception is a host for which the volume was recalled.
	isFollowing := v.chosen == tv.Follows && c.now >= v.recall.stay.next
	if v.chosen != c.self && v.chosen != v.former && !isFollowing && !v.hosts.allConnectedTo(v.chosen) {
		v.chosen, v.notPreferred = c.self, "its hosts have to be connected there first"
		if c.hasVirtualAddress() {
			v.recall.stay.next = max(v.recall.stay.next, c.current.began+stayMin)
		}
	}
	if _, isGiven := c.current.generations[tv.ID]; v.chosen != c.self && !isGiven {
		c.raiseGeneration(tv.ID, false, ids.Node{})
		return false
	}
	return true
}

// moveServer begins to move an open volume to the node that is to serve it, if it is not there yet. Nothing moves while
// the volume changes in some other way.
func (c *Core) moveServer(tv *catalog.Volume, v *vol, moving int) (begun bool) {
	v.recall.isDue = v.recall.isDue && v.server != c.self
	to, why := c.serverFor(tv, v.server)
	v.notPreferred = why
	if to == v.server || moving >= maxServerMoves {
		return false
	}
	if c.isTooBusyToMove(v) {
		c.current.deferredMoves = append(c.current.deferredMoves, v)
		return false
	}
	if !slices.ContainsFunc(tv.InSync, c.isFenced) { // the leader could not reopen it on another node
		v.notPreferred = "the leader reaches none of its replicas that are in sync"
		return false
	}
	if why == "" && !c.hostsCanFollow(v, to) { // a fallback to the leader (why is set) does not wait for hosts
		return false
	}
	v.stage, v.state, v.reason = draining, Draining, "node "+c.nodeName(to)+" is to serve it"
	v.isMoving = true
	c.emit(DrainMirror{Volume: v.id})
	return true
}

// isTooBusyToMove tells whether a volume cannot move because its I/O is held, or because it changes in some other way.
func (c *Core) isTooBusyToMove(v *vol) bool {
	return v.holds != "" || v.resize != nil || v.change.request != nil || c.snapshots.isUsing(v.id) ||
		c.hasReplicaCommand(v.id) || c.isBeingDeleted(v.id)
}

// resumeServerMoves makes driveVolumes due at once if a move was put off, and its volume is not too busy any more.
// Without it the move could stall: Core.drive finishes most of the work that keeps a volume busy after it has called
// driveVolumes, and no further event may come to call driveVolumes again.
func (c *Core) resumeServerMoves() {
	if slices.ContainsFunc(c.current.deferredMoves, func(v *vol) bool { return !c.isTooBusyToMove(v) }) {
		c.current.deferredMoves = nil
		c.current.judge.dueBy(c.now)
		c.wakeAt(c.now)
	}
}

// drainedForMove is called when the mirror of a volume that moves has finished its I/O, or could not. A mirror that was
// told to drain never resumes I/O, so the volume is reopened in either case.
func (c *Core) drainedForMove(v *vol) { c.reopenVolume(v, v.reason) }

// driveServerMoves moves open volumes to the nodes that are to serve them, and answers the EvacuateServer requests of
// nodes that serve none any more.
func (c *Core) driveServerMoves() {
	c.current.deferredMoves = nil
	if len(c.view.DelegationPaths) == 0 && len(c.current.generations) == 0 {
		c.answerLeaving(nil)
		return
	}
	moving, serving := 0, make(map[ids.Node]bool)
	for _, v := range c.current.list {
		if v.isMoving || v.stage == closing || v.hosts.state == askingHosts {
			moving++
		}
	}
	for i := range c.view.Volumes {
		tv := &c.view.Volumes[i]
		v := c.current.vols[tv.ID]
		wasAsking := v.hosts.state == askingHosts
		if v.stage == open && (c.moveServer(tv, v, moving) || !wasAsking && v.hosts.state == askingHosts) {
			moving++
		}
		switch {
		case v.hasMirror() || v.stage == closing:
			serving[v.server] = true
		case v.stage == proposed:
			serving[v.chosen] = true
		}
	}
	c.answerLeaving(serving)
}

func (c *Core) answerLeaving(serving map[ids.Node]bool) {
	for _, n := range c.current.order {
		if len(n.leaving) == 0 || serving[n.id] {
			continue
		}
		for _, id := range n.leaving {
			c.emit(Reply{Request: id})
		}
		n.leaving = nil
	}
}

// noteServer is called when a volume begins to be served. It logs an event if the volume's server has changed.
func (c *Core) noteServer(tv *catalog.Volume, v *vol) {
	was := cmp.Or(v.server, v.former, c.self) // it is no move if the volume goes from one leader to the next
	v.server, v.hosts = v.chosen, hostSessions{}
	if was == v.server {
		return
	}
	a := event.Args{IsLeader: v.server == c.self}
	if v.notPreferred != "" && !tv.PreferredServer().IsZero() { // The preference may have ended since the choice.
		a.To, a.Why = c.nodeName(tv.PreferredServer()), v.notPreferred
	}
	c.logEvent(event.VolumeMoved, v.id, v.server, a)
}

// serverFailed is called when a mirror on another node has ended by itself. The node gets no volumes for some time.
func (c *Core) serverFailed(v *vol) {
	n := c.current.nodes[v.server]
	if v.server == c.self || n == nil || c.now < n.serveBackoff.next {
		return
	}
	if c.now > n.serveBackoff.next+serverMax {
		n.serveBackoff = backoff{}
	}
	n.serveBackoff.increase(c.now, serverMin, serverMax)
}
