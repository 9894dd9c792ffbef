package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/ioloop"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
	"github.com/pmsapp/pmsapp/replication/replica/readcache"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// Config is what a Store needs.
type Config struct {
	Dir     string // a directory on the catalog's disk, for the node's record of its epoch
	Cluster ids.Cluster
	Log     *slog.Logger
	// Writes returns how many times the catalog has been written so far. The count is stored with each recorded epoch,
	// to detect a catalog that was reverted. Locks are held when it is called, so it must not block. If it is nil, the
	// records say nothing about the catalog.
	Writes func() catalog.WriteCount
	// Cache is the capacity of the read cache, in bytes.
	Cache int64
	// MayWrite reports whether the formats of a catalog version may be written (formats.go). It must not block. If it
	// is nil, none of them is written, and open pools do not monitor their devices (deviceWatch).
	MayWrite func(version int) bool
	// NewPoolSize returns the size for a new pool in a directory, or 0. If it is nil, new pools get no reserve either.
	NewPoolSize func(path string) int64
	// Pace is the rate limit of pool moves: it waits until the given number of bytes may be copied from one pool to
	// another. If it is nil, there is no limit.
	Pace func(ctx context.Context, bytes int64) error
	// VerifyRate returns how many bytes a pool may read in a second to verify the checksums that a crash has left in
	// doubt. If it is nil, a region is verified only when its write-intent bit is to be cleared.
	VerifyRate func() int64
	// Loops are the I/O loops that execute fast-path reads and writes. If it is nil, there is no fast path.
	Loops *ioloop.Group

	progress   Progress // of the pool that is being opened with this Config
	unverified *unverifiedReports
	stopped    *stoppedVolumes

	testSeams
}

// testSeams has the parts of a Config that only tests set. The program uses their zero values.
type testSeams struct {
	disk    vfs.Disk                  // nil: the operating system's files
	loopFor func(key uint64) vfs.Loop // nil: it chooses one of Loops
	// free switches off probes, and has commands free space and copy for moves, instead of goroutines. It does not
	// affect how reads and writes are carried out.
	free bool
	// recordWait overrides the constant of the same name. Tests whose disk never hangs set it, so that a slow test
	// machine does not make pools count as busy.
	recordWait time.Duration
}

const (
	// drainWait is how long a new leader's fence waits for commands of former leaders. A pool in which such commands
	// are still running afterwards is reported as busy.
	drainWait = 200 * time.Millisecond
	// recordWait is how long the fence waits until the pools have recorded the epoch. A pool that has not done so
	// counts as busy.
	recordWait = 500 * time.Millisecond
	// maxWorkers is how many commands a pool executes at a time. Each pool has workers of its own, so a disk that hangs
	// does not stop other pools.
	maxWorkers = 64
)

// Store has the pools of a node with their replicas, and the highest epoch that the node has accepted: the number of
// the newest leader. The node refuses the commands of all earlier leaders.
type Store struct {
	cfg   Config
	cache *readcache.Cache // the blocks that were read and are kept in memory; nil: none are
	// leafCache returns the cache of the checksums that fast-path reads have used lately. Its first call allocates the
	// cache.
	leafCache func() *checksum.LeafCache

	stateProber *writeProber // finds out whether the catalog's disk takes writes

	fence   chan struct{}  // a lock, held to fence, to poll, and to add or remove a pool
	removed sync.WaitGroup // waits for pools that were removed and are being closed

	mu       sync.Mutex // guards the fields below
	closed   bool       // Close was called
	accepted peer.Epoch // the highest epoch that the node has accepted
	pools    []*pool    // replaced, but never changed in place: a copy of the slice may be read without mu
	sessions []*Session // sessions that are live, or that have ended and still have commands in progress
	// generations has the generation of each volume that the leader has delegated to a serving node. It is nil until a
	// leader has opened a session of this epoch.
	generations *generationTable

	// Only whoever holds the fence lock uses these.
	record     record.TwoSlotRecord // the file of the node's record, on the catalog's disk
	nodeRecord nodeRecord           // what the record says
	broken     error                // why the record could not be written, so that it is not tried again; or nil
}

// OpenStore opens the store, and reads the highest accepted epoch from the node's record in cfg.Dir. The store has no
// pools until AddPool adds them.
func OpenStore(cfg Config) (*Store, error) {
	if cfg.disk == nil {
		cfg.disk = vfs.NewOSDisk(cfg.Dir)
	}
	if cfg.Writes == nil {
		cfg.Writes = func() catalog.WriteCount { return catalog.WriteCount{} }
	}
	cfg.unverified = &unverifiedReports{volumes: map[ids.Volume]UnverifiedBlocks{}}
	cfg.stopped = &stoppedVolumes{}
	n := &Store{cfg: cfg, fence: make(chan struct{}, 1),
		leafCache: sync.OnceValue(func() *checksum.LeafCache { return new(checksum.LeafCache) })}
	if cfg.loopFor == nil {
		n.cfg.loopFor = n.activeLoop
	}
	if err := n.openRecord(); err != nil {
		return nil, n.recordError(err)
	}
	n.accepted = n.nodeRecord.epoch
	var err error
	if n.cache, err = readcache.New(cfg.Cache); err != nil {
		cfg.Log.Warn("the node runs without a cache for reads; lower read_cache, and restart it", "err", err)
	}
	n.stateProber = newWriteProber(cfg.Log.With("state", cfg.Dir), vfs.QueueOf(cfg.disk), n.probeStateDisk)
	if !cfg.free {
		n.stateProber.start()
	}
	return n, nil
}

// activeLoop returns the loop of Config.Loops for a key, or nil if there is none.
func (n *Store) activeLoop(key uint64) vfs.Loop {
	if loop := n.cfg.Loops.For(key); loop != nil {
		return loop
	}

	return nil
}

func (n *Store) openRecord() error {
	// If the file system copies on write, and there is no space to change that, the file is used as it is.
	err := n.cfg.disk.DisableCopyOnWrite(n.recordPath(), true)
	if err != nil && !errors.Is(err, ErrCopyOnWrite) {
		return err
	}
	err = n.record.Open(n.cfg.disk, n.recordPath())
	if errors.Is(err, os.ErrNotExist) {
		// The file is made under another name first. So it never exists without its full size and space.
		tmp := n.recordPath() + ".new"
		err = n.cfg.disk.RemoveAll(tmp)
		if err == nil {
			err = n.cfg.disk.Create(tmp, 2*blockSize, true)
		}
		if err == nil {
			err = n.cfg.disk.Rename(tmp, n.recordPath())
		}
		if err == nil {
			err = n.record.Open(n.cfg.disk, n.recordPath())
		}
	}
	if err != nil {
		return err
	}
	// Sync the directory even if the file existed: the process that made it may have died before the name was durable.
	if err = n.cfg.disk.SyncDir(n.cfg.Dir); err == nil {
		err = n.loadRecord()
	}
	if err != nil {
		n.record.Close()
	}
	return err
}

func (n *Store) recordPath() string { return filepath.Join(n.cfg.Dir, "epoch") }

// Progress is told of each step that the disk of a pool completes while the pool is being inspected or opened.
type Progress = vfs.Progress

// AddPool opens a pool. If mayFormat is set, an empty directory or a blank device is made a pool. If the pool has
// accepted a higher epoch than the node, there is a newer leader than that of the current sessions, so AddPool ends
// these sessions.
func (n *Store) AddPool(path string, mayFormat bool) (ids.Pool, error) {
	return n.AddPoolWithProgress(path, mayFormat, nil)
}

// AddPoolWithProgress is like AddPool, and reports its progress.
func (n *Store) AddPoolWithProgress(path string, mayFormat bool, progress Progress) (ids.Pool, error) {
	return n.addPool(path, mayFormat, progress, func(id ids.Pool) error {
		if id.IsZero() && !mayFormat {
			return fmt.Errorf("%w: is it the right device?", ErrNotPool)
		}
		return n.checkNotOpen(id)
	})
}

// OpenPool opens the existing pool with this id, and adds it to the store. If the path has another pool or no pool, it
// returns an error, and writes nothing there.
func (n *Store) OpenPool(path string, id ids.Pool, progress Progress) error {
	_, err := n.addPool(path, false, progress, func(there ids.Pool) error {
		switch {
		case there.IsZero():
			return ErrNotPool
		case there != id:
			return ErrOtherPool
		}
		return n.checkNotOpen(id)
	})
	return err
}

// checkNotOpen returns an error if the node has a pool with this id open.
func (n *Store) checkNotOpen(id ids.Pool) error {
	for _, q := range n.poolList() {
		if q.id == id {
			return fmt.Errorf("%w: it is a copy of %s", ErrInUse, q.path)
		}
	}
	return nil
}

func (n *Store) addPool(path string, mayFormat bool, progress Progress, accept func(ids.Pool) error) (ids.Pool, error) {
	cfg := n.cfg
	cfg.progress = progress
	if d, ok := cfg.disk.(vfs.OSDisk); ok {
		d.Progress = progress
		cfg.disk = d
	}
	// Open the pool before the fence is locked. Otherwise a disk that hangs would also keep a new leader from fencing
	// all other pools.
	p, err := openPool(cfg, path, mayFormat, accept)
	if err != nil {
		return ids.Pool{}, err
	}
	n.fence <- struct{}{}
	defer func() { <-n.fence }()
	p.cache = n.cache
	for _, r := range p.replicasAndRetained(ids.Volume{}) {
		r.setCache(n.cache)
		if r.foreign != nil {
			n.cfg.Log.Error("a replica cannot be used", "pool", path, "volume", r.spec.Volume.String(), "err",
				r.foreign)
		}
	}
	if err := n.checkCanAdd(p); err != nil {
		p.close()
		return ids.Pool{}, err
	}
	if p.warn != "" {
		n.cfg.Log.Warn("a pool's place may not be what was meant", "pool", path, "warning", p.warn)
	}
	p.freer.start()
	p.verifier.start(p)
	p.startWatching(n.cfg)
	if !n.cfg.free {
		p.prober.start()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pools = append(n.pools, p)
	if e := p.highestEpoch(); e > n.accepted {
		n.accepted = e
		n.endAll(&peer.EpochError{Accepted: e})
	}
	return p.id, nil
}

// checkCanAdd returns an error if the node cannot have this pool: it has the same pool already, or too many. The caller
// holds the fence lock.
func (n *Store) checkCanAdd(p *pool) error {
	if err := n.checkNotOpen(p.id); err != nil {
		return fmt.Errorf("pool %s: %w", p.path, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return ErrClosed
	}
	if len(n.pools) == maxNodePools {
		return fmt.Errorf("pool %s: a node has at most %d pools", p.path, maxNodePools)
	}
	return nil
}

// PoolInfo describes a pool. Sizes are in bytes.
type PoolInfo struct {
	ID         ids.Pool
	Path       string
	Size, Free int64 // they ignore the layers below it, its reserve and its automatic size
	// NominalFree is what Bounds.Automatic leaves of Free. It is 0 without an automatic size.
	NominalFree int64
	// These bytes of Size and of Free belong to the reserve of a directory, or to other files or pools beside it.
	ReservedSize, ReservedFree int64
	Bounds                     poolspace.BoundsReport
	Epoch                      peer.Epoch
	IsDevice                   bool // the pool is on a block device, and not in a directory
	// Err says why the pool cannot be used or relied upon. While the disk does not answer, it is ErrHangs. It is nil
	// only if a small write became durable in the last 15 s, or is under way.
	Err error
	// Since is when the disk began to fail or to hang; zero if Err is something else.
	Since time.Time
	// Warning describes a risk of a working pool's location, such as that it is on the root file system; "" if there is
	// none.
	Warning    string
	IsInMemory bool // its files are gone when the machine restarts
	// Flush is how long a small durable write takes while hosts write nothing; 0: it is not known yet.
	Flush time.Duration
	Overwrite
}

// Pools describes all pools of the node.
func (n *Store) Pools() (out []PoolInfo) {
	n.mu.Lock()
	pools := slices.Clone(n.pools)
	n.mu.Unlock()
	for _, p := range pools {
		i := PoolInfo{ID: p.id, Path: p.path, Epoch: p.highestEpoch(), Warning: p.warn, Flush: p.prober.flushTime()}
		_, i.IsDevice = p.disk.(*vfs.BlockDisk)
		i.IsInMemory = p.isInMemory
		i.Overwrite = p.watch.overwrite()
		if i.Since, i.Err = p.prober.state(); i.Err == nil {
			i.Since, i.Err = p.watch.state()
		}
		size, free, err := p.fixedUsage()
		_, failed, _ := p.acceptedEpochs()
		i.Size, i.Free = size, free
		i.Err = cmp.Or(i.Err, err, failed)
		p.describeBounds(&i)
		out = append(out, i)
	}
	return out
}

// Accepted returns the highest epoch that the node has accepted.
func (n *Store) Accepted() peer.Epoch {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.accepted
}

// CatalogWriteCounts returns how many times the catalog had been written when the newest epoch was recorded. The first
// entry comes from the node's own record, and the others from the record of each pool. If the catalog's own count is
// lower than one of these, it was reverted to an earlier state. An entry is zero if the record does not say.
func (n *Store) CatalogWriteCounts() []catalog.WriteCount {
	n.fence <- struct{}{}
	defer func() { <-n.fence }()
	n.mu.Lock()
	defer n.mu.Unlock()
	out := []catalog.WriteCount{n.nodeRecord.written}
	for _, p := range n.pools {
		p.mu.Lock()
		out = append(out, p.written)
		p.mu.Unlock()
	}
	return out
}

// Close ends all sessions, waits for their commands, and closes the pools.
func (n *Store) Close() {
	n.fence <- struct{}{}
	defer func() { <-n.fence }()
	n.mu.Lock()
	if n.closed {
		n.mu.Unlock()
		return
	}
	n.closed = true
	n.endAll(peer.ErrLost)
	sessions, pools := slices.Clone(n.sessions), n.pools
	n.mu.Unlock()
	for _, s := range sessions {
		<-s.idle
	}
	for _, p := range pools {
		p.pauseMove() // while both of its pools are open
	}
	for _, p := range pools {
		p.work.close()
		p.provisioner.close()
		n.recordStops(p)
		p.close()
	}
	n.removed.Wait()
	if err := n.cache.Close(); err != nil {
		n.cfg.Log.Warn("giving memory back", "err", err)
	}
	n.stateProber.close()
	n.record.Close()
}

// endAll ends all sessions, with a cause, and forgets all generations. The caller holds mu.
func (n *Store) endAll(cause error) {
	for _, s := range n.sessions {
		s.end(cause)
	}
	n.generations = nil
}

// endLeader ends the leader's session. The sessions of serving nodes continue. The caller holds mu.
func (n *Store) endLeader() {
	for _, s := range n.sessions {
		if !s.isServer() {
			s.end(peer.ErrLost)
		}
	}
}

// poolList returns the pools.
func (n *Store) poolList() []*pool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pools
}

// lookup returns the replica of a volume and its pool; for Create and Reset it returns only the pool. The result other
// says that another pool has a replica of the volume, too.
//
// Two replicas exist when a disk comes back after its replica was recreated in another pool. The node does not guess
// which one is meant: until one of them is deleted, it refuses all commands except a Delete that names the pool. Two
// replicas also exist at the end of a pool move, until a leader chooses one (peer.Supersede).
func (n *Store) lookup(c *peer.Call) (p *pool, r *replica, other bool) {
	n.mu.Lock()
	pools := n.pools
	n.mu.Unlock()
	if !c.Kind.CreatesReplica() {
		named := c.Kind == peer.Delete && !c.Spec.Pool.IsZero()
		for _, q := range pools {
			if f := q.find(c.Volume); f != nil && (named && q.id == c.Spec.Pool || !named && f.isCurrent()) {
				other = p != nil
				p, r = q, f
			}
		}
		return p, r, other
	}
	for _, q := range pools {
		if q.id == c.Spec.Pool {
			p = q
		} else if q.find(c.Spec.Volume).isCurrent() {
			other = true
		}
	}
	return p, nil, other
}
