package pools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/owner"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file looks for pools, and opens them. Whatever touches a disk has a goroutine of its own, because it may hang.

// probeTimeout is how long a search waits for the disks. Then it decides with the results that it has.
const probeTimeout = 2 * time.Second

// pathProbe is one attempt to read what is at a path.
type pathProbe struct {
	began       time.Time
	done        chan struct{}
	probeResult // guarded by Pools.mu
}

// hangs reports whether the probe has taken too long, and has not ended. The caller holds Pools.mu.
func (l *pathProbe) hangs() bool {
	return errors.Is(l.err, errOpening) && time.Since(l.began) >= probeTimeout
}

// search looks for the pools that are not open, and begins to open those that it finds. It returns a channel for each
// attempt, which is closed at its end. The node's start and the loop of Loops call it, never at the same time.
func (p *Pools) search() (attempts []<-chan struct{}) {
	wanted := p.poolsToFind()
	if len(wanted) == 0 {
		return nil
	}
	names := slices.Clone(p.configured)
	for _, r := range wanted {
		names = append(names, r.Name)
	}
	for _, r := range wanted {
		if r.Disk != "" {
			names = append(names, p.machine.namesOf(r.Disk)...)
		}
	}
	seen := p.probePaths(names)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range wanted {
		if !p.isWanted(r.ID) {
			continue // an admin has added or removed it meanwhile
		}
		name, err := choosePath(r, seen)
		if err != nil {
			p.absent[r.ID] = err
			continue
		}
		done := make(chan struct{})
		attempts, p.opening[r.ID] = append(attempts, done), name
		p.work.Go(func() {
			defer close(done)
			p.openKnown(r.ID, name)
		})
	}
	return attempts
}

// poolsToFind returns the known pools that are neither open nor being opened.
func (p *Pools) poolsToFind() []poolRecord {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.list.Pools), func(r poolRecord) bool { return !p.isWanted(r.ID) })
}

// isWanted reports whether a pool is on the node's list, and is neither open nor being opened. The caller holds mu.
func (p *Pools) isWanted(id ids.Pool) bool {
	_, open := p.open[id]
	return !open && p.opening[id] == "" && p.list.find(id) != nil
}

// probePaths probes each of the given paths once, and returns the results in the same order. It waits at most for
// probeTimeout. A probe that takes longer goes on, and the next call gets its result.
func (p *Pools) probePaths(names []string) (seen []probeResult) {
	var looks []*pathProbe
	var ends []<-chan struct{}
	p.mu.Lock()
	for _, name := range names {
		l := p.probes[name]
		if l == nil {
			l = &pathProbe{began: time.Now(), done: make(chan struct{}), name: name,
				err: errOpening}
			p.probes[name] = l
			p.work.Go(func() { p.runProbe(l, name) })
		}
		if !slices.Contains(looks, l) {
			looks = append(looks, l)
		}
		if !l.hangs() {
			ends = append(ends, l.done)
		}
	}
	p.mu.Unlock()
	awaitAll(ends, probeTimeout)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range looks {
		if seen = append(seen, l.probeResult); !errors.Is(l.err, errOpening) {
			delete(p.probes, l.name)
		}
	}
	return seen
}

func (p *Pools) runProbe(l *pathProbe, name string) {
	defer close(l.done)
	at, err := p.machine.locate(name)
	if err == nil && p.machine.isUnplugged(at) {
		at, err = location{}, os.ErrNotExist // a device without a medium has kept its name
	}
	var found replica.PathInfo
	if err == nil {
		p.mu.Lock()
		l.location = at
		p.mu.Unlock()
		unlock := p.lockLocation(at)
		if found.Pool = p.openAt(at); found.Pool.IsZero() {
			found, err = p.machine.inspect(name, p.progress.of(name))
		}
		unlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l.found, l.err = found, err
}

// awaitAll waits until all channels are closed, but not longer than the timeout in the parameter limit. It
// returns false after the timeout.
func awaitAll(all []<-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for _, c := range all {
		select {
		case <-c:
		case <-timer.C:
			return false
		}
	}
	return true
}

// lockLocation waits until nobody else reads or opens a location. Two paths can point to the same location. Without
// this lock, a probe of the second path would report a pool that is being opened as damaged, or as in use by another
// process.
func (p *Pools) lockLocation(at location) (unlock func()) {
	p.mu.Lock()
	turn := p.locationLocks[at.key]
	if turn == nil {
		turn = make(chan struct{}, 1)
		p.locationLocks[at.key] = turn
	}
	p.mu.Unlock()
	turn <- struct{}{}
	return func() { <-turn }
}

// openAt returns the pool that is open at a location, or zero.
func (p *Pools) openAt(at location) ids.Pool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, s := range p.open {
		if s.key == at.key {
			return id
		}
	}
	return ids.Pool{}
}

// openKnown opens a pool of the node's list at a path. If that fails, for example because the path leads to another
// disk by now, the pool is recorded as absent.
func (p *Pools) openKnown(id ids.Pool, name string) {
	at, err := p.machine.locate(name)
	if err == nil {
		defer p.lockLocation(at)()
		if err = p.replicas.OpenPool(name, id, p.progress.of(name)); err == nil {
			err = p.registerOpen(id, probeResult{name: name, location: at}, false)
		}
	}
	err = owner.Explain(err, name)
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.opening, id)
	if err != nil {
		p.absent[id] = err
	}
}

// registerOpen notes that the store has opened a pool. If isNew is set, the pool is added to the list. Otherwise a pool
// that is not on the list is closed again: an admin has removed it while its disk was hanging.
func (p *Pools) registerOpen(id ids.Pool, at probeResult, isNew bool) error {
	var was poolRecord
	err := p.updateList(func(l *poolList) {
		if r := l.find(id); r != nil {
			was = *r
		} else if !isNew {
			return
		}
		l.recordOpen(id, at)
		if slices.Contains(p.configured, at.name) {
			l.markUsed(at.name)
		}
	})
	known := !was.ID.IsZero()
	if known && err != nil { // a full state directory must not take the pools away
		p.log.Error("the place of a pool could not be written down", "pool", at.name, "err", err)
	}
	p.mu.Lock()
	stays := p.list.find(id) != nil
	if stays {
		p.open[id], p.changed = at, true
		delete(p.absent, id)
		delete(p.unused, at.name)
	}
	p.mu.Unlock()
	switch {
	case !stays:
		if err == nil {
			err = fmt.Errorf("pool %s was removed", at.name)
		}
		return errors.Join(err, p.replicas.RemovePool(context.Background(), id))
	case known && was.Disk != "" && was.Disk != at.disk:
		p.log.Warn("a pool is on another disk than before", "pool", at.name, "was", was.Disk, "is", at.disk)
	case known && was.Name != at.name:
		p.log.Info("a pool has another path than before", "pool", at.name, "was", was.Name)
	default:
		p.log.Info("a pool was opened", "pool", at.name)
	}
	return nil
}

// closeUnplugged closes the pools whose devices are gone, so that search finds them when they come back. An open file
// descriptor of an unplugged disk stays dead even if the disk returns.
func (p *Pools) closeUnplugged(ctx context.Context) {
	p.mu.Lock()
	var all []probeResult
	for id, at := range p.open {
		at.found.Pool = id
		all = append(all, at)
	}
	p.mu.Unlock()
	for _, at := range all {
		id := at.found.Pool
		if !p.machine.isUnplugged(at.location) || p.replicas.RemovePool(ctx, id) != nil {
			continue
		}
		p.log.Error("the disk of a pool is gone; the node goes on without it, and looks for it", "pool", at.name)
		p.mu.Lock()
		delete(p.open, id)
		p.absent[id], p.changed = errUnplugged, true
		p.mu.Unlock()
	}
}
