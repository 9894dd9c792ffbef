package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These are names of files in the directory of a replica.
const (
	fileSuper = "super"
	fileData  = "data"
	fileMap   = "map"
)

// replica is an open replica. Each command holds the lock use, shared, while it is carried out. To open the replica
// anew or to delete it, use has to be locked alone.
type replica struct {
	disk    disk      // the disk that has the replica's files
	dir     string    // the replica's directory
	spec    peer.Spec // changes only under both use and mu
	foreign error     // why the replica cannot be used; nil if it can

	use         sync.RWMutex
	gone        bool        // it was deleted or closed; use guards this field and those up to number
	data        file        // the volume's bytes
	incarnation ids.ID      // changes when writes may be lost that were answered and not flushed
	mapf        file        // the file of the map, which says which regions have marks
	sums        *sums       // the checksums of the blocks
	own         *own        // what is in the replica itself, if it is that of a clone; nil: everything
	number      uint64      // the replica's number in the cache, a new one whenever it is opened
	cache       *cache      // the blocks that were read and are kept in memory; set before the replica is used
	prover      *prover     // is told of durable writes; set before the replica is used
	flush       group       // lets writers share a flush of data
	commit      group       // lets writers share a write of the map
	batches     batcher     // writes that wait to be carried out together
	cuts        cuts        // the old bytes that are kept for snapshots
	batched     atomic.Bool // the file can carry out many writes at once, so writes are collected into batches
	offLoops    atomic.Bool // the files do not allow asynchronous I/O, so workers carry out all commands
	plainFlush  plainFlush  // carries out a flush of data for which only plain writes wait
	loopKey     uint64      // chooses the loop; set once

	// These are for moves to another pool (move.go).
	watch      atomic.Pointer[changes] // is told of each change of the files; nil: they are not being copied
	twin       atomic.Pointer[replica] // the copy that was sealed last; nil: there was none
	superseded atomic.Bool             // a leader has said that the replica in another pool counts
	closed     atomic.Bool             // the same as gone; can be read without use

	knowing sync.Mutex // held, also during I/O, by who changes others

	mu     sync.Mutex   // guards the fields below
	marks  *marks       // which regions are active
	others othersRecord // what the disk has on record about the volume's other replicas
	// clearing has the regions whose marks a Clear is about to remove, as soon as their checksums are durable, with
	// the number of that Clear. A write removes its regions from clearing, so they keep their marks.
	clearing map[uint32]uint64
	clears   uint64 // how many Clears there were: each has its number
	// volatile says that some writes were answered before they were durable, and that no flush has covered all of them
	// yet.
	volatile bool
	taken    uint64 // how many such writes there were
	taking   int    // how many of them are under way
	failures uint64 // disk.failures when the files were opened: how many flushes of the disk had failed
	// broken is why the replica has to be opened anew: a flush or a write of the map has failed, so it is not known
	// what the disk has. It is nil if all is well.
	broken error
}

// openReplica opens the replica in a directory. If the replica is damaged, it is returned as foreign: nobody uses it.
// An error means that this process lacks something, and says nothing about the replica.
func openReplica(d disk, dir string, volume ids.Volume, pool ids.Pool) (*replica, error) {
	r := &replica{disk: d, dir: dir, spec: peer.Spec{Volume: volume, Pool: pool}, clearing: map[uint32]uint64{},
		incarnation: ids.New(), failures: d.failures(), loopKey: rand.Uint64()}
	r.disk = watchedDisk{d, &r.watch}
	r.flush.flush = r.flushData
	r.plainFlush.init(r)
	r.commit.flush = r.commitMap
	err := r.open()
	for range 2 {
		if !failedBeside(err) {
			break
		}
		r.closeFiles()
		r.failures = d.failures()
		err = r.open()
	}
	if err != nil {
		r.closeFiles()
		if scarce(err) {
			return nil, fmt.Errorf("volume %s: %w", volume, err)
		}
		r.foreign = err
	}
	return r, nil
}

func (r *replica) open() error {
	b, err := readBlockAt(r.disk, filepath.Join(r.dir, fileSuper))
	if err != nil {
		return fmt.Errorf("the superblock: %w", err)
	}
	spec, err := decodeSpec(b)
	if err != nil {
		return fmt.Errorf("the superblock: %w", err)
	}
	if spec.Volume != r.spec.Volume || spec.Pool != r.spec.Pool {
		return fmt.Errorf("the superblock: %w: it is that of volume %s in pool %s", ErrDamaged, spec.Volume, spec.Pool)
	}
	if r.data, err = r.disk.open(filepath.Join(r.dir, fileData), 512); err != nil {
		return fmt.Errorf("the data: %w", err)
	}
	many, ok := r.data.(manyWriter)
	r.batched.Store(ok && many.takesMany())
	r.offLoops.Store(!isDirect(r.data))
	if n, err := r.data.size(); err != nil || n < spec.Size { // a longer file was left by a growth, and ends with zeros
		return fmt.Errorf("the data: %w: it has %d bytes, and should have %d (%w)", ErrDamaged, n, spec.Size,
			errors.Join(err))
	}
	if err := r.finishGrowth(spec); err != nil {
		return fmt.Errorf("the map: %w", err)
	}
	if r.mapf, err = r.disk.open(filepath.Join(r.dir, fileMap), blockSize); err != nil {
		return fmt.Errorf("the map: %w", err)
	}
	m, others, err := r.loadMap(spec)
	if err != nil {
		return fmt.Errorf("the map: %w", err)
	}
	// A former process may have died between a write and its flush. What is read from here on may be compared with
	// other replicas, so it must still be there after the next crash. Only active regions can have unflushed bytes.
	if m.active > 0 {
		if err := r.data.flush(); err != nil {
			return fmt.Errorf("the data: flushing what was left: %w", err)
		}
	}
	if err := r.openSums(spec, m); err != nil {
		return fmt.Errorf("the checksums: %w", err)
	}
	if err := r.openOwn(spec); err != nil {
		return fmt.Errorf("what is the replica's own: %w", err)
	}
	if err := r.openCuts(spec); err != nil {
		return err
	}
	r.mu.Lock()
	r.spec, r.marks, r.others = spec, m, others
	clear(r.clearing)
	r.mu.Unlock()
	r.number = r.cache.number() // with a new number, nobody finds what was cached before
	return nil
}

// keepIn has the replica use a cache for blocks that are read. It has to be called before the replica is used.
func (r *replica) keepIn(c *cache) { r.cache, r.number = c, c.number() }

// loadMap reads the map of marks. It flushes the file first. Otherwise a mark that a former process has written and
// not flushed would be taken for durable.
func (r *replica) loadMap(spec peer.Spec) (*marks, othersRecord, error) {
	var none othersRecord
	size := mapSize(spec)
	if n, err := r.mapf.size(); err != nil || n != size {
		if err := r.oldMap(); err != nil {
			return nil, none, err
		}
		return nil, none, fmt.Errorf("%w: it has %d bytes, and should have %d (%w)", ErrDamaged, n, size,
			errors.Join(err))
	}
	if err := r.mapf.flush(); err != nil {
		return nil, none, err
	}
	others, err := r.loadOthers(spec)
	if err != nil {
		return nil, none, err
	}
	m := newMarks(regionsOf(spec))
	for _, e := range others.others {
		if e.Absent {
			m.maps[e.slot] = missedMap{e.gen, e.All}
		}
	}
	const pair = 2 * blockSize
	end := mapBlocks(spec)
	buf := block.Get(int(min(end, 256*pair)))
	defer block.Put(buf)
	for at := int64(0); at < end; at += int64(len(buf)) {
		part := buf[:min(int64(len(buf)), end-at)]
		if err := r.mapf.readAt(part, at); err != nil {
			return nil, none, err
		}
		for i := 0; i < len(part); i += pair {
			if err := m.load(uint32((at+int64(i))/pair),
				[2][]byte{part[i : i+blockSize], part[i+blockSize : i+pair]}); err != nil {
				return nil, none, err
			}
		}
	}
	return m, others, nil
}

func (r *replica) closeFiles() {
	r.closeCuts()
	if r.data != nil {
		r.data.close()
		r.data = nil
	}
	if r.mapf != nil {
		r.mapf.close()
		r.mapf = nil
	}
	r.closeSums()
	if r.own != nil {
		r.own.close()
		r.own = nil
	}
}

// errAlone ends a command that frees space, because somebody needs the replica alone. execute repeats the command.
var errAlone = errors.New("somebody needs the replica alone")

// alone waits for the replica's commands, and locks the replica until release is called. Hosts wait meanwhile, and so
// do clones that read the replica's cuts. Commands that free space may take minutes, so alone stops them.
func (r *replica) alone() (release func()) {
	r.cuts.tend.stop()
	r.use.Lock()
	return func() {
		if r.cuts.logs.Load() != nil {
			r.cuts.tend.resume()
		}
		r.use.Unlock()
	}
}

// close waits for the replica's commands, and closes it.
func (r *replica) close() {
	defer r.alone()()
	r.gone = true
	r.closed.Store(true)
	r.twin.Store(nil)
	r.closeFiles()
}

// makeReplica makes an empty replica. It makes everything under another name first, durably, and then renames the
// directory.
func makeReplica(d disk, dir string, spec peer.Spec) error {
	tmp := dir + ".new"
	if err := d.removeAll(tmp); err != nil {
		return err
	}
	if err := d.mkdir(tmp); err != nil {
		return err
	}
	err := writeNew(d, filepath.Join(tmp, fileSuper), encodeSpec(spec))
	if err == nil {
		err = d.create(filepath.Join(tmp, fileData), spec.Size, false)
	}
	if err == nil {
		err = makeMap(d, filepath.Join(tmp, fileMap), spec)
	}
	if err == nil {
		err = makeSums(d, filepath.Join(tmp, fileSums), spec)
	}
	if err == nil && !spec.Source.IsZero() {
		err = d.create(filepath.Join(tmp, fileOwn), ownSize(spec.Size), true)
	}
	if err == nil {
		err = d.syncDir(tmp)
	}
	if err == nil {
		err = d.rename(tmp, dir)
	}
	if err != nil {
		return errors.Join(err, d.removeAll(tmp))
	}
	return d.syncDir(filepath.Dir(dir))
}

// describe describes the replica for a new leader.
func (r *replica) describe() peer.FencedReplica {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := peer.FencedReplica{Spec: r.spec, Foreign: r.foreign != nil || r.stateLocked() != nil}
	if f.Foreign {
		return f
	}
	f.Incarnation = r.incarnation
	f.Seq, f.Durable = r.marks.highest()
	f.Active = r.marks.active
	return f
}

// flushData makes all writes durable that have been carried out. If a flush fails, the kernel may drop the bytes, and
// the next flush would succeed without them. So after a failure there is no other flush until the replica was opened
// anew (invariant 10).
func (r *replica) flushData() error {
	before, err := r.beforeFlush()
	if err != nil {
		return err
	}
	return r.afterFlush(before, r.data.flush())
}

// volatileCounts has the values of replica.taken and replica.taking at some time.
type volatileCounts struct {
	taken  uint64
	taking int
}

// beforeFlush is called before each flush of the data. If it returns an error, there must be no flush.
func (r *replica) beforeFlush() (volatileCounts, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return volatileCounts{r.taken, r.taking}, r.stateLocked()
}

// afterFlush notes the outcome of that flush, and returns it.
func (r *replica) afterFlush(before volatileCounts, err error) error {
	if err != nil {
		r.fail(fmt.Errorf("flushing the data of %s: %w", r.spec.Volume, err))
		return err
	}
	r.mu.Lock()
	if before.taking == 0 && before.taken == r.taken {
		r.volatile = false // all these writes had been carried out when this flush began, so none can be lost any more
	}
	r.mu.Unlock()
	return nil
}

// commitMap writes to the disk what has changed in the map of marks, and flushes it.
func (r *replica) commitMap() error {
	r.mu.Lock()
	if err := r.stateLocked(); err != nil {
		r.mu.Unlock()
		return err
	}
	list := r.marks.take()
	r.mu.Unlock()
	if len(list) == 0 {
		return nil // an earlier call has written it already
	}
	for _, w := range list {
		if err := r.mapf.writeAt(w.bytes, w.at); err != nil {
			r.fail(fmt.Errorf("writing the map of %s: %w", r.spec.Volume, err))
			return err
		}
	}
	if err := r.mapf.flush(); err != nil {
		r.fail(fmt.Errorf("flushing the map of %s: %w", r.spec.Volume, err))
		return err
	}
	r.mu.Lock()
	r.marks.wrote(list)
	r.mu.Unlock()
	return nil
}

func (r *replica) fail(err error) {
	r.mu.Lock()
	if r.broken == nil {
		r.broken = err
	}
	r.mu.Unlock()
}

func (r *replica) state() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stateLocked()
}

// stateLocked does the same as state, for a caller that holds mu. The replica is also broken if a flush of any other
// file on the same disk has failed.
func (r *replica) stateLocked() error {
	if r.broken == nil && r.foreign == nil && r.failures != r.disk.failures() {
		r.broken = errShared
	}
	return r.broken
}

// renew opens a replica anew that is broken: a flush has failed. After that the replica has what the disk has. It gets
// a new incarnation if writes may be lost that were answered (invariant 10). If wait is set, renew first waits for the
// commands in progress; otherwise it does nothing while there are any.
func (r *replica) renew(wait bool) (renewed bool) {
	if wait {
		defer r.alone()()
	} else if !r.use.TryLock() {
		return false
	} else {
		defer r.use.Unlock()
	}
	if r.gone || r.foreign != nil || r.state() == nil {
		return false
	}
	failures := r.disk.failures() // taken before the files are opened, so that later failures count for them
	r.closeFiles()
	if err := r.open(); err != nil {
		r.closeFiles()
		r.mu.Lock()
		r.broken = err
		r.mu.Unlock()
		return false
	}
	r.mu.Lock()
	r.broken, r.failures = nil, failures
	if r.volatile {
		r.volatile, r.incarnation = false, ids.New()
	}
	r.mu.Unlock()
	return true
}
