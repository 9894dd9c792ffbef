package replica

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// countedDevice is a consumer disk in a file: it has no command for zeroing, and counts as slow. It counts its
// flushes, and the bytes that are zeroed.
type countedDevice struct {
	*vfs.OSDevice
	window          *groupcommit.Window
	flushes, zeroed *atomic.Int64
}

func (d countedDevice) Window() *groupcommit.Window { return d.window }
func (d countedDevice) WritesZeros() bool           { return true }

// Flush only counts, because no test of costs cuts the power.
func (d countedDevice) Flush(bool) error {
	d.flushes.Add(1)
	return nil
}

func (d countedDevice) Zero(off, n int64) error {
	d.zeroed.Add(n)
	return d.OSDevice.Zero(off, n)
}

// consumerSite is a node whose pool is on a countedDevice. poolfs does nothing in the background there, so each count
// belongs to a command.
type consumerSite struct {
	vfs.Disk
	t     *testing.T
	store *Store
	s     peer.Session
	pool  *pool

	flushes, zeroed atomic.Int64
	onPause         atomic.Pointer[func()] // is called instead of each pause of the group commit
}

const (
	burstWrites = 16
	poolUnit    = 1 << 20
)

func newConsumerSite(t *testing.T) *consumerSite {
	dir := t.TempDir()
	path := filepath.Join(dir, "image")
	noErr(t, errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, 1<<30)))

	x := &consumerSite{Disk: vfs.NewOSDisk(dir), t: t}
	var err error
	x.store, err = OpenStore(Config{Dir: dir, Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler),
		MayWrite: allowOnly(catalog.DurableChecksumsSince),
		disk:     x, free: true, recordWait: time.Hour})
	noErr(t, err)
	t.Cleanup(x.store.Close)

	_, err = x.store.AddPool(path, true)
	noErr(t, err)
	x.pool = x.store.pools[0]
	x.s, err = x.store.Open(t.Context(), 1)
	noErr(t, err)

	return x
}

func (x *consumerSite) OpenDevicePool(path string, mayFormat bool, accept func(vfs.Disk) error) (vfs.Disk, func() error,
	error) {
	file, err := vfs.OpenDevice(path, nil)
	if err != nil {
		return nil, nil, err
	}

	dev := countedDevice{OSDevice: file, flushes: &x.flushes, zeroed: &x.zeroed}
	dev.window = groupcommit.NewWindow(func(time.Duration) {
		if pause := x.onPause.Load(); pause != nil {
			(*pause)()
		}
	})
	for !dev.window.IsSlow() {
		dev.window.NoteFlush(5 * time.Millisecond)
	}

	d, err := vfs.OpenBlockDisk(dev, path, mayFormat, accept, poolfs.Options{Inline: true})
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}

	return d, func() error { return errors.Join(d.FS.Close(), file.Close()) }, nil
}

// create makes a replica with a unit in each of its regions.
func (x *consumerSite) create(source peer.CloneSource) ids.Volume {
	return x.createOfSize(source, 2*burstWrites*poolUnit)
}

func (x *consumerSite) createOfSize(source peer.CloneSource, size int64) ids.Volume {
	v := ids.NewVolume()
	must(x.t, x.s, peer.Command{Kind: peer.Create, Spec: peer.Spec{Volume: v, Lineage: ids.Lineage{1}, Pool: x.pool.id,
		Size: size, Region: poolUnit, Source: source}})
	if !x.pool.find(v).batched.Load() {
		x.t.Skip("no direct I/O on this file system")
	}

	return v
}

func (x *consumerSite) snapshot(v ids.Volume) ids.ID {
	point := peer.SnapshotPoint{ID: ids.New()}
	must(x.t, x.s, peer.Command{Kind: peer.BeginSnapshot, Volume: v, Point: point})
	must(x.t, x.s, peer.Command{Kind: peer.PersistSnapshot, Volume: v, Point: point})
	x.pool.find(v).snapshots.maintainer.tasks.Wait()

	return point.ID
}

// scattered returns writes to an offset in each of the first regions.
func scattered(v ids.Volume, off int64, seq peer.Seq) (list []peer.Command) {
	for region := range int64(burstWrites) {
		list = append(list, write(v, region*poolUnit+off, filled(sumBlock, byte(seq)), seq))
	}

	return list
}

// together sends writes that are all there when their batch begins, and returns how many flushes they have needed.
func (x *consumerSite) together(list ...peer.Command) int64 {
	r := x.pool.find(list[0].Volume)
	r.snapshots.maintainer.end() // It would preallocate space for the undo log meanwhile.
	before := x.flushes.Load()

	r.batches.hold()
	answers := x.send(list)
	r.batches.awaitQueued(len(list))
	r.batches.release(x.pool, r)
	x.await(answers)

	flushes := x.flushes.Load() - before
	r.snapshots.maintainer.resume()
	r.snapshots.maintainer.tasks.Wait()

	return flushes
}

func (x *consumerSite) send(list []peer.Command) (answers []chan error) {
	for _, c := range list {
		answers = append(answers, begin(x.s, c))
	}

	return answers
}

func (x *consumerSite) await(answers []chan error) {
	for _, answer := range answers {
		noErr(x.t, <-answer)
	}
}

func (x *consumerSite) clearIntents(v ids.Volume, seq peer.Seq) {
	c := peer.Command{Kind: peer.ClearIntents, Volume: v}
	for region := range uint32(burstWrites) {
		c.Regions = append(c.Regions, peer.RegionSeq{Region: region, Seq: seq})
	}
	must(x.t, x.s, c)
}

func (x *consumerSite) expect(what string, got, want int64) {
	x.t.Helper()
	if got != want {
		x.t.Errorf("%s: got %d, want %d", what, got, want)
	}
}

func TestBurstOnWholeDiskTakesAtMostTwoFlushes(t *testing.T) {
	x := newConsumerSite(t)
	v := x.create(peer.CloneSource{})
	x.together(scattered(v, 0, 1)...)
	x.expect("flushes in active regions", x.together(scattered(v, 0, 1)...), 1)
	x.expect("flushes with a higher sequence number", x.together(scattered(v, 0, 2)...), 1)

	x.clearIntents(v, 2)
	x.expect("flushes in clean regions", x.together(scattered(v, 0, 3)...), 2)

	point := x.snapshot(v)
	x.together(scattered(v, undo.Chunk, 3)...) // The undo log gets its space.
	x.clearIntents(v, 3)
	x.expect("flushes after a snapshot", x.together(scattered(v, 0, 4)...), 2)

	clone := x.create(peer.CloneSource{Volume: v, Point: point, Size: x.pool.find(v).spec.Size})
	x.together(scattered(clone, 0, 1)...) // Its data and its checksums get their space.
	x.clearIntents(clone, 1)
	x.expect("flushes for a clone's first writes", x.together(scattered(clone, peer.CloneChunk, 2)...), 2)

	x.snapshot(clone)
	x.together(scattered(clone, 2*peer.CloneChunk, 2)...) // Its undo log gets its space.
	x.expect("flushes for those after its snapshot", x.together(scattered(clone, 3*peer.CloneChunk, 2)...), 2)
}

func TestRunnerWaitsForTheRestOfABurst(t *testing.T) {
	x := newConsumerSite(t)
	v := x.create(peer.CloneSource{})
	writes := scattered(v, 0, 1)
	x.together(writes...)

	x.expect("flushes", x.arriveLate(1, writes), 1)
}

func TestWholeNewUnitsAreNotZeroedFirst(t *testing.T) {
	x := newConsumerSite(t)
	v := x.createOfSize(peer.CloneSource{}, 512<<20)  // Its checksum log needs no checkpoint meanwhile.
	must(t, x.s, write(v, 0, filled(sumBlock, 1), 1)) // The checksums get their space.
	before, content := x.zeroed.Load(), random(2*burstWrites*poolUnit)

	for off := int64(poolUnit); off < burstWrites*poolUnit; off += poolUnit {
		must(t, x.s, write(v, off, content[off:][:poolUnit], 1))
	}
	var quarters []peer.Command
	for off := int64(burstWrites * poolUnit); off < int64(len(content)); off += poolUnit / 4 {
		quarters = append(quarters, write(v, off, content[off:][:poolUnit/4], 1))
	}
	x.expect("flushes for a batch of quarters", x.together(quarters...), 2)
	x.expect("bytes that were zeroed", x.zeroed.Load()-before, 0)

	got := make([]byte, len(content)-poolUnit)
	must(t, x.s, readAt(v, poolUnit, got))
	if !bytes.Equal(got, content[poolUnit:]) {
		t.Error("the replica reads as something else than was written")
	}
}

// copyOf returns a write of a resync, which does not count as the I/O of a host.
func copyOf(v ids.Volume, off int64, data []byte) peer.Command {
	c := write(v, off, data, 1)
	c.KeepReserve = true

	return c
}

func TestCopiesDoNotZeroTheUnitsThatTheyFill(t *testing.T) {
	const size, quarter = 512 << 20, poolUnit / 4
	content := random(5 * poolUnit)

	for name, c := range map[string]struct {
		isClone bool
		change  func(*peer.Command)
		flushes int64
	}{
		"a resync":                {false, func(*peer.Command) {}, 2},
		"a flatten":               {true, func(c *peer.Command) { c.Kind, c.Data = peer.Flatten, nil }, 3},
		"first writes to a clone": {true, func(c *peer.Command) { c.KeepReserve = false }, 3},
	} {
		t.Run(name, func(t *testing.T) {
			x := newConsumerSite(t)

			var source peer.CloneSource
			if c.isClone {
				parent := x.createOfSize(peer.CloneSource{}, size)
				must(t, x.s, copyOf(parent, 0, content))
				source = peer.CloneSource{Volume: parent, Point: x.snapshot(parent), Size: size}
			}

			v := x.createOfSize(source, size)
			must(t, x.s, copyOf(v, 0, content[:sumBlock])) // The checksums and the bitmaps get their space.
			before := x.zeroed.Load()

			var quarters []peer.Command
			for off := int64(poolUnit); off < int64(len(content)); off += quarter {
				quarters = append(quarters, copyOf(v, off, content[off:][:quarter]))
				c.change(&quarters[len(quarters)-1])
			}
			x.expect("flushes for a batch of quarters", x.together(quarters...), c.flushes)
			x.expect("bytes that were zeroed", x.zeroed.Load()-before, 0)

			got := make([]byte, len(content)-poolUnit)
			noErr(t, x.pool.find(v).data.ReadAt(got, poolUnit))
			if !bytes.Equal(got, content[poolUnit:]) {
				t.Error("expected the replica's own data to have the content")
			}
		})
	}
}

func TestCopyOfAPartOfAUnitWaitsForTheRest(t *testing.T) {
	const quarter = poolUnit / 4
	x := newConsumerSite(t)
	v := x.createOfSize(peer.CloneSource{}, 512<<20)
	quarters := func(unit int64) (list []peer.Command) {
		for _, i := range []int64{2, 0, 3, 1} {
			list = append(list, copyOf(v, unit*poolUnit+i*quarter, filled(quarter, 1)))
		}

		return list
	}

	x.together(quarters(0)...)
	before := x.zeroed.Load()
	for unit := range int64(burstWrites) {
		x.arriveLate(50, quarters(1+unit))
	}
	x.expect("bytes that were zeroed", x.zeroed.Load()-before, 0)

	// A unit that is never finished is written all the same.
	x.together(append(quarters(burstWrites+1), quarters(burstWrites + 2)[0])...)
}

func TestLaterCopiesDoNotStarveAPartOfAUnit(t *testing.T) {
	const quarter = poolUnit / 4
	x := newConsumerSite(t)
	v := x.createOfSize(peer.CloneSource{}, 512<<20)
	r := x.pool.find(v)
	quarters := func(unit int64) (list []peer.Command) {
		for off := unit * poolUnit; off < (unit+1)*poolUnit; off += quarter {
			list = append(list, copyOf(v, off, filled(quarter, 1)))
		}

		return list
	}
	x.together(quarters(0)...)

	// A whole unit arrives whenever the runner waits with nothing but the part.
	var later []chan error
	onPause := func() {
		if r.batches.queued() == 1 && len(later) < 4*burstWrites {
			later = append(later, x.send(quarters(int64(2+len(later)/4)))...)
			r.batches.awaitQueued(5)
		}
	}
	x.onPause.Store(&onPause)
	x.await(x.send(quarters(1)[:1]))

	x.onPause.Store(nil)
	for r.batches.hasRunners() {
		runtime.Gosched()
	}
	x.await(later)

	if units := len(later) / 4; units == 0 || units >= burstWrites/2 {
		t.Errorf("expected a few whole units to overtake the part, got %d", units)
	}
}

// queued returns how many writes the lanes have.
func (b *batcher) queued() (sum int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, l := range []*batchLane{&b.short, &b.long, &b.copies} {
		sum += len(l.waiting) + l.executing
	}

	return sum
}

// awaitQueued waits until the lanes have n writes. Each copy gets there by a goroutine of its own.
func (b *batcher) awaitQueued(n int) {
	for b.queued() < n {
		runtime.Gosched()
	}
}

func (b *batcher) hasRunners() bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.short.runners+b.long.runners+b.copies.runners > 0
}

// arriveLate sends the first write, and the others only after some pauses of the runner. It returns how many flushes
// they have needed.
func (x *consumerSite) arriveLate(pauses int64, list []peer.Command) int64 {
	batches := &x.pool.find(list[0].Volume).batches
	for batches.hasRunners() { // One that is about to end could take the write at once.
		runtime.Gosched()
	}

	before, rest := x.flushes.Load(), make(chan []chan error, 1)
	arrive := sync.OnceFunc(func() { rest <- x.send(list[1:]) })

	var paused atomic.Int64
	onPause := func() {
		if paused.Add(1) == pauses {
			arrive()
			batches.awaitQueued(len(list))
		}
	}
	x.onPause.Store(&onPause)
	x.await(x.send(list[:1]))
	x.onPause.Store(nil)

	arrive()
	x.await(<-rest)

	return x.flushes.Load() - before
}

func TestRunnerWaitsLongerForAGuestWithASteadyQueueDepth(t *testing.T) {
	x := newConsumerSite(t)
	v := x.create(peer.CloneSource{})
	x.together(scattered(v, 0, 1)...)
	x.clearIntents(v, 1)
	x.together(scattered(v, 0, 2)...)

	x.clearIntents(v, 2)
	x.expect("flushes if the rest comes in time", x.arriveLate(24, scattered(v, 0, 3)), 2)

	x.clearIntents(v, 3)
	if flushes := x.arriveLate(100, scattered(v, 0, 4)); flushes < 4 {
		t.Errorf("the runner has waited for too long: got %d flushes, want at least 4", flushes)
	}
}

func TestRunnerWaitsForTheRestOfANewUnit(t *testing.T) {
	x := newConsumerSite(t)
	v := x.create(peer.CloneSource{})
	quarters := func(unit int64) (list []peer.Command) {
		for i := range int64(4) {
			list = append(list, write(v, unit*poolUnit+i*poolUnit/4, filled(poolUnit/4, 1), 1))
		}

		return list
	}

	x.together(quarters(0)...)
	before := x.zeroed.Load()
	for unit := range int64(burstWrites) {
		x.arriveLate(50, quarters(1+unit))
	}
	x.expect("bytes that were zeroed", x.zeroed.Load()-before, 0)

	if flushes := x.arriveLate(50, quarters(1)); flushes < 2 {
		t.Errorf("an overwrite has waited for the rest of its unit: got %d flushes, want at least 2", flushes)
	}

	// A unit that is never finished is written all the same.
	x.together(append(quarters(burstWrites+1), quarters(burstWrites + 2)[0])...)
}
