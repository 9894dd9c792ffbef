// Package layers watches what lies below the pools of a node: thin pools of LVM, zpools and md arrays. It finds out how
// much of each pool's free space is really there. It runs no program: it reads /sys, and the reports that
// pmsapp-layers.service leaves. docs/adr/layers.md has the argument.
package layers

import (
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Pools leave a margin of a shared layer free, for the writes of others between two reports: one part in marginPart,
// and at least minMargin bytes.
const (
	marginPart = 256
	minMargin  = 4 << 20
)

// lateUpdates is for how many updates the reports of a thin pool may lack the space that a pool has freed.
const lateUpdates = 15

// plainInterval is how often an open pool on a plain disk is checked for layers. Only a move of its data can add one.
const plainInterval = time.Minute

// Watcher knows the layers below a node's pools. Only one goroutine may call Update. Describe is safe for concurrent
// use, and never waits.
type Watcher struct {
	Root string // "/", except in tests

	pools atomic.Pointer[map[ids.Pool]watchedPool] // replaced, but never changed
}

// watchedPool is what an update has found out about a pool.
type watchedPool struct {
	layers  []watchedLayer
	isOpen  bool
	used    int64 // the bytes in use
	updated time.Time
	// surveyed is when /sys was last read for this pool.
	surveyed time.Time
	freed    [lateUpdates]int64 // by how much used has fallen in the last updates, the latest first
}

type watchedLayer struct {
	reading
	usedAtReport int64 // at least so many bytes of the pool were in use when the report was written
	limit        poolspace.Limit
}

// Update looks at the layers again, and returns what they leave to each pool.
func (w *Watcher) Update(pools []replica.PoolInfo) map[ids.Pool]poolspace.Below {
	readings := map[ids.Pool][]reading{}
	sharers := map[string]int64{} // how many open pools take from each layer
	surveyed := map[ids.Pool]time.Time{}
	for _, p := range pools {
		if last := w.last(p.ID); last.isOpen && len(last.layers) == 0 && time.Since(last.surveyed) < plainInterval {
			surveyed[p.ID] = last.surveyed
			continue
		}

		readings[p.ID], surveyed[p.ID] = survey(w.Root, p.Path), time.Now()

		for _, r := range readings[p.ID] {
			if p.Size > 0 && !r.Reserved {
				sharers[r.Title()]++
			}
		}
	}

	next, below := map[ids.Pool]watchedPool{}, map[ids.Pool]poolspace.Below{}
	for _, p := range pools {
		last := w.last(p.ID)
		pool := watchedPool{isOpen: p.Size > 0, used: p.Size - p.Free, updated: time.Now(), surveyed: surveyed[p.ID]}
		pool.freed[0] = max(last.used-pool.used, 0)
		copy(pool.freed[1:], last.freed[:])

		for _, r := range readings[p.ID] {
			layer, reserve := watchedLayer{reading: r, usedAtReport: last.usedAt(r, pool.used)}, int64(0)
			if p.IsDevice && r.Kind == api.LayerThinPool {
				reserve = p.Bounds.Reserve
			}

			if pool.isOpen && r.Size > 0 {
				layer.limit = layer.limitFor(sharers[r.Title()], reserve, pool.updated)

				// The reserve bears the risk that the freed space never comes back.
				awaited := layer.limit.MaxUsed + min(pool.freedLately(), reserve)
				layer.limit.MaxUsed = max(layer.limit.MaxUsed, min(awaited, last.tightestLimit().MaxUsed))
			}

			pool.layers = append(pool.layers, layer)
		}

		next[p.ID], below[p.ID] = pool, pool.below()
	}

	w.pools.Store(&next)
	return below
}

func (p watchedPool) freedLately() (sum int64) {
	for _, bytes := range p.freed {
		sum += bytes
	}

	return sum
}

func (p watchedPool) below() poolspace.Below {
	b := poolspace.Below{Limit: p.tightestLimit()}

	for _, layer := range p.layers {
		if layer.Kind == api.LayerThinPool {
			b.ThinPool = layer.Name
		}

		if layer.Size == 0 {
			b.IsUnwatched = b.IsUnwatched || layer.Kind != api.LayerArray
		} else if b.Size == 0 || layer.usable() < b.Free {
			b.Size, b.Free, b.Used = layer.Size, layer.usable(), layer.usedAtReport
		}
	}

	return b
}

// Describe returns the layers below a pool, and the size and the free space that it really has.
func (w *Watcher) Describe(p replica.PoolInfo) (layers []api.PoolLayer, size, free int64) {
	pool, now := w.last(p.ID), time.Now()

	for _, layer := range pool.layers {
		shown := layer.PoolLayer
		if now.Sub(pool.updated) >= maxAge { // A file system that hangs has held the update up.
			shown = api.PoolLayer{Kind: layer.Kind, Name: layer.Name, Zvol: layer.Zvol, State: api.LayerUnknown}
		}

		_, left := layer.limit.Apply(p.Size, p.Free, now)
		shown.Limits = left < p.Free
		layers = append(layers, shown)
	}

	size, free = pool.tightestLimit().Apply(p.Size, p.Free, now)
	return layers, size, free
}

func (w *Watcher) last(id ids.Pool) watchedPool {
	if pools := w.pools.Load(); pools != nil {
		return (*pools)[id]
	}

	return watchedPool{}
}

// usedAt returns how much of the pool was in use when a report was written. A new report is from between the last
// update and now, and the lower of the two figures errs on the safe side.
func (p watchedPool) usedAt(r reading, usedNow int64) int64 {
	if !p.isOpen {
		return usedNow
	}

	for _, known := range p.layers {
		if known.Title() == r.Title() && known.reported.Equal(r.reported) {
			return known.usedAtReport
		}
	}

	return min(p.used, usedNow)
}

// limitFor divides the layer's free space among the pools that share it, so that it counts only once.
func (l watchedLayer) limitFor(sharers, reserve int64, now time.Time) poolspace.Limit {
	free := l.usable() - reserve
	if !l.Reserved {
		free /= sharers
	}

	if l.unmapped != nil && *l.unmapped <= free { // The pool cannot run out, whichever units it takes.
		return poolspace.Limit{}
	}

	// The expiry is derived from now, which has the monotonic clock.
	return poolspace.Limit{LayerSize: l.Size, MaxUsed: l.usedAtReport + free,
		Expires: now.Add(maxAge - now.Sub(l.reported).Abs())}
}

// usable returns the free space without the margin.
func (l watchedLayer) usable() int64 {
	if l.Reserved {
		return l.Free
	}

	return max(l.Free-l.margin(), 0)
}

func (l watchedLayer) margin() int64 {
	margin := max(l.Size/marginPart, minMargin)
	if l.Kind == api.LayerZpool {
		return min(margin, maxZpoolMargin)
	}

	return margin
}

func (p watchedPool) tightestLimit() (tightest poolspace.Limit) {
	for _, layer := range p.layers {
		if !layer.limit.Expires.IsZero() && (tightest.Expires.IsZero() || layer.limit.MaxUsed < tightest.MaxUsed) {
			tightest = layer.limit
		}
	}

	return tightest
}
