package drill

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// Disk is what a Load writes to: a LUN (*initiator.Disk), or a file in a share.
type Disk interface {
	ReadAt(ctx context.Context, p []byte, off int64) error
	WriteAt(ctx context.Context, p []byte, off int64) error
}

const (
	BlockSize = 4096 // the size of a write, in bytes
	Writers   = 16   // how many writes are in flight at once
)

// Load writes random blocks of an area, many at a time, and remembers which writes were acknowledged. Each writer has
// its own blocks, so that a block never has two writes in flight.
type Load struct {
	// Pace is the pause after each write of a writer. 0: there is none.
	Pace time.Duration

	disk   Disk
	base   int64 // the offset of the area, in bytes
	blocks int64 // how many blocks the area has, a multiple of Writers
	seed   uint64

	// The slice versions has, for each block, the version of its last acknowledged write, or 0 if there was no such
	// write. Only the writer of a block uses its entry, until the load has ended.
	versions []uint32
	Meter
}

// NewLoad returns a Load that writes to an area of d. The area begins at the byte offset base, and the parameter blocks
// is its length in blocks.
func NewLoad(d Disk, base, blocks int64, seed uint64) *Load {
	blocks -= blocks % Writers
	return &Load{disk: d, base: base, blocks: blocks, seed: seed, versions: make([]uint32, blocks),
		Begun: time.Now()}
}

// Run writes until ctx ends. The parameter finish is the grace period for the writes that are still in flight then.
func (l *Load) Run(ctx context.Context, finish time.Duration) error {
	// Writes that are acknowledged after the end of ctx are verified, too.
	last, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(finish, cancel) })
	defer stop()
	errs := make(chan error, Writers)
	for w := range Writers {
		go func() { errs <- l.write(ctx, last, int64(w)) }()
	}
	var err error
	for range Writers {
		err = errors.Join(err, <-errs)
	}
	return err
}

func (l *Load) write(ctx, last context.Context, w int64) error {
	random := rand.New(rand.NewPCG(l.seed, uint64(w)))
	buf := make([]byte, BlockSize)
	share := l.blocks / Writers
	for ctx.Err() == nil {
		n := w + Writers*random.Int64N(share)
		version := l.versions[n] + 1
		l.fill(buf, n, version)
		if err := l.disk.WriteAt(last, buf, l.base+n*BlockSize); err != nil {
			return fmt.Errorf("writing block %d: %w", n, err)
		}
		l.versions[n] = version
		l.Acknowledged()
		if l.Pace > 0 {
			pause(ctx, l.Pace)
		}
	}
	return nil
}

// fill makes the content of a block at a version: the block's number, the version and the seed, followed by bytes that
// are computed from them.
func (l *Load) fill(b []byte, n int64, version uint32) {
	binary.BigEndian.PutUint64(b, uint64(n))
	binary.BigEndian.PutUint64(b[8:], uint64(version))
	binary.BigEndian.PutUint64(b[16:], l.seed)
	sum := sha256.Sum256(b[:24])
	for at := 24; at < len(b); {
		at += copy(b[at:], sum[:])
	}
}

// ErrLost is returned if a block does not have the content that was acknowledged last.
var ErrLost = errors.New("AN ACKNOWLEDGED WRITE IS LOST")

// Verify reads every block that was written, and compares it with the acknowledged version. It must be called after
// Run has returned.
func (l *Load) Verify(ctx context.Context) (blocks int64, err error) {
	var count atomic.Int64
	errs := make(chan error, Writers)
	for w := range int64(Writers) {
		go func() {
			got, want := make([]byte, BlockSize), make([]byte, BlockSize)
			for n := w; n < l.blocks; n += Writers {
				if l.versions[n] == 0 {
					continue
				}
				if err := l.disk.ReadAt(ctx, got, l.base+n*BlockSize); err != nil {
					errs <- fmt.Errorf("reading block %d: %w", n, err)
					return
				}
				l.fill(want, n, l.versions[n])
				if string(got) != string(want) {
					errs <- fmt.Errorf("%w: block %d should have version %d, and has number %d, version %d", ErrLost, n,
						l.versions[n], binary.BigEndian.Uint64(got), binary.BigEndian.Uint64(got[8:]))
					return
				}
				count.Add(1)
			}
			errs <- nil
		}()
	}
	for range Writers {
		err = errors.Join(err, <-errs)
	}
	return count.Load(), err
}
