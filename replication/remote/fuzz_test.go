package remote

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// FuzzCDB looks for CDBs that are decoded differently from how they were encoded, and for numbers that overflow later.
func FuzzCDB(f *testing.F) {
	for _, q := range []request{{act: actFence, seq: 9}, {act: actWrite, volume: ids.NewVolume(), off: 1 << 40,
		length: 4096, seq: 7, durable: 3}, {act: actReset}, {act: actSnapshotDiff, basePoint: ids.New(), maxExtents: 5},
		{act: actFillSnapshotCopy, length: 4096}} {
		f.Add(q.cdb())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := decodeCDB(b)
		if err != nil {
			if !errors.Is(err, errUnknown) && !errors.Is(err, peer.ErrInvalid) {
				t.Fatal(err)
			}
			return
		}
		if q.off < 0 || q.length < 0 || q.off+q.length < 0 {
			t.Fatalf("%+v", q)
		}
		if r, err := decodeCDB(q.cdb()); err != nil || r != q {
			t.Fatal(r, q, err)
		}
	})
}

func FuzzFenced(f *testing.F) {
	big := bigFenceReport(2)
	f.Add(appendFenceReport(nil, &big, true))
	big.Pools[1].Replicas[0].Spec.Source.Point = ids.New()
	f.Add(appendFenceReport(nil, &big, true))
	f.Add(appendFenceReport(nil, &peer.FenceReport{}, true))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := decodeFenceReport(b)
		if err != nil {
			return
		}
		again, err := decodeFenceReport(appendFenceReport(nil, &got, true))
		if err != nil || !cmp.Equal(again, got) {
			t.Fatal(err, cmp.Diff(got, again))
		}
	})
}

func FuzzPayloads(f *testing.F) {
	h := responseHeader{act: actReadIntents, length: 24}
	f.Add(h.append(nil))
	f.Add(appendRegions(h.append(nil), []peer.RegionSeq{{Region: 1, Seq: 2}, {Region: 3, Seq: 4}}))
	f.Add(appendSpec(nil, &peer.Spec{Volume: ids.NewVolume(), Size: 5, Region: 6}))
	f.Add(appendSpec(nil, &peer.Spec{Size: 5, Region: 6, Source: peer.CloneSource{Point: ids.New(), Size: 7}}))
	others := []peer.OtherReplica{{ID: peer.ReplicaID{Birth: ids.New()}}, {ID: peer.ReplicaID{Birth: ids.New()},
		Absent: true,
		All:    true, Epoch: 1, Seq: 2}}
	f.Add(appendOthers(nil, others))
	f.Add(appendExtents(appendOthers(nil, others[1:]), []peer.Extent{{Off: 0, Len: 512}}))
	f.Add(appendIntents(nil, &peer.Response{Birth: ids.New(), HighestSeq: 3, Recorded: others, Active: []peer.RegionSeq{
		{Region: 1, Seq: 2}}}))
	f.Add(appendExtents(nil, []peer.Extent{{Off: 0, Len: 512}, {Off: 1024, Len: 512}}))
	f.Add(appendPoints(nil, []peer.SnapshotPoint{{ID: ids.New(), Lineage: ids.NewLineage(), Index: 1, Size: 2,
		Complete: true}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, act := range []action{actFence, actReadIntents, actExtents, actChecksums} {
			if h, body, err := decodeResponseHeader(b, act); err == nil &&
				(uint64(len(body)) > h.length || h.length > maxBody) {
				t.Fatal(h, len(body))
			}
		}
		if s, err := decodeSpec(b); err == nil {
			if s.Size < 0 || s.Region < 0 {
				t.Fatal(s)
			}
			if again, err := decodeSpec(appendSpec(nil, &s)); err != nil || again != s {
				t.Fatal(again, s, err)
			}
		}
		if g, err := decodeRegions(b); err == nil && !bytes.Equal(appendRegions(nil, g), b) {
			t.Fatal(g)
		}
		if g, err := decodeSums(b, int64(len(b))*1024); err == nil && !bytes.Equal(appendSums(nil, g), b) {
			t.Fatal(g)
		}
		if o, err := decodeOthers(b); err == nil {
			if again, err := decodeOthers(appendOthers(nil, o)); err != nil || !cmp.Equal(again, o) {
				t.Fatal(again, o, err)
			}
		}
		if c, err := decodePoints(b); err == nil {
			if again, err := decodePoints(appendPoints(nil, c)); err != nil || !cmp.Equal(again, c) {
				t.Fatal(again, c, err)
			}
		}
		if o, x, err := decodeMissed(b); err == nil {
			if o2, x2, err := decodeMissed(appendExtents(appendOthers(nil, o), x)); err != nil || !cmp.Equal(o2, o) ||
				!cmp.Equal(x2, x) {
				t.Fatal(o2, x2, err)
			}
		}
		var m peer.Response
		if err := decodeIntents(b, &m); err == nil {
			var again peer.Response
			if err := decodeIntents(appendIntents(nil, &m), &again); err != nil || !cmp.Equal(again, m) {
				t.Fatal(again, m, err)
			}
		}
		if e, err := decodeExtents(b, 0, 1<<50); err == nil {
			at := int64(0)
			for _, x := range e {
				if x.Off < at || x.Len <= 0 || x.Off+x.Len > 1<<50 {
					t.Fatal(e)
				}
				at = x.Off + x.Len
			}
		}
	})
}

func FuzzSense(f *testing.F) {
	for _, err := range []error{peer.ErrNoSpace, peer.ErrMedium, peer.ErrInvalid, peer.ErrNoReplica, peer.ErrLost,
		&peer.EpochError{Accepted: 9}} {
		var b [senseLen]byte
		f.Add(bytes.Clone(encodeSense(&b, err, peer.Write)))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		err := decodeSense(b)
		var epoch *peer.EpochError
		if errors.As(err, &epoch) && uint64(epoch.Accepted) != binary.BigEndian.Uint64(b[18:]) {
			t.Fatal(epoch.Accepted)
		}
		if err == nil {
			t.Fatal("sense without an error")
		}
	})
}

// FuzzHandler sends commands of any kind to the node's end, before and after the fence.
func FuzzHandler(f *testing.F) {
	for a := actFence; a <= lastAction; a++ {
		q := request{act: a, length: 512, seq: 1}
		var b [cdbLen]byte
		q.encode(&b)
		f.Add(b[:], make([]byte, 512), uint16(600), true)
	}
	f.Add((&request{act: actWrite, length: 512, compression: flagCompressed}).cdb(), make([]byte, 20), uint16(0), true)
	f.Add(make([]byte, 260), []byte{}, uint16(0), false)
	f.Fuzz(func(t *testing.T, cdb, data []byte, in uint16, fence bool) {
		n := &fakeNode{data: make([]byte, 1<<10), fenced: bigFenceReport(3), extents: []peer.Extent{{Off: 0, Len: 512}}}
		server := NewServer(ServerConfig{Cluster: clusterID, Node: anyRange{n}, Log: quiet()})
		x, _, err := server.Login(loginKeys(clusterID, client{epoch: 1}))
		if err != nil {
			t.Fatal(err)
		}
		run := func(cdb, data []byte) {
			ch := make(chan struct{})
			task := &Task{CDB: cdb, DataOut: data, InLen: int(in), Done: func(*Task) { close(ch) }}
			if out, capacity := x.TransferSizes(cdb, int64(len(data)), int64(in)); out > int64(len(data)) ||
				capacity > int64(in) {
				t.Fatal("want", out, capacity)
			}
			x.Execute(task)
			<-ch
			if len(task.DataIn) > int(in) || (task.Status == 0) != (task.Sense == nil) {
				t.Fatal(len(task.DataIn), task.Status, task.Sense)
			}
		}
		if fence {
			var b [cdbLen]byte
			(&request{act: actFence, seq: 1}).encode(&b)
			run(b[:], nil)
		}
		run(cdb, data)
		x.End()
		server.Wait()
	})
}

// anyRange accepts any range, although the fake node has little memory.
type anyRange struct{ *fakeNode }

func (n anyRange) Open(ctx context.Context, e peer.Epoch) (peer.Session, error) {
	s, err := n.fakeNode.Open(ctx, e)
	return within{s}, err
}

type within struct{ peer.Session }

func (w within) Submit(c *peer.Call) {
	if c.Off > 512 {
		c.Err = peer.ErrInvalid
		c.Done(c)
		return
	}
	w.Session.Submit(c)
}
