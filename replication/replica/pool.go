package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iocount"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/readcache"
	"github.com/pmsapp/pmsapp/replication/replica/record"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// These are names of files and directories in the directory of a pool.
const (
	filePool    = "pmsapp-pool"
	fileEpochs  = "epochs"
	dirReplicas = "replicas"
)

// pool is a directory or a block device that has replicas.
type pool struct {
	disk        vfs.Disk            // the disk that has the pool's files
	releaseDisk func() error        // releases disk when the pool is closed
	id          ids.Pool            // the pool's id, from its superblock
	path        string              // the path of the directory or device
	super       vfs.File            // the open file of the superblock; it is locked as long as the pool is open
	isInMemory  bool                // its files are gone when the machine restarts
	warn        string              // what an admin should know about the pool's place; "" if there is nothing to say
	cache       *readcache.Cache    // the blocks that were read and are kept in memory; nil: none are
	work        *workers            // execute the leader's commands
	queue       *diskqueue.Queue    // knows whether the disk makes progress, and paces our own work
	window      *groupcommit.Window // knows whether the disk flushes slowly, and how long writes wait for others
	aioQueues   vfs.AIOQueues       // carry out many reads and writes at a time
	undoTables  undo.TableCache     // knows which chunks the undo logs of the replicas have
	mergeLoans  mergeLoans          // the space that merges of undo logs have borrowed
	// These limit how many fast-path reads and writes the I/O loops have in flight on the disk.
	fastReads, fastLongReads, fastWrites inflightLimiter
	// provisioner executes the commands that make, enlarge and delete replicas, one at a time and in the order in which
	// they come. They may take long, and have a worker of their own so that no I/O waits for them.
	provisioner *workers
	freer       *spaceFreer  // frees the space of deleted replicas
	verifier    hintVerifier // reads the regions whose checksums are hints
	prober      *writeProber // finds out whether the disk takes writes
	watch       *deviceWatch // looks after a block device; nil for a directory

	log        *slog.Logger       // Config.Log
	formats    allowedFormats     // Config.MayWrite
	unverified *unverifiedReports // those of the store
	stopped    *stoppedVolumes    // likewise

	moving             atomic.Pointer[poolMove] // the last move to or from this pool; nil: there is none
	pausedCopiesExpire time.Time                // when pausedCopies are freed; set before the pool is used
	epochWrites        atomic.Uint64            // epochs.count, for the change maps of moves

	fileSystem     string       // that of a directory (mounttable.FileSystemOf); set before the pool is used
	isOnSystemDisk bool         // it shares its file system with the system or the state; likewise
	isLimited      atomic.Bool  // it is a directory whose writes are checked (checkLimit)
	headroom       atomic.Int64 // see renewHeadroom

	ownBounds   atomic.Pointer[poolspace.Bounds] // nil: it is a device without bounds
	wantsBounds atomic.Bool                      // the device is new or has grown, and gets bounds if it is thin
	layers      atomic.Pointer[poolspace.Below]  // see Store.LimitPools
	siblings    atomic.Int64                     // the other pools with bounds on its file system or thin pool
	automatic   automaticSize
	limitsMu    sync.Mutex // held while the fields above are passed on to the disk

	boundsMu          sync.Mutex // guards the next field, and is held while the bounds are changed or written
	hasUnstoredBounds bool

	reads, writes iocount.Counter // the commands that the pool has carried out

	metadata MetadataDir // the copy of names and file trees
	copies   poolCopies  // of the superblock and the epochs

	recorder sync.WaitGroup // waits for goroutines that record epochs or open replicas again

	provisionMu sync.Mutex // held, also during I/O, by whoever makes, deletes or reopens replicas

	mu        sync.Mutex           // guards the fields below; never held during I/O, because every command takes it
	epochs    record.TwoSlotRecord // the file of the epochs; only whoever has set recording uses it
	recording bool                 // an epoch is being recorded
	reopening chan struct{}        // closed when all broken replicas were reopened; nil: none is being opened
	accepted  []peer.EpochRange    // the epochs that the pool has recorded: those of all leaders that it knows of
	written   catalog.WriteCount   // the catalog's write count when the newest epoch was recorded
	// failed is the error of the last attempt to record an epoch, or nil if it has succeeded. A pool that cannot record
	// the epoch counts as absent.
	failed   error
	replicas map[ids.Volume]*replica // all replicas of the pool, also those that cannot be used
	clones   cloneSources            // what is known of the snapshot points that replicas in this pool read
	// pausedCopies has the names of the copies that the last process has left for a move to resume.
	pausedCopies []string
	freeAtResync int64 // see noteFreeAtResync
}

// openPool opens a pool. If mayFormat is set, an empty directory or a blank device is made a pool. Before anything is
// written, the callback accept is called with the id of the existing pool, and may refuse it. The id is zero for a
// device that is formatted but has no pool yet.
func openPool(cfg Config, path string, mayFormat bool, accept func(ids.Pool) error) (*pool, error) {
	check := func(d vfs.Disk) error { return checkLabel(d, path, cfg.Cluster, accept) }
	d, give, err := cfg.disk.OpenDevicePool(path, mayFormat, check)
	if err != nil {
		return nil, fmt.Errorf("pool %s: %w", path, err)
	}
	if d == nil {
		return openPoolOn(cfg, path, mayFormat, accept)
	}
	cfg.disk = d
	p, err := openPoolOn(cfg, path, mayFormat, accept)
	if err != nil {
		return nil, errors.Join(err, give())
	}
	p.releaseDisk = give
	return p, nil
}

// checkLabel returns an error if the pool on a device belongs to another cluster, or if the callback accept refuses it.
// A corrupt superblock is an error, too, because the pool's cluster is then unknown. A device without a superblock was
// only formatted, and accept gets a zero id.
func checkLabel(d vfs.Disk, path string, cluster ids.Cluster, accept func(ids.Pool) error) error {
	_, err := acceptSuper(d, path, cluster, accept)
	if errors.Is(err, errNoSuperblock) {
		return accept(ids.Pool{})
	}

	return err
}

var errNoSuperblock = errors.New("the superblock is missing")

// acceptSuper reads the superblock of a pool, and returns it if the pool may be opened.
func acceptSuper(d vfs.Disk, path string, cluster ids.Cluster, accept func(ids.Pool) error) (poolSuper, error) {
	super, err := readPoolSuper(d, path)

	switch {
	case errors.Is(err, os.ErrNotExist):
		return super, errNoSuperblock
	case errors.Is(err, ErrCorrupt), errors.Is(err, ErrVersion):
		return super, fmt.Errorf("the superblock: %w: %s", err, remedy(d, filePool))
	case err != nil:
		return super, fmt.Errorf("the superblock: %w", err)
	case super.cluster != cluster:
		return super, foreignPoolError(d, super.cluster)
	}

	return super, accept(super.pool)
}

func foreignPoolError(d vfs.Disk, cluster ids.Cluster) error {
	return fmt.Errorf("%w (%s): name another; %s", ErrForeign, cluster, remedy(d, ""))
}

func openPoolOn(cfg Config, path string, mayFormat bool, accept func(ids.Pool) error) (*pool, error) {
	d, cluster := cfg.disk, cfg.Cluster
	super, err := d.Open(filepath.Join(path, filePool), blockSize)
	if errors.Is(err, os.ErrNotExist) {
		if err := createPool(d, path, cluster, mayFormat); err != nil {
			return nil, err
		}
		super, err = d.Open(filepath.Join(path, filePool), blockSize)
	}
	if err != nil {
		return nil, fmt.Errorf("pool %s: %w", path, err)
	}
	p := &pool{disk: d, path: path, super: super, work: newWorkers(maxWorkers), provisioner: newWorkers(1),
		queue: vfs.QueueOf(d), window: vfs.WindowOf(d), freer: newSpaceFreer(d), replicas: map[ids.Volume]*replica{},
		releaseDisk: func() error { return nil }}
	p.metadata.pool = p
	p.freer.inline, p.formats, p.unverified = cfg.free, cfg.MayWrite, cfg.unverified
	p.stopped = cfg.stopped
	p.freer.log = cfg.Log // Undo logs may report to it while the pool is still being opened.
	p.log, p.pausedCopiesExpire = cfg.Log, time.Now().Add(pausedMoveLife)
	p.freer.everyMinute = func() {
		p.expirePausedMoves(time.Now())
		p.refreshSourceHolds()
		p.refreshCopies()
		p.storeNewBounds()
		_ = p.storeAutomaticSize() // The next call tries again, and the prober reports a disk that fails.
	}
	p.verifier.rate, p.verifier.woken = cfg.VerifyRate, make(chan struct{}, 1)
	p.prober = newWriteProber(cfg.Log.With("pool", path), p.queue, p.probe)
	if err := p.open(cluster, accept, cfg.progress); err != nil {
		p.dropOutdatedMoves() // or close would write their records again
		p.close()
		return nil, fmt.Errorf("pool %s: %w", path, err)
	}

	p.loadBounds(cfg)

	return p, nil
}

func (p *pool) open(cluster ids.Cluster, accept func(ids.Pool) error, progress Progress) error {
	err := p.super.Lock()
	if err != nil {
		return fmt.Errorf("locking: %w", err)
	}
	// The process that made the superblock may have died before the file's name was durable.
	if err := p.disk.SyncDir(p.path); err != nil {
		return err
	}

	super, err := acceptSuper(p.disk, p.path, cluster, accept)
	if err != nil {
		return err
	}
	p.id = super.pool

	if err := p.repairSuper(super); err != nil { // The copy serves until a later attempt succeeds.
		p.log.Warn("a pool's superblock cannot be restored", "pool", p.path, "err", err)
	}

	if err := p.restoreEpochs(); err != nil {
		return fmt.Errorf("restoring the epochs: %w", err)
	}

	p.isInMemory = IsInMemory(p.path)
	if p.warn, err = p.disableCopyOnWrite(); err != nil {
		return err
	}

	var newest []byte
	if err = p.epochs.Open(p.disk, filepath.Join(p.path, fileEpochs)); err == nil {
		err = p.epochs.Load(func(b []byte) (count uint64, err error) {
			count, p.accepted, p.written, err = decodeEpochs(b)
			newest = b
			return count, err
		})
	}
	if err != nil {
		return fmt.Errorf("the epochs: %w: %s", err, remedy(p.disk, fileEpochs))
	}

	p.copies.noteEpochs(newest, p.epochs.Count)

	return p.scan(progress)
}

// disableCopyOnWrite is for pools on copy-on-write file systems. It switches the existing files to overwriting in
// place. If that is not possible, it returns a warning for the admin. An error means that a file was replaced by a copy
// whose name may not be durable.
func (p *pool) disableCopyOnWrite() (warn string, err error) {
	inPlace := func(mayReplace bool, name ...string) error {
		err := p.disk.DisableCopyOnWrite(filepath.Join(append([]string{p.path}, name...)...), mayReplace)
		if !errors.Is(err, ErrCopyOnWrite) {
			return err
		}
		if warn == "" {
			warn = err.Error()
		}
		return nil
	}
	dir := filepath.Join(p.path, dirReplicas)
	names, _ := p.disk.List(dir)
	err = errors.Join(inPlace(false), inPlace(false, dirReplicas), inPlace(true, fileEpochs))
	for _, name := range names {
		if _, no := ids.Parse(name); no == nil && err == nil {
			err = errors.Join(inPlace(false, dirReplicas, name), inPlace(true, dirReplicas, name, fileBitmap),
				inPlace(false, dirReplicas, name, fileData))
		}
	}
	if warn == "" {
		warn = p.disk.LocationWarning(p.path)
	}
	return warn, err
}

// remedy returns what an admin can do about a pool that cannot be used. The parameter file is the name of the corrupt
// file, or "" if the whole pool is concerned.
func remedy(d vfs.Disk, file string) string {
	_, device := d.(*vfs.BlockDisk)
	switch {
	case device:
		return vfs.DontEraseHint
	case file != "":
		return "restore the file " + file + " from a backup, or empty the directory to give its replicas up"
	}
	return "or empty the directory to give its replicas up"
}

// scan opens the replicas of the pool, and removes what a crash has left.
func (p *pool) scan(progress Progress) error {
	dir := filepath.Join(p.path, dirReplicas)
	// A former process may have created a replica, and died before its name was durable. A repeated Create succeeds as
	// soon as it finds the replica, so make all names durable now.
	if err := p.disk.SyncDir(dir); err != nil {
		return fmt.Errorf("the replicas: %w", err)
	}
	names, err := p.disk.List(dir)
	if err != nil {
		return fmt.Errorf("the replicas: %w", err)
	}
	for _, name := range names {
		progress.Note()
		id, err := ids.Parse(name)
		if err != nil {
			base, unfinished := strings.CutSuffix(name, ".new")
			if _, _, gone := parseDeletedName(name, extGone); gone {
				p.freer.add(filepath.Join(dir, name))
			} else if isKeptCopy(name) {
				p.pausedCopies = append(p.pausedCopies, name)
			} else if volume, n, kept := parseDeletedName(name, extRetained); kept {
				p.freer.noteNumber(n)
				if err := p.openRetained(filepath.Join(dir, name), volume); err != nil {
					return err
				}
			} else if _, err := ids.Parse(base); err == nil && unfinished { // files with other names are not ours
				if err := p.disk.RemoveAll(filepath.Join(dir, name)); err != nil {
					return fmt.Errorf("removing what is left of a replica: %w", err)
				}
			}
			continue
		}
		r, err := openReplica(p.disk, filepath.Join(dir, name), ids.Volume(id), p.id)
		if err != nil {
			return err
		}
		r.prober, r.snapshots.maintainer.pool = p.prober, p
		p.replicas[ids.Volume(id)] = r
	}
	p.dropOutdatedMoves()
	p.updateSourceHolds() // before any command can drop a snapshot point
	return nil
}

// beginRecordEpoch begins to record an epoch in the pool, and returns the epochs that the pool has accepted before. It
// does not wait for the disk: the callback done gets the outcome later. ok is false if an earlier epoch is still being
// recorded.
func (p *pool) beginRecordEpoch(e peer.Epoch, w catalog.WriteCount, done func(error)) (before []peer.EpochRange,
	ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.recording {
		return nil, false
	}
	p.recording = true
	before = p.accepted
	p.recorder.Go(func() { // the goroutine ends when the disk answers
		p.storeNewBounds() // With an epoch, the pool no longer counts as new.
		done(p.recordEpoch(e, w))
		p.renewChangeMaps()
		p.refreshCopies()
	})
	return before, true
}

func (p *pool) recordEpoch(e peer.Epoch, w catalog.WriteCount) error {
	p.mu.Lock()
	next, err := peer.AddEpoch(p.accepted, e), p.failed
	p.mu.Unlock()
	if vfs.IsFull(err) {
		err = nil // there may be space now, and the record is written to the same place
	}
	if err == nil {
		block := encodeEpochs(p.epochs.Count+1, next, w)
		if err = p.epochs.Write(block); err != nil {
			err = fmt.Errorf("recording an epoch in pool %s: %w", p.path, err)
		} else {
			p.copies.noteEpochs(block, p.epochs.Count)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recording = false
	p.failed = err
	if err == nil {
		p.accepted, p.written = next, w
		p.epochWrites.Store(p.epochs.Count)
	}
	return err
}

// acceptedEpochs returns the epochs that the pool has accepted. The result failed is the error of the last attempt to
// record an epoch, and ok is false while an epoch is being recorded.
func (p *pool) acceptedEpochs() (accepted []peer.EpochRange, failed error, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted, p.failed, !p.recording
}

// highestEpoch returns the highest epoch that the pool has accepted: the number of the newest leader that it knows.
func (p *pool) highestEpoch() peer.Epoch {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.accepted); n > 0 {
		return p.accepted[n-1].Hi
	}
	return 0
}

func (p *pool) find(v ids.Volume) *replica {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.replicas[v]
}

func (p *pool) all() []*replica {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make([]*replica, 0, len(p.replicas))
	for _, r := range p.replicas {
		out = append(out, r)
	}
	return out
}

// create makes a replica. If the replica exists already, and was never written to, create succeeds.
func (p *pool) create(spec peer.Spec) error {
	defer p.refreshSourceHolds() // after the lock is free
	p.provisionMu.Lock()
	defer p.provisionMu.Unlock()
	return p.createLocked(spec)
}

func (p *pool) createLocked(spec peer.Spec) error {
	if r := p.find(spec.Volume); r != nil {
		d := r.describe()
		spec.Logical = d.Spec.Logical // A replica from before catalog.SectorSizeSince has none.
		if !d.Foreign && d.Spec == spec && d.Seq == 0 {
			return nil
		}
		return fmt.Errorf("a replica of volume %s is there: %w", spec.Volume, peer.ErrInvalid)
	}
	if err := p.claimSource(spec.Source); err != nil {
		return err
	}
	dir := filepath.Join(p.path, dirReplicas, spec.Volume.String())
	if err := createReplica(p.disk, dir, spec); err != nil {
		p.listRemains(dir, spec.Volume)
		return diskError("making a replica", err)
	}
	r, err := openReplica(p.disk, dir, spec.Volume, p.id)
	if err != nil {
		return diskError("opening a new replica", err)
	}
	p.put(spec.Volume, r)
	if r.foreign != nil {
		return diskError("opening a new replica", r.foreign)
	}
	return nil
}

// listRemains is called when creating a replica has failed. If the replica's directory exists all the same, it is added
// to the pool as an unusable replica (the field foreign is set). So no command uses it, and a Delete removes it.
func (p *pool) listRemains(dir string, v ids.Volume) {
	names, err := p.disk.List(filepath.Dir(dir))
	if err != nil {
		return
	}
	for _, name := range names {
		if name == filepath.Base(dir) {
			p.put(v, p.unusableReplica(dir, v, ErrCorrupt))
		}
	}
}

// unusableReplica returns the replica for a directory that could not be opened. Its changes are tracked like those of
// any other, because it may be salvaged for clones, and then moves with them.
func (p *pool) unusableReplica(dir string, v ids.Volume, why error) *replica {
	r := &replica{dir: dir, spec: peer.Spec{Volume: v, Pool: p.id}, foreign: why}
	r.disk = trackedDisk{p.disk, &r.tracker, &r.changeMap}
	return r
}

func (p *pool) put(v ids.Volume, r *replica) {
	if r != nil {
		p.attach(r)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if r == nil {
		delete(p.replicas, v)
	} else {
		p.replicas[v] = r
	}
}

// attach connects a replica that was just opened to its pool's read cache and write prober, and restores the holds on
// its snapshot points that clones read.
func (p *pool) attach(r *replica) {
	r.setCache(p.cache)
	r.prober, r.snapshots.maintainer.pool = p.prober, p
	if l := r.snapshots.logs.Load(); l != nil {
		p.restoreHolds(r.spec.Volume, l)
	}
}

// remove deletes a replica. When it returns without an error, the replica is gone for good; its space is freed later.
// After an error the replica is still on the list, so that another Delete repeats everything.
func (p *pool) remove(v ids.Volume) error {
	defer p.refreshSourceHolds() // after the lock is free
	p.provisionMu.Lock()
	defer p.provisionMu.Unlock()
	return p.removeLocked(v)
}

func (p *pool) removeLocked(v ids.Volume) error {
	r := p.find(v)
	if r == nil {
		return nil
	}
	if p.mustRetain(r) {
		return p.retain(r)
	}
	r.close() // waits for its commands
	gone := p.freer.newDeletedName(r.dir, extGone)
	if err := p.disk.Rename(r.dir, gone); err != nil && !errors.Is(err, os.ErrNotExist) {
		return diskError("removing a replica", err)
	}
	if err := p.disk.SyncDir(filepath.Dir(r.dir)); err != nil {
		return diskError("removing a replica", err)
	}
	p.put(v, nil)
	p.freer.add(gone)
	return nil
}

// reset deletes a replica and creates an empty one in its place.
func (p *pool) reset(spec peer.Spec) error {
	if err := checkSpec(spec); err != nil {
		return err
	}
	defer p.refreshSourceHolds() // after the lock is free
	p.provisionMu.Lock()
	defer p.provisionMu.Unlock()
	if err := p.claimSource(spec.Source); err != nil { // the old replica stays
		return err
	}
	if err := p.removeLocked(spec.Volume); err != nil {
		return err
	}
	return p.createLocked(spec)
}

// startReopen reopens the pool's broken replicas (those with a failed flush) in another goroutine. It returns a channel
// that is closed when the goroutine has finished, or nil if no replica is broken. The callback notify is called if a
// replica was reopened.
func (p *pool) startReopen(notify func()) <-chan struct{} {
	broken := slices.ContainsFunc(p.all(), func(r *replica) bool { return r.brokenErr() != nil })
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reopening == nil && broken {
		over := make(chan struct{})
		p.reopening = over
		p.recorder.Go(func() { // the goroutine ends when the disk answers
			if p.reopenBroken() {
				notify()
			}
			p.mu.Lock()
			p.reopening = nil
			p.mu.Unlock()
			close(over)
		})
	}
	return p.reopening
}

// reopenBroken reopens the replicas whose disk has failed a flush, except replicas that have commands in progress.
func (p *pool) reopenBroken() (reopened bool) {
	// On a block device, opening a replica flushes the device. If that flush fails, the replicas that were opened
	// earlier in this loop are broken again, too. So try to open all of them twice.
	for range 2 {
		for _, r := range p.all() {
			if r.brokenErr() != nil && r.reopenIfBroken(false) {
				reopened = true
			}
		}
	}
	return reopened
}

func (p *pool) close() {
	p.endMove()
	p.metadata.close()
	p.prober.close()
	p.verifier.close()
	p.freer.close()
	for _, r := range p.replicasAndRetained(ids.Volume{}) {
		r.close()
	}
	p.recorder.Wait()
	for _, r := range p.replicasAndRetained(ids.Volume{}) {
		if err := p.recordPausedMove(r); err != nil {
			p.log.Warn(cannotPause, "replica", r.dir, "err", err)
		}
	}
	p.automatic.file.Close()
	p.epochs.Close()
	p.super.Close()
	p.aioQueues.Close()
	p.releaseDisk() // all that was answered is durable by now, so nothing is lost if this fails
}
