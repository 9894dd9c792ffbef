package datapath

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// at reads or writes 4 KiB. n is the number to write at the beginning of the block; the result is the number there.
func at(t testing.TB, dev block.Device, op block.Op, off int64, n uint64) uint64 {
	b, done := make([]byte, 4096), make(chan error, 1)
	binary.BigEndian.PutUint64(b, n)
	dev.Submit(&block.Request{Op: op, Off: off, Len: 4096, Data: b, Done: func(r *block.Request) { done <- r.Err }})
	if err := <-done; err != nil {
		t.Errorf("operation %d at %d: %v", op, off, err)
	}
	return binary.BigEndian.Uint64(b)
}

// TestSnapshotChain: each write to one volume contains the number of the last acknowledged write to the other volume.
// No snapshot of both volumes has a write without the one that it refers to, on either node. The snapshots do not
// change, whatever is written and deleted afterwards.
func TestSnapshotChain(t *testing.T) {
	s := newSite(t, 2, 0)
	var volumes []ids.Volume
	for id := range s.devices {
		volumes = append(volumes, id)
	}
	slices.SortFunc(volumes, func(a, b ids.Volume) int { return slices.Compare(a[:], b[:]) })
	first, second := s.devices[volumes[0]], s.devices[volumes[1]]
	const places = 50 // each 1 MiB apart, so that they are in different regions
	stop := make(chan struct{})
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := uint64(1); ; n++ {
			select {
			case <-stop:
				return
			default:
			}
			off := int64(n%places) << 20
			at(t, first, block.Write, off, n)
			at(t, second, block.Write, off, n)
		}
	})
	over := sync.OnceFunc(func() {
		close(stop)
		writer.Wait()
	})
	defer over()
	type kept struct {
		snapshots []catalog.Snapshot
		has       [2][places]uint64
	}
	read := func(x catalog.Snapshot) (has [places]uint64) {
		d, err := s.ctl.OpenSnapshot(x)
		if err != nil {
			t.Fatal(err)
		}
		defer d.Close()
		for i := range has {
			has[i] = at(t, d, block.Read, int64(i)<<20, 0)
		}
		return has
	}
	var all []kept
	for i := range 8 {
		made, err := s.ctl.Snapshot(t.Context(), controller.Snapshot{Volumes: volumes, Template: catalog.TakeSnapshot{
			Group: ids.New(), Name: fmt.Sprint("s", i), By: catalog.ByPerson}})
		if err != nil || len(made) != 2 || made[0].Volume != volumes[0] {
			t.Fatal(made, err)
		}
		k := kept{snapshots: made}
		for v, x := range made {
			k.has[v] = read(x)
		}
		if a, b := slices.Max(k.has[0][:]), slices.Max(k.has[1][:]); a != b && a != b+1 {
			t.Fatalf("snapshot %d has write %d of the first volume and %d of the second", i, a, b)
		}
		if all = append(all, k); i%3 == 2 { // delete the snapshot between two others
			for _, x := range all[i-1].snapshots {
				if err := s.ctl.DropSnapshot(t.Context(), controller.DropSnapshot{Volume: x.Volume,
					Snapshot: x.ID}); err != nil {
					t.Fatal(err)
				}
			}
			all[i-1].snapshots = nil
		}
	}
	over()
	s.ctl.Close(nil)
	for pool, store := range s.stores {
		session, err := store.Open(t.Context(), s.View().Epoch+1) // as the next leader would
		if err != nil {
			t.Fatal(err)
		}
		for i, k := range all {
			for v, x := range k.snapshots {
				if has := readSnapshot(t, session, &x, places); !slices.Equal(has, k.has[v][:]) {
					t.Errorf("snapshot %d of volume %d is another one by now in pool %s:\n%v\n%v", i, v, pool, has,
						k.has[v])
				}
			}
		}
		session.Close()
	}
}

// readSnapshot reads a snapshot from one replica, and returns the number at the beginning of each MiB.
func readSnapshot(t testing.TB, s peer.Session, x *catalog.Snapshot, places int) (has []uint64) {
	for i := range places {
		b, done := make([]byte, 512), make(chan error, 1)
		s.Submit(&peer.Call{Kind: peer.ReadSnapshot, Volume: x.Volume, Off: int64(i) << 20,
			Len:  512,
			Data: b, Point: peer.SnapshotPoint{ID: x.ID}, Done: func(c *peer.Call) { done <- c.Err }})
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		has = append(has, binary.BigEndian.Uint64(b))
	}
	return has
}

// TestLockedVolume: a volume with a locked snapshot cannot be deleted for good, and goes on working after the attempt.
func TestLockedVolume(t *testing.T) {
	s := newSite(t, 1, 0)
	for id, dev := range s.devices {
		if _, err := s.ctl.Snapshot(t.Context(), controller.Snapshot{Volumes: []ids.Volume{id},
			Template: catalog.TakeSnapshot{Group: ids.New(), Name: "s", By: catalog.ByPerson,
				LockedUntil: time.Now().Add(time.Hour)}}); err != nil {
			t.Fatal(err)
		}
		epoch := s.View().Epoch
		if err := s.ctl.DeleteVolume(t.Context(), controller.DeleteVolume{Volume: id}); !errors.Is(err,
			catalog.ErrLocked) {
			t.Fatal(err)
		}
		if at(t, dev, block.Write, 0, 7); s.View().Epoch != epoch {
			t.Error("all volumes were taken over anew for it")
		}
		if err := s.ctl.DeleteVolume(t.Context(), controller.DeleteVolume{Volume: id, Keep: time.Hour}); err != nil {
			t.Error("to the trash:", err)
		}
	}
}
