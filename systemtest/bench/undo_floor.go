package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/internal/aio"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/undo"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

const (
	floorLogSize = 64 << 20 // The log is written in a circle, so it needs no new space.
	maxFloorIOs  = 64
	recordSize   = 4096 // of the entries of a run, and of the record of checksums
)

// undoFloor makes only the disk requests that first overwrites need in our design. It has no network and no checksums,
// and takes all writes that may be under way as one batch.
type undoFloor []*floorReplica

type floorReplica struct {
	data, log *os.File
	logEnd    int64
	kernel    *aio.Context
	old       []byte
}

// startUndoFloor returns a side with two replicas.
func startUndoFloor(dir string) (*side, error) {
	var all undoFloor

	for i := range 2 {
		const flags = os.O_CREATE | os.O_RDWR | unix.O_DIRECT

		data, dataErr := os.OpenFile(filepath.Join(dir, fmt.Sprint("floor-data", i)), flags, 0o600)
		log, logErr := os.OpenFile(filepath.Join(dir, fmt.Sprint("floor-log", i)), flags, 0o600)
		kernel, err := aio.New(maxFloorIOs)
		if err := errors.Join(dataErr, logErr, err); err != nil {
			return nil, err
		}

		all = append(all, &floorReplica{data: data, log: log, kernel: kernel, old: block.Get(2 << 20)})
	}

	return &side{name: "the floor", disk: all, isUndoFloor: true}, nil
}

// fill writes all blocks of the files.
func (all undoFloor) fill() (err error) {
	for _, r := range all {
		err = errors.Join(err, fillFile(r.data, *size+recordSize), fillFile(r.log, floorLogSize+recordSize))
	}

	return err
}

func fillFile(f *os.File, size int64) (err error) {
	b := randomBytes(1 << 20)
	defer block.Put(b)

	for off := int64(0); off < size && err == nil; off += int64(len(b)) {
		_, err = f.WriteAt(b, off)
	}

	return errors.Join(err, f.Sync())
}

func randomBytes(n int) []byte {
	b := block.Get(n)
	rand.NewChaCha8([32]byte{}).Read(b)

	return b
}

// Connect implements disk.
func (all undoFloor) Connect(context.Context) error { return nil }

// Close implements disk.
func (all undoFloor) Close() {
	for _, r := range all {
		r.kernel.Close()
		r.data.Close()
		r.log.Close()
	}
}

// Run implements disk, for cases with fresh places.
func (all undoFloor) Run(ctx context.Context, c load.Case, length time.Duration) (load.Result, error) {
	payload := randomBytes(c.Bytes)
	defer block.Put(payload)

	began, count := time.Now(), 0
	for time.Since(began) < length && ctx.Err() == nil {
		var batch []int64
		for range c.Depth {
			if off, ok := c.Fresh.Next(c, *size); ok {
				batch = append(batch, off)
			}
		}

		if len(batch) == 0 {
			break
		}

		var other sync.WaitGroup
		var otherErr error
		other.Go(func() { otherErr = all[1].overwrite(batch, payload) })
		err := all[0].overwrite(batch, payload)
		other.Wait()

		if err := errors.Join(err, otherErr); err != nil {
			return load.Result{}, err
		}

		count += len(batch)
	}

	return load.Result{Count: count, Took: time.Since(began)}, nil
}

// overwrite reads the old chunks, makes them durable in the log, and then makes the new bytes durable.
func (r *floorReplica) overwrite(batch []int64, payload []byte) error {
	each := max(len(payload), undo.Chunk)
	old := r.old[:each*len(batch)]
	data, log := r.data.Fd(), r.log.Fd()

	reads, writes := []aio.Request{}, []aio.Request{aio.Write(0, data, payload[:recordSize], *size)}
	for i, off := range batch {
		reads = append(reads, aio.Read(i, data, old[i*each:][:each], off))
		writes = append(writes, aio.Write(i, data, payload, off))
	}

	if r.logEnd+int64(len(old)) > floorLogSize {
		r.logEnd = 0
	}

	saves := []aio.Request{aio.Write(0, log, old, r.logEnd), aio.Write(1, log, payload[:recordSize], floorLogSize)}
	r.logEnd += int64(len(old))

	return errors.Join(r.do(reads), r.do(saves), unix.Fdatasync(int(log)), r.do(writes), unix.Fdatasync(int(data)))
}

// do submits requests together, and waits for them.
func (r *floorReplica) do(requests []aio.Request) error {
	var list []*aio.Request
	for i := range requests {
		list = append(list, &requests[i])
	}

	if taken, errno := r.kernel.Submit(list); taken != len(list) {
		return fmt.Errorf("the kernel took %d of %d requests: %w", taken, len(list), errno)
	}

	var events [maxFloorIOs]aio.Event
	for left := len(list); left > 0; {
		for _, e := range r.kernel.Reap(left, events[:], time.Second) {
			if e.Result < 0 {
				return unix.Errno(-e.Result)
			}

			left--
		}
	}

	return nil
}
