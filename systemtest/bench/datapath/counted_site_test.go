package datapath

import (
	"crypto/sha256"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/shares"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
	"github.com/pmsapp/pmsapp/nfs/share"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// countedSite is a site of one node, whose pool is on a countedDisk. It runs in a synctest bubble.
type countedSite struct {
	*site
	t    *testing.T
	disk *countedDisk
}

// newCountedSite returns a site with a pool at directoryPool or devicePool.
func newCountedSite(t *testing.T, poolPath string) *countedSite {
	s := &countedSite{t: t, disk: newCountedDisk(),
		site: &site{state: catalog.Empty(), devices: map[ids.Volume]block.Device{}, self: ids.NewNode()}}
	s.files = shares.New(shares.Config{Now: time.Now, Log: quiet(), Hold: func() time.Duration { return time.Minute },
		Export:  func(ids.Volume) *nfs.Export { return nil },
		Catalog: func(v ids.Volume, epoch uint64) share.Catalog { return treeOf{s.site, v, epoch} }})

	cluster := ids.NewCluster()
	store, err := replica.OpenStore(replica.Config{Dir: stateDir, Cluster: cluster, Log: quiet(),
		MayWrite: func(int) bool { return true }}.OnDisk(s.disk))
	s.must(err)
	t.Cleanup(store.Close)

	pool, err := store.AddPool(poolPath, true)
	s.must(err)
	s.own, s.space = store, []controller.Space{{Node: s.self, Pool: pool, Free: countedSize}}

	for _, b := range []catalog.Body{
		catalog.Bootstrap{Cluster: cluster, Lineage: ids.NewLineage(), Admin: make([]byte, sha256.Size)},
		catalog.PutNode{Node: catalog.Node{ID: s.self, Name: "n", Version: catalog.Version,
			Pools: []catalog.Pool{{ID: pool, Path: poolPath}}}},
		catalog.FinishUpgrade{To: catalog.Version},
	} {
		_, err := s.Propose(t.Context(), b)
		s.must(err)
	}

	s.ctl, err = controller.New(controller.Default(), controller.Deps{Self: s.self, Catalog: s.site, Dialer: s.site,
		Cluster: s.site, Observer: s.site, Files: s.files, Log: quiet()})
	s.must(err)
	t.Cleanup(s.files.Close)
	t.Cleanup(func() { s.ctl.Close(nil) })

	s.ctl.Lead()
	time.Sleep(10 * time.Second)

	return s
}

func (s *countedSite) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// create makes a volume with the regions of a large one, and waits until it is served.
func (s *countedSite) create(v catalog.Volume) ids.Volume {
	v.ID, v.Lineage, v.Size, v.Region, v.Logical = ids.NewVolume(), ids.NewLineage(), 2<<30, 4<<20, 512

	var err error
	if v.Source == nil {
		_, err = s.ctl.CreateVolume(s.t.Context(), controller.CreateVolume{Volume: v, Replicas: 1, Space: s.space})
	} else {
		_, err = s.ctl.CloneVolume(s.t.Context(), controller.CloneVolume{Volume: v, Replicas: 1, Space: s.space})
	}
	s.must(err)
	time.Sleep(time.Second)

	return v.ID
}

// writer writes to a volume as a guest does that sends no flushes.
type writer func(off int64, data []byte) error

// writerOf returns the writer of a LUN, or of a new file in a share.
func (s *countedSite) writerOf(v ids.Volume) writer {
	if !s.find(v).Share {
		return func(off int64, data []byte) error {
			return block.Do(s.device(v), &block.Request{Op: block.Write, Off: off, Len: int64(len(data)), Data: data})
		}
	}

	files := s.share(s.t, v)
	made, err := files.Create(s.t.Context(), nfs.Caller{Client: netip.MustParseAddr("192.0.2.1"), XID: 1},
		nfs.Name{Dir: files.Root(), Name: "disk"}, nfs.Create{Mode: nfs3.Guarded})
	s.must(err)

	return func(off int64, data []byte) error {
		_, err := files.Write(s.t.Context(), made.Node.Ref, uint64(off), data, nfs3.Unstable)
		return err
	}
}

// flushesOf returns the flushes of some work, and of all that it has started in the background.
func (s *countedSite) flushesOf(work func()) int64 {
	synctest.Wait()
	before := s.disk.flushes.Load()

	work()
	synctest.Wait()

	return s.disk.flushes.Load() - before
}
