package offline

import (
	"bytes"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

const volumeSize = 256 << 10

// node is a real store with one pool. The test is its leader, and keeps its catalog.
type node struct {
	t       testing.TB
	path    string
	dir     string // for the node's state
	store   *replica.Store
	session peer.Session
	writer  *poolmeta.Writer
	state   *catalog.State
	pool    ids.Pool
	seq     peer.Seq
	images  map[dataset][]byte // what the volumes and snapshots have
}

type dataset struct{ volume, snapshot string }

func check(t testing.TB, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func onBothKinds(t *testing.T, test func(*testing.T, *node)) {
	t.Run("directory", func(t *testing.T) { test(t, newNode(t, false)) })
	t.Run("device", func(t *testing.T) { test(t, newNode(t, true)) })
}

func newNode(t testing.TB, isDevice bool) *node {
	if isDevice {
		return newNodeWithDevice(t, 64<<20)
	}

	return newNodeWithDevice(t, 0)
}

// newNodeWithDevice returns a node whose pool is on a device of a size, or in a directory if that is 0.
func newNodeWithDevice(t testing.TB, size int64) *node {
	n := &node{t: t, path: t.TempDir(), dir: t.TempDir(), images: map[dataset][]byte{}}
	n.state = &catalog.State{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Upgraded: catalog.Version,
		Epoch:   1,
		Volumes: map[ids.Volume]catalog.Volume{}, Snapshots: map[ids.Volume][]catalog.Snapshot{},
		Trees: map[ids.Volume]*filetree.Tree{}}

	if size > 0 {
		n.path = filepath.Join(n.path, "disk")
		check(t, os.WriteFile(n.path, nil, 0o600))
		check(t, os.Truncate(n.path, size))
	}

	n.start()

	return n
}

func (n *node) startWithoutLeader() {
	var err error
	n.store, err = replica.OpenStore(replica.Config{Dir: n.dir, Cluster: n.state.Cluster,
		Log:      slog.New(slog.DiscardHandler),
		MayWrite: func(version int) bool { return version == catalog.DigestsSince }})
	check(n.t, err)
	n.t.Cleanup(n.store.Close)

	n.pool, err = n.store.AddPool(n.path, true)
	check(n.t, err)

	n.writer = poolmeta.NewWriter(n.store.MetadataDirs()[0], "node1", func() *catalog.State { return n.state })
}

func (n *node) start() {
	n.startWithoutLeader()

	var err error
	n.session, err = n.store.Open(n.t.Context(), 1)
	check(n.t, err)

	for report := n.session.FenceReport(); report.Pools[0].Busy; {
		report, err = n.session.Poll(n.t.Context())
		check(n.t, err)
	}
}

func idOf(name string) (id ids.Volume) {
	copy(id[:], name)
	return id
}

func (n *node) do(volume string, c peer.Command) {
	n.t.Helper()

	done := make(chan error, 1)
	c.Volume = idOf(volume)
	n.session.Submit(&peer.Call{Command: c, Done: func(c *peer.Call) { done <- c.Err }})
	check(n.t, <-done)
}

func (n *node) create(name string, source dataset) {
	spec := peer.Spec{Volume: idOf(name), Lineage: n.state.Lineage, Pool: n.pool, Size: volumeSize, Region: 64 << 10}
	if source != (dataset{}) {
		spec.Source = peer.CloneSource{Volume: idOf(source.volume), Point: ids.ID(idOf(source.snapshot)),
			Size: volumeSize}
	}
	n.do(name, peer.Command{Kind: peer.Create, Spec: spec})

	places := []catalog.Place{{Pool: n.pool}}
	n.state.Volumes[spec.Volume] = catalog.Volume{ID: spec.Volume, Name: name, Lineage: spec.Lineage, Size: volumeSize,
		Replicas: places, InSync: places, LastServed: 1}

	n.images[dataset{name, ""}] = make([]byte, volumeSize)
	copy(n.images[dataset{name, ""}], n.images[source])
}

func (n *node) changeVolume(name string, change func(*catalog.Volume)) {
	v := n.state.Volumes[idOf(name)]
	change(&v)
	n.state.Volumes[v.ID] = v
}

// blockOf returns a block that a text identifies.
func blockOf(text string) []byte { return fmt.Appendf(nil, "%-4096s", "data of "+text) }

func (n *node) write(volume string, block int64, text string) {
	n.seq++
	n.do(volume, peer.Command{Kind: peer.Write, Off: block * blockSize, Len: blockSize, Data: blockOf(text),
		Seq: n.seq})
	copy(n.images[dataset{volume, ""}][block*blockSize:], blockOf(text))
}

func (n *node) zero(volume string, block int64) {
	n.seq++
	n.do(volume, peer.Command{Kind: peer.Zero, Off: block * blockSize, Len: blockSize, Seq: n.seq})
	clear(n.images[dataset{volume, ""}][block*blockSize:][:blockSize])
}

func (n *node) snapshot(volume, name string) {
	point := peer.SnapshotPoint{ID: ids.ID(idOf(name))}
	n.do(volume, peer.Command{Kind: peer.BeginSnapshot, Point: point})
	n.do(volume, peer.Command{Kind: peer.PersistSnapshot, Point: point})

	id := idOf(volume)
	n.state.Snapshots[id] = append(n.state.Snapshots[id], catalog.Snapshot{ID: point.ID, Name: name})
	n.images[dataset{volume, name}] = bytes.Clone(n.images[dataset{volume, ""}])
}

// createFamily makes a volume with two snapshots, a clone, and a clone of that.
func (n *node) createFamily() {
	n.create("vm", dataset{})
	n.write("vm", 0, "overwritten")
	n.write("vm", 20, "shared")
	n.write("vm", 21, "neighbour")
	n.write("vm", 40, "discarded")
	n.snapshot("vm", "monday")
	n.write("vm", 0, "second")
	n.snapshot("vm", "tuesday")
	n.zero("vm", 40)

	n.create("clone", dataset{"vm", "monday"})
	n.write("clone", 50, "clone")
	n.snapshot("clone", "gold")
	n.create("leaf", dataset{"clone", "gold"})
	n.write("leaf", 51, "leaf")
}

// createShare makes the share "files" with the files a and b.
func (n *node) createShare() {
	n.create("files", dataset{})
	n.changeVolume("files", func(v *catalog.Volume) { v.Share = true })
	n.state.Trees[idOf("files")] = filetree.New(volumeSize, 1, 1)

	n.createFile(filetree.Root, "a", 0)
	n.createFile(filetree.Root, "b", 1)
}

func (n *node) apply(op filetree.Op) (ino uint64) {
	n.t.Helper()

	tree, results := n.state.Trees[idOf("files")].Apply(filetree.Batch{Ops: []filetree.Op{op}}, filetree.MaxMeta)
	if results[0].Status != filetree.OK {
		n.t.Fatalf("expected %+v to succeed, got the status %v", op, results[0].Status)
	}
	n.state.Trees[idOf("files")] = tree

	return results[0].Ino
}

func (n *node) createEntry(dir uint64, name string, kind filetree.Type) uint64 {
	return n.apply(filetree.Op{Kind: filetree.Create, Dir: dir, Name: name, Type: kind,
		Set: filetree.Set{Fields: filetree.SetMode, Mode: 0o4750}})
}

const fileSize = 1000

func (n *node) createFile(dir uint64, name string, block int64) uint64 {
	spans := []filetree.Span{{Vol: block * blockSize, Len: blockSize}}

	ino := n.createEntry(dir, name, filetree.Regular)
	n.apply(filetree.Op{Kind: filetree.Ahead, Spans: spans})
	n.write("files", block, name)
	n.apply(filetree.Op{Kind: filetree.Write, Ino: ino, Size: fileSize, Spans: spans})

	return ino
}

// reuse deletes the file a, and gives its extent to the new file c.
func (n *node) reuse() {
	n.apply(filetree.Op{Kind: filetree.Remove, Dir: filetree.Root, Name: "a"})
	n.zero("files", 0)
	n.apply(filetree.Op{Kind: filetree.Zeroed, Spans: []filetree.Span{{Len: blockSize}}})
	n.createFile(filetree.Root, "c", 0)
}

// reuseUnseen is like reuse, but the node's catalog does not learn of it.
func (n *node) reuseUnseen() {
	trees := maps.Clone(n.state.Trees)
	n.reuse()
	n.state.Trees = trees
}

func (n *node) saveWith(catchUp func() bool) {
	n.t.Helper()

	n.state.Index++
	check(n.t, n.writer.Save(time.Now(), catchUp))
}

func (n *node) save() { n.saveWith(func() bool { return true }) }

// extract stops the node, and extracts to a new place.
func (n *node) extract(q Request, opt Options) (to string, findings []Finding) {
	n.t.Helper()
	n.store.Close()

	p, err := Open(n.t.Context(), n.path, opt)
	check(n.t, err)
	defer p.Close()

	q.To = filepath.Join(n.t.TempDir(), "out")
	q.Found = func(f Finding) { findings = append(findings, f) }
	_, err = p.Extract(n.t.Context(), q)
	check(n.t, err)

	return q.To, findings
}

func readFile(t testing.TB, path ...string) []byte {
	t.Helper()

	b, err := os.ReadFile(filepath.Join(path...))
	check(t, err)

	return b
}

// filesIn returns the contents of the regular files at or below a path.
func filesIn(t testing.TB, root string) map[string][]byte {
	all := map[string][]byte{}
	check(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			all[path] = readFile(t, path)
		}

		return err
	}))

	return all
}

func overwrite(t testing.TB, path string, b []byte, off int) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(t, err)
	defer f.Close()

	_, err = f.WriteAt(b, int64(off))
	check(t, err)
}

// corrupt stops the node, and damages the pool wherever it has a text.
func (n *node) corrupt(text string) {
	n.store.Close()

	count := 0
	for path, b := range filesIn(n.t, n.path) {
		for off := 0; off < len(b); off += 512 {
			if bytes.HasPrefix(b[off:], []byte(text)) {
				overwrite(n.t, path, []byte("?"), off)
				count++
			}
		}
	}

	if count == 0 {
		n.t.Fatalf("expected %q in the pool, but it is not there", text)
	}
}
