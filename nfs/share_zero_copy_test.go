package nfs_test

import (
	"bytes"
	"context"
	"sync"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// retainingShare is a share whose disk hangs in each write, and exchanges the buffer of each read.
type retainingShare struct {
	nfs.Share

	mu       sync.Mutex
	retained [][]byte
}

func (s *retainingShare) ReadZeroCopy(ctx context.Context, f nfs.Ref, off uint64, p []byte) (nfs.ReadResult, []byte,
	error) {
	other := block.GetForTransfer(len(p))
	clear(p)
	block.Put(p)

	r, err := s.Read(ctx, f, off, other)

	return r, other, err
}

func (s *retainingShare) WriteZeroCopy(ctx context.Context, f nfs.Ref, off uint64, p []byte,
	how nfs3.Stable) (nfs.WriteResult, bool, error) {
	s.mu.Lock()
	s.retained = append(s.retained, p)
	s.mu.Unlock()

	r, err := s.Write(ctx, f, off, p, how)

	return r, true, err
}

func TestMemoryThatADiskRetainsIsNotReused(t *testing.T) {
	const writes = 4
	d := open(t)
	f := d.file("f", 0o666, "")

	export, share := d.export, &retainingShare{Share: d.share}
	export.Share = share
	d.exports.Set(export)

	dataOf := func(k int) []byte { return bytes.Repeat([]byte{byte(k + 1)}, 128<<10) }
	for k := range writes {
		if _, err := d.c.Write(t.Context(), f, 0, dataOf(k), nfs3.FileSync); err != nil {
			t.Fatal(err)
		}

		r, err := d.c.Read(t.Context(), f, 0, 128<<10)
		if err != nil || !bytes.Equal(r.Data, dataOf(k)) {
			t.Fatalf("read %d: got %v or other bytes, want those of the exchanged buffer", k, err)
		}
	}

	share.mu.Lock()
	defer share.mu.Unlock()

	for k := range writes {
		if !bytes.Equal(share.retained[k], dataOf(k)) {
			t.Errorf("the memory of write %d has changed, want it as the disk has got it", k)
		}
	}
}
