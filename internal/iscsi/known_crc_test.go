package iscsi

import (
	"bytes"
	"errors"
	"hash/crc32"
	"testing"
)

// TestKnownCRC: a digest that is derived from the caller's CRC is the ordinary one, so either end may use either
// method. A changed byte is noticed by both.
func TestKnownCRC(t *testing.T) {
	for _, n := range []int{1, 4097, 128 << 10} {
		data, got := bytes.Repeat([]byte{7}, n), make([]byte, n)
		var known, ordinary bytes.Buffer
		w, plain := NewWriter(&known), NewWriter(&ordinary)
		w.SetDigests(true, true)
		plain.SetDigests(true, true)
		var h BHS
		h.Init(OpDataOut, 0)
		err := errors.Join(w.WriteWithCRC(&h, nil, data, crc32.Checksum(data, castagnoli)), w.Flush(),
			plain.Write(&h, nil, data), plain.Flush())
		if err != nil || !bytes.Equal(known.Bytes(), ordinary.Bytes()) {
			t.Fatalf("%d bytes are sent in another way: %v", n, err)
		}
		for flip, want := range []error{nil, ErrDataDigest} {
			known.Bytes()[BHSLen+4+n/2] ^= byte(flip)
			r := NewReader(bytes.NewReader(known.Bytes()))
			r.SetDigests(true, true)
			r.SetMaxData(n)
			if _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
			crc := func() uint32 { return crc32.Checksum(got, castagnoli) }
			if err := r.ReadDataWithCRC(got[1:], crc); !errors.Is(err, ErrDataLength) {
				t.Errorf("a part of %d bytes: %v", n, err)
			}
			if err := r.ReadDataWithCRC(got, crc); !errors.Is(err, want) || bytes.Equal(got, data) != (want == nil) {
				t.Errorf("%d bytes, %d of them changed: %v", n, flip, err)
			}
		}
	}
}
