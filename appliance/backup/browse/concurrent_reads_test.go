package browse

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/restore"
)

// waitingFiles is a backup whose reads end only when callsAtOnce of them have begun. Each byte of its files is the
// offset at which the read has begun.
type waitingFiles struct {
	restore.Source
	begun    atomic.Int64
	allBegun chan struct{}
}

func (*waitingFiles) Root() nfs.Ref { return nfs.Ref{} }

func (*waitingFiles) PeekName(nfs.Ref, string) (nfs.File, error) {
	return nfs.File{Attr: nfs3.Attr{Type: nfs3.Regular, Filesize: 1 << 20}}, nil
}

func (f *waitingFiles) Read(ctx context.Context, _ nfs.Ref, off uint64, p []byte) (nfs.ReadResult, error) {
	if f.begun.Add(1) == callsAtOnce {
		close(f.allBegun)
	}

	select {
	case <-f.allBegun:
	case <-ctx.Done():
		return nfs.ReadResult{}, ctx.Err()
	}

	for i := range p {
		p[i] = byte(off)
	}

	return nfs.ReadResult{N: len(p)}, nil
}

func TestReadsOfOneConnectionRunAtTheSameTime(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer stop()

	files := &waitingFiles{allBegun: make(chan struct{})}
	s, err := Listen(Config{
		Backups:     []repository.Backup{{ID: "1", VolumeName: "vm1", Name: "monday", Kind: repository.KindImage}},
		Open:        func(context.Context, string) (restore.Source, error) { return files, nil },
		OnReadError: func(path string, err error) { t.Errorf("expected %s to be read, got %v", path, err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	serving.Go(func() { _ = s.Serve(ctx) }) // TestBrowse checks its result.

	c := nfsclient.New(nfsclient.Dial(fmt.Sprint("127.0.0.1:", s.Port())))
	defer c.Close()

	dir, _, err := c.Mount(ctx, "/vm1/monday")
	if err != nil {
		t.Fatal(err)
	}
	found, err := c.Lookup(ctx, dir, "vm1.img")
	if err != nil {
		t.Fatal(err)
	}

	var reads sync.WaitGroup
	for off := range uint64(callsAtOnce) {
		reads.Go(func() {
			got, err := c.Read(ctx, found.File, off, 1)
			if err != nil || len(got.Data) != 1 || got.Data[0] != byte(off) {
				t.Errorf("expected the byte %d, got %v and %v after %d reads have begun", off, got.Data, err,
					files.begun.Load())
			}
		})
	}
	reads.Wait()
}
