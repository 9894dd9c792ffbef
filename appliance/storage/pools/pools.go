// Package pools keeps the list of a node's pools, finds them by the ids in their superblocks, and opens them. At the
// start it does not wait for a disk that hangs, and it opens an absent pool when its disk is back. DESIGN.md has the
// rules. Package replica reads and writes what is in a pool.
package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/container"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/owner"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Pools are the pools of this node. Each pool on the list is open, being opened, or absent. A disk that hangs delays
// neither the node, nor its vote, nor the other pools. The methods are safe for concurrent use.
type Pools struct {
	dir      string // the state directory
	replicas ReplicaStore
	machine  machine
	mappings *mappings // nil until UseMapper is called
	log      *slog.Logger
	work     sync.WaitGroup // waits for the goroutines that read disks and open pools
	// configured has the paths in the configuration. OpenAll sets it, before anything else is called.
	configured []string

	state atomic.Pointer[func() *catalog.State] // see SetCatalog; nil until then

	repairs  repairTracker
	progress progressTracker

	saving sync.Mutex // held while the list is changed and written

	// mu guards the fields below. It is never held during I/O, because the status needs it.
	mu            sync.Mutex
	list          poolList                      // as in the files
	open          map[ids.Pool]probeResult      // where the open pools are
	opening       map[ids.Pool]string           // the known pools that are being opened, with their paths
	absent        map[ids.Pool]error            // why known pools are not open
	unused        map[string]error              // why configured paths are not used as pools
	probes        map[string]*pathProbe         // by path: the probes whose results nobody has taken yet
	locationLocks map[locationKey]chan struct{} // see lockLocation
	adding        map[string]bool               // the paths for which Add is running
	changed       bool                          // pools were opened or closed since takeChanged was last called
}

// ReplicaStore is the part of replica.Store that opens and closes pools.
type ReplicaStore interface {
	AddPoolWithProgress(path string, may bool, progress replica.Progress) (ids.Pool, error)
	OpenPool(path string, id ids.Pool, progress replica.Progress) error
	RemovePool(ctx context.Context, id ids.Pool) error
	Pools() []replica.PoolInfo
	LimitPools(map[ids.Pool]poolspace.Below)
	SetPoolBounds(id ids.Pool, size, reserve *int64) error
}

var (
	// errOpening is returned for a pool that takes long to open.
	errOpening = errors.New("its disk does not answer")
	// errLoading is shown in place of errOpening while the disk makes progress.
	errLoading = errors.New("it is large, and is still being read")
	// errUnplugged is returned for a pool whose device has gone while it was open.
	errUnplugged = errors.New("its disk is gone")
)

// New returns the Pools of a node with this state directory. None is open yet.
func New(dir string, r ReplicaStore, log *slog.Logger) *Pools {
	return &Pools{dir: dir, replicas: r, machine: thisMachine{}, log: log, open: map[ids.Pool]probeResult{},
		opening: map[ids.Pool]string{}, absent: map[ids.Pool]error{}, unused: map[string]error{},
		probes: map[string]*pathProbe{}, locationLocks: map[locationKey]chan struct{}{}, adding: map[string]bool{}}
}

// Open returns the open pools, with the state of their disks.
func (p *Pools) Open() []replica.PoolInfo { return warnInside(p.replicas.Pools()) }

// Limit keeps the open pools within the space that the layers below them have.
func (p *Pools) Limit(layers map[ids.Pool]poolspace.Below) { p.replicas.LimitPools(layers) }

// SetBounds changes the size or the reserve of an open pool. A nil value stays as it is.
func (p *Pools) SetBounds(id ids.Pool, size, reserve *int64) error {
	return p.replicas.SetPoolBounds(id, size, reserve)
}

// warnInside adds a warning to each pool that is in the directory of another one.
func warnInside(all []replica.PoolInfo) []replica.PoolInfo {
	for i, inner := range all {
		for _, outer := range all {
			if !strings.HasPrefix(filepath.Clean(inner.Path), filepath.Clean(outer.Path)+"/") {
				continue
			}
			text := fmt.Sprintf("it is inside the pool %s, so the same free space counts twice, and whoever empties "+
				"that directory destroys both: remove this pool, and add a directory elsewhere", outer.Path)
			if inner.Warning != "" {
				text += "; " + inner.Warning
			}
			all[i].Warning = text
		}
	}
	return all
}

// Missing returns the known pools that are not open, each with the path under which it was last open. If another pool
// has that path now, the missing pool's id is returned in place of the path.
func (p *Pools) Missing() (out []replica.PoolInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.list.Pools {
		if _, open := p.open[r.ID]; !open {
			why := explainDelay(cmp.Or(p.absent[r.ID], errOpening), p.isLoading(r))
			if r.Displaced {
				r.Name = r.ID.String()
			}
			out = append(out, replica.PoolInfo{ID: r.ID, Path: r.Name, Size: -1, Free: -1, Err: why})
		}
	}
	slices.SortFunc(out, func(a, b replica.PoolInfo) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// Listed returns all pools on the list, open or not, each with the path under which it was last open.
func (p *Pools) Listed() (all []catalog.Pool) {
	for _, r := range p.currentList().Pools {
		all = append(all, catalog.Pool{ID: r.ID, Path: r.Name})
	}
	return all
}

// Paths returns the paths of the open pools, sorted. It does no disk I/O.
func (p *Pools) Paths() (all []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range p.open {
		all = append(all, at.name)
	}
	slices.Sort(all)
	return all
}

// Unused is a path in the configuration that leads to no open pool.
type Unused struct {
	Path, Why string
	Pool      ids.Pool // the missing pool that was there; zero: none
}

// Unused returns the paths in the configuration that are not used, although they should be.
func (p *Pools) Unused() (out []Unused) {
	for _, m := range p.Missing() {
		if slices.Contains(p.configured, m.Path) {
			out = append(out, Unused{m.Path, m.Err.Error(), m.ID})
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(p.unused)) {
		out = append(out, Unused{Path: name, Why: explainDelay(p.unused[name], p.progress.isRecent(name)).Error()})
	}
	return out
}

// currentList returns the node's list of pools. The caller must not change it.
func (p *Pools) currentList() poolList {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.list
}

// updateList applies the function edit to a copy of the list of pools, and saves the result if anything has changed.
// After an error the list is as before.
func (p *Pools) updateList(edit func(*poolList)) error {
	p.saving.Lock()
	defer p.saving.Unlock()
	was := p.currentList()
	next := was.clone()
	if edit(&next); reflect.DeepEqual(next, was) {
		return nil
	}
	if err := next.write(p.dir, was); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = next
	return nil
}

// Add opens the pool that is at a path, or makes one of an empty directory or a blank device. It creates no pool at the
// last path of a missing pool, because that disk may just not be mounted.
func (p *Pools) Add(path string) (ids.Pool, error) {
	p.mu.Lock()
	id, named := p.list.byName()[path]
	l := p.probes[path]
	busy := p.adding[path] || named && p.opening[id] != "" || l != nil && l.hangs()
	if !busy {
		p.adding[path] = true
	}
	isFull := !named && len(p.list.Pools)+len(p.adding) > catalog.MaxPools
	p.mu.Unlock()
	if busy {
		return ids.Pool{}, fmt.Errorf("pool %s is being opened: %w", path,
			explainDelay(errOpening, p.progress.isRecent(path)))
	}
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.adding, path)
	}()
	at, err := p.machine.locate(path)
	if err == nil { // otherwise AddPool says what is wrong
		if container.IsEphemeral(path) {
			return ids.Pool{}, fmt.Errorf("%s would be deleted with the container: use a device or a volume", path)
		}

		defer p.lockLocation(at)()
		if id := p.openAt(at); !id.IsZero() {
			return id, nil
		}

		// The catalog would refuse each further record of this node, with its addresses and its version.
		if isFull && !p.hasListedPool(path) {
			return ids.Pool{}, fmt.Errorf("a node has at most %d pools: remove one first", catalog.MaxPools)
		}
	}
	if id, err = p.replicas.AddPoolWithProgress(path, !named, p.progress.of(path)); err != nil {
		return ids.Pool{}, owner.Explain(err, path)
	}
	return id, p.registerOpen(id, probeResult{name: path, location: at}, true)
}

// hasListedPool reports whether a path leads to a pool that is on the list, perhaps under another path.
func (p *Pools) hasListedPool(path string) bool {
	found, err := p.machine.inspect(path, p.progress.of(path))

	return err == nil && slices.ContainsFunc(p.Listed(), func(pool catalog.Pool) bool { return pool.ID == found.Pool })
}

// Loops returns the loop that looks every few seconds for absent and repaired pools. It calls the function changed
// after pools were opened or closed.
func (p *Pools) Loops(changed func()) []base.Loop {
	return []base.Loop{{Name: "absent-pools", Every: 2 * time.Second, Step: func(ctx context.Context) error {
		p.closeUnplugged(ctx)
		if p.takeChanged() {
			changed()
		}
		p.search()
		return p.updateRepairs()
	}}}
}

// takeChanged reports whether pools were opened or closed since its last call.
func (p *Pools) takeChanged() (changed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed, p.changed = p.changed, false
	return changed
}

// Close waits a moment for pools that are being opened. If a disk hangs, its goroutine ends when the disk answers, and
// finds that the node is closed.
func (p *Pools) Close() {
	done := make(chan struct{})
	go func() { defer close(done); p.work.Wait() }()
	select {
	case <-done:
	case <-time.After(2 * time.Second):
	}
}
