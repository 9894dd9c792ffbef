package trace

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/replication/undo"
	"github.com/pmsapp/pmsapp/systemtest/bench/load"
)

// A replay warms up for half a minute, takes a snapshot, and counts the last minute of the trace.
const (
	warmUpAt   = 270 * time.Second
	snapshotAt = 300 * time.Second
	endAt      = 360 * time.Second
)

// Side is a new volume of load.ColdSize in some product.
type Side struct {
	Play     Player
	Snapshot func() error
	Disks    load.ConsumerDisks // those of the product
	// SlowDown is called when the volume has its first data. It is nil if the disks are slow already.
	SlowDown func() error
	// IsEmpty says that the volume gets no data beforehand. Otherwise all writes that count are overwrites.
	IsEmpty bool
}

// Cost is what a replay has cost one copy.
type Cost struct {
	load.Cost       // relative to the flushes and bytes of the guest
	FlushesPerBurst float64
}

// Replay replays a trace.
func Replay(ctx context.Context, name string, side Side) (Cost, error) {
	bursts, err := read(name)
	if err != nil {
		return Cost{}, err
	}
	counted := between(bursts, snapshotAt, endAt)

	if !side.IsEmpty {
		err = side.Play(ctx, []Burst{{Writes: chunksOf(counted)}})
	}
	if err == nil && side.SlowDown != nil {
		err = side.SlowDown()
	}
	if err == nil {
		err = side.Play(ctx, between(bursts, warmUpAt, snapshotAt))
	}
	if err == nil {
		err = side.Snapshot()
	}
	if err != nil {
		return Cost{}, err
	}

	disk, err := side.Disks.Count(func() error { return side.Play(ctx, counted) })
	guest := guestCost(counted)

	return Cost{Flushes: disk.Flushes / guest.Flushes, Bytes: disk.Bytes / guest.Bytes,
		FlushesPerBurst: disk.Flushes / float64(len(counted)-1)}, err
}

// between returns a part of a trace, with times from the beginning of that part. An empty burst marks its end.
func between(bursts []Burst, from, to time.Duration) (part []Burst) {
	for _, b := range bursts {
		if b.At >= from && b.At < to {
			b.At -= from
			part = append(part, b)
		}
	}

	return append(part, Burst{At: to - from})
}

func guestCost(bursts []Burst) (guest load.Cost) {
	for _, b := range bursts {
		if b.IsFlushed {
			guest.Flushes++
		}
		for _, w := range b.Writes {
			guest.Bytes += float64(len(w.Data))
		}
	}

	return guest
}

// chunksOf returns writes that give data to all chunks that the bursts overwrite.
func chunksOf(bursts []Burst) (fill []load.Write) {
	chunks := map[int64]bool{}
	for _, b := range bursts {
		for _, w := range b.Writes {
			for chunk := w.Off / undo.Chunk; chunk*undo.Chunk < w.Off+int64(len(w.Data)); chunk++ {
				chunks[chunk] = true
			}
		}
	}

	for _, chunk := range slices.Sorted(maps.Keys(chunks)) {
		fill = append(fill, load.Write{Off: chunk * undo.Chunk, Data: content[:undo.Chunk]})
	}

	return fill
}
