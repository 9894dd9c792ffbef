package replica

import (
	"context"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// fileDigest is a hash of a file's content. It is a sum over the blocks that are not all zeros, so it depends neither
// on the order in which they are added, nor on which zeros are holes.
type fileDigest struct{ sum atomic.Uint64 }

// add adds the bytes that lie at off, which is a multiple of blockSize.
func (d *fileDigest) add(b []byte, off int64) {
	var sum uint64
	for at := 0; at < len(b); at += blockSize {
		if one := b[at:min(at+blockSize, len(b))]; !block.IsZero(one) {
			// The multiplication makes each summand depend on the offset, so that blocks which have changed places are
			// noticed.
			x := (uint64(crc32.Checksum(one, record.Castagnoli()))<<32 | 1 ^ uint64(off+int64(at))) * 0x9e3779b97f4a7c15
			sum += (x ^ x>>29) * 0xbf58476d1ce4e5b9
		}
	}
	d.sum.Add(sum)
}

// readBack reads the whole copy of a file from the new disk, and compares it with the digest of what was written. It
// continues at f.progress.
func (f *stagedFile) readBack(ctx context.Context) error {
	if err := f.to.Flush(); err != nil {
		return err
	}
	p := &f.progress
	var got fileDigest
	got.sum.Store(p.Read)
	for p.Verified < p.Size {
		end := min(p.Verified+f.s.m.window, p.Size)
		parts, err := vfs.DataIn(f.to, p.Verified, end)
		if err == nil && len(parts) > 0 {
			err = f.s.m.copyChunks(ctx, parts, true, func(x peer.Extent) error {
				buf := block.Get(int(x.Len))
				defer block.Put(buf)
				err := f.to.ReadAt(buf, x.Off)
				got.add(buf, x.Off)
				return err
			})
		}
		if err != nil {
			return err
		}
		if end == p.Size && got.sum.Load() != p.Written {
			return fmt.Errorf("%w: the new disk returns other bytes of %s than were written to it", ErrCorrupt,
				filepath.Join(f.s.dir, f.name))
		}
		p.Verified, p.Read, p.Done = end, got.sum.Load(), p.Done+bytesOfExtents(parts)/2
		if err := f.checkpointIfDue(); err != nil {
			return err
		}
	}
	return nil
}
