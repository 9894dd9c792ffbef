package jobs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/jobs/child"
	"github.com/pmsapp/pmsapp/appliance/backup/jobs/process"
	"github.com/pmsapp/pmsapp/appliance/backup/repository"
	"github.com/pmsapp/pmsapp/appliance/base/clustertime"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/block/blocktest"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestMain lets the test's program be a child.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == child.Command {
		os.Exit(child.Main(os.Args[2:], os.Stderr))
	}
	os.Exit(m.Run())
}

const volumeSize = 2 << 20

// world is a cluster of one node with one volume. The catalog, the children and the repository are real.
type world struct {
	t      *testing.T
	jobs   *Jobs
	stop   func() // returns when the loops have ended
	node   catalog.Node
	volume ids.Volume
	id     ids.ID // of the repository
	began  time.Time
	random *rand.ChaCha8
	live   []byte

	deposed  atomic.Bool                       // no quorum confirms that the node leads
	unserved atomic.Pointer[error]             // what reads of snapshots return
	step     atomic.Pointer[func(name string)] // is called before each confirmation and each report

	mu        sync.Mutex // guards the fields below
	state     *catalog.State
	snapshots map[ids.ID][]byte
	mirrors   map[ids.Volume]*blocktest.Memory
	children  []io.Closer
}

// newWorld makes a cluster with a repository. It is a new one, or the one of another world.
func newWorld(t *testing.T, shared *world, change ...func(*Config)) *world {
	w := &world{t: t, state: catalog.Empty(), id: ids.New(), began: time.Now(), live: make([]byte, volumeSize),
		random: rand.NewChaCha8([32]byte{}), snapshots: map[ids.ID][]byte{},
		mirrors: map[ids.Volume]*blocktest.Memory{},
		node: catalog.Node{ID: ids.NewNode(), Name: "node", Version: catalog.Version,
			Pools: []catalog.Pool{{ID: ids.NewPool(), Path: "/pool"}}}}
	w.do(catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, 32)})
	w.do(catalog.PutNode{Node: w.node})
	w.do(catalog.FinishUpgrade{To: catalog.Version})
	w.failOver()
	w.volume = w.create("disk", volumeSize, nil)
	place := t.TempDir() // it is removed after the jobs have stopped
	w.run(change)
	r := catalog.Repository{Name: "usb", Address: place,
		Secrets: catalog.Secrets{Passphrase: "a passphrase"}}
	if shared != nil {
		r = shared.repository()
	} else if made, err := w.jobs.Create(t.Context(), LocationOf(r)); err != nil {
		t.Fatal(err)
	} else {
		r.Unique = made.Unique
	}
	w.do(catalog.AddRepository{ID: w.id, Settings: r.RepositorySettings, Unique: r.Unique})
	return w
}

// spaceFunc is a Space that has the same for each volume.
type spaceFunc func() int64

func (f spaceFunc) Available(context.Context, ids.Volume) int64 { return f() }

func (spaceFunc) Hint(_ context.Context, _ ids.Volume, lacks int64) string {
	return fmt.Sprintf("add %d bytes", lacks)
}

func (w *world) run(change []func(*Config)) {
	log := slog.New(slog.NewTextHandler(w.t.Output(), nil))
	starter := process.Starter{Cache: w.t.TempDir(), Log: slog.New(slog.DiscardHandler)}
	cfg := Config{Cluster: w, Leads: func() bool { return true }, OpenSnapshot: w.openSnapshot, Mirror: w.mirror,
		Pace: func(context.Context, int64) error { return nil }, Time: clustertime.New(w.now), Log: log,
		Space: spaceFunc(func() int64 { return 1 << 40 }),
		Site:  func(*catalog.State) []byte { return []byte("{}") },
		Start: func() (io.ReadWriteCloser, error) {
			p, err := starter.Start()
			if err == nil {
				w.mu.Lock()
				w.children = append(w.children, p)
				w.mu.Unlock()
			}
			return p, err
		}}
	for _, f := range change {
		f(&cfg)
	}
	w.jobs = New(cfg)
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	work.Go(func() { looptest.Run(ctx, w.jobs.Loops()) })
	w.stop = func() { cancel(); work.Wait() }
	w.t.Cleanup(func() {
		w.stop()
		w.await("the end of all children", func() bool {
			left, _ := os.ReadDir(starter.TempDir())
			return len(left) == 0
		})
	})
}

// now is a clock that runs so fast that each backoff is over at the next poll.
func (w *world) now() time.Time { return w.began.Add(time.Since(w.began) * 20_000) }

func (w *world) Self() ids.Node   { return w.node.ID }
func (w *world) Leader() ids.Node { return w.node.ID }
func (w *world) ID() ids.Cluster  { return w.State().Cluster }

func (w *world) DialBackup(context.Context, ids.Node) (net.Conn, error) { return nil, net.ErrClosed }

func (w *world) State() *catalog.State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

func (w *world) at(name string) {
	if step := w.step.Load(); step != nil {
		(*step)(name)
	}
}

func (w *world) VerifyLeader(context.Context) bool {
	w.at("confirm")
	return !w.deposed.Load()
}

func (w *world) Propose(_ context.Context, c catalog.Command) (catalog.Result, error) {
	w.at(fmt.Sprintf("%T", c.Body))
	return w.apply(c.Body)
}

func (w *world) apply(b catalog.Body) (r catalog.Result, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	entry, err := w.state.Encode(catalog.Command{Body: b, Time: w.now()})
	if err == nil {
		w.state, r, err = catalog.Apply(w.state, w.state.Index+1, entry)
	}
	if w.jobs != nil {
		w.jobs.Wake()
	}
	return r, err
}

func (w *world) do(b catalog.Body) {
	w.t.Helper()
	if _, err := w.apply(b); err != nil {
		w.t.Errorf("%T: %v", b, err)
	}
}

func (w *world) repository() catalog.Repository { return w.State().Repositories[w.id] }

// failOver begins a new epoch.
func (w *world) failOver() {
	w.do(catalog.TakeOver{Node: w.node.ID, Epoch: w.State().Epoch + 1})
	w.serve()
}

func (w *world) serve() {
	served := catalog.RecordServed{Epoch: w.State().Epoch}
	for _, v := range w.State().Volumes {
		served.Volumes = append(served.Volumes, catalog.VolumeVersion{Volume: v.ID, Version: v.Version})
	}
	if len(served.Volumes) > 0 {
		w.do(served)
	}
}

func (w *world) killChildren() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.children {
		c.Close()
	}
	w.children = nil
}

func (w *world) create(name string, size int64, g *catalog.RestoreState) ids.Volume {
	v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: name, Size: size, Region: 1 << 20,
		Logical: 512, Replicas: []catalog.Place{{Node: w.node.ID, Pool: w.node.Pools[0].ID}}, Restoring: g}
	m := blocktest.NewMemory(size, 512)
	w.t.Cleanup(m.Close)
	w.mu.Lock()
	w.mirrors[v.ID] = m
	w.mu.Unlock()
	w.do(catalog.CreateVolume{Epoch: w.State().Epoch, Volume: v})
	w.serve()
	return v.ID
}

func (w *world) mirror(v ids.Volume) block.Device {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.mirrors[v]
}

// want changes a part of the volume, and asks for a backup.
func (w *world) want() catalog.BackupID {
	w.random.Read(w.live[w.random.Uint64()%8*(volumeSize/8):][:4096])
	id := catalog.BackupID{Volume: w.volume, Snapshot: ids.New()}
	w.mu.Lock()
	w.snapshots[id.Snapshot] = slices.Clone(w.live)
	w.mu.Unlock()
	st := w.State()
	w.do(catalog.TakeSnapshot{Epoch: st.Epoch, Group: id.Snapshot, Time: w.now(), Name: fmt.Sprint("s", st.Index),
		By: catalog.ByPerson, BackupTo: w.id, Points: []catalog.SettledPoint{{ID: id.Snapshot, Volume: w.volume,
			Version: st.Volumes[w.volume].Version, Settled: []ids.Pool{w.node.Pools[0].ID}}}})
	return id
}

func (w *world) await(what string, holds func() bool) {
	w.t.Helper()
	if !await.Within(context.Background(), 5*time.Minute, func() bool { return holds() || w.t.Failed() }) {
		w.t.Fatalf("%s has not come: %+v", what, w.repository())
	}
}

// settle waits until there is nothing to do, and no task runs.
func (w *world) settle() {
	w.t.Helper()
	w.await("the end of all work", func() bool {
		r := w.repository()
		w.jobs.mu.Lock()
		defer w.jobs.mu.Unlock()
		return len(r.Wanted)+len(r.Runs)+len(r.Deletions)+len(w.jobs.tasks) == 0 && r.Check == nil &&
			!r.Upkeep.PruneDue && !r.Upkeep.CheckDue
	})
}

// listed returns the backups in the repository. It checks that each equals its snapshot, and is listed once.
func (w *world) listed() (all []repository.Backup) {
	w.t.Helper()
	if err := w.jobs.Read(w.t.Context(), LocationOf(w.repository()), func(c *child.Child) (err error) {
		all, err = c.List()
		seen := map[ids.ID]bool{}
		for _, b := range all {
			m, err := c.OpenImage(b.ID)
			if err != nil {
				return err
			}
			got := make([]byte, m.Size())
			if err := m.ReadAt(w.t.Context(), got, 0); err != nil || !bytes.Equal(got, w.bytesOf(b.Snapshot)) ||
				seen[b.Snapshot] {
				w.t.Errorf("backup %s is wrong, or listed twice: %v", b.Name, err)
			}
			seen[b.Snapshot] = true
		}
		return err
	}); err != nil {
		w.t.Fatal(err)
	}
	return all
}

func (w *world) bytesOf(snapshot ids.ID) []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.snapshots[snapshot]
}

type memorySnapshot struct {
	w     *world
	bytes []byte
}

func (w *world) openSnapshot(x catalog.Snapshot) (Snapshot, error) {
	return memorySnapshot{w, w.bytesOf(x.ID)}, nil
}

func (memorySnapshot) Close() {}

func (s memorySnapshot) ReadAt(_ context.Context, b []byte, off int64) error {
	if err := s.w.unserved.Load(); err != nil {
		return *err
	}
	copy(b, s.bytes[off:])
	return nil
}

func (s memorySnapshot) Data(_ context.Context, off, end int64, fn func(block.Extent) error) error {
	return s.differing(make([]byte, volumeSize), off, end, fn)
}

func (s memorySnapshot) Changed(_ context.Context, than ids.ID, off, end int64, fn func(block.Extent) error) error {
	return s.differing(s.w.bytesOf(than), off, end, fn)
}

func (s memorySnapshot) differing(other []byte, off, end int64, fn func(block.Extent) error) (err error) {
	const unit = 16 << 10
	for ; off < end && err == nil; off += unit {
		if !bytes.Equal(s.bytes[off:][:unit], other[off:][:unit]) {
			err = fn(block.Extent{Off: off, Len: unit})
		}
	}
	return err
}
