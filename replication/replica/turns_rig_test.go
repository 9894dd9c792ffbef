package replica

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// diskSpeed describes a simulated disk.
type diskSpeed struct {
	rate  int64 // bytes per second; 0: transfers take no time
	flush time.Duration
}

// timedDisk is a block device in memory that carries out one request after the other, in virtual time.
type timedDisk struct {
	*memDisk
	window *groupcommit.Window
	head   chan struct{} // holds an element while a request is carried out
	speed  atomic.Pointer[diskSpeed]
	// longLag is how many nanoseconds the runner of long writes needs to learn that the disk has completed them.
	longLag atomic.Int64

	flushes     atomic.Int64
	longestRead atomic.Int64 // in bytes; it changes only under mu

	mu    sync.Mutex // guards bytes
	bytes []byte
}

type timedDevice struct{ *timedDisk }

func (d *timedDisk) OpenDevicePool(path string, _ bool, accept func(vfs.Disk) error) (vfs.Disk, func() error, error) {
	p, err := vfs.OpenBlockDisk(vfs.WithQueue(timedDevice{d}, diskqueue.New(nil)), path, true, accept, poolfs.Options{})
	if err != nil {
		return nil, nil, err
	}

	return p, p.FS.Close, nil
}

func (d timedDevice) occupy(took time.Duration) {
	d.head <- struct{}{}
	time.Sleep(took)
	<-d.head
}

func (d timedDevice) transfer(n int, cached bool, do func()) error {
	if rate := d.speed.Load().rate; rate != 0 && !cached {
		d.occupy(time.Duration(int64(n) * int64(time.Second) / rate))
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	do()

	return nil
}

func (d timedDevice) WriteAt(b []byte, off int64, cached bool) error {
	return d.transfer(len(b), cached, func() { copy(d.bytes[off:], b) })
}

func (d timedDevice) ReadAt(b []byte, off int64, cached bool) error {
	return d.transfer(len(b), cached, func() {
		copy(b, d.bytes[off:])
		d.longestRead.Store(max(d.longestRead.Load(), int64(len(b))))
	})
}

func (d timedDevice) Zero(off, n int64) error {
	return d.transfer(0, true, func() { clear(d.bytes[off : off+n]) })
}

func (d timedDevice) Flush(bool) error {
	began := time.Now()
	if took := d.speed.Load().flush; took != 0 {
		d.occupy(took)
	}
	d.window.NoteFlush(time.Since(began))
	d.flushes.Add(1)

	return nil
}

func (d timedDevice) Discard(int64, int64) error  { return nil }
func (d timedDevice) Drop(int64, int64) error     { return nil }
func (d timedDevice) Size() int64                 { return int64(len(d.bytes)) }
func (d timedDevice) Grain() int                  { return 512 }
func (d timedDevice) Window() *groupcommit.Window { return d.window }

func (d timedDevice) Async(cached bool) vfs.AsyncFile {
	if cached {
		return nil
	}

	return timedBatches{disk: d}
}

// timedBatches is the part of asynchronous I/O that batches use. The requests of a batch enter the disk's queue
// together, so no other one comes between them.
type timedBatches struct {
	vfs.AsyncFile
	disk timedDevice
}

func (f timedBatches) IsDirect([]byte) bool { return true }
func (f timedBatches) SupportsBatch() bool  { return true }

func (f timedBatches) DoBatch(_ *vfs.AIOQueues, list []vfs.IO) {
	var all sync.WaitGroup
	for i := range list {
		do := f.disk.WriteAt
		if list[i].Read {
			do = f.disk.ReadAt
		}

		all.Go(func() { list[i].Err = do(list[i].Data, list[i].Off, false) })
	}
	all.Wait()

	if len(list) > 0 && len(list[0].Data) > maxShort {
		time.Sleep(time.Duration(f.disk.longLag.Load()))
	}
}

type turnsNode struct {
	place   catalog.Place
	disk    *timedDisk
	store   *Store
	session peer.Session
}

// turnsSite has nodes with a timedDisk each. It is the catalog of their mirrors, and gives these their sessions.
type turnsSite struct {
	t       *testing.T
	nodes   []*turnsNode
	mirrors []*mirror.Mirror
	isOver  atomic.Bool
	guests  sync.WaitGroup

	isUpgrading atomic.Bool // a node of release 0.8.0 may be in the cluster

	mu      sync.Mutex
	removed []ids.Node // the members whose removal was proposed
	// noticedAt has when each mirror has first given each notice about a node.
	noticedAt map[turnsNotice]time.Time
}

type turnsNotice struct {
	volume ids.Volume
	node   ids.Node
	code   mirror.NoticeCode
}

const (
	turnsVolumeSize = 32 << 20
	turnsWindow     = 2 * time.Second // in which the mirrors compare their members
)

func onTurnsSite(t *testing.T, nodes int, test func(*testing.T, *turnsSite)) {
	synctest.Test(t, func(t *testing.T) {
		s := &turnsSite{t: t, noticedAt: map[turnsNotice]time.Time{}}
		for range nodes {
			s.addNode()
		}

		test(t, s)

		s.isOver.Store(true)
		s.setSpeed(diskSpeed{})
		for _, m := range s.mirrors {
			m.Close(nil)
		}
		s.guests.Wait()

		time.Sleep(time.Hour) // Close takes locks, for which nobody may wait in virtual time.
		for _, n := range s.nodes {
			n.store.Close()
		}
		time.Sleep(time.Second)

		for _, n := range s.nodes {
			n.disk.bytes = nil
		}
	})

	runtime.GC() // The disks are large, and the next site can use their memory.
}

func (s *turnsSite) addNode() {
	d := &timedDisk{memDisk: newMemDisk(1), window: groupcommit.NewWindow(time.Sleep), head: make(chan struct{}, 1),
		bytes: make([]byte, 192<<20)}
	d.speed.Store(&diskSpeed{})
	noErr(s.t, d.Mkdir("/state"))

	store, err := OpenStore(Config{Dir: "/state", Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler),
		MayWrite: s.mayWrite, disk: d})
	noErr(s.t, err)
	pool, err := store.AddPool("/pool", true)
	noErr(s.t, err)
	session, err := store.Open(s.t.Context(), 1)
	noErr(s.t, err)

	s.nodes = append(s.nodes, &turnsNode{catalog.Place{Node: ids.NewNode(), Pool: pool}, d, store,
		WithTimeout(session, hardLimit)})
}

func (s *turnsSite) mayWrite(version int) bool {
	return version < catalog.DiskSpeedsSince || !s.isUpgrading.Load()
}

func (s *turnsSite) setSpeed(speed diskSpeed) {
	for _, n := range s.nodes {
		n.disk.speed.Store(&speed)
	}
}

func (s *turnsSite) Session(_ context.Context, id ids.Node) (peer.Session, error) {
	n := s.nodes[slices.IndexFunc(s.nodes, func(n *turnsNode) bool { return n.place.Node == id })]

	return n.session, n.session.Err()
}

func (s *turnsSite) View() *catalog.View { return &catalog.View{} }

func (s *turnsSite) Propose(_ context.Context, b catalog.Body) (catalog.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if removal, ok := b.(catalog.RemoveMember); ok && !slices.Contains(s.removed, removal.Node) {
		s.removed = append(s.removed, removal.Node)
	}

	return catalog.Result{}, errors.New("this catalog only takes notes")
}

func (s *turnsSite) removals() []ids.Node {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Clone(s.removed)
}

func (s *turnsSite) note(v ids.Volume, n mirror.Notice) {
	s.mu.Lock()
	defer s.mu.Unlock()

	key := turnsNotice{v, n.Node, n.Code}
	if s.noticedAt[key].IsZero() {
		s.noticedAt[key] = time.Now()
	}
}

// noticed returns when the mirrors have first given a notice about a node, the earliest first.
func (s *turnsSite) noticed(n *turnsNode, code mirror.NoticeCode) (all []time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for key, at := range s.noticedAt {
		if key.node == n.place.Node && key.code == code {
			all = append(all, at)
		}
	}
	slices.SortFunc(all, time.Time.Compare)

	return all
}

// volume makes a volume with replicas on some nodes, of which the first serves it, and fills it.
func (s *turnsSite) volume(nodes ...*turnsNode) (*mirror.Mirror, ids.Volume) {
	v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Size: turnsVolumeSize, Region: 4 << 20,
		Logical: 512, Version: 1}
	p := mirror.Params{Epoch: 1, Self: nodes[0].place.Node, Tunables: mirror.Tunables{SlowWindow: turnsWindow}}
	for _, n := range nodes {
		must(s.t, n.session, peer.Command{Kind: peer.Create, Volume: v.ID,
			Spec: peer.Spec{Volume: v.ID, Pool: n.place.Pool, Lineage: v.Lineage, Size: v.Size, Region: v.Region}})
		v.Replicas, v.InSync = append(v.Replicas, n.place), append(v.InSync, n.place)
		p.Members = append(p.Members, mirror.Member{Node: n.place.Node})
	}
	p.Volume = v

	m, err := mirror.Open(s.t.Context(), mirror.Config{Params: p, Sessions: s, Catalog: s,
		Log: slog.New(slog.DiscardHandler), Notify: func(n mirror.Notice) { s.note(v.ID, n) }})
	noErr(s.t, err)
	s.mirrors = append(s.mirrors, m)

	data := filled(4<<20, 1)
	for off := int64(0); off < v.Size; off += int64(len(data)) {
		noErr(s.t, writeTo(m, off, data))
	}

	return m, v.ID
}

func writeTo(m *mirror.Mirror, off int64, data []byte) error {
	return block.Do(m, &block.Request{Op: block.Write, Off: off, Len: int64(len(data)), Data: data, MayRetain: true})
}

// flood keeps some writes of a size in flight until the test ends. The result counts the bytes that were written.
func (s *turnsSite) flood(m *mirror.Mirror, depth, size int) *atomic.Int64 {
	written, data := new(atomic.Int64), block.Get(size)
	copy(data, filled(size, 2))

	for i := range depth {
		s.guests.Go(func() {
			for !s.isOver.Load() && writeTo(m, int64(i*size), data) == nil {
				written.Add(int64(size))
			}
		})
	}

	return written
}

// smallWrites writes 4 KiB now and then for some time, and returns the 90th percentile of the latencies.
func (s *turnsSite) smallWrites(m *mirror.Mirror, lasts time.Duration) time.Duration {
	var all []time.Duration
	for end := time.Now().Add(lasts); time.Now().Before(end); {
		began := time.Now()
		if writeTo(m, 0, filled(4096, 3)) != nil {
			return time.Hour
		}

		all = append(all, time.Since(began))
		time.Sleep(time.Duration(15+len(all)*7%11) * time.Millisecond)
	}
	slices.Sort(all)

	return all[len(all)*9/10]
}
