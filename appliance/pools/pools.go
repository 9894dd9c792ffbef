// Package pools keeps the list of a node's pools, and opens them. At the start it does not wait for a disk that hangs,
// and it opens an absent pool when its disk is back. Package replica reads and writes what is in a pool.
package pools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Pools are the pools of this node. A file beside the catalog says which directories are pools. If such a directory is
// empty, its disk is not mounted, and it must not become a new pool. A disk may hang while its pool is being opened.
// So each known pool is opened by a goroutine of its own, and one that hangs delays neither the node, nor its vote,
// nor the other pools. The methods are safe for concurrent use.
type Pools struct {
	file     string
	replicas Holder
	log      *slog.Logger
	work     sync.WaitGroup // waits for the goroutines that open pools
	// configured has the paths in the configuration. OpenAll sets it, before anything else is called.
	configured []string

	saving sync.Mutex // held while the file is written

	mu      sync.Mutex          // guards the fields below; never held during I/O, because status needs it
	known   map[string]ids.Pool // the pools by their paths, as in the file
	removed []string            // paths that the configuration names, but whose pools an admin has removed
	absent  map[string]error    // the known pools that are not open, with the reason
	opening map[string]bool     // the paths of pools that are being opened
	back    []string            // the paths of pools that were opened since Retry last looked
}

// Holder is the part of replica.Store that opens and closes pools.
type Holder interface {
	AddPool(path string, may bool) (ids.Pool, error)
	RemovePool(ctx context.Context, id ids.Pool) error
	Pools() []replica.PoolInfo
}

// poolWait is how long the start of a node waits for its pools.
const poolWait = 5 * time.Second

// errOpening is returned for a pool that takes long to open.
var errOpening = errors.New("its disk does not answer")

// listName is the file in the state directory with the list of the known pools.
const listName = "pools"

// New returns the Pools of a node with this state directory. None is open yet.
func New(dir string, r Holder, log *slog.Logger) *Pools {
	return &Pools{file: filepath.Join(dir, listName), replicas: r, log: log, known: map[string]ids.Pool{},
		absent: map[string]error{}, opening: map[string]bool{}}
}

// OpenAll opens the configured pools, and those that were added later. It does not wait for a known pool that is
// absent, or whose disk hangs.
func (p *Pools) OpenAll(configured []string) error {
	p.configured = configured
	b, err := os.ReadFile(p.file)
	switch {
	case errors.Is(err, os.ErrNotExist):
	case err != nil:
		return fmt.Errorf("reading the list of pools: %w", err)
	default:
		if err := json.Unmarshal(b, &p.known); err != nil {
			return fmt.Errorf("%s is damaged: remove it, after you have made sure that the disks of all pools are "+
				"mounted: %w", p.file, err)
		}
	}
	if err := p.readRemoved(); err != nil {
		return err
	}
	opened := map[string]<-chan error{}
	var known []string
	for path := range p.known {
		known = append(known, path)
	}
	slices.Sort(known)
	for _, path := range known {
		opened[path] = p.begin(path)
	}
	for _, path := range configured {
		if slices.Contains(p.removed, path) {
			p.log.Warn("the configuration names a pool that was removed, so it is not opened: delete it from `pools` "+
				"there, or take the pool back with pmsapp pool add "+say.Word(path), "pool", path)
			continue
		}
		if !slices.Contains(known, path) { // a new pool
			if err := <-p.begin(path); err != nil {
				return err
			}
		}
	}
	limit := time.NewTimer(poolWait)
	defer limit.Stop()
	over := false
	for _, path := range known {
		var err error
		if over {
			err = p.slow(path, opened[path])
		} else {
			select {
			case err = <-opened[path]:
			case <-limit.C:
				over = true
				err = p.slow(path, opened[path])
			}
		}
		if errors.Is(err, replica.ErrInUse) {
			return err
		}
		if err != nil {
			// The node's vote and its other pools are worth more than refusing to start. The replicas in this pool
			// leave the in-sync sets.
			p.log.Error("a pool cannot be used; the node goes on without it, and tries again", "pool", path, "err",
				err)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.back = nil
	return nil
}

// slow returns the result of opening a pool, or errOpening if it is not done yet.
func (p *Pools) slow(path string, opened <-chan error) error {
	select {
	case err := <-opened:
		return err
	default:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.opening[path] {
		p.absent[path] = errOpening
	}
	return errOpening
}

// Open returns the open pools, with the state of their disks.
func (p *Pools) Open() []replica.PoolInfo { return warnInside(p.replicas.Pools()) }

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

// Missing returns the known pools that are not open.
func (p *Pools) Missing() (out []replica.PoolInfo) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for path, err := range p.absent {
		out = append(out, replica.PoolInfo{ID: p.known[path], Path: path, Size: -1, Free: -1, Err: err})
	}
	slices.SortFunc(out, func(a, b replica.PoolInfo) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// begin starts to open a pool, and adds it to the list of known pools. The channel receives the result.
func (p *Pools) begin(path string) <-chan error {
	done := make(chan error, 1)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.opening[path] {
		done <- fmt.Errorf("pool %s is being opened: %w", path, errOpening)
		return done
	}
	p.opening[path] = true
	was, known := p.known[path]
	p.work.Go(func() {
		id, err := p.replicas.AddPool(path, !known)
		if err == nil && known && !p.isKnown(path) { // the pool was removed while its disk did not answer
			err = errors.Join(errRemoved, p.replicas.RemovePool(context.Background(), id))
		}
		if err == nil {
			err = p.remember(path, was, id, known)
		}
		p.mu.Lock()
		delete(p.opening, path)
		_, known = p.known[path]
		if err == nil {
			delete(p.absent, path)
			p.back = append(p.back, path)
		} else if known {
			p.absent[path] = err
		}
		p.mu.Unlock()
		done <- err
	})
	return done
}

// remember writes to the list that a path has this pool. was is the pool that was known there before.
func (p *Pools) remember(path string, was, id ids.Pool, known bool) error {
	if was == id {
		return nil
	}
	if known {
		p.log.Warn("this directory has another pool than before: is the right disk mounted?", "pool", path, "was",
			was.String(), "is", id.String())
	}
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	p.known[path] = id
	p.mu.Unlock()
	if err := p.save(); err != nil {
		return err
	}
	return p.setRemoved(path, false)
}

// errRemoved is the result of opening a pool that was removed meanwhile.
var errRemoved = errors.New("the pool was removed")

func (p *Pools) isKnown(path string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, known := p.known[path]
	return known
}

// save writes the list of known pools. The caller holds saving.
func (p *Pools) save() error {
	p.mu.Lock()
	b, err := json.Marshal(p.known)
	p.mu.Unlock()
	if err == nil {
		err = cluster.WriteFile(p.file, b)
	}
	if err != nil {
		return fmt.Errorf("writing the list of pools: %w", err)
	}
	return nil
}

// Add makes an empty directory a pool, or opens the pool that is in it.
func (p *Pools) Add(path string) (ids.Pool, error) {
	is := func() (ids.Pool, bool) {
		for _, i := range p.replicas.Pools() {
			if i.Path == path {
				return i.ID, true
			}
		}
		return ids.Pool{}, false
	}
	if id, open := is(); open {
		return id, nil
	}
	if err := <-p.begin(path); err != nil {
		return ids.Pool{}, err
	}
	id, _ := is()
	return id, nil
}

// Retry tries every few seconds to open the absent pools. It calls came after pools were opened.
func (p *Pools) Retry(ctx context.Context, came func()) {
	tick := time.NewTicker(2 * time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		p.mu.Lock()
		back := p.back
		p.back = nil
		p.mu.Unlock()
		if len(back) > 0 {
			p.log.Info("pools were opened", "pools", strings.Join(back, ", "))
			came()
		}
		for _, i := range p.Missing() {
			p.begin(i.Path) // does nothing if the pool is still being opened
		}
	}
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
