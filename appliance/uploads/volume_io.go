package uploads

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blockwriter"
	"github.com/pmsapp/pmsapp/internal/sparse"
)

const (
	// maxRequest is the most bytes that one request reads or writes, unless the device takes fewer.
	maxRequest = 1 << 20
	// A checksum reads until it has this many bytes, or this many requests, in flight.
	readBatchBytes    = 8 << 20
	readBatchRequests = 128
	// A search for data begins with a range of firstWindow bytes, and doubles it while it finds few extents.
	firstWindow = 256 << 20
	lastWindow  = 64 << 30
	fewExtents  = 1024
	// mapGrain is the smallest hole that such a search notices.
	mapGrain = 64 << 10
)

// writerFor returns a writer whose requests count as those of a restore. Each call of an import has its own, because
// a checkpoint reads back what the earlier calls have written.
func writerFor(device block.Device) *blockwriter.Writer {
	return blockwriter.New(device, blockwriter.Filling{})
}

// requestsFor splits a range into reads or writes, with aligned buffers that the caller passes to release.
func requestsFor(device block.Device, op block.Op, off, end int64) (all []*block.Request) {
	most := min(maxRequest, device.Geometry().MaxLen)
	for ; off < end; off += most {
		length := min(most, end-off)
		all = append(all, &block.Request{Op: op, Off: off, Len: length, Data: block.Get(int(length))})
	}

	return all
}

func release(all []*block.Request) {
	for _, r := range all {
		block.Put(r.Data)
	}
}

// write writes parts of an image in parallel.
func write(device block.Device, parts []api.ImportPart) error {
	var all []*block.Request
	for _, p := range parts {
		for _, r := range requestsFor(device, block.Write, p.Offset, p.Offset+int64(len(p.Data))) {
			copy(r.Data, p.Data[r.Off-p.Offset:])
			all = append(all, r)
		}
	}
	defer release(all)

	return writerFor(device).Do(all...)
}

// eachExtent calls fn, in ascending order, for the ranges between off and end that may have data. They consist of
// whole blocks of package sparse. off is a multiple of such a block, unless it equals end.
func eachExtent(ctx context.Context, device block.Device, off, end int64, fn func(off, end int64) error) error {
	for window := int64(firstWindow); off < end; {
		stop := min(off+window, end)
		found := &block.Request{Op: block.Map, Off: off, Len: stop - off, Grain: mapGrain}
		if err := cmp.Or(writerFor(device).Do(found), ctx.Err()); err != nil {
			return err
		}

		for _, x := range found.Extents {
			from := max(off, x.Off/sparse.Block*sparse.Block)
			off = min(stop, (x.Off+x.Len+sparse.Block-1)/sparse.Block*sparse.Block)
			if from >= off {
				continue
			}

			if err := fn(from, off); err != nil {
				return err
			}
		}

		off, window = stop, min(2*window, lastWindow)
		if len(found.Extents) > fewExtents {
			window = firstWindow
		}
	}

	return nil
}

// erase makes a range read as zeros, and returns how many bytes had data there.
func erase(ctx context.Context, device block.Device, off, end int64) (erased int64, err error) {
	err = eachExtent(ctx, device, off, end, func(off, end int64) error {
		erased += end - off
		return writerFor(device).Do(&block.Request{Op: block.Zero, Off: off, Len: end - off})
	})

	return erased, err
}

// readBack calls fn for the data in a range, in ascending order.
func readBack(ctx context.Context, device block.Device, off, end int64, fn func(off int64, data []byte)) error {
	var batch []*block.Request
	var batchBytes int64

	readBatch := func() error {
		defer release(batch)

		err := cmp.Or(writerFor(device).Do(batch...), ctx.Err())
		for _, r := range batch {
			fn(r.Off, r.Data)
		}

		batch, batchBytes = nil, 0

		return err
	}

	err := eachExtent(ctx, device, off, end, func(off, end int64) error {
		for ; off < end; off += maxRequest {
			stop := min(off+maxRequest, end)
			batch = append(batch, requestsFor(device, block.Read, off, stop)...)
			batchBytes += stop - off
			if batchBytes < readBatchBytes && len(batch) < readBatchRequests {
				continue
			}

			if err := readBatch(); err != nil {
				return err
			}
		}

		return nil
	})
	if err == nil {
		err = readBatch()
	}

	return err
}
