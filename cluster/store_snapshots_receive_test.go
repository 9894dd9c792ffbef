package cluster

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// receiver is a node that has a snapshot of its own, and is sent a newer one.
type receiver struct {
	t     *testing.T
	store *store
	fsm   *fsm
	own   *share
}

func newReceiver(t *testing.T) *receiver {
	s, err := openStore(catalogPath(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.close() })
	r := &receiver{t, s, newFSM(func() {}, slog.New(slog.DiscardHandler)), newShare(1)}
	r.own.change(t, 100, false)
	r.fsm.state.Store(r.own.state)
	if err := snap(t, s, r.own.state, &r.fsm.loaded); err != nil {
		t.Fatal(err)
	}
	return r
}

const sentIndex = 500

// sent returns the snapshot that a leader sends if it has that many files.
func sent(t *testing.T, files int) []byte {
	w := newShare(2)
	w.change(t, files, false)
	w.state.Index = sentIndex
	return whole(t, w.state)
}

// begin passes b to a new sink as Raft does. The first write is too short to tell the version.
func (r *receiver) begin(b []byte) (raft.SnapshotSink, error) {
	k, err := newRaftSnapshots(r.store, r.fsm).Create(1, sentIndex, 1, raft.Configuration{}, 0, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	first := min(3, len(b))
	_, err = io.Copy(k, struct{ io.Reader }{io.MultiReader(bytes.NewReader(b[:first]), bytes.NewReader(b[first:]))})
	return k, err
}

func (r *receiver) restore(k raft.SnapshotSink) {
	r.t.Helper()
	if err := k.Close(); err != nil {
		r.t.Fatal(err)
	}
	_, source, err := newRaftSnapshots(r.store, r.fsm).Open(k.ID())
	if err == nil {
		err = r.fsm.Restore(source)
	}
	if err != nil {
		r.t.Fatal(err)
	}
}

// startsWith checks what a start would find after a crash at this moment.
func (r *receiver) startsWith(want []byte, when string) {
	r.t.Helper()
	s, err := readDisk(r.t, r.store.dir()).open(r.t)
	if err != nil {
		r.t.Fatal(err)
	}
	defer s.close()
	f := newFSM(func() {}, nil)
	if _, err := s.verifyAndRestore(f); err != nil || !bytes.Equal(whole(r.t, f.state.Load()), want) {
		r.t.Fatalf("%s: a start finds another state: %v", when, err)
	}
}

// TestReceiveSnapshot: the former snapshot counts until the received one is complete. That one is stored in the form
// that its catalog version allows, and is passed on to other nodes unchanged.
func TestReceiveSnapshot(t *testing.T) {
	old := newShare(3)
	old.state.Upgraded = 0
	for files, b := range [][]byte{whole(t, old.state), sent(t, 3000)} {
		r := newReceiver(t)
		k, err := r.begin(b)
		if err != nil {
			t.Fatal(err)
		}
		r.startsWith(whole(t, r.own.state), "before the end")
		r.restore(k)
		r.startsWith(b, "after the end")
		if got := treeFiles(t, r.store.dir()); len(got) != files || parts(t, r.store) != 1-files {
			t.Fatalf("%d parts and the files %v", parts(t, r.store), got)
		}
		_, again, err := newRaftSnapshots(r.store, r.fsm).Open(k.ID())
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(again); err != nil || !bytes.Equal(got, b) ||
			!bytes.Equal(whole(t, r.fsm.state.Load()), b) {
			t.Fatal("the node has another state, or sends another", err)
		}
	}
}

// TestReceiveFaults: a transfer that is interrupted or corrupt changes nothing, and leaves no file.
func TestReceiveFaults(t *testing.T) {
	r, b := newReceiver(t), sent(t, 3000)
	files := treeFiles(t, r.store.dir())
	for _, at := range []int{0, 5, 20, len(b) / 2, len(b) - 6, len(b) - 1} {
		changed := slices.Clone(b)
		changed[max(at, catalog.SnapshotVersionSize)]++
		for what, p := range map[string][]byte{"cut": b[:at], "changed": changed} {
			k, err := r.begin(p)
			if err == nil {
				err = k.Close()
			}
			if k.Cancel(); !errors.Is(err, catalog.ErrSnapshot) {
				t.Fatalf("%s at byte %d: %v", what, at, err)
			}
		}
	}
	for _, p := range [][]byte{b[:len(b)/2], b} {
		k, err := r.begin(p)
		if err = errors.Join(err, k.Cancel(), k.Close()); err != nil {
			t.Fatal(err)
		}
	}
	r.startsWith(whole(t, r.own.state), "after the faults")
	if got := treeFiles(t, r.store.dir()); !slices.Equal(got, files) || r.fsm.received.Load() != nil {
		t.Fatalf("something is left: %v", got)
	}
}

// TestReceiveBesideOwn: of a received snapshot and the node's own, the newer one stays, whichever ends first.
func TestReceiveBesideOwn(t *testing.T) {
	r, b := newReceiver(t), sent(t, 300)
	k, err := r.begin(b)
	r.own.change(t, 100, false)
	r.store.unsure = true // the own snapshot takes a new file
	if err = errors.Join(err, snap(t, r.store, r.own.state, &r.fsm.loaded)); err != nil {
		t.Fatal(err)
	}
	late, err := r.store.saveTrees(r.own.state, &r.fsm.loaded)
	if err != nil {
		t.Fatal(err)
	}
	r.restore(k)
	for _, err := range []error{r.store.commit(late, nil), snap(t, r.store, r.own.state, &r.fsm.loaded)} {
		if !errors.Is(err, errSuperseded) {
			t.Fatal("an older snapshot replaces the leader's:", err)
		}
	}
	r.startsWith(b, "after older snapshots")

	r.own.state, r.own.made = r.fsm.state.Load(), 300
	r.own.change(t, 100, true)
	end := r.store.trees.at
	k, err = r.begin(b)
	if err = errors.Join(err, snap(t, r.store, r.own.state, &r.fsm.loaded)); err != nil {
		t.Fatal(err)
	}
	if err := k.Close(); !errors.Is(err, errSuperseded) || r.store.trees.at.File != end.File {
		t.Fatal("the newer snapshot is replaced, or does not build on the received one:", err)
	}
	r.startsWith(whole(t, r.own.state), "after a newer snapshot")
	if got := treeFiles(t, r.store.dir()); len(got) != 1 {
		t.Fatal("files that nobody needs:", got)
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second run empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// TestReceiveMemory: the leaves of a snapshot are not in memory while it arrives, nor afterwards, nor after the first
// start of a catalog that begins with a state. In memory, these files take 10 MiB.
func TestReceiveMemory(t *testing.T) {
	r, b := newReceiver(t), sent(t, 40_000)
	before := liveHeap()
	check := func(when string, most int64) {
		if more := liveHeap() - before; more > most {
			t.Errorf("%s: %d KiB of memory", when, more>>10)
		}
	}
	k, err := r.begin(b)
	if err != nil {
		t.Fatal(err)
	}
	check("at the end of the transfer", 6<<20) // the buffers, the compressor, and the replies
	r.restore(k)
	check("after the transfer", 2<<20)

	s, err := openStore(catalogPath(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	err = s.beginHistory(raft.Configuration{}, r.fsm.state.Load())
	if _, restored := s.verifyAndRestore(r.fsm); err != nil || restored != nil {
		t.Fatal(err, restored)
	}
	check("after a first start", 2<<20)
	if !bytes.Equal(whole(t, r.fsm.state.Load()), b) {
		t.Fatal("another state")
	}
}

// TestReceiveByRaft: a node that has missed more than the log has gets the leader's snapshot from the real Raft.
func TestReceiveByRaft(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *rand.Rand) {
		w := newWires()
		defer w.stop()
		n := formVoters(t, w, false)
		lead, _ := n.wait(t, 10*time.Second)
		away := n[(slices.Index(n, lead)+1)%len(n)]
		away.stop()
		finish, err := catalog.Encode(catalog.Command{Body: catalog.FinishUpgrade{To: catalog.JournalSince}})
		if err = errors.Join(err, lead.raft.Apply(finish, time.Second).Error()); err != nil {
			t.Fatal(err)
		}
		for i := range 20 {
			if _, err := lead.propose(strings.Repeat("x", i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := snapshotNow(lead.trans, lead.fsm, lead.store, 1); err != nil {
			t.Fatal(err)
		}
		away.start()
		time.Sleep(30 * time.Second) // virtual time
		if !slices.Equal(away.texts(), lead.texts()) || away.fsm.applied.Load() >= 20*entryCost ||
			len(treeFiles(t, away.dir)) != 1 || away.fsm.received.Load() != nil {
			t.Fatalf("%d of %d events, %d bytes applied, files %v", len(away.texts()), len(lead.texts()),
				away.fsm.applied.Load(), treeFiles(t, away.dir))
		}
	})
}
