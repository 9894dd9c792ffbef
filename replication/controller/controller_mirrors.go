package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// lostSessionWait bounds how long a mirror that is being opened waits for a session that was just lost.
const lostSessionWait = 250 * time.Millisecond

// serveWait bounds how long another node may take to open a mirror.
const serveWait = 2 * time.Second

// errEnded is part of the cause that a mirror is given when Core closes it.
var errEnded = errors.New("closed")

// mirrorHandle is a mirror that Core has asked for. Controller.mu guards its fields, except cursors, pointMu and
// endedPoint.
type mirrorHandle struct {
	epoch  peer.Epoch
	m      Mirror // nil until it is open
	closed bool   // the mirror has ended, or Core does not need it any more
	cause  error  // why the mirror has ended, if closed
	newest SetDurability
	files  *catalog.TreeImageLocation // where the present snapshot point of a share has its file tree

	cursors newestCursors

	pointMu    sync.Mutex // guards endedPoint, and is held while the mirror is asked for a step of a snapshot point
	endedPoint ids.ID     // the last snapshot point that the mirror was asked to end
}

// openMirror starts a goroutine that opens a mirror, on this node or on e.Server. The caller holds r.mu.
func (r *Controller) openMirror(e OpenMirror) {
	h := &mirrorHandle{epoch: e.Epoch}
	id := e.Volume.ID
	r.mirrors[id] = h
	cfg := mirror.Config{
		Params: mirror.Params{
			Volume: e.Volume, Epoch: e.Epoch, Prior: e.Prior, Self: r.d.Self, Physical: r.d.Physical,
			Tunables: r.d.Tunables,
		},
		Sessions: &epochSessions{r: r, epoch: e.Epoch}, Log: r.log, Budget: r.d.Budget,
		Catalog: openMirrorProposer{mirrorProposer: r.mirrorProposer, r: r, mirror: h},
		Notify:  func(n mirror.Notice) { r.handleNotice(id, h, n) },
		Resynced: func(n ids.Node, s mirror.ResyncStatus, err error) {
			r.stepFor(id, h, ResyncEnded{Volume: id, Node: n, Epoch: h.epoch, Status: s, Now: time.Now(), Err: err})
		},
		Flattened: func(s mirror.FlattenStatus, err error) {
			r.stepFor(id, h, FlattenEnded{Volume: id, Epoch: h.epoch, Status: s, Err: err})
		},
		RequestSpace: func(n ids.Node) {
			r.stepFor(id, h, SpaceNeeded{Volume: id, Node: n, Epoch: h.epoch,
				Now: time.Now()})
		},
		PointStepDone: func(x mirror.PointReport) { r.pointStepDone(id, h, x) },
	}
	for _, m := range e.Members {
		cfg.Params.Members = append(cfg.Params.Members, mirror.Member{
			Node: m.Place.Node, Seq: m.Replica.Seq, Durable: m.Replica.Durable, Incarnation: m.Replica.Incarnation,
			Linked: !m.Replica.Spec.Source.IsZero(),
		})
	}
	open, wait := r.d.OpenMirror, lostSessionWait
	if !e.Server.IsZero() {
		cfg.Params.Self, cfg.Params.Generation = e.Server, e.Generation
		open, wait = r.d.OpenAt, serveWait
	}
	r.wg.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, wait)
		defer cancel()
		m, err := open(ctx, cfg)
		closed := MirrorClosed{Volume: id, Epoch: h.epoch}
		r.mu.Lock()
		switch {
		case err != nil:
			if !h.closed {
				r.forgetMirror(id, h, err)
				r.stepLocked(MirrorEnded{Volume: id, Epoch: h.epoch, Err: err})
			}
			r.stepLocked(closed)
			r.mu.Unlock()
			return
		case h.closed:
			r.mu.Unlock()
			m.Close(h.cause)
			r.step(closed)
			return
		}
		h.m = m
		v := e.Volume
		r.notifications.add(true, func() { r.d.Observer.Serving(v, m) })
		r.stepLocked(MirrorOpened{Volume: id, Epoch: h.epoch})
		if from := v.Cursors.SnapshotScrub; from != nil {
			r.startSnapshotScrub(id, h, from)
		}
		r.mu.Unlock()
		r.watchMirror(id, h, m)
	})
}

// watchMirror waits until a mirror has ended. If it ended by itself, Core is told.
func (r *Controller) watchMirror(id ids.Volume, h *mirrorHandle, m Mirror) {
	<-m.Done()
	r.mu.Lock()
	if h.closed {
		r.mu.Unlock()
		return
	}
	err := m.Err()
	r.forgetMirror(id, h, err)
	r.notifications.add(true, func() { r.d.Observer.NotServing(id, errText(err)) })
	r.stepLocked(MirrorEnded{Volume: id, Epoch: h.epoch, Err: err})
	r.mu.Unlock()
	m.Close(err)
	r.step(MirrorClosed{Volume: id, Epoch: h.epoch})
}

// stepFor passes on to Core what a mirror reports, unless the mirror has ended or is being closed. The volume may have
// a new mirror of the same epoch by then, and Core would attribute the report to that one.
func (r *Controller) stepFor(v ids.Volume, h *mirrorHandle, ev Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mirrors[v] == h {
		r.stepLocked(ev)
	}
}

// forgetMirror records that a mirror is closed, and removes it from r.mirrors. The lock of Controller is held.
func (r *Controller) forgetMirror(id ids.Volume, h *mirrorHandle, cause error) {
	h.closed, h.cause = true, cause
	if r.mirrors[id] == h {
		delete(r.mirrors, id)
	}
}

// closeMirror closes a mirror. I/O that the mirror holds ends with block.ErrEnded at once. Other I/O ends when the
// sessions have answered or are closed. The lock of Controller is held.
func (r *Controller) closeMirror(e CloseMirror) {
	h := r.mirrors[e.Volume]
	if h == nil {
		return
	}
	cause := fmt.Errorf("%w: %s", errEnded, e.Cause)
	r.forgetMirror(e.Volume, h, cause)
	if h.m == nil {
		return // openMirror closes the mirror as soon as it is open
	}
	r.notifications.add(true, func() { r.d.Observer.NotServing(e.Volume, e.Cause) })
	r.wg.Go(func() {
		h.m.Close(cause)
		r.step(MirrorClosed{Volume: e.Volume, Epoch: h.epoch})
	})
}

func (r *Controller) drainMirror(e DrainMirror) {
	h := r.mirrors[e.Volume]
	if h == nil || h.m == nil {
		return // a MirrorEnded event follows
	}
	r.wg.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, r.cfg.DrainTimeout)
		defer cancel()
		err := r.drainSavingCursors(ctx, e.Volume, h)
		r.stepFor(e.Volume, h, MirrorDrained{Volume: e.Volume, Epoch: h.epoch, Err: err})
	})
}

func (r *Controller) startResync(e StartResync) {
	h := r.mirrors[e.Volume]
	n := e.Member.Place.Node
	if h == nil || h.m == nil {
		return // the epoch or the service of the volume has ended, and the resync with it
	}
	r.wg.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, r.openTimeout())
		defer cancel()
		if err := h.m.StartResync(ctx, e.Joiner()); err != nil {
			r.stepFor(e.Volume, h, ResyncEnded{Volume: e.Volume, Node: n, Epoch: h.epoch, Now: time.Now(), Err: err})
		}
	})
}

// resizeMirror tells an open mirror the new size of its volume. Then it tells the observer, which tells the hosts.
// The lock of Controller is held.
func (r *Controller) resizeMirror(v catalog.Volume) {
	h := r.mirrors[v.ID]
	if h == nil || h.m == nil {
		return
	}
	r.wg.Go(func() {
		h.m.Resize(v.Size, v.Padding)
		r.mu.Lock()
		defer r.mu.Unlock()
		if !h.closed {
			r.notifications.add(true, func() { r.d.Observer.Serving(v, h.m) })
		}
	})
}

// setDurability tells a mirror whether it may acknowledge writes from memory. The mirror gets this permission only
// after the observer has told the hosts that the volume has a volatile write cache. The lock of Controller is held.
func (r *Controller) setDurability(e SetDurability) {
	h := r.mirrors[e.Volume.ID]
	if h == nil || h.m == nil {
		return
	}
	h.newest = e
	r.wg.Go(func() {
		h.m.SetDurability(false, e.Volatile)
		r.mu.Lock()
		defer r.mu.Unlock()
		if h.closed {
			return
		}
		r.notifications.add(true, func() {
			r.mu.Lock()
			now := h.newest // a later call may have overtaken this one
			r.mu.Unlock()
			h.m.SetDurability(false, now.Volatile)
			r.d.Observer.Serving(now.Volume, h.m)
			h.m.SetDurability(now.Memory, now.Volatile)
		})
	})
}

// callMirror calls f with a mirror, if it is open, in a goroutine of its own. The lock of Controller is held.
func (r *Controller) callMirror(v ids.Volume, f func(Mirror)) {
	if h := r.mirrors[v]; h != nil && h.m != nil {
		r.wg.Go(func() { f(h.m) })
	}
}

// handleNotice is called when a mirror reports something. It passes on to Core what Core needs for its decisions, and
// writes to the event log what admins should know.
func (r *Controller) handleNotice(v ids.Volume, h *mirrorHandle, n mirror.Notice) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mirrors[v] != h {
		return // the volume may have another mirror by now
	}
	r.findings.addNotice(v, n)
	switch n.Code {
	case mirror.Holding:
		why := "some member is waited for"
		if n.Err != nil {
			why = fault.ShortMessage(n.Err)
		}
		r.stepLocked(MirrorHolds{Volume: v, Epoch: h.epoch, Why: why})
	case mirror.MemberAdded, mirror.MemberRemoved:
		r.stepLocked(MemberChanged{Volume: v, Node: n.Node, Epoch: h.epoch, Member: n.Code == mirror.MemberAdded})
	case mirror.MemberSlow:
		r.stepLocked(MemberSlow{Volume: v, Node: n.Node, Epoch: h.epoch})
	case mirror.MemberLags:
		r.noteLagging(v, n.Node)
	case mirror.Resumed:
		r.stepLocked(MirrorHolds{Volume: v, Epoch: h.epoch})
	case mirror.Scrubbed:
		if n.Scrub.Stopped == nil {
			r.startSnapshotScrub(v, h, nil)
		}
	}
	if kind, a, ok := r.core.eventForNotice(n); ok && !r.closed {
		LogEvent{r.core.withNames(event.Event{Kind: kind, Volume: v, Node: n.Node, Args: a})}.carryOut(r)
	}
}

// eventForNotice returns the event for a mirror's notice. The result ok is false if the notice gets no entry in the
// event log: either Core logs the same occurrence itself, or admins need not know of it.
func (c *common) eventForNotice(n mirror.Notice) (kind event.Kind, a event.Args, ok bool) {
	a = event.Args{Offset: n.Off, Bytes: n.Len}.With(n.Err)
	for _, node := range n.Nodes {
		a.Nodes = append(a.Nodes, c.nodeName(node))
	}
	switch n.Code {
	case mirror.MemberRemoved:
		kind, a.Case = event.MembersRemoved, event.Failed
	case mirror.MemberAdded:
		kind = event.MemberAdded
	case mirror.MediumError:
		kind = event.DiskError
	case mirror.RepairFailed:
		kind, a.Case = event.DiskError, event.NotRepaired
	case mirror.Repaired:
		kind = event.ReplicaRepaired
	case mirror.Corrected:
		kind = event.RepairedAfterCrash
	case mirror.Unreadable:
		kind = event.Unreadable
	case mirror.ReplicasDiffer:
		kind = event.Differ
	case mirror.Scrubbed:
		s := n.Scrub
		kind, a = event.Scrubbed, event.Args{Bytes: s.Bytes, Seconds: s.Seconds, Repaired: s.Repaired,
			Unreadable: s.Unreadable, Differing: s.Differing}.With(s.Stopped)
	case mirror.PoolFull:
		kind = event.PoolFull
	case mirror.ReconcileBegun:
		return event.Reconciling, event.Args{Count: int64(n.Count)}, n.Count > 0
	case mirror.ReconcileDone:
		kind, a.Case = event.Reconciling, event.Ended
	case mirror.ReconcileFailed:
		kind, a.Case = event.Reconciling, event.Failed
	}
	return kind, a, kind != ""
}
