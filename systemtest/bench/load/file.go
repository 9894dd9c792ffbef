package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
)

// File is a file of a share that is used like a Disk.
type File struct {
	client *nfsclient.Client
	handle nfs3.Handle
	size   int64
}

// OpenFile opens a file. If it does not exist, it is written first. Its size is a multiple of 1 MiB.
func OpenFile(ctx context.Context, client *nfsclient.Client, dir nfs3.Handle, name string, size int64) (*File, error) {
	found, err := client.Lookup(ctx, dir, name)
	if err == nil {
		return &File{client, found.File, size}, nil
	}

	found, err = client.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: dir, Name: name}, How: nfs3.Guarded})
	data := make([]byte, 1<<20)
	for off := 0; err == nil && int64(off) < size; off += len(data) {
		fill(data)
		_, err = client.Write(ctx, found.File, uint64(off), data, nfs3.FileSync)
	}
	return &File{client, found.File, size}, err
}

func fill(b []byte) { _, _ = rand.NewChaCha8([32]byte{}).Read(b) }

// Run keeps c.Depth calls under way for the time length.
func (f *File) Run(ctx context.Context, c Case, length time.Duration) (Result, error) {
	data := make([]byte, c.Bytes)
	fill(data)

	var next atomic.Int64
	var all sync.WaitGroup
	times, errs := make([][]time.Duration, c.Depth), make([]error, c.Depth)
	began := time.Now()
	for i := range c.Depth {
		all.Go(func() {
			for more := true; more; more = errs[i] == nil && time.Since(began) < length {
				n, sent := next.Add(1), time.Now()
				if c.Random {
					n = rand.Int64()
				}
				errs[i] = f.transfer(ctx, c.Write, n%(f.size/int64(c.Bytes))*int64(c.Bytes), data)
				times[i] = append(times[i], time.Since(sent))
			}
		})
	}
	all.Wait()

	r := Result{Took: time.Since(began), Times: slices.Concat(times...)}
	slices.Sort(r.Times)
	r.Count = len(r.Times)
	return r, errors.Join(errs...)
}

// transfer writes data, or reads as many bytes.
func (f *File) transfer(ctx context.Context, writes bool, off int64, data []byte) (err error) {
	if writes {
		_, err = f.client.Write(ctx, f.handle, uint64(off), data, nfs3.FileSync)
	} else {
		_, err = f.client.Read(ctx, f.handle, uint64(off), uint32(len(data)))
	}
	return err
}
