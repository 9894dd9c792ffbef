package intent

import (
	"bytes"
	"encoding/hex"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/record/recordtest"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// TestFormatsOfBitmaps compares docs/dev/FORMATS.md with the code, byte by byte. The bytes are written out here by
// hand.
func TestFormatsOfBitmaps(t *testing.T) {
	seqs := make([]peer.Seq, RegionsPerBlock)
	seqs[0], seqs[52], seqs[53], seqs[423] = 4, 5, 6, 7
	b := make([]byte, vfs.BlockSize)
	encodeBitmapBlock(b, 9, bitmapBlock{count: 3, prev: 2, high: 8, durable: 6, seqs: seqs, tags: [2]uint64{17, 18},
		missed: missedBits{{0: 1 << 52}, {7: 3}}})
	want := map[int]string{}
	for s, own := range map[int]map[int]string{
		0: {84: "0000000000000004", 68: "0010000000000000", 500: "0000000000000005"}, 1: {84: "0000000000000006"},
		7: {76: "0000000000000003", 500: "0000000000000007"}, 2: {}, 3: {}, 4: {}, 5: {}, 6: {}} {
		want[512*s] = "504d534d41524b0a00000002" + "00000009" + "000000" + hex.EncodeToString([]byte{byte(s)}) +
			"0000000000000003" + "0000000000000002" + "0000000000000008" + "0000000000000006" + "0000000000000011" +
			"0000000000000012"
		for at, x := range own {
			want[512*s+at] = x
		}
	}
	recordtest.Compare(t, "map", b, 512, want)
	missed := GrainRecord{Sector: 3, Tag: 5, Stamp: 2, Previous: 1, Grains: [SectorRegions]grainSet{1: {1, 3: 1 << 63}}}
	recordtest.Compare(t, "missed", missed.Encode(), 2048, map[int]string{0: "504d534d4953530a0000000100000003",
		16: "000000000000000500020001", 71: "01", 88: "80"})
	stop := StopRecord{ids.ID{7}, 9, map[uint32]WrittenGrains{6: {grainSet{2}, [2]bool{1: true}, true}}}
	recordtest.Compare(t, "map.stop", stop.Encode(), 4096,
		map[int]string{0: "504d5353544f500a0000000100000001", 23: "09", 24: recordtest.ID(7),
			40: "000000060001", 55: "02"})
	others := OthersRecord{Count: 7, Birth: ids.ID{9}, Others: []OtherEntry{
		{ID: peer.ReplicaID{Node: ids.Node{1}, Pool: ids.Pool{2}, Birth: ids.ID{3}}},
		{ID: peer.ReplicaID{Node: ids.Node{4}, Pool: ids.Pool{5}, Birth: ids.ID{6}},
			Absent: true,
			All:    true, Epoch: 10, Seq: 11, FromLastRun: true, Slot: 1, Tag: 12},
	}}
	recordtest.Compare(t, "others", others.Encode()[:512], 512,
		map[int]string{0: "504d534f5448520a00000001" + "00000002" +
			"0000000000000007", 24: recordtest.ID(9),
			40: recordtest.ID(1), 56: recordtest.ID(2), 72: recordtest.ID(3), 120: recordtest.ID(4),
			136: recordtest.ID(5),
			152: recordtest.ID(6), 168: "01010101", 176: "000000000000000a",
			184: "000000000000000b", 192: "000000000000000c"})
	if !block.IsZero(others.Encode()[512:]) {
		t.Fatal("the record of the others is longer than a sector")
	}
	if RegionsPerBlock != 424 || record.SlotAt(3, 4) != 3*8192 || record.SlotAt(3, 5) != 3*8192+4096 ||
		FileSize(peer.Spec{Size: 425 << 20, Region: 1 << 20}) != 16384+8192 {
		t.Fatal("the map's places")
	}
}

func FuzzOthers(f *testing.F) {
	o := OthersRecord{Count: 7, Birth: ids.ID{9}, Others: []OtherEntry{
		{ID: peer.ReplicaID{Node: ids.Node{1}, Pool: ids.Pool{2}, Birth: ids.ID{3}}},
		{ID: peer.ReplicaID{Birth: ids.ID{6}}, Absent: true, All: true, Epoch: 10,
			Seq: 11, Slot: 1,
			Tag: 12},
	}}
	f.Add(o.Encode()[:record.SlotSector])
	f.Add(o.Encode()[:100])
	o.Others = nil
	f.Add(o.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, raw := range [][]byte{b, recordtest.Reseal(b, magicOthers, record.Version, record.SlotSector)} {
			o, err := decodeOthers(raw)
			if err != nil {
				if !errors.Is(err, vfs.ErrCorrupt) && !errors.Is(err, vfs.ErrVersion) {
					t.Fatal(err)
				}
				continue
			}
			if again, err := decodeOthers(o.Encode()); err != nil || !cmp.Equal(again.List(), o.List()) ||
				again.Birth != o.Birth {
				t.Fatal("it reads otherwise than it was written:", err)
			}
		}
	})
}

func FuzzMap(f *testing.F) {
	a, b := make([]byte, vfs.BlockSize), make([]byte, vfs.BlockSize)
	seqs := make([]peer.Seq, RegionsPerBlock)
	encodeBitmapBlock(a, 0, bitmapBlock{count: 1, high: 2, seqs: seqs})
	seqs[3] = 7
	encodeBitmapBlock(b, 0, bitmapBlock{count: 2, prev: 1, high: 7, durable: 6, seqs: seqs})
	f.Add(b, a)
	f.Add(make([]byte, vfs.BlockSize), a)
	f.Add(append(bytes.Clone(b[:1024]), make([]byte, vfs.BlockSize-1024)...), a)
	f.Fuzz(func(t *testing.T, even, odd []byte) {
		pad := func(b []byte) []byte {
			return append(bytes.Clone(b[:min(len(b), vfs.BlockSize)]),
				make([]byte, vfs.BlockSize-min(len(b), vfs.BlockSize))...)
		}
		for _, slots := range [][2][]byte{{pad(even), pad(odd)},
			{recordtest.Reseal(even, magicIntents, bitmapVersion, record.SlotSector),
				recordtest.Reseal(odd, magicIntents, bitmapVersion, record.SlotSector)}} {
			m := New(20)
			err := m.Load(0, slots)
			if err != nil {
				if !errors.Is(err, vfs.ErrCorrupt) && !errors.Is(err, vfs.ErrVersion) {
					t.Fatal(err)
				}
				continue
			}
			// Write again what was read. It must read the same.
			before, high := m.ActiveRegions(), m.blocks[0].high
			if m.Active != len(before) || m.Active > 20 {
				t.Fatal("active regions: ", m.Active)
			}
			m.setChanged(0)
			w := m.TakeWrites()[0]
			slots[w.At/vfs.BlockSize] = w.Bytes
			m = New(20)
			if err := m.Load(0, slots); err != nil || !cmp.Equal(m.ActiveRegions(), before) ||
				m.blocks[0].high != high {
				t.Fatal("it reads otherwise than it was written:", err)
			}
		}
	})
}

func FuzzGrainRecord(f *testing.F) {
	f.Add((&GrainRecord{Sector: 3, Tag: 5, Stamp: 2, Previous: 1,
		Grains: [SectorRegions]grainSet{52: {3: 1}}}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= 4 { // otherwise hardly any input would get past the checksum
			b = bytes.Clone(b)
			record.PutTrailingChecksum(b)
		}
		if g, err := DecodeGrainRecord(b); err == nil {
			if again, err := DecodeGrainRecord(g.Encode()); err != nil || *again != *g || g.Stamp == 0 {
				t.Fatal(g, again, err)
			}
		}
	})
}

func FuzzStopRecord(f *testing.F) {
	written := map[uint32]WrittenGrains{2: {grains: grainSet{1: 4}, MissedBefore: [2]bool{true}}, 9: {}}
	f.Add((&StopRecord{ids.ID{1}, 7, written}).Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) >= 4 {
			b = bytes.Clone(b)
			record.PutTrailingChecksum(b)
		}
		if s, err := DecodeStopRecord(b); err == nil {
			again, err := DecodeStopRecord(s.Encode())
			if err != nil || !cmp.Equal(again, s, cmp.AllowUnexported(StopRecord{}, WrittenGrains{})) {
				t.Fatal(s, again, err)
			}
		}
	})
}
