package treesim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/nfs"
)

// Result is the result of a run.
type Result struct {
	Err   error
	Stats map[string]int
}

// These are the number of clients, and the number of calls that each makes.
const (
	clients = 5
	calls   = 60
)

// Run runs a seed in virtual time.
func Run(t *testing.T, seed uint64, brk PlantedFault) (out Result) {
	var c *cluster
	synctest.Test(t, func(t *testing.T) {
		c = &cluster{isDir: map[uint64]bool{}, bytes: map[uint64][]*dataOp{}, observed: map[uint64][]observedAttrs{},
			dirs: []nfs.Ref{{Ino: filetree.Root, Gen: 7}}}
		c.w = newWorld(brk, seed, c.fail)
		random := func(n uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, n)) }
		ctx, cancel := context.WithCancel(t.Context())
		c.work.Go(func() { c.leaderships(ctx, random(1)) })
		c.work.Go(func() { c.snapshots(ctx, random(98)) })
		done := make(chan struct{}, clients)
		for i := range clients {
			go func() {
				(&client{c: c, id: i + 1, r: random(uint64(i) + 2)}).work(context.Background(), calls)
				done <- struct{}{}
			}()
		}
		for range clients {
			<-done
		}
		cancel()
		c.work.Wait()
		c.finish(context.Background(), random(99))
		c.work.Wait()
	})
	out.Stats = c.w.stats
	out.Stats["calls about names"] += len(c.names)
	if out.Err = c.err; out.Err == nil {
		out.Err = c.check(out.Stats)
	}
	if out.Err != nil {
		out.Err = fmt.Errorf("seed %d: %w", seed, out.Err)
	}
	return out
}

// check checks everything that the clients have seen.
func (c *cluster) check(stats map[string]int) error {
	err := errTooLong
	if c.skipped == 0 {
		err = checkNames(c.names, c.isDir)
	}
	for ino, all := range c.bytes {
		stats["calls about bytes"] += len(all)
		if err == nil || errors.Is(err, errTooLong) {
			if e := checkBytes(ino, all); e != nil {
				err = e
			}
		}
	}
	if errors.Is(err, errTooLong) {
		stats["runs that were not judged"]++
		err = nil
	}
	if err == nil {
		err = c.checkTimes()
	}
	if err == nil {
		err = c.checkSnapshotTimes()
	}
	return err
}

// checkTimes checks the attributes that clients have seen. The times of a file must never go back, and its size may
// not shrink while its time stays the same. A file that was never truncated must never become shorter.
func (c *cluster) checkTimes() error {
	for ino, all := range c.observed {
		if c.isDir[ino] || ino == filetree.Root {
			continue
		}
		byReturn := slices.SortedFunc(slices.Values(all), func(a, b observedAttrs) int {
			return cmp.Compare(a.ret,
				b.ret)
		})
		slices.SortFunc(all, func(a, b observedAttrs) int { return cmp.Compare(a.call, b.call) })
		var latest observedAttrs
		i := 0
		for _, l := range all {
			for ; i < len(byReturn) && byReturn[i].ret < l.call; i++ {
				if o := byReturn[i]; o.ctime > latest.ctime || o.ctime == latest.ctime && o.size > latest.size {
					latest = o
				}
			}
			if l.ctime < latest.ctime || l.mtime < latest.mtime || l.ctime == latest.ctime && l.size < latest.size {
				return fmt.Errorf("the times or the size of file %d go back: %+v after %+v", ino, l, latest)
			}
		}
		if err := checkTimeAdvances(ino, all, c.bytes[ino]); err != nil {
			return err
		}
		if slices.ContainsFunc(c.bytes[ino], func(o *dataOp) bool { return o.kind == opTruncate }) {
			continue
		}
		slices.SortFunc(all, func(a, b observedAttrs) int {
			return cmp.Or(cmp.Compare(a.ctime, b.ctime), cmp.Compare(a.size, b.size))
		})
		for i := 1; i < len(all); i++ {
			if all[i].size < all[i-1].size {
				return fmt.Errorf("file %d was never cut, and is shorter at a later time: %+v, %+v", ino, all[i-1],
					all[i])
			}
		}
	}
	return nil
}

// checkTimeAdvances checks that a file has a later time after each change than before it.
func checkTimeAdvances(ino uint64, looks []observedAttrs, changes []*dataOp) error {
	for _, o := range changes {
		if o.kind == opRead || o.maybe {
			continue
		}
		var before observedAttrs
		for _, l := range looks {
			if l.ret < o.call && l.ctime > before.ctime {
				before = l
			}
		}
		for _, l := range looks {
			if l.call > o.ret && l.ctime <= before.ctime {
				return fmt.Errorf("file %d has no later time after %v: %+v, then %+v", ino, o, before, l)
			}
		}
	}
	return nil
}
