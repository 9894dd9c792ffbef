package replica

import (
	"context"
	"log/slog"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// stalling is a disk on which the steps that the function at chooses wait until release is closed.
type stalling struct {
	vfs.Disk
	at      func(step, path string) bool
	stalled chan struct{} // closed when the first such step has begun
	once    *sync.Once
	release chan struct{}
}

func newStalling(at func(step, path string) bool) stalling {
	return stalling{Disk: vfs.OSDisk{}, at: at, stalled: make(chan struct{}), once: new(sync.Once),
		release: make(chan struct{})}
}

func (s stalling) wait(step, path string) {
	if s.at(step, path) {
		s.once.Do(func() { close(s.stalled) })
		<-s.release
	}
}

func (s stalling) RemoveAll(path string) error {
	s.wait("removeAll", path)
	return s.Disk.RemoveAll(path)
}

func (s stalling) Open(path string, grain int) (vfs.File, error) {
	s.wait("open", path)
	return s.Disk.Open(path, grain)
}

// TestDeletesLeaveSpaceForIO: as many replicas are deleted as a pool can execute commands at a time, and freeing the
// space of the first one takes long. The deletions are answered all the same. A new leader can take over the pool, and
// a replica of the same volume can be made and deleted again. The next process frees the space.
func TestDeletesLeaveSpaceForIO(t *testing.T) {
	h := newHost(t, 1)
	s := h.open(1)
	kept := h.spec(0)
	must(t, s, peer.Command{Kind: peer.Create, Spec: kept})
	must(t, s, write(kept.Volume, 0, make([]byte, 4096), 1))
	p := h.node.pools[0]
	d := newStalling(func(step, path string) bool { return step == "removeAll" && strings.HasSuffix(path, ".gone") })
	p.freer.disk = d
	spec := h.spec(0)
	for range maxWorkers {
		spec.Volume = ids.NewVolume()
		must(t, s, peer.Command{Kind: peer.Create, Spec: spec})
		must(t, s, peer.Command{Kind: peer.Delete, Volume: spec.Volume})
	}
	<-d.stalled
	x := h.open(2)
	if f := x.FenceReport(); f.Pools[0].Busy || len(f.Pools[0].Replicas) != 1 {
		t.Errorf("%+v", f.Pools)
	}
	must(t, x, peer.Command{Kind: peer.Read, Volume: kept.Volume, Len: 4096, Data: make([]byte, 4096)})
	for range 2 {
		must(t, x, peer.Command{Kind: peer.Reset, Spec: spec})
	}
	must(t, x, peer.Command{Kind: peer.Delete, Volume: spec.Volume})
	left := func() (n int) {
		names, err := vfs.OSDisk{}.List(filepath.Join(p.path, dirReplicas))
		if err != nil {
			t.Fatal(err)
		}
		return len(names) - 1
	}
	if n := left(); n != maxWorkers+2 {
		t.Errorf("%d directories wait for their end", n)
	}
	p.freer.cancel() // Close begins with this, too
	close(d.release)
	h.node.Close()
	if left() < maxWorkers {
		t.Error("the end of the node waits for more than the one that was under way")
	}
	h.start()
	for end := time.Now().Add(20 * time.Second); left() > 0; runtime.Gosched() {
		if time.Now().After(end) {
			t.Fatal("what the process before has left is not freed")
		}
	}
}

// TestFenceBesideHangingPool: a pool is being added, and hangs because its disk is failing. A new leader can take over
// the other pools.
func TestFenceBesideHangingPool(t *testing.T) {
	d := newStalling(func(step, path string) bool { return step == "open" && strings.Contains(path, "hangs") })
	n, err := OpenStore(Config{Dir: t.TempDir(), Cluster: ids.NewCluster(), Log: slog.New(slog.DiscardHandler),
		disk: d})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if _, err := n.AddPool(t.TempDir(), true); err != nil {
		t.Fatal(err)
	}
	added := make(chan struct{})
	go func() {
		defer close(added)
		n.AddPool("/hangs", false)
	}()
	<-d.stalled
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // The pool hangs until this call has returned.
	defer cancel()
	s, err := n.Open(ctx, 1)
	if err != nil {
		t.Errorf("the node cannot be fenced: %v", err)
	} else if f := s.FenceReport(); len(f.Pools) != 1 || f.Pools[0].Busy {
		t.Errorf("%+v", f)
	}
	close(d.release)
	<-added
}
