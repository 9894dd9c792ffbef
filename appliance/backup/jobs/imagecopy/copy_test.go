package imagecopy

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// image has data in some ranges. Those in damaged cannot be read.
type image struct {
	bytes   []byte
	data    []block.Extent
	damaged block.Extent
}

// newImage returns an image with zeros within its data, data across the boundary of a batch, and a short end.
func newImage() *image {
	m := &image{bytes: make([]byte, 3*batchSize+512), data: []block.Extent{{Off: 0, Len: 4 * zeroGranularity},
		{Off: batchSize - zeroGranularity, Len: 2 * zeroGranularity}, {Off: 3 * batchSize, Len: 512}}}
	random := rand.NewChaCha8([32]byte{})
	for _, x := range m.data {
		random.Read(m.bytes[x.Off:][:x.Len])
	}
	clear(m.bytes[zeroGranularity : 3*zeroGranularity])
	return m
}

func (m *image) Size() int64 { return int64(len(m.bytes)) }

func (m *image) ReadAt(_ context.Context, b []byte, off int64) error {
	copy(b, m.bytes[off:])
	if x := m.damaged; x.Len > 0 && x.Off >= off && x.Off < off+int64(len(b)) {
		clear(b[x.Off-off:][:x.Len])
		return &repository.Failure{Problem: repository.ErrDamaged, Ranges: []block.Extent{x}}
	}
	return nil
}

func (m *image) Data(_ context.Context, _, _ int64, fn func(block.Extent) error) error {
	for _, x := range m.data {
		if err := fn(x); err != nil {
			return err
		}
	}
	return nil
}

// volume loses what was not flushed. The request with the number failAt, and all later ones, fail.
type volume struct {
	mu               sync.Mutex
	cached, durable  []byte
	requests, failAt int
	written          int64
	losses           uint64
}

func newVolume(size int64) *volume {
	return &volume{cached: make([]byte, size), durable: make([]byte, size)}
}

func (v *volume) Geometry() block.Geometry {
	v.mu.Lock()
	defer v.mu.Unlock()
	return block.Geometry{Size: int64(len(v.cached)), Logical: 512, MaxLen: zeroGranularity, Losses: v.losses}
}

func (v *volume) Submit(r *block.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch v.requests++; {
	case v.failAt > 0 && v.requests >= v.failAt:
		r.Err = block.ErrNoSpace
	case r.Op == block.Zero:
		clear(v.cached[r.Off:][:r.Len])
	case r.Len > zeroGranularity:
		r.Err = block.ErrRange
	case r.Op == block.Flush:
		copy(v.durable, v.cached)
	default:
		v.written += int64(copy(v.cached[r.Off:], r.Data))
	}
	r.Done(r)
}

// config commits after each batch, and begins the next copy there.
func config(from Image, to block.Device) *Config {
	c := &Config{From: from, To: to, Pace: func(context.Context, int64) error { return nil },
		Progress: func(int64, int64) {}}
	c.Commit = func(offset, zeros int64) error { c.Offset, c.Zeros = offset, zeros; return nil }
	return c
}

func TestProgressCountsOnlyData(t *testing.T) {
	from := newImage()
	const total = batchSize + zeroGranularity + 512 // The first batch has data at both ends.

	for offset, want := range map[int64][]int64{0: {0, batchSize, total - 512}, 2 * batchSize: {total - 512}} {
		var got []int64
		c := config(from, newVolume(from.Size()))
		c.Offset = offset
		c.Progress = func(done, all int64) {
			got = append(got, done)
			if all != total {
				t.Errorf("from %d: expected %d bytes in all, got %d", offset, total, all)
			}
		}

		if _, err := Copy(t.Context(), *c); err != nil || !slices.Equal(got, want) {
			t.Errorf("from %d: expected the progress %v, got %v and %v", offset, want, got, err)
		}
	}
}

// buggy is an image that panics when it is read.
type buggy struct{ *image }

func (buggy) ReadAt(context.Context, []byte, int64) error { panic("a bug") }

// TestPanic: a panic while a batch is copied goes on in the caller of Copy, and nothing is committed.
func TestPanic(t *testing.T) {
	from := buggy{newImage()}
	c := config(from, newVolume(from.Size()))
	if p := panicguard.Catch(func() { Copy(t.Context(), *c) }); p == nil || p.Value != "a bug" || c.Offset != 0 {
		t.Error(p, c.Offset)
	}
}

// TestInterrupted: whichever request fails, a copy that goes on from the committed offset gives the whole image.
func TestInterrupted(t *testing.T) {
	m := newImage()
	for failAt := 1; ; failAt++ {
		v := newVolume(m.Size())
		v.failAt = failAt
		c := config(m, v)
		_, cut := Copy(t.Context(), *c)
		if cut != nil && (!errors.Is(cut, ErrWrite) || !errors.Is(cut, block.ErrNoSpace)) {
			t.Fatal(cut)
		}
		if cut != nil {
			v.failAt, v.cached, c.Every = 0, slices.Clone(v.durable), time.Hour
			if _, err := Copy(t.Context(), *c); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(v.durable, m.bytes) {
			t.Fatalf("other bytes after request %d has failed", failAt)
		}
		if cut == nil {
			if c.Offset == 0 || v.written != 4*zeroGranularity+512 {
				t.Errorf("%d bytes were written, and %d committed", v.written, c.Offset)
			}
			return
		}
	}
}

// TestDamage: a chunk that cannot be read ends the copy, unless zeros are accepted. It is named in both cases.
func TestDamage(t *testing.T) {
	m := newImage()
	m.damaged = block.Extent{Off: batchSize, Len: zeroGranularity}
	v := newVolume(m.Size())
	c := config(m, v)
	lost, err := Copy(t.Context(), *c)
	if !errors.Is(err, repository.ErrDamaged) || c.Offset > batchSize ||
		FormatRanges(lost.Ranges) != "bytes 4194304 to 4259839" {
		t.Fatalf("%+v, %d committed: %v", lost, c.Offset, err)
	}
	c.Incomplete = true
	lost, err = Copy(t.Context(), *c)
	if clear(m.bytes[batchSize:][:zeroGranularity]); err != nil || len(lost.Ranges) != 1 ||
		!bytes.Equal(v.durable, m.bytes) {
		t.Fatal(lost, err)
	}
	// The next leader goes on behind the damage, and still knows how much it was.
	if lost, err = Copy(t.Context(), *c); err != nil || len(lost.Ranges) != 0 || lost.Bytes != zeroGranularity {
		t.Error(lost, err)
	}
}

// TestClear: nothing is left of the image with which a restore began, and a copy that goes on clears nothing.
func TestClear(t *testing.T) {
	m := newImage()
	v := newVolume(m.Size())
	copy(v.cached, bytes.Repeat([]byte{1}, len(v.cached)))
	c := config(m, v)
	c.Clear = true
	for range 2 {
		if _, err := Copy(t.Context(), *c); err != nil || c.Offset == 0 || !bytes.Equal(v.durable, m.bytes) {
			t.Fatal(c.Offset, err)
		}
	}
}

// TestRefused: an image that does not fit is not begun, and writes that a memory volume has lost are not committed.
func TestRefused(t *testing.T) {
	m := newImage()
	small := newVolume(m.Size() - 512)
	if _, err := Copy(t.Context(), *config(m, small)); !errors.Is(err, ErrWrite) || small.requests > 0 {
		t.Error(err)
	}
	v := newVolume(m.Size())
	c := config(m, v)
	c.Pace = func(context.Context, int64) error { v.losses++; return nil }
	if _, err := Copy(t.Context(), *c); !errors.Is(err, ErrWrite) || c.Offset > 0 {
		t.Error(c.Offset, err)
	}
}
