package snapshot

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
)

// fakeReplica is a replica that has two snapshots, with old bytes of some of their chunks.
type fakeReplica struct {
	*peertest.SessionBase
	data    map[ids.ID][]byte
	kept    map[ids.ID][]peer.Extent
	bad     map[ids.ID][]int64 // the blocks that it cannot read
	read    int64
	busy    int // how many repairs still fail
	damaged bool
	failing int // how many queries about what it has still fail
	// repairs is how many repairs it was asked for, and other how it answers them; nil: it carries them out.
	repairs int
	other   error
}

func (k *fakeReplica) Submit(c *peer.Call) {
	defer c.Done(c)
	id := c.Point.ID
	c.Response = peer.Response{}
	bad := func(b int64) bool { return b*blockSize >= c.Off && b*blockSize < c.Off+c.Len }
	switch {
	case k.damaged:
		c.Err = peer.ErrMedium
	case c.Kind == peer.SnapshotDiff && k.failing > 0:
		k.failing--
		c.Err = peer.ErrMedium
	case c.Kind == peer.RepairSnapshot && k.other != nil:
		k.repairs++
		c.Err = k.other
	case c.Kind == peer.SnapshotDiff:
		for _, x := range k.kept[id] {
			if x.Off >= c.Off && x.Off < c.Off+c.Len {
				c.Extents = append(c.Extents, x)
			}
		}
	case c.Kind == peer.RepairSnapshot && k.busy > 0:
		k.busy--
		c.Err = peer.ErrMedium
	case c.Kind == peer.RepairSnapshot:
		copy(k.data[id][c.Off:], c.Data)
		k.bad[id] = slices.DeleteFunc(k.bad[id], bad)
	case slices.ContainsFunc(k.bad[id], bad):
		c.Err = peer.ErrMedium
	case c.Kind == peer.ReadSnapshot:
		copy(c.Data, k.data[id][c.Off:])
	case c.Kind == peer.SnapshotDigests:
		k.read += c.Len
		c.Digests = peer.DigestsOf(k.data[id][c.Off:][:c.Len], peer.DigestBlock)
	default:
		c.Err = peer.ErrInvalid
	}
}

type fakeReplicas []*fakeReplica

func (a fakeReplicas) Session(_ context.Context, n ids.Node) (peer.Session, error) {
	if int(n[0]) == len(a) {
		return nil, peer.ErrLost // this node is unreachable
	}
	return a[n[0]], nil
}

// TestScrub: each replica reads its old bytes once, and nothing else. What a replica cannot read is repaired from
// another one. Blocks that no replica can read are reported, for the older snapshot that needs them, too. Blocks that
// differ are also reported.
func TestScrub(t *testing.T) { synctest.Test(t, testProve) }

func testProve(t *testing.T) {
	const size = 1 << 20
	older, newer := ids.ID{1}, ids.ID{2}
	nodes := []ids.Node{{0}, {1}, {2}}
	var all fakeReplicas
	for range 2 {
		k := &fakeReplica{SessionBase: peertest.NewSessionBase(peer.FenceReport{}), data: map[ids.ID][]byte{},
			bad:  map[ids.ID][]int64{},
			kept: map[ids.ID][]peer.Extent{older: {{Off: 0, Len: 32 << 10}}, newer: {{Off: 512 << 10, Len: 64 << 10}}}}
		for _, id := range []ids.ID{older, newer} {
			k.data[id] = make([]byte, size)
			for i := range k.data[id] {
				k.data[id][i] = id[0] + byte(i>>12)
			}
		}
		all = append(all, k)
	}
	all[1].kept[older] = append(all[1].kept[older], peer.Extent{Off: 256 << 10, Len: 16 << 10})
	type found struct {
		what string
		cut  ids.ID
		at   int64
	}
	var got []found
	var vague []ids.Node
	note := func(what string) func(ScrubTarget, block.Extent) {
		return func(x ScrubTarget, at block.Extent) { got = append(got, found{what, x.Point, at.Off / blockSize}) }
	}
	proof := ScrubOptions{Volume: ids.Volume{9}, Sessions: all,
		Wait:      func(ctx context.Context, _ int64) error { return ctx.Err() },
		Snapshots: []ScrubTarget{{older, size, nodes}, {newer, size, nodes}},
		Repaired:  func(x ScrubTarget, n ids.Node, at block.Extent) { note("mended on "+string('0'+n[0]))(x, at) },
		Lost:      note("lost"), Mismatch: note("differ"), Undecided: note("open"),
		EntriesLost: func(x ScrubTarget, n ids.Node) { vague = append(vague, n) }}
	prove := func(want ScrubResult, list ...found) {
		t.Helper()
		got, all[0].read, all[1].read = nil, 0, 0
		out, err := Scrub(t.Context(), proof)
		if out.Read = 0; err != nil || out != want || !slices.Equal(got, list) {
			t.Errorf("%+v, %+v, %v", out, got, err)
		}
	}
	prove(ScrubResult{})
	if want := int64(112 << 10); all[0].read != want || all[1].read != want {
		t.Errorf("%d and %d bytes were read", all[0].read, all[1].read)
	}
	all[1].bad[older], all[1].busy = []int64{3}, 2
	all[0].bad[newer] = []int64{129, 130}
	all[1].bad[newer] = []int64{130}
	all[0].bad[older] = []int64{130} // the newer snapshot's log has this block for both
	all[1].bad[older] = append(all[1].bad[older], 130)
	all[0].data[newer][140<<12] ^= 1
	// The third node is unreachable, and may have what the others cannot read. When it is back, or when it has no
	// replica any more, only that block is checked again.
	prove(ScrubResult{Repaired: 2 * blockSize, Undecided: blockSize, Mismatch: blockSize}, found{"mended on 1", older,
		3},
		found{"mended on 0", newer, 129}, found{"open", newer, 130}, found{"differ", newer, 140})
	proof.Only = []Range{{newer, block.Extent{Off: 130 * blockSize, Len: blockSize}}, {ids.ID{3}, block.Extent{Len: 1}}}
	prove(ScrubResult{Undecided: blockSize}, found{"open", newer, 130})
	proof.Snapshots = []ScrubTarget{{older, size, nodes[:2]}, {newer, size, nodes[:2]}}
	prove(ScrubResult{Lost: blockSize}, found{"lost", newer, 130}, found{"lost", older, 130})
	proof.Only = nil
	prove(ScrubResult{Lost: blockSize, Mismatch: blockSize}, found{"lost", newer, 130}, found{"lost", older, 130},
		found{"differ", newer, 140})
	all[0].failing = 1 // its disk fails for a moment
	prove(ScrubResult{Lost: blockSize, Mismatch: blockSize}, found{"lost", newer, 130}, found{"lost", older, 130},
		found{"differ", newer, 140})
	all[0].damaged = true // its logs are corrupt, so only the other replica is scrubbed
	prove(ScrubResult{Lost: blockSize}, found{"lost", newer, 130}, found{"lost", older, 130})
	if !slices.Equal(vague, []ids.Node{{0}, {0}}) {
		t.Error("who does not know what it has:", vague)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Scrub(ctx, proof); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestScrubReportsDifferentVersionsOfABlockWithItsOwnCRC(t *testing.T) {
	id := ids.ID{1}

	var all fakeReplicas
	for version := range byte(2) {
		data := make([]byte, blockSize)
		data[0] = version
		sum := crc32.Checksum(data[:blockSize-4], crc32.MakeTable(crc32.Castagnoli))
		binary.LittleEndian.PutUint32(data[blockSize-4:], sum)

		all = append(all, &fakeReplica{SessionBase: peertest.NewSessionBase(peer.FenceReport{}),
			data: map[ids.ID][]byte{id: data}, kept: map[ids.ID][]peer.Extent{id: {{Len: blockSize}}}})
	}

	out, err := Scrub(t.Context(), ScrubOptions{Sessions: all,
		Snapshots: []ScrubTarget{{id, blockSize, []ids.Node{{0}, {1}}}},
		Wait:      func(context.Context, int64) error { return nil }, Mismatch: func(ScrubTarget, block.Extent) {}})
	if err != nil || out.Mismatch != blockSize {
		t.Errorf("got %+v and %v, want a mismatch of one block", out, err)
	}
}

// muchSaved is a replica that has kept only 16 KiB. If it is asked about a large range, it returns everything.
type muchSaved struct{ *fakeReplica }

func (k muchSaved) Session(context.Context, ids.Node) (peer.Session, error) { return k, nil }

func (k muchSaved) Submit(c *peer.Call) {
	defer c.Done(c)
	switch c.Response = (peer.Response{}); {
	case c.Kind == peer.SnapshotDigests:
		k.read += c.Len
	case c.Len > firstWindow:
		c.Extents = []peer.Extent{{Off: c.Off, Len: c.Len}}
	case c.Off == 0:
		c.Extents = []peer.Extent{{Len: undoChunk}}
	}
}

// TestScrubMuch: a replica returns everything behind the last entry that it has looked at. It is asked again about
// that part, and reads only what it has kept.
func TestScrubMuch(t *testing.T) {
	k := muchSaved{&fakeReplica{SessionBase: peertest.NewSessionBase(peer.FenceReport{})}}
	_, err := Scrub(t.Context(), ScrubOptions{Sessions: k, Wait: func(context.Context, int64) error { return nil },
		Snapshots: []ScrubTarget{{ids.ID{1}, 16 << 30, []ids.Node{{1}}}}})
	if err != nil || k.read != undoChunk {
		t.Errorf("%d bytes were read, %v", k.read, err)
	}
}

// TestScrubUnrepaired: a replica refuses repairs for the moment. After a while it gets no more of them. A repair that
// can never succeed is not repeated. Otherwise a single replica would delay the scrub of all others.
func TestScrubUnrepaired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 1 << 20
		id := ids.ID{1}
		for _, x := range []struct {
			err  error
			most int
		}{{peer.ErrMedium, repairTries * maxFailedRepairs}, {peer.ErrInvalid, size / blockSize}} {
			var all fakeReplicas
			for range 2 {
				all = append(all, &fakeReplica{SessionBase: peertest.NewSessionBase(peer.FenceReport{}),
					bad:  map[ids.ID][]int64{},
					data: map[ids.ID][]byte{id: make([]byte, size)},
					kept: map[ids.ID][]peer.Extent{id: {{Len: size}}}})
			}
			for i := range int64(size / blockSize) {
				all[1].bad[id] = append(all[1].bad[id], i)
			}
			all[1].other = x.err
			out, err := Scrub(t.Context(), ScrubOptions{Sessions: all, Snapshots: []ScrubTarget{{id, size,
				[]ids.Node{{0}, {1}}}},
				Wait: func(context.Context, int64) error { return nil }})
			if err != nil || out.Repaired > 0 || all[1].repairs != x.most {
				t.Errorf("%v: it was asked %d times: %+v %v", x.err, all[1].repairs, out, err)
			}
		}
	})
}
