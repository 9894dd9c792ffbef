package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// pendingResize is a volume that is being made larger. First every in-sync replica is enlarged, durably. Then the
// catalog gets the new size, and then the mirror is told.
type pendingResize struct {
	request uint64 // the number of the admin's request
	visible int64  // how many bytes hosts are to see
	size    int64  // the size to which members were told to grow last, in bytes
	limits  []catalog.ProvisionLimit
	until   time.Duration // until when members that are out of reach are waited for
	version uint64        // the version of the set whose members were told to grow last; 0: none were told yet
	round   uint64        // how many times members were told to grow: answers from earlier rounds are ignored
	waiting int           // how many members have not answered in this round
	err     error         // the first error of a member in this round
	commit  retryTask     // the proposal of ResizeVolume, which is made when all members have the new size
}

// resizeVolume handles an admin's request to make a volume larger.
func (c *Core) resizeVolume(ev ResizeVolume) {
	tv, err := c.changeableVolume(ev.Volume)
	switch {
	case err != nil:
	case ev.Size == tv.VisibleSize(): // a repeated request
		c.emit(Reply{Request: ev.Request})
		return
	case ev.Size < tv.VisibleSize():
		err = fmt.Errorf("%w: %s has %d bytes, and only becomes larger", ErrInvalid, tv.Name, tv.VisibleSize())
	default:
		c.current.vols[ev.Volume].resize = &pendingResize{request: ev.Request, visible: ev.Size, limits: ev.Limits,
			until: c.now + c.cfg.DrainTimeout}
		c.current.places.dueNow()
		return
	}
	c.emit(Reply{Request: ev.Request, Err: err})
}

// driveResize does the next step to make a volume larger. Until that is complete, no replica is brought back into the
// in-sync set, so that none joins with the old size.
func (c *Core) driveResize(v *vol, tv *catalog.Volume) {
	g := v.resize
	switch {
	case tv.VisibleSize() >= g.visible: // no matter which proposal has done it
		c.endResize(v, nil)
	case g.waiting > 0 || !g.commit.due(c.now, c.current.places.dueBy):
	case v.isResyncing():
		for _, rs := range v.resyncs {
			if rs.running {
				c.emit(StopResync{Volume: v.id, Node: rs.node})
			}
		}
		g.commit.pause.next = c.now + retireEvery
		c.current.places.dueBy(g.commit.pause.next)
	case g.version != tv.Version || g.err != nil:
		c.growMembers(v, tv)
	default:
		p := catalog.ResizeVolume{Epoch: c.current.epoch, Volume: v.id, Version: tv.Version, Size: g.size,
			Padding: g.size - g.visible, Limits: g.limits}
		c.proposeAttempt(&g.commit, p, func(d Decided) {
			if v.resize == g && resultOf(d.Err) == rejected {
				// In all other cases the next view of the catalog shows what to do.
				c.endResize(v, d.Err)
			}
		})
	}
}

// growMembers tells every in-sync replica to grow, once all of them can be reached.
func (c *Core) growMembers(v *vol, tv *catalog.Volume) {
	g := v.resize
	for _, p := range tv.InSync {
		if c.fencedPool(p) != nil {
			continue
		}
		if c.now >= g.until {
			c.endResize(v, fmt.Errorf("%w: node %s is offline", ErrTimeout, c.nodeName(p.Node)))
			return
		}
		g.commit.pause.next = min(c.now+c.cfg.RetryMax, g.until)
		c.current.places.dueBy(g.commit.pause.next)
		return
	}
	g.version, g.err, g.waiting = tv.Version, nil, len(tv.InSync)
	g.size, _ = tv.GrownSize(g.visible)
	g.round++
	round := g.round
	for _, p := range tv.InSync {
		_, rep, _ := c.assessReplica(tv, p)
		spec := grownSpec(tv, p, rep)
		spec.Size = g.size
		c.send(p, peer.Command{Kind: peer.Grow, Volume: v.id, Spec: spec}, func(ev CommandDone) {
			if ev.Err == nil {
				c.noteSize(p, v.id, spec.Size)
			}
			c.growDone(v, g, round, p, ev.Err)
		})
	}
}

// growDone handles a member's answer to the command that enlarges its replica. If the first error of a round is a lost
// session or a missing replica, the round is retried until g.until: by then the member may have come back, or left the
// in-sync set. Any other error fails the resize.
func (c *Core) growDone(v *vol, g *pendingResize, round uint64, p catalog.Place, err error) {
	if v.resize != g || round != g.round || g.waiting == 0 {
		return
	}
	g.waiting--
	if err != nil && g.err == nil {
		g.err = fmt.Errorf("make the replica on node %s larger: %w", c.nodeName(p.Node), err)
	}
	c.current.places.dueNow()
	if g.waiting > 0 || g.err == nil {
		return
	}
	lost := errors.Is(g.err, peer.ErrLost) || errors.Is(g.err, peer.ErrNoReplica)
	if !lost || c.now >= g.until {
		c.endResize(v, g.err)
		return
	}
	c.endAttempt(&g.commit, g.err)
}

// endResize ends a resize, with or without success, and answers the admin.
func (c *Core) endResize(v *vol, err error) {
	g := v.resize
	v.resize = nil
	if err == nil {
		c.logEvent(event.VolumeGrown, v.id, ids.Node{}, event.Args{Bytes: g.visible})
	}
	c.current.places.dueNow()
	c.current.resync.dueNow()
	c.emit(Reply{Request: g.request, Err: err})
}

// updateMirrorSize tells an open mirror the new size when the catalog has it, because then all members have it, too.
// The mirror may not know yet that a smaller replica has left the set. In that case it is told the size later, after
// its MemberChanged event.
func (c *Core) updateMirrorSize(v *vol, tv *catalog.Volume) {
	gone := func(n ids.Node) bool { return !hasPlaceOn(tv.InSync, n) }
	if v.stage == open && v.size < tv.Size && !slices.ContainsFunc(v.uses, gone) {
		v.size = tv.Size
		c.emit(ResizeMirror{Volume: *tv})
	}
}

// noteSize records that a replica has been made larger.
func (c *Core) noteSize(at catalog.Place, id ids.Volume, size int64) {
	if p := c.fencedPool(at); p != nil {
		if rep, ok := p.replicas[id]; ok && rep.Spec.Size < size {
			rep.Spec.Size = size
			p.replicas[id] = rep
		}
	}
}
