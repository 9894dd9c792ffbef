package datapath

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// until waits until something has come about, for a minute at most.
func until(t testing.TB, what string, isSo func() bool) {
	t.Helper()
	for range 6000 {
		if isSo() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("in a minute it has not come about that", what)
}

// find returns a volume as the catalog has it, or nil.
func (s *site) find(id ids.Volume) *catalog.Volume {
	for _, v := range s.View().Volumes {
		if v.ID == id {
			return &v
		}
	}
	return nil
}

func (s *site) device(id ids.Volume) block.Device {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.devices[id]
}

// snap makes a snapshot of a volume.
func (s *site) snap(t testing.TB, v ids.Volume, name string) catalog.Snapshot {
	t.Helper()
	made, err := s.ctl.Snapshot(t.Context(), controller.Snapshot{Volumes: []ids.Volume{v},
		Template: catalog.TakeSnapshot{
			Group: ids.New(), Name: name, By: catalog.ByPerson}})
	if err != nil {
		t.Fatal(err)
	}
	return made[0]
}

// clone makes a clone of a snapshot, and waits until it is served.
func (s *site) clone(t testing.TB, x catalog.Snapshot, name string) (ids.Volume, block.Device) {
	t.Helper()
	v, err := s.ctl.CloneVolume(t.Context(), controller.CloneVolume{Replicas: 2, Space: s.space, Volume: catalog.Volume{
		ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: name, Size: x.Size, Region: 1 << 20, Logical: 512,
		Source: &catalog.CloneSource{Volume: x.Volume, Snapshot: x.ID, Size: x.Size}}})
	if err != nil {
		t.Fatal(err)
	}
	until(t, "the clone is served", func() bool { return s.device(v.ID) != nil })
	return v.ID, s.device(v.ID)
}

// content has the numbers that a volume is to have, each at the beginning of a place. The places are 1 MiB apart.
type content [40]uint64

// check reads a volume, and compares it with what it is to have.
func (want *content) check(t testing.TB, what string, dev block.Device) {
	t.Helper()
	for i, n := range want {
		if got := at(t, dev, block.Read, int64(i)<<20, 0); got != n {
			t.Errorf("%s has %d at place %d, not %d", what, got, i, n)
		}
	}
}

// set writes a number to each place for which i%every is 0. If n is 0, it unmaps them.
func (want *content) set(t testing.TB, dev block.Device, every int, n uint64) {
	t.Helper()
	for i := 0; i < len(want); i += every {
		if want[i] = n; n != 0 {
			at(t, dev, block.Write, int64(i)<<20, n)
		} else if err := do(dev, &block.Request{Op: block.Zero, Off: int64(i) << 20, Len: 1 << 20}); err != nil {
			t.Error(err)
		}
	}
}

// TestClone: a clone begins as a snapshot, and a clone of it as it was then. Nobody sees the writes of the others. The
// parent and its snapshot are deleted, and the clones stay as they are, on both nodes.
func TestClone(t *testing.T) {
	s := newSite(t, 1, 0)
	parent := s.View().Volumes[0].ID
	var v, c, d content
	v.set(t, s.device(parent), 1, 1)
	gold := s.snap(t, parent, "gold")
	c = v
	v.set(t, s.device(parent), 3, 2)
	first, dev := s.clone(t, gold, "first")
	c.check(t, "the clone", dev)
	c.set(t, dev, 5, 3)
	c.set(t, dev, 7, 0)
	silver := s.snap(t, first, "silver")
	d = c
	c.set(t, dev, 4, 4)
	second, other := s.clone(t, silver, "second")
	d.set(t, other, 6, 5)
	v.check(t, "the parent", s.device(parent))

	if err := s.ctl.DropSnapshot(t.Context(), controller.DropSnapshot{Volume: parent, Snapshot: gold.ID}); err != nil {
		t.Fatal(err)
	}
	if err := s.ctl.DeleteVolume(t.Context(), controller.DeleteVolume{Volume: parent}); err != nil {
		t.Fatal(err)
	}
	if x := s.find(parent); x == nil || x.Hidden == nil {
		t.Fatalf("a volume that a clone reads is %+v", x)
	}
	c.check(t, "the clone", dev)
	d.check(t, "the clone of the clone", other)
	s.ctl.Close(nil)
	for pool, store := range s.stores {
		session, err := store.Open(t.Context(), s.View().Epoch+1) // as the next leader would
		if err != nil {
			t.Fatal(err)
		}
		c.checkReplica(t, "the clone in pool "+pool.String(), session, first)
		d.checkReplica(t, "the clone of the clone in pool "+pool.String(), session, second)
		session.Close()
	}
}

// checkReplica does the same as check for one replica of a volume.
func (want *content) checkReplica(t testing.TB, what string, s peer.Session, v ids.Volume) {
	t.Helper()
	for i, n := range want {
		b, done := make([]byte, 4096), make(chan error, 1)
		s.Submit(&peer.Call{Kind: peer.Read, Volume: v, Off: int64(i) << 20, Len: 4096, Data: b,
			Done: func(c *peer.Call) { done <- c.Err }})
		if err := <-done; err != nil || binary.BigEndian.Uint64(b) != n {
			t.Errorf("%s has %d at place %d, not %d: %v", what, binary.BigEndian.Uint64(b), i, n, err)
		}
	}
}

// TestFlattenClone: a clone whose parent is deleted is flattened while it is written. Then the parent goes, and when
// the clone is deleted, too, nothing is left in any pool.
func TestFlattenClone(t *testing.T) {
	s := newSite(t, 1, 0)
	parent := s.View().Volumes[0].ID
	var c content
	c.set(t, s.device(parent), 1, 1)
	v, dev := s.clone(t, s.snap(t, parent, "gold"), "clone")
	c.set(t, dev, 5, 2)
	if err := s.ctl.DeleteVolume(t.Context(), controller.DeleteVolume{Volume: parent}); err != nil {
		t.Fatal(err)
	}
	if err := s.ctl.FlattenVolume(t.Context(), controller.FlattenVolume{Volume: v}); err != nil {
		t.Fatal(err)
	}
	for n := uint64(3); s.find(v).Source != nil && n < 100_000; n++ {
		c.set(t, dev, 4, n)
	}
	until(t, "the parent of the flattened clone is deleted", func() bool { return s.find(parent) == nil })
	c.check(t, "the flattened clone", dev)
	if err := s.ctl.DeleteVolume(t.Context(), controller.DeleteVolume{Volume: v}); err != nil {
		t.Fatal(err)
	}
	until(t, "no pool has anything", func() bool {
		for _, store := range s.stores {
			if len(store.SpaceUsage()) > 0 {
				return false
			}
		}
		return true
	})
}
