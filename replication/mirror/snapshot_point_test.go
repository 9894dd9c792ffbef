package mirror

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// wCut is the state of the snapshot points that the self-check makes.
type wCut struct {
	n     byte
	order PointRequest
	due   bool // the last step was answered: the next one may be asked for
	held  bool // writes have to wait: none may be sent to a member
	made  int  // snapshot points that became durable on all members
	void  int
}

// cutStep begins a snapshot point, or asks the mirror for the next step of the present one.
func (w *world) cutStep() {
	k := &w.cut
	switch {
	case k.order.ID.IsZero():
		k.n++
		k.order = PointRequest{ID: ids.ID{k.n, 1}, Step: PointPrepare}
	case !k.due:
		return
	default:
		k.order.Step++
	}
	k.due = false
	k.order.Within = time.Duration(1+w.rng.IntN(2000)) * time.Millisecond
	if k.order.Step == PointSettle || k.order.Step == PointEnd {
		k.held = false
	}
	w.logf("cut %d: %v", k.order.ID[0], k.order.Step)
	w.core.StepSnapshotPoint(k.order)
	w.effects()
}

// cutDone takes the mirror's report on a step.
func (w *world) cutDone(r PointReport) {
	k := &w.cut
	w.logf("cut %d: %v is over: %v", r.ID[0], r.Step, r.Err)
	switch {
	case r.ID != k.order.ID:
		return
	case r.Err != nil:
		k.order.Step, k.due, k.held = PointSettle, true, false // PointEnd comes next
		k.void++
		return
	case r.Step == PointEnd:
		k.order = PointRequest{}
		return
	case r.Step == PointHold:
		k.held = true
		for _, x := range w.calls {
			if x.c.Kind.ChangesData() && w.inSet(x.n.id) {
				w.fail("%s is under way, and the volume is held for a cut", w.describe(x))
			}
		}
	case r.Step == PointBegin:
		w.checkCut(r.ID)
	case r.Step == PointSettle:
		k.made++
		for _, p := range r.Settled {
			if n := w.node(ids.Node(p)); !n.cuts[r.ID].settled {
				w.fail("cut %d is not durable on %x", r.ID[0], n.id[0])
			}
		}
		if len(r.Settled) != len(w.vol.InSync) && w.core.version == w.vol.Version {
			w.fail("cut %d is on %d of %d members", r.ID[0], len(r.Settled), len(w.vol.InSync))
		}
	}
	k.due = true
}

// checkCut checks that all members keep the same bytes for a snapshot point, and that each block has a value in it that
// it may have at this moment (invariant 20).
func (w *world) checkCut(id ids.ID) {
	if w.damaged {
		return
	}
	var first []byte
	for _, p := range w.vol.InSync {
		c := w.node(p.Node).cuts[id]
		if c == nil {
			w.fail("cut %d has begun, and not on %x", id[0], p.Node[0])
			return
		}
		if first == nil {
			first = c.bytes
		}
		for b := range int64(wSize / wBlock) {
			if w.core.touchesUnreadable(b*wBlock, wBlock, false) {
				continue
			}
			if !bytes.Equal(first[b*wBlock:][:wBlock], c.bytes[b*wBlock:][:wBlock]) {
				w.fail("cut %d differs on the members in block %d", id[0], b)
			}
			v := binary.LittleEndian.Uint64(c.bytes[b*wBlock:])
			may := w.cands[b][v]
			for _, o := range w.blocks[b] {
				may = may || o.write && o.value == v
			}
			if !may {
				w.fail("cut %d has %d in block %d, which may only be %v, or what is being written", id[0], v, b,
					w.cands[b])
			}
		}
	}
}

// wKeptCut is what a node keeps for a snapshot point.
type wKeptCut struct {
	bytes   []byte
	settled bool
}

// cutCommand executes a command about a snapshot point.
func (n *wNode) cutCommand(w *world, c *peer.Call) {
	switch c.Kind {
	case peer.BeginSnapshot:
		for _, k := range w.calls {
			if k.n != n || k.done || !k.c.Kind.ChangesData() {
				continue
			}
			if w.cut.held {
				w.fail("cut %d begins on %x while a write is under way", c.Point.ID[0], n.id[0])
			}
			if w.chance(50) { // the write was executed before BeginSnapshot
				c.Err = peer.ErrInvalid
				return
			}
		}
		n.cuts[c.Point.ID] = &wKeptCut{bytes: bytes.Clone(n.bytes)}
	case peer.PersistSnapshot:
		if k := n.cuts[c.Point.ID]; k == nil {
			c.Err = peer.ErrInvalid
		} else {
			k.settled = true
		}
	}
}

// restart is called when a node's process restarts: the node forgets the snapshot points that were not durable.
func (n *wNode) restart() {
	for id, k := range n.cuts {
		if !k.settled {
			delete(n.cuts, id)
		}
	}
}
