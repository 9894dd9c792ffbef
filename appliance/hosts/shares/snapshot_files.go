package shares

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
)

const (
	snapshotIdleTimeout = time.Minute // how long the file tree of a snapshot stays open after it was used
	maxOpenSnapshots    = 8           // how many such trees are open on a node
)

// SnapshotBytes is a device that reads the bytes of a snapshot. An open one costs nothing while it is not used.
type SnapshotBytes interface {
	block.Device
	Close()
}

// SnapshotFiles returns the files of a snapshot of a share. The share must be open on this node, otherwise the error is
// ErrNotServed. If there is no such snapshot, or if it has no files, the error is nfs3.ErrStale. The result is shared.
// It can be used until the share ends here, or the snapshot is deleted. If the result's method Err returns an error,
// SnapshotFiles opens the snapshot again.
func (s *Shares) SnapshotFiles(_ context.Context, v ids.Volume, snapshot ids.ID) (*share.SnapshotFiles, error) {
	s.mu.Lock()
	x := s.serving[v]
	open := x != nil && x.share != nil
	s.mu.Unlock()
	if !open {
		return nil, ErrNotServed
	}
	at, found := s.snapshot(v, snapshot)
	if !found {
		return nil, fmt.Errorf("the snapshot was deleted, or has no files: %w", nfs3.ErrStale)
	}
	p, err := s.openSnapshots.openDevice(snapshotKey{x, snapshot}, func() (SnapshotBytes,
		error) {
		return s.cfg.OpenSnapshot(at)
	})
	if err != nil {
		return nil, err
	}
	if files := s.openSnapshots.cachedFiles(p); files != nil {
		return files, nil
	}
	tree, err := share.OpenTree(p.dev, at.Files.Parts)
	if err != nil {
		return nil, fmt.Errorf("the file tree of snapshot %s: %w", at.Name, err)
	}
	files := share.OpenSnapshot(share.SnapshotConfig{ID: v, Snapshot: snapshot, Tree: tree, Device: p.dev,
		Time: time.Unix(0, at.Files.Clock), UnreliableTimes: s.cfg.UnreliableTimes != nil && s.cfg.UnreliableTimes(at),
		Confirm: func(ctx context.Context) error { return s.confirmSnapshot(ctx, x, v, snapshot) }})
	s.openSnapshots.addFiles(p, files)
	return files, nil
}

// snapshot returns a snapshot that has files, from the newest state of the catalog.
func (s *Shares) snapshot(v ids.Volume, id ids.ID) (catalog.Snapshot, bool) {
	all := s.cfg.Snapshots(v)
	i := slices.IndexFunc(all, func(x catalog.Snapshot) bool { return x.ID == id && x.Files != nil })
	if i < 0 {
		return catalog.Snapshot{}, false
	}
	return all[i], true
}

// confirmSnapshot makes sure that this node still serves the share, and that the snapshot was not deleted before the
// call. A leader applies each catalog command before it acknowledges it. So after the confirmation this node's catalog
// has every deletion that was answered before the call.
func (s *Shares) confirmSnapshot(ctx context.Context, x *servedShare, v ids.Volume, snapshot ids.ID) error {
	s.mu.Lock()
	sh := x.share
	s.mu.Unlock()
	if sh == nil {
		return fmt.Errorf("%w: %w", block.ErrEnded, ErrNotServed)
	}
	if err := sh.Confirm(ctx); err != nil {
		return err
	}
	if _, found := s.snapshot(v, snapshot); !found {
		return nfs3.ErrStale
	}
	return nil
}

// shareSnapshots gives the NFS server access to the snapshots of a share that is open (nfs.Snapshots).
type shareSnapshots struct {
	s    *Shares
	v    ids.Volume
	live *share.Share
}

// List returns those snapshots of the share that have a file tree.
func (a shareSnapshots) List() (out []nfs.Snapshot) {
	for _, x := range a.s.cfg.Snapshots(a.v) {
		if x.Files != nil {
			out = append(out, nfs.Snapshot{ID: x.ID, Name: x.Name, Time: x.Time, Root: share.SnapshotRoot(x.ID)})
		}
	}
	return out
}

// Open returns the files of one snapshot, for the NFS server to read.
func (a shareSnapshots) Open(ctx context.Context, id ids.ID) (nfs.SnapshotShare, error) {
	p, err := a.s.SnapshotFiles(ctx, a.v, id)
	if err != nil {
		return nil, share.SnapshotError(err)
	}
	return p, nil
}

// LiveDirs returns the directories that have a name for a live file.
func (a shareSnapshots) LiveDirs(file, likely nfs.Ref) ([]nfs.Ref, error) {
	return a.live.DirsOf(file, likely)
}

// snapshotCache has the snapshots that were opened on this node.
type snapshotCache struct {
	mu    sync.Mutex // guards the fields below, and those of every openSnapshot
	all   map[snapshotKey]*openSnapshot
	timer *time.Timer // calls closeIdle; nil if no tree is open
}

type snapshotKey struct {
	of *servedShare
	id ids.ID
}

// openSnapshot is a snapshot that was opened. Its device stays open until the share ends on this node. Its file tree
// takes memory, so it is only open while it is used.
type openSnapshot struct {
	dev   SnapshotBytes
	files *share.SnapshotFiles // nil if the tree is not open
	used  time.Time
}

// openDevice returns a snapshot whose device is open. If the share has ended here, the error is ErrNotServed.
func (p *snapshotCache) openDevice(k snapshotKey, open func() (SnapshotBytes, error)) (*openSnapshot, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x := p.all[k]; x != nil {
		return x, nil
	}
	if k.of.ctx.Err() != nil {
		return nil, ErrNotServed
	}
	dev, err := open()
	if err != nil {
		return nil, err
	}
	if p.all == nil {
		p.all = map[snapshotKey]*openSnapshot{}
	}
	p.all[k] = &openSnapshot{dev: dev}
	return p.all[k], nil
}

// cachedFiles returns the files of a snapshot if its tree is open and has had no read error.
func (p *snapshotCache) cachedFiles(x *openSnapshot) *share.SnapshotFiles {
	p.mu.Lock()
	defer p.mu.Unlock()
	if x.files != nil && x.files.Err() != nil {
		x.files = nil
	}
	x.used = time.Now()
	return x.files
}

// addFiles caches the open file tree of a snapshot. If more than maxOpenSnapshots trees are cached, it evicts the least
// recently used one. Callers that still hold the evicted SnapshotFiles can keep using it.
func (p *snapshotCache) addFiles(x *openSnapshot, files *share.SnapshotFiles) {
	p.mu.Lock()
	defer p.mu.Unlock()
	x.files = files
	var open []*openSnapshot
	for _, o := range p.all {
		if o.files != nil {
			open = append(open, o)
		}
	}
	if len(open) > maxOpenSnapshots {
		slices.MinFunc(open, func(a, b *openSnapshot) int { return a.used.Compare(b.used) }).files = nil
	}
	if p.timer == nil {
		p.timer = time.AfterFunc(snapshotIdleTimeout, p.closeIdle)
	}
}

// closeIdle evicts the cached file trees that were not used for snapshotIdleTimeout.
func (p *snapshotCache) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timer = nil
	for _, x := range p.all {
		if time.Since(x.used) >= snapshotIdleTimeout {
			x.files = nil
		}
		if x.files != nil && p.timer == nil {
			p.timer = time.AfterFunc(snapshotIdleTimeout, p.closeIdle)
		}
	}
}

// closeShare closes the snapshots of a share after its context has ended. Calls in progress get no answer.
func (p *snapshotCache) closeShare(of *servedShare) {
	p.mu.Lock()
	var all []*openSnapshot
	for k, x := range p.all {
		if k.of == of {
			delete(p.all, k)
			all = append(all, x)
		}
	}
	p.mu.Unlock()
	for _, x := range all {
		x.dev.Close()
	}
}
