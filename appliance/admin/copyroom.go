package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file is about the space that a clone takes in its pools when it copies the data that it shares with its source.
// Each replica copies inside its own pool. If a pool became full, its hosts could write nothing new. So the space is
// checked before a copy begins, as restoreroom.go does before a restore.

// sharedCopy is the copy of everything that a clone shares with its source.
type sharedCopy struct {
	needs    int64              // how many bytes it takes in each pool
	pools    []ids.Pool         // the pools in which the clone has replicas, or may get them
	replicas int                // in how many of the pools it has them
	others   map[ids.Pool]int64 // how many bytes the copies that are under way will still take in each pool
}

// leftByCopies returns how many bytes of a pool a copy leaves free for what hosts write.
func leftByCopies(p pooled) int64 { return p.size / almostFull }

// tooFull returns the pool that lacks most of the space that the copy needs. lacks is 0 if it has room. If there are
// more pools than replicas, those with the most room get the replicas.
func (c sharedCopy) tooFull(pools []pooled) (worst pooled, lacks int64) {
	if c.needs == 0 {
		return worst, 0
	}
	lack := func(p pooled) int64 { return c.needs + c.others[p.pool] + leftByCopies(p) - p.free }
	own := slices.DeleteFunc(slices.Clone(pools), func(p pooled) bool { return !slices.Contains(c.pools, p.pool) })
	slices.SortFunc(own, func(a, b pooled) int {
		return cmp.Or(cmp.Compare(lack(a), lack(b)), slices.Compare(a.pool[:], b.pool[:]))
	})
	if n := min(c.replicas, len(own)); n > 0 && lack(own[n-1]) > 0 {
		return own[n-1], lack(own[n-1])
	}
	return worst, 0
}

// hasRoomToFlatten returns an error if a clone, which copies everything that it shares with its source, might fill a
// pool. A pool of which the space is not known is no reason for that.
func (b *Backend) hasRoomToFlatten(ctx context.Context, v catalog.Volume) error {
	c := sharedCopy{pools: poolsWith(v.InSync), replicas: len(v.InSync)}
	return b.hasRoomToCopy(ctx, c, v, func() (int64, error) { return b.shares(ctx, v) })
}

// hasRoomForCopy is hasRoomToFlatten for a clone that does not exist yet. snapshot names the one that the clone begins
// as. If it is empty, the clone begins as what the source is now.
func (b *Backend) hasRoomForCopy(ctx context.Context, source, clone catalog.Volume, snapshot string,
	replicas int) error {
	c := sharedCopy{pools: poolsWith(source.InSync), replicas: replicas}
	clone.Size = source.Size
	if snapshot == "" {
		return b.hasRoomToCopy(ctx, c, clone, func() (int64, error) { return b.dataIn(ctx, source.ID) })
	}
	x, err := b.Cluster.State().SnapshotOf(source.ID, snapshot)
	if err != nil {
		return err
	}
	c.pools, clone.Size = x.Whole, x.Size
	clone.Source = &catalog.Source{Volume: source.ID, Snapshot: x.ID}
	return b.hasRoomToCopy(ctx, c, clone, func() (n int64, err error) {
		d, err := openWhenServed(ctx, b.Controller.OpenSnapshot, x)
		if err != nil {
			return 0, err
		}
		defer d.Close()
		err = d.Data(ctx, 0, x.Size, func(e block.Extent) error { n += e.Len; return nil })
		return n, snapshotError(source, x, err)
	})
}

// hasRoomToCopy returns an error if the pools have no room for a copy of the clone v. It calls measure, which returns
// how many bytes are to be copied, only if the copy of a volume full of data would not fit.
func (b *Backend) hasRoomToCopy(ctx context.Context, c sharedCopy, v catalog.Volume,
	measure func() (int64, error)) error {
	pools := answered(b.poolsOf(ctx, 2*time.Second))
	st := b.Cluster.State()
	c.others = underWay(st, v.ID, func(o catalog.Volume) int64 { return o.Size })
	c.needs = v.Size
	if _, lacks := c.tooFull(pools); lacks == 0 {
		return nil
	}
	var err error
	if c.needs, err = measure(); err != nil {
		return err
	}
	c.others = underWay(st, v.ID, func(o catalog.Volume) int64 {
		n, err := b.shares(ctx, o)
		if err != nil { // a copy that is not served makes no progress
			return 0
		}
		return n
	})
	p, lacks := c.tooFull(pools)
	if lacks == 0 {
		return nil
	}
	then := withClone(st, v)
	return noRoomToCopy(st, v.Name, c, lackOfRoom{p, c.needs, roomIn(then, p, b.usedSpace(), time.Now())})
}

// withClone returns the catalog's state as it would be with this clone: then its source cannot be deleted to get room.
func withClone(st *catalog.State, v catalog.Volume) *catalog.State {
	then := *st
	then.Volumes = maps.Clone(st.Volumes)
	then.Volumes[v.ID] = v
	return &then
}

// copyRefused is the error of noRoomToCopy. todo is the part of its hint that says how to get room.
type copyRefused struct {
	error
	todo string
}

func (e copyRefused) Unwrap() error { return e.error }

func noRoomToCopy(st *catalog.State, clone string, c sharedCopy, l lackOfRoom) error {
	p, others := l.pool, ""
	if n := c.others[p.pool]; n > 0 {
		others = fmt.Sprintf("; copies that are under way there need %s", inMiB(n))
	}
	hint := l.todo + " A clone that shares its data takes hardly any room: pmsapp volume copy --linked makes one."
	err := api.Errorf(api.ErrConflict, hint, "the data of %s is not copied, because hosts might soon have no room to "+
		"write: the copy needs %s in pool %s of node %s, where %s are free%s; another %s have to stay free there for "+
		"what hosts write", clone, inMiB(l.needs), p.path, nodeName(st, p.node), inMiB(p.free), others,
		inMiB(leftByCopies(p)))
	return copyRefused{err, l.todo}
}

// underWay returns how many bytes the clones that are being flattened will still take in each pool. left returns that
// number for one of them. The clone with the id except does not count.
func underWay(st *catalog.State, except ids.Volume, left func(catalog.Volume) int64) map[ids.Pool]int64 {
	out := map[ids.Pool]int64{}
	for _, v := range st.Volumes {
		if !isToFlatten(st, v) || v.ID == except {
			continue
		}
		n := left(v)
		for _, p := range v.InSync {
			out[p.Pool] += n
		}
	}
	return out
}

func poolsWith(replicas []catalog.Place) (out []ids.Pool) {
	for _, r := range replicas {
		out = append(out, r.Pool)
	}
	return out
}

// shares returns about how many bytes a clone reads from its source: all its data without what its replicas have
// themselves. The latter number may be a minute old.
func (b *Backend) shares(ctx context.Context, v catalog.Volume) (int64, error) {
	all, err := b.dataIn(ctx, v.ID)
	if own, _ := b.usedSpace().of(v); own != nil {
		all = max(all-*own, 0)
	}
	return all, err
}

// dataIn returns how many bytes of a volume have data, as hosts see it.
func (b *Backend) dataIn(ctx context.Context, v ids.Volume) (int64, error) {
	m, err := b.mapped(ctx, v)
	if err != nil {
		return 0, err
	}
	return dataOf(ctx, m)
}

// The data of a volume is counted with holes of at least dataGrain bytes. The first request asks about dataWindow
// bytes, so that its answer has at most 8192 extents.
const (
	dataGrain  = 64 << 10
	dataWindow = 8192 * dataGrain
)

// dataOf counts the bytes of a device that have data. It asks about one part after the other. While the answers are
// short, it makes the parts larger.
func dataOf(ctx context.Context, dev block.Device) (sum int64, err error) {
	window, size := int64(dataWindow), dev.Geometry().Size
	for off := int64(0); off < size; {
		done := make(chan *block.Request, 1)
		n := min(window, size-off)
		dev.Submit(&block.Request{Op: block.Map, Off: off, Len: n, Grain: dataGrain,
			Done: func(r *block.Request) { done <- r }})
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case r := <-done:
			if r.Err != nil {
				return 0, r.Err
			}
			for _, x := range r.Extents {
				sum += x.Len
			}
			if off += n; len(r.Extents) < 1024 {
				window = min(2*window, 1<<40)
			} else {
				window = dataWindow
			}
		}
	}
	return sum, nil
}
