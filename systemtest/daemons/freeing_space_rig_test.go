package daemons

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	oneMiB = 1 << 20
	// poolOverhead is what a pool with one volume uses besides its data, including the log of its checksums. On a
	// whole disk each file takes a unit.
	poolOverhead = 12 * oneMiB
)

// smallSite is a cluster with small pools in memory.
type smallSite struct {
	*testsite.Site
}

// newSmallSite starts one node for each size, in MiB. A pool is a directory, or a file that stands for a whole disk.
func newSmallSite(t *testing.T, isDisk bool, sizes ...int64) smallSite {
	newPool := func(node int) string {
		dir := testsite.Tmpfs(t, sizes[node]*oneMiB)
		if !isDisk {
			return dir
		}

		disk := filepath.Join(dir, "disk")
		testsite.Must(t, os.WriteFile(disk, nil, 0o600))
		testsite.Must(t, os.Truncate(disk, (sizes[node]-1)*oneMiB))

		return disk
	}

	return smallSite{testsite.New(t, testsite.Options{Nodes: len(sizes), NFS: true, Pool: newPool})}
}

// onBothKindsOfPool runs a test with one node, for a directory and for a whole disk.
func onBothKindsOfPool(t *testing.T, size int64, test func(*testing.T, smallSite)) {
	for name, isDisk := range map[string]bool{"directory": false, "disk": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newSmallSite(t, isDisk, size))
		})
	}
}

// used returns how many bytes of a node's pool are not free.
func (s smallSite) used(node string) int64 {
	status, err := s.Client().Status(s.Ctx, false)
	s.Must(err)

	for _, n := range status.Nodes {
		if n.Name == node && len(n.Pools) > 0 {
			return n.Pools[0].Size - n.Pools[0].Free
		}
	}

	s.T.Fatalf("got the nodes %+v, want %s with a pool", status.Nodes, node)
	return 0
}

// usedAtLeast waits until a pool uses some bytes, and the figure has come to rest. The status may lag by a moment.
func (s smallSite) usedAtLeast(node string, least int64) (used int64) {
	s.T.Helper()

	var since time.Time
	awaitTrue(s.T, fmt.Sprintf("the pool to use at least %d bytes", least), func() (bool, any) {
		now := s.used(node)
		if now != used {
			used, since = now, time.Now()
		}

		return used >= least && time.Since(since) > 3*time.Second, used
	})

	return used
}

func (s smallSite) awaitUsedBelow(limit int64) {
	s.T.Helper()
	awaitTrue(s.T, fmt.Sprintf("the pool to use less than %d bytes", limit), func() (bool, any) {
		used := s.used("node1")
		return used < limit, used
	})
}

// scheduledSnapshot makes a snapshot that a full pool may delete. It expires, so no unusual rewrite has it held.
func (s smallSite) scheduledSnapshot(name string, volumes ...string) {
	s.T.Helper()
	_, err := s.Client().CreateSnapshots(s.Ctx, api.NewSnapshot{Volumes: volumes, Name: name, Scheduled: true,
		Seconds: 3600})
	s.Must(err)
}

func (s smallSite) expectSnapshots(volume string, want int) {
	s.T.Helper()
	list, err := s.Client().Snapshots(s.Ctx, volume, api.Page{})

	if err != nil || len(list) != want {
		s.T.Fatalf("%s has %d snapshots (%v), want %d", volume, len(list), err, want)
	}
}

// awaitMoved waits until a snapshot holds at least so many bytes.
func (s smallSite) awaitMoved(volume, snapshot string, least int64) {
	s.T.Helper()
	awaitTrue(s.T, "the deleted data to move to the snapshot", func() (bool, any) {
		x, err := s.Client().Snapshot(s.Ctx, volume, snapshot)
		if err != nil || len(x.Places) == 0 || x.Places[0].Frees == nil {
			return false, err
		}

		return *x.Places[0].Frees >= least, *x.Places[0].Frees
	})
}

// disk makes a LUN with a replica on each node, and fills it with ones.
func (s smallSite) disk(name string, size int64) *initiator.Disk {
	s.CreateVolume(api.NewVolume{Name: name, Size: size, Replicas: len(s.Nodes)})
	s.Export(api.NewLUN{Volume: name})

	d := login(s.Site, name)
	s.Must(s.overwrite(d, size, 1))
	return d
}

func (s smallSite) overwrite(d *initiator.Disk, size int64, value byte) (err error) {
	for off := int64(0); off < size && err == nil; off += oneMiB {
		err = d.WriteAt(s.Ctx, pattern(int(min(oneMiB, size-off)), value), off)
	}

	return err
}

func (s smallSite) unmap(d *initiator.Disk, off, n int64) error {
	list := []byte{1: 22, 3: 16, 7: 0}
	list = binary.BigEndian.AppendUint64(list, uint64(off/512))
	list = binary.BigEndian.AppendUint64(list, uint64(n/512)<<32)

	_, err := d.Command(s.Ctx, []byte{0: 0x42, 8: 24, 9: 0}, list, nil)
	return err
}

// smallShare is the share s of a smallSite, mounted.
type smallShare struct {
	*nfsclient.Client
	t    testing.TB
	root nfs3.Handle
}

func (s smallSite) share(size int64) smallShare {
	ctx := s.Ctx
	_, err := s.Client().CreateShare(ctx, api.NewVolume{Name: "s", Size: size, Replicas: 1})
	s.Must(err)
	_, err = s.Client().SetShareRule(ctx, "s",
		api.NewShareRule{Client: "127.0.0.0/8", Squash: "none", Secure: new(false)})
	s.Must(err)

	client, root := remount(s.Site)
	return smallShare{client, s.T, root}
}

// store makes a file of ones, and returns how much of it was written.
func (s smallShare) store(name string, size int64) (written int64, err error) {
	ctx := s.t.Context()
	f, err := s.Create(ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: s.root, Name: name}, How: nfs3.Guarded})

	for err == nil && written < size {
		data := pattern(int(min(oneMiB, size-written)), 1)
		if _, err = s.Write(ctx, f.File, uint64(written), data, nfs3.FileSync); err == nil {
			written += int64(len(data))
		}
	}

	return written, err
}

func (s smallShare) storeAll(count int, size int64) {
	for k := range count {
		_, err := s.store(fmt.Sprint(k), size)
		testsite.Must(s.t, err)
	}
}

func (s smallShare) remove(name string) {
	_, err := s.Remove(s.t.Context(), s.root, name)
	testsite.Must(s.t, err)
}

// removeScattered deletes the files of storeAll so that neighbours go at different times.
func (s smallShare) removeScattered(count int) {
	for first := range 5 {
		for k := first; k < count; k += 5 {
			s.remove(fmt.Sprint(k))
		}
	}
}

// expectInSnapshot reads the first bytes of a file in a snapshot.
func (s smallShare) expectInSnapshot(snapshot, name string, n int) {
	s.t.Helper()
	ctx, at := s.t.Context(), s.root
	for _, part := range []string{".snapshots", snapshot, name} {
		found, err := s.Lookup(ctx, at, part)
		testsite.Must(s.t, err)
		at = found.File
	}

	got, err := s.Read(ctx, at, 0, uint32(n))
	if err != nil || !bytes.Equal(got.Data, pattern(n, 1)) {
		s.t.Fatalf("file %s of the snapshot has other bytes (%v), want those from before its deletion", name, err)
	}
}
