package undo

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/subtle"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
)

// formerPoint marks the bytes that a unit had before a log got it.
var formerPoint = ids.ID([]byte("another volume's"))

// WritesZeros implements UnzeroedFile.
func (f *memFile) WritesZeros() bool { return f.d.unit > 0 }

// AllocateUnzeroed implements UnzeroedFile. The units are full of valid entries of a former log with the same number.
func (f *memFile) AllocateUnzeroed(off, n int64) error {
	number, _ := numberOf(f.name)
	former := sector{file: number, point: startPoint{from: formerPoint, size: liveSize}, run: 1}
	encoded := make([]byte, sectorSize)
	former.encode(encoded)

	return f.do(off, n, true, func() {
		for at := off; at < off+n; at += f.d.unit {
			if f.writtenBlocks(at, f.d.unit) == 0 {
				put(f.f, at, bytes.Repeat(encoded, int(f.d.unit/sectorSize)))

				for n := int64(0); n < f.d.unit; n += blockSize {
					f.d.written[f.f][at+n] = true
				}
			}
		}
	})
}

// plainBytes returns the content of a log's file, unscrambled.
func plainBytes(f *sim.File) []byte {
	b := bytes.Clone(f.Read(0, f.Size()))
	h, _ := decodeHeader(b[:blockSize])

	if scrambled, ok := withKey(nil, h.key).(*scrambledFile); ok {
		scrambled.applyKeystream(b, 0)
	}

	return b
}

func TestScrambledFileHasTheDocumentedBytes(t *testing.T) {
	const zerosAt = Chunk + sectorSize
	key := ids.ID{1, 2, 3}

	d := newMemDisk(1, 2*Chunk)
	f := withKey(d.replica().memFile, key)
	plain := bytes.Repeat([]byte{7}, 2*Chunk)
	clear(plain[zerosAt:][:sectorSize])

	if err := f.WriteAt(plain, 0); err != nil {
		t.Fatal(err)
	}

	want := bytes.Clone(plain)
	c, _ := aes.NewCipher(key[:])
	for at := Chunk; at < len(want); at += aes.BlockSize {
		stream := []byte{14: byte(at >> 12), 15: byte(at >> 4)}
		c.Encrypt(stream, stream)

		if part := want[at:][:aes.BlockSize]; !block.IsZero(part) {
			subtle.XORBytes(part, part, stream)
		}
	}

	if !bytes.Equal(d.live.Read(0, 2*Chunk), want) {
		t.Error("the file has other bytes, want AES-CTR of all but the headers and the sector of zeros")
	}

	got := make([]byte, blockSize)
	for at := 0; at < len(plain); at += blockSize {
		if err := f.ReadAt(got, int64(at)); err != nil || !bytes.Equal(got, plain[at:][:blockSize]) {
			t.Errorf("reading at %d gives other bytes or the error %v, want what was written", at, err)
		}
	}
}

func TestEarlierReleasesRefuseAHeaderWithAKey(t *testing.T) {
	h := header{count: 1, file: 1, geo: geometryOf(0), key: ids.ID{1, 15: 2}}
	b := h.encode()

	if err := check(b, magicHead, plainVersion); !errors.Is(err, ErrVersion) {
		t.Errorf("a reader of version 1 gets %v, want ErrVersion", err)
	}
	if got, err := decodeHeader(b); got != h || ids.ID(b[176:192]) != h.key {
		t.Errorf("decoded %+v (%v), want %+v, with the key at byte 176", got, err, h)
	}
}

// The permission comes and goes under a schedule that reuses files, as it does when a replica moves between pools.
func TestOnlyScrambledLogsHaveFormerBytes(t *testing.T) {
	m := newMachine(1)
	m.d.unit = Chunk
	m.ampleSpace.Store(true)

	// This is called at each flush, because a crash may leave the state of any of them.
	found := 0
	m.d.skip = func(_, name string) bool {
		f := m.d.names[name]
		if f == nil || !bytes.Contains(f.Read(0, f.Size()), formerPoint[:]) {
			return false
		}

		found++
		if h, _ := decodeHeader(f.Read(0, blockSize)); h.key.IsZero() && !t.Failed() {
			t.Errorf("%s has former bytes, want it to have a key", name)
		}

		return false
	}

	err := errors.Join(m.open(), m.live.WriteAt(bytes.Repeat([]byte{1}, liveSize), 0))
	for hour := 0; hour < 12 && err == nil; hour++ {
		m.scrambles = hour/3%2 == 0
		err = m.replaceSnapshot()
	}

	if err := errors.Join(err, m.l.Close()); err != nil {
		t.Fatal(err)
	}

	if found == 0 {
		t.Error("no log had former bytes, want some")
	}
}

// replaceSnapshot takes a snapshot, deletes the former one, and saves so many chunks that the table gets the last
// slot of a step. That step can be reused, and has former bytes after the table.
func (m *machine) replaceSnapshot() error {
	former := m.all()
	if err := errors.Join(m.cut(), m.commit(), m.l.Maintain(context.Background())); err != nil {
		return err
	}

	for _, id := range former {
		m.forget(id)
	}

	return errors.Join(m.l.Maintain(context.Background()), m.l.Save(Range{Len: 20 * Chunk}), m.checkAll())
}
