package replica

import (
	"errors"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// newFirstWrite returns a machine with a replica whose next write needs a write-intent bit and copy-on-write, and that
// write. The replica has 1024 regions.
func newFirstWrite(t *testing.T, onDevice bool) (*machine, *replica, peer.Command) {
	m := newMachine(1)
	if onDevice {
		m.onDevice()
	}
	noErr(t, m.start())
	t.Cleanup(func() { m.node.Close() })
	v, point := ids.NewVolume(), peer.SnapshotPoint{ID: ids.New()}
	for _, c := range []peer.Command{
		{Kind: peer.Create, Spec: peer.Spec{Volume: v, Lineage: ids.NewLineage(), Pool: m.node.pools[0].id,
			Size: 1024 * crashRegion, Region: crashRegion}},
		write(v, 0, filled(4096, 1), 1),
		{Kind: peer.ClearIntents, Volume: v, Regions: []peer.RegionSeq{{Region: 0, Seq: 1}}},
		{Kind: peer.BeginSnapshot, Volume: v, Point: point},
		{Kind: peer.PersistSnapshot, Volume: v, Point: point},
	} {
		noErr(t, m.call(c).Err)
	}
	return m, m.node.pools[0].find(v), write(v, 0, filled(4096, 2), 2)
}

// TestFirstWriteFlushes: on a block device the write-intent bit and the old bytes share a flush. In a directory the
// flush of the bitmap follows that of the log.
func TestFirstWriteFlushes(t *testing.T) {
	for onDevice, want := range map[bool][]string{true: {"pool", "pool"}, false: {"undo.1", fileBitmap, fileData}} {
		m, _, first := newFirstWrite(t, onDevice)
		var flushed []string
		m.d.skip = func(_, path string) bool { flushed = append(flushed, filepath.Base(path)); return false }
		noErr(t, m.call(first).Err)
		if !slices.Equal(flushed, want) {
			t.Errorf("the flushes are %v, not %v", flushed, want)
		}
	}
}

// TestSharedFlushAfterFailure: a failed flush may have lost the bitmap's blocks, so a later one that succeeds does not
// count for them.
func TestSharedFlushAfterFailure(t *testing.T) {
	m, r, first := newFirstWrite(t, true)
	r.mu.Lock()
	r.beginWrite(&peer.Call{Command: first})
	r.mu.Unlock()
	unmarked := r.commitIntents(func() error {
		m.d.fails = func(string) bool { return true }
		failed := r.disk.SyncDir(r.dir)
		m.d.fails = nil
		if succeeded := r.data.Flush(); failed == nil || succeeded != nil {
			t.Errorf("the flushes have ended with %v and %v", failed, succeeded)
		}
		return nil
	})
	if unmarked == nil || r.intents.IsMarked(0, 0) {
		t.Error("the bit counts as durable")
	}
}

// TestBitmapBlocksTogether: one commit makes several blocks of the bitmap durable, and fails if one of them does.
func TestBitmapBlocksTogether(t *testing.T) {
	for _, onDevice := range []bool{false, true} {
		m, r, _ := newFirstWrite(t, onDevice)
		mark := func(seq peer.Seq) error {
			for _, n := range []uint32{1, intent.RegionsPerBlock, 2 * intent.RegionsPerBlock} {
				r.intents.Begin(n, n, seq, 0)
			}
			return r.commit.Do()
		}
		noErr(t, mark(5))
		if stored, _, err := r.loadBitmap(r.spec); err != nil || stored.Active != 3 {
			t.Errorf("the bits are not on the disk: %v", err)
		}
		m.d.stop = m.d.steps + 3
		if err := mark(6); !errors.Is(err, errCrashed) || r.intents.IsDurableAt(1, 1, 6) {
			t.Errorf("the last write has failed, and the commit returns %v", err)
		}
	}
}

// TestAddMissedBesideCommit: AddMissed waits for the bit of a region that a host's write has set and not yet flushed.
func TestAddMissedBesideCommit(t *testing.T) {
	v := newSurvivor(t)
	r := v.node.pools[0].find(v.spec.Volume)
	r.mu.Lock()
	r.beginWrite(&peer.Call{Command: write(v.spec.Volume, 0, filled(4096, 1), 1)})
	r.mu.Unlock()
	added := make(chan error, 1)
	unmarked := r.commitIntents(func() error {
		go func() {
			added <- r.changeMissed(&peer.Call{Kind: peer.AddMissed,
				Others: []peer.OtherReplica{crashOther()}, Missed: []peer.Extent{{Len: largeRegion}}})
		}()
		for r.commit.Waiting() == 0 {
			if runtime.Gosched(); len(added) > 0 {
				return errors.New("AddMissed has ended before the bitmap was flushed")
			}
		}
		return nil
	})
	noErr(t, errors.Join(unmarked, <-added))
}

// TestNoDataAfterFailedFirstPhase: a flush of the disk fails by the end of the first phase. The disk may have lost
// what that phase has written, so the data must stay as it is.
func TestNoDataAfterFailedFirstPhase(t *testing.T) {
	m, r, first := newFirstWrite(t, false)
	r.bitmapFile = failsBesideFlush{r.bitmapFile, m.d.on[0]}

	err := m.call(first).Err
	got := make([]byte, sumBlock)
	noErr(t, r.data.ReadAt(got, 0))
	if !errors.Is(err, peer.ErrMedium) || got[0] != 1 {
		t.Errorf("got %v and the byte %d, want ErrMedium and the old byte 1", err, got[0])
	}
}

// failsBesideFlush is a file after whose flush another one of its disk fails.
type failsBesideFlush struct {
	vfs.File
	disk *vfs.FlushTracker
}

func (f failsBesideFlush) Flush() error {
	err := f.File.Flush()
	f.disk.End(f.disk.Begin(), syscall.EIO)

	return err
}

// TestLateClearSparesRegionOfFailedWrite: a write overtakes a ClearIntents. Its data reaches the disk, but its higher
// Seq does not. The replica is opened again before the ClearIntents is carried out.
func TestLateClearSparesRegionOfFailedWrite(t *testing.T) {
	m, r, first := newFirstWrite(t, false)
	noErr(t, m.call(first).Err)

	r.bitmapFile = discardingFile{r.bitmapFile}
	m.d.fails = func(path string) bool { return filepath.Base(path) == fileBitmap }
	if err := m.call(write(first.Volume, 0, filled(4096, 3), first.Seq+1)).Err; !errors.Is(err, peer.ErrMedium) {
		t.Fatalf("the write: got %v, want ErrMedium", err)
	}
	m.d.fails = nil

	late := []peer.RegionSeq{{Region: 0, Seq: first.Seq}}
	noErr(t, m.call(peer.Command{Kind: peer.ClearIntents, Volume: first.Volume, Regions: late}).Err)

	got := m.call(peer.Command{Kind: peer.ReadIntents, Volume: first.Volume}).Active
	if want := []peer.RegionSeq{{Region: 0, Seq: first.Seq + 1}}; !slices.Equal(got, want) {
		t.Errorf("got the active regions %v, want %v", got, want)
	}
}
