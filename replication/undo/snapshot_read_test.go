package undo

import (
	"encoding/binary"
	"fmt"
	"testing"
)

// TestReadOfSaved: old bytes are read only from the log that has them. Adjacent chunks are read together.
func TestReadOfSaved(t *testing.T) {
	b := newBench(t)
	id := b.snap()
	b.must(b.l.Save(Range{Off: 2 * Chunk, Len: 5 * Chunk}))
	b.put(1, 2, 3, 4, 5, 6)
	b.snap() // the log has a table from here on
	b.maintain()
	s, err := b.l.Snapshot(id)
	b.must(err)
	defer s.Close()
	read := func(from, n int64) {
		t.Helper()
		data := make([]byte, n*Chunk)
		b.must(s.ReadAt(data, from*Chunk))
		for at := 0; at < len(data); at += sectorSize {
			if v := binary.BigEndian.Uint64(data[at:]); v != 77 {
				t.Fatalf("%d bytes behind piece %d there is %d", at, from, v)
			}
		}
	}
	read(2, 1)
	log := nameOf(b.l.logs[id].number)
	clear(b.d.reads)
	read(2, 5)
	if b.d.reads["live"] != 0 || b.d.reads[log] != 1 {
		t.Errorf("%d reads of the live bytes, %d of the log", b.d.reads["live"], b.d.reads[log])
	}
	read(2, 8)
	if b.d.reads["live"] != 1 {
		t.Errorf("%d reads of live bytes that are neighbours", b.d.reads["live"])
	}
}

func TestChunkMaskRuns(t *testing.T) {
	for f, want := range map[chunkMask]string{0: "", 1: "0-1 ", 0b1011: "0-2 3-4 ", 1 << 63: "63-64 ",
		^chunkMask(0): "0-64 "} {
		got := ""
		for lo, hi := range f.runs() {
			got += fmt.Sprintf("%d-%d ", lo, hi)
		}
		if got != want {
			t.Errorf("%b has runs %q, not %q", f, got, want)
		}
	}
}
