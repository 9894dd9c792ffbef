package mirror

import (
	"encoding/binary"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// wPieces is how many pieces a volume of the self-check has. A replica of a clone has its own bytes in whole pieces.
const wPieces = (wSize + peer.CloneChunk - 1) / peer.CloneChunk

// becomeClone makes the volume a clone: all replicas begin as the same snapshot, and have no bytes of their own. Some
// blocks of the snapshot are zeros.
func (w *world) becomeClone() {
	w.source = make([]byte, wSize)
	for b := range w.blocks {
		if w.chance(60) {
			w.value++
			binary.LittleEndian.PutUint64(w.source[b*wBlock:], w.value)
			w.cands[b] = map[uint64]bool{w.value: true}
		}
	}
	for _, n := range w.nodes {
		n.bytes, n.own = slices.Clone(w.source), make([]bool, wPieces)
	}
}

// reset recreates a replica, and tells whether it is empty. A replica of a clone may begin as the source instead.
func (w *world) reset(n *wNode) (empty bool) {
	if n.own = nil; w.source != nil && w.chance(80) {
		copy(n.bytes, w.source)
		n.own = make([]bool, wPieces)
		return false
	}
	clear(n.bytes)
	return true
}

// take notes that the pieces in a range are the replica's own.
func (n *wNode) take(off, length int64) {
	for p := off / peer.CloneChunk; n.own != nil && p*peer.CloneChunk < off+length; p++ {
		n.own[p] = true
	}
}

// mark marks the regions of a command as package peer demands.
func (n *wNode) mark(c *peer.Call) {
	n.rec.NoteWrite(c.Off, c.Len, wRegion)
	for r := uint32(c.Off / wRegion); int64(r)*wRegion < c.Off+c.Len; r++ {
		if n.marks[r] < c.Seq {
			n.rec.NoteIntent(r)
			n.marks[r] = c.Seq
			n.seq = max(n.seq, c.Seq)
			n.durable = max(n.durable, c.Durable)
		}
	}
}

// cloneCommand executes a command that is about the bytes that a replica has itself.
func (n *wNode) cloneCommand(c *peer.Call) {
	if c.Kind == peer.AllocatedExtents {
		for p := c.Off / peer.CloneChunk; p*peer.CloneChunk < c.Off+c.Len; p++ {
			if n.own == nil || n.own[p] {
				c.Extents = append(c.Extents, peer.Extent{Off: p * peer.CloneChunk, Len: peer.CloneChunk})
			}
		}
		return
	}
	n.mark(c)
	for b := c.Off / wBlock; b*wBlock < c.Off+c.Len; b++ {
		if n.own != nil && !n.own[b*wBlock/peer.CloneChunk] && n.bad[b] {
			c.Err = peer.ErrMedium
			return
		}
	}
	n.take(c.Off, c.Len)
}

// flattenStep begins a flatten, or stops it.
func (w *world) flattenStep() {
	if w.chance(20) {
		w.core.StopFlatten()
	} else if w.core.StartFlatten() == nil {
		w.logf("flatten")
	}
	w.effects()
}

// flattenAtRest flattens a clone, and checks that its replicas do not need the source any more.
func (w *world) flattenAtRest() {
	if w.source == nil {
		return
	}
	before := w.flattened
	if err := w.core.StartFlatten(); err != nil {
		w.fail("flatten: %v", err)
	}
	w.effects()
	w.rest()
	w.equal()
	for _, n := range w.nodes[:3] {
		if slices.Contains(n.own, false) || w.flattened != before+1 {
			w.fail("a clone was flattened, and node %x still reads its source: %v", n.id[0], n.own)
		}
	}
}

// TestSelfClone does what TestSelfCheck does, with a clone. Its replicas are recreated as the source or empty, and copy
// what they read from the source, beside everything else. MIRROR_SEED=n runs only that seed and prints its trace.
func TestSelfClone(t *testing.T) {
	// The runs are short, because most pieces are the replicas' own after some hundred steps.
	from, n := uint64(1), uint64(120)
	if s := os.Getenv("MIRROR_SEED"); s != "" {
		from, _ = strconv.ParseUint(s, 10, 64)
		n = 1
	}
	var joined, flattened int
	for seed := from; seed < from+n; seed++ {
		w, bad := selfCheck(seed, 400, true)
		if bad != "" {
			for _, l := range w.trace {
				t.Log(l)
			}
			t.Fatalf("seed %d: %s", seed, bad)
		}
		joined, flattened = joined+w.joined, flattened+w.flattened
	}
	t.Logf("%d joins, %d flattens", joined, flattened)
	if n > 1 && (joined == 0 || flattened <= int(n)) { // each run ends with a flatten
		t.Fatal("something never happens")
	}
}

// The last extent of a full list reaches to the end of the query, also over chunks that are not allocated.
func TestFlattenAsksAgainWhereAFullListBecomesInexact(t *testing.T) {
	const stride, asked = flattenChunkLen, 2 * maxFlattenExtents * flattenChunkLen

	fl := &flatten{inFlight: 1, chunks: make([]bool, asked/flattenChunkLen)}
	answer := &call{flatten: &flattenChunk{fl: fl, len: asked}}
	answer.Len = asked
	for i := range int64(maxFlattenExtents) {
		answer.Extents = append(answer.Extents, peer.Extent{Off: i * stride, Len: peer.CloneChunk})
	}
	last := &answer.Extents[maxFlattenExtents-1]
	last.Len = asked - last.Off

	(&Core{flatten: fl}).flattenExtents(answer, succeeded)

	if fl.end != last.Off {
		t.Errorf("expected the window to end at %d, where the last extent begins, got %d", last.Off, fl.end)
	}
}
