package undo

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// TestFormats compares the formats that DESIGN.md describes with the code. The expected bytes are written by hand
// here.
func TestFormats(t *testing.T) {
	id := func(n byte) string { return hex.EncodeToString([]byte{n}) + strings.Repeat("00", 15) }
	check := func(name string, b []byte, want map[int]string) {
		t.Helper()
		w := make([]byte, len(b))
		for at, x := range want {
			raw, err := hex.DecodeString(x)
			if err != nil {
				t.Fatal(err)
			}
			copy(w[at:], raw)
		}
		binary.BigEndian.PutUint32(w[len(w)-4:], crc32.Checksum(w[:len(w)-4], crc32.MakeTable(crc32.Castagnoli)))
		for i := range b {
			if b[i] != w[i] {
				t.Fatalf("%s: byte %d is %02x, and the drawing says %02x", name, i, b[i], w[i])
			}
		}
	}
	c := startPoint{from: ids.ID{1}, before: ids.ID{2}, continuation: true, size: 0x123400}
	h := header{count: 5, file: 6, geo: geometryOf(1 << 40), hasTable: true, entriesLost: true, tableCorrupt: true,
		point: c, to: ids.ID{3}, table: table{at: 0x8000, leaves: 2, entries: 200, end: 0xc000},
		lineage: ids.ID{4}, index: 9, checkpoint: checkpoint{next: 0x10000, file: 7, end: 0x14000}}
	check("head", h.encode(), map[int]string{0: "504d53554e444f0a00000001", 16: "0000000000000005",
		24: "0000040000000020", 32: "01010101", 40: id(1), 56: id(2), 72: id(3), 88: "0000000000123400",
		96: "0000000000008000" + "00000002" + "000000c8", 112: "000000000000c000", 120: id(4), 136: "0000000000000009",
		144: "0000000000000006", 152: "0000000000010000" + "0000000000000007" + "0000000000014000"})
	if got, err := decodeHeader(h.encode()); err != nil || got != h {
		t.Fatal(got, err)
	}
	list := []entry{{chunk: 6, slot: 33, sums: [4]uint32{1, 2, 3, 4}}, {chunk: 7, slot: slotZeros}}
	b := make([]byte, sectorSize)
	s := sector{file: 7, number: 8, point: c, run: 10, first: 11, start: 12, list: list}
	s.encode(b)
	entries := "00000006" + "00000021" + "00000001000000020000000300000004" + "00000007" + "ffffffff"
	check("sector", b, map[int]string{0: "504d534f4c44450a00000001" + "00000008", 16: id(1), 32: id(2),
		48: "0000000a0000000b0000000c", 60: "0000000000123400", 68: "0201", 72: entries,
		504: "00000007"})
	b = make([]byte, blockSize)
	encodeLeaf(b, ids.ID{1}, 3, list)
	check("table", b, map[int]string{0: "504d534f4c44540a00000001" + "00000003", 16: id(1), 32: "00000002",
		40: entries})
	if g := geometryOf(1 << 40); g != (geometry{1024, 32}) || g.stepOffset(1) != Chunk+16<<20 || g.sectors() != 1024 ||
		geometryOf(512) != (geometry{8, 1}) {
		t.Fatal("the places of the steps")
	}
}

// FuzzLog opens logs whose header, first entries and table have random bytes. If there is a snapshot, it is read.
func FuzzLog(f *testing.F) {
	m := newMachine(1)
	m.d.stop = 90
	for err := m.open(); err == nil; {
		err = m.work()
	}
	const tableAt = 4 * Chunk
	for name, x := range m.d.names {
		n, _ := numberOf(name)
		h, _, err := readHeader(&memFile{d: newMemDisk(1, 1), f: x, name: "live"}, n)
		if err != nil {
			f.Fatal(err)
		}
		table := make([]byte, blockSize)
		if h.hasTable {
			copy(table, x.Read(h.table.at, blockSize))
			h.table = shortTable(h.table, tableAt)
		}
		h.file = 1
		f.Add(h.encode(), bytes.Clone(x.Read(Chunk, 2*sectorSize)), table)
	}
	f.Fuzz(func(t *testing.T, head, entries, table []byte) {
		d := newMemDisk(1, liveSize)
		raw := make([]byte, 9*Chunk)
		copy(raw[:blockSize], head)
		copy(raw[Chunk:2*Chunk], entries)
		copy(raw[tableAt:][:blockSize], table)
		resum := func(at, n int, magic string) { // the checksums are right, so that a fuzzer gets past them
			copy(raw[at:], magic)
			binary.BigEndian.PutUint32(raw[at+8:], plainVersion)
			binary.BigEndian.PutUint32(raw[at+n-4:], crcOf(raw[at:at+n-4]))
		}
		resum(0, blockSize, magicHead)
		binary.BigEndian.PutUint32(raw[Chunk+504:], 1)
		resum(Chunk, sectorSize, magicSector)
		resum(tableAt, blockSize, magicLeaf)
		x := sim.NewFile(int64(len(raw)))
		put(x, 0, raw)
		d.change(nameOf(1), x)
		l, err := Open(d, Options{Live: d.replica(),
			geo: geometry{step: 8, entries: 1}, records: 30})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range l.Points() {
			s, err := l.Snapshot(c.ID)
			if err != nil {
				continue
			}
			b := make([]byte, min(c.Size, liveSize))
			if err := s.ReadAt(b, 0); err != nil && !errors.Is(err, ErrMedium) {
				t.Fatal(err)
			}
			all := func() ([]Range, error) { return []Range{{Off: 0, Len: liveSize}}, nil }
			if _, err := s.Extents(0, int64(len(b)), 9, all); err != nil && !errors.Is(err, ErrMedium) {
				t.Fatal(err)
			}
			if _, err := s.Diff(ids.ID{}, 0, int64(len(b)), 9); err != nil && !errors.Is(err, ErrMedium) {
				t.Fatal(err)
			}
			s.Close()
		}
		if err := l.Maintain(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func shortTable(t table, at int64) table {
	return table{at: at, leaves: min(t.leaves, 1), entries: min(t.entries, perLeaf), end: at + Chunk}
}
