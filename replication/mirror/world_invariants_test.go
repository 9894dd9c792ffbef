package mirror

import (
	"encoding/binary"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// checkMarks checks that, where two members differ in a region, at least one of them has a write-intent bit for it
// (invariants 12 and 13).
func (w *world) checkMarks() {
	for r := range uint32((wSize + wRegion - 1) / wRegion) {
		w.checkRegion(r)
	}
}

// checkRegion does what checkMarks does, for one region.
func (w *world) checkRegion(r uint32) {
	if w.damaged {
		return
	}
	lo, hi := int(r)*wRegion, min(int(r+1)*wRegion, wSize)
	for i, a := range w.vol.InSync {
		for _, b := range w.vol.InSync[i+1:] {
			x, y := w.node(a.Node), w.node(b.Node)
			if x.marks[r] == 0 && y.marks[r] == 0 && string(x.bytes[lo:hi]) != string(y.bytes[lo:hi]) {
				w.fail("region %d differs on %x and %x and neither has marked it", r, x.id[0], y.id[0])
			}
		}
	}
}

// checkMissed compares every member with every absent replica. If they differ in a region, the member must have the
// region in its map of what that replica has missed, or the replica itself must have a write-intent bit there
// (invariants 12 and 15). If the member's record still says that the replica is present, one of the two must have an
// intent bit for the region.
func (w *world) checkMissed() {
	for _, pl := range w.vol.InSync {
		m := w.node(pl.Node)
		for _, e := range m.rec.Others() {
			a := w.node(e.ID.Node)
			if w.inSet(a.id) || a.rec.Birth != e.ID.Birth || e.Absent && e.Seq > a.seq {
				continue // its disk was put back, and the mirror will notice that
			}
			has := map[uint32]bool{}
			if e.Absent {
				x, _ := m.rec.ReadMissed(&peer.Command{Len: wSize, Others: []peer.OtherReplica{e}}, wRegion, wSize, nil)
				for _, x := range x {
					has[uint32(x.Off/wRegion)] = true
				}
			}
			for r := range uint32(wRegions) {
				lo, hi := int(r)*wRegion, min(int(r+1)*wRegion, wSize)
				if !has[r] && a.marks[r] == 0 && (e.Absent || m.marks[r] == 0) &&
					string(m.bytes[lo:hi]) != string(a.bytes[lo:hi]) {
					w.fail("region %d differs on %x and the absent %x, which is not recorded: %+v", r, m.id[0],
						a.id[0], e)
				}
			}
			if e.Absent {
				w.checkMissedBlocks(m, a, e)
			}
		}
	}
}

// checkMissedBlocks checks that a resync of the absent replica a would compare each block in which it differs from the
// member m. The parameter e is the member's entry about it.
func (w *world) checkMissedBlocks(m, a *wNode, e peer.OtherReplica) {
	var named [wSize / wBlock]bool
	for n, of := range map[*wNode]peer.OtherReplica{m: e, a: {}} {
		list, _ := n.rec.ReadMissedBlocks(&peer.Command{Len: wSize, Others: []peer.OtherReplica{of}}, wRegion, wSize,
			n.marks)
		for _, x := range list {
			named[x.Off/wBlock] = true
		}
	}
	for b, is := range named {
		if !is && string(m.bytes[b*wBlock:][:wBlock]) != string(a.bytes[b*wBlock:][:wBlock]) {
			w.fail("block %d differs on %x and the absent %x, which is not recorded", b, m.id[0], a.id[0])
		}
	}
}

// checkRecorded is called when a write is acknowledged. It checks that every member has recorded which replicas have
// missed the write (invariant 12).
func (w *world) checkRecorded(op *wOp) {
	missed := func(n *wNode) bool {
		for at := op.r.Off; at < op.r.Off+op.r.Len; at += wBlock {
			if v := binary.LittleEndian.Uint64(n.bytes[at:]); v != op.value && !w.laterValue(op, at/wBlock, v) {
				return true
			}
		}
		return false
	}
	for _, pl := range w.vol.InSync {
		for _, e := range w.node(pl.Node).rec.Others() {
			if !e.Absent && !w.inSet(e.ID.Node) && w.node(e.ID.Node).rec.Birth == e.ID.Birth &&
				missed(w.node(e.ID.Node)) {
				w.fail("a write is acknowledged, and %x takes %x for present", pl.Node[0], e.ID.Node[0])
			}
		}
	}
}

// checkOverlap checks that a node never executes a write beside another command whose range overlaps it (invariant 3).
func (w *world) checkOverlap(k *wCall) {
	changes := func(c *peer.Call) bool { return c.Kind == peer.Write || c.Kind == peer.Zero }
	touches := func(c *peer.Call) bool {
		return changes(c) || c.Kind == peer.Read || c.Kind == peer.Checksums || c.Kind == peer.Flatten ||
			c.Kind == peer.Digests
	}
	for _, o := range w.calls {
		if o.n == k.n && touches(o.c) && touches(k.c) && (changes(o.c) || changes(k.c)) &&
			o.c.Off < k.c.Off+k.c.Len && k.c.Off < o.c.Off+o.c.Len {
			w.fail("overlap: %s beside %s", w.describe(k), w.describe(o))
		}
	}
}
