package gpt

import (
	"bytes"
	"slices"
	"testing"
)

// FuzzDecode: a table is read as it was written, each of its sectors is vacant, and a changed table is not taken for
// it. TestTools in replication/replica has the real tools read the table.
func FuzzDecode(f *testing.F) {
	f.Add(uint32(1<<15), false, uint16(600), []byte("x"))
	f.Add(^uint32(0), true, uint16(4096+32), bytes.Repeat([]byte{0xff}, 8))
	f.Fuzz(func(t *testing.T, blocks uint32, large bool, at uint16, change []byte) {
		want := Table{Size: 3*Start + int64(blocks)*4096, Sector: 512, Disk: [16]byte{1}, Partition: [16]byte{2}}
		if large {
			want.Sector = 4096
		}
		head, tail := want.Encode()
		if got, ok := Decode(head, want.Sector); !ok || got != want || !HasOurs(head, End(want.Size)) {
			t.Fatalf("%+v is read as %+v", want, got)
		}
		for s := range slices.Chunk(slices.Concat(head[512:], tail), 512) {
			if !IsVacant(s) {
				t.Fatalf("%x is not vacant", s)
			}
		}
		changed := bytes.Clone(head)
		copy(changed[at%Span:], change)
		if got, ok := Decode(changed, want.Sector); ok && got == want &&
			!bytes.Equal(changed[want.Sector:], head[want.Sector:]) {
			t.Fatal("a change is not noticed")
		}
	})
}
