package growth

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

const (
	blockSize    = 4096
	transferSize = 256 << 10
	writePause   = 50 * time.Millisecond // leaves the processors to the nodes
)

type reader interface {
	ReadAt(ctx context.Context, data []byte, offset int64) error
}

// disk is a LUN, or a file in a share. Its calls wait through every outage.
type disk interface {
	reader
	WriteAt(ctx context.Context, data []byte, offset int64) error
}

// guest uses one disk, and knows what that must contain.
type guest struct {
	volume  string
	disk    disk
	isBusy  bool         // it writes all the time
	written atomic.Int64 // the number of its acknowledged writes

	mu     sync.Mutex // guards the fields below, and is held during each write
	image  []byte     // all that was acknowledged
	random *rand.ChaCha8
}

// fill writes new data to the beginning of the disk.
func (g *guest) fill(ctx context.Context, length int) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	for offset := 0; offset < length; offset += transferSize {
		err := g.write(ctx, offset, min(transferSize, length-offset))
		if err != nil {
			return err
		}
	}

	return nil
}

// work overwrites random blocks until one of them is wrong, the disk fails, or the context ends.
func (g *guest) work(ctx context.Context) error {
	tick := time.NewTicker(writePause)
	defer tick.Stop()

	for {
		err := g.overwriteBlock(ctx)
		if err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// overwriteBlock reads the block first, so that no later write can hide the loss of an earlier one.
func (g *guest) overwriteBlock(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	offset := rand.New(g.random).IntN(len(g.image)/blockSize) * blockSize

	err := compare(ctx, g.disk, g.image[offset:offset+blockSize], offset)
	if err != nil {
		return err
	}

	return g.write(ctx, offset, blockSize)
}

func (g *guest) write(ctx context.Context, offset, length int) error {
	data := make([]byte, length)
	_, _ = g.random.Read(data) // It never fails.

	err := g.disk.WriteAt(ctx, data, int64(offset))
	if err != nil {
		return fmt.Errorf("writing at byte %d: %w", offset, err)
	}

	copy(g.image[offset:], data)
	g.written.Add(1)

	return nil
}

// verify reads the whole disk.
func (g *guest) verify(ctx context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	return compare(ctx, g.disk, g.image, 0)
}

// compare returns an error unless the wanted bytes are at an offset.
func compare(ctx context.Context, from reader, want []byte, offset int) error {
	for done := 0; done < len(want); done += transferSize {
		got := make([]byte, min(transferSize, len(want)-done))

		err := from.ReadAt(ctx, got, int64(offset+done))
		if err != nil {
			return fmt.Errorf("reading at byte %d: %w", offset+done, err)
		}

		if !bytes.Equal(got, want[done:done+len(got)]) {
			return fmt.Errorf("expected the acknowledged data in the %d bytes from %d on, got others", len(got),
				offset+done)
		}
	}

	return nil
}
