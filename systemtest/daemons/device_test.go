package daemons

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	buffers "github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// ownFilesOfPool bounds what a pool without replicas stores: a few files and their copies, which take 1 MiB each.
const ownFilesOfPool = 8 << 20

// onDevices starts a cluster whose pools are block devices.
func onDevices(t *testing.T, sizes ...int64) (*testsite.Site, []*loop.Device) {
	t.Helper()
	dir := t.TempDir()
	var devices []*loop.Device
	for i, size := range sizes {
		devices = append(devices, device(t, dir, dir, i, size))
	}
	c := testsite.New(t, testsite.Options{Nodes: len(sizes), Dir: filepath.Join(dir, "cluster"),
		Pool: func(i int) string { return devices[i].Path }})
	return c, devices
}

func device(t *testing.T, dir, images string, i int, size int64) *loop.Device {
	t.Helper()
	name := fmt.Sprintf("disk%d", i+1)
	return loop.New(t, filepath.Join(dir, name), filepath.Join(images, name+".image"), size)
}

// poolOf returns what status says about the node's only pool.
func poolOf(s api.Status, node string) api.Pool {
	for _, n := range s.Nodes {
		if n.Name == node && len(n.Pools) == 1 {
			return n.Pools[0]
		}
	}
	return api.Pool{}
}

// TestDevicePool tests volumes in pools on block devices like those in directories: writes and UNMAP, also when the
// pool is full, over-subscription, a scrub with repairs, growth, the trash, and moving a replica away.
func TestDevicePool(t *testing.T) {
	t.Parallel()
	c, devices := onDevices(t, 224<<20, 96<<20, 224<<20)
	cl, ctx := c.Client(), t.Context()
	if _, err := cl.CreateVolume(ctx, api.NewVolume{Name: "v", Size: 256 << 20, Replicas: 2,
		Nodes: []string{"node1", "node2"}}); !errors.Is(err, api.ErrConflict) ||
		!strings.Contains(err.Error(), "volumes.over_subscription") {
		t.Fatalf("more than twice of a device is promised: %v", err)
	}
	d := export(c, api.NewVolume{Size: 160 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}})
	settled(c)
	fillDevice(t, c, d, devices)
	repairsOnDevice(t, c, d, devices[1])

	if _, err := cl.ResizeVolume(ctx, "v", api.NewSize{Size: 170 << 20}); err != nil {
		t.Fatal(err)
	}
	d.Close()
	d = login(c, "v")
	if size := d.Geometry().Size; size != 170<<20 {
		t.Fatalf("it was made larger, and has %d bytes", size)
	}
	if err := d.WriteAt(ctx, pattern(4096, 9), 170<<20-4096); err != nil {
		t.Fatal(err)
	}
	d.Close()
	if err := cl.Unexport(ctx, "v"); err != nil {
		t.Fatal(err)
	}
	if err := cl.DeleteVolume(ctx, "v", false); err != nil {
		t.Fatal(err)
	}
	if _, err := cl.RestoreVolume(ctx, "v", api.Restore{}); err != nil {
		t.Fatal(err)
	}
	if err := cl.Drain(ctx, "node2", api.Drain{Pool: devices[1].Path}); err != nil {
		t.Fatal(err)
	}
	expect(c, "node2's device to be empty", func(s api.Status) bool {
		v := s.Volumes[0]
		p := poolOf(s, "node2")
		return v.Served && len(v.Replicas) == 2 && synced(s) == 2 &&
			!slices.ContainsFunc(v.Replicas, func(r api.Replica) bool { return r.Node == "node2" }) &&
			p.State == "ok" && p.Size-p.Free <= ownFilesOfPool
	})
	if _, err := cl.Export(ctx, api.NewLUN{Volume: "v", Everybody: true}); err != nil {
		t.Fatal(err)
	}
	d = login(c, "v")
	check(t, d, 170<<20-4096, 4096, 9)
	check(t, d, 20<<20, 1<<20, 21)
	check(t, d, 0, 1<<20, 0)
	d.Close()
	if err := cl.Unexport(ctx, "v"); err != nil {
		t.Fatal(err)
	}
	if err := cl.DeleteVolume(ctx, "v", true); err != nil {
		t.Fatal(err)
	}
	if err := local.Wait(ctx, "the devices to be empty", local.Timeout, func(ctx context.Context) (bool, error) {
		s, err := cl.Status(ctx, false)
		for _, n := range []string{"node1", "node3"} {
			if p := poolOf(s, n); p.Size == 0 || p.Free < p.Size*95/100 {
				return false, err
			}
		}
		return devices[0].Used() < 48<<20, err // the used space was discarded, except for a reserve
	}); err != nil {
		t.Fatalf("%v: %d MiB of the image are in use", err, devices[0].Used()>>20)
	}
}

// fillDevice writes until a pool is full, and then frees space again. The last successful writes must be there, and
// UNMAP must return space to the file behind the device.
func fillDevice(t *testing.T, c *testsite.Site, d *initiator.Disk, devices []*loop.Device) {
	t.Helper()
	const chunk = 1 << 20
	full := int64(-1)
	for off := int64(0); off < 160<<20 && full < 0; off += chunk {
		err := d.WriteAt(t.Context(), pattern(chunk, byte(off/chunk+1)), off)
		var refused *initiator.StatusError
		switch {
		case err == nil:
		case errors.As(err, &refused) && refused.Sense.Key == 7 && refused.Sense.ASC == 0x27 && refused.Sense.ASCQ == 7:
			full = off
		default:
			t.Fatalf("writing at %d: %v", off, err)
		}
	}
	if full < 64<<20 {
		t.Fatalf("full at %d", full)
	}
	if st, err := c.Client().Status(t.Context(), false); err != nil || synced(st) != 2 {
		t.Fatalf("a full device removed a member: %+v, %v", st.Volumes, err)
	}
	for off := int64(0); off < full; off += chunk {
		check(t, d, off, chunk, byte(off/chunk+1))
	}
	c.Await("an event that says that the pool fills up", func(ctx context.Context) (bool, error) {
		events, err := c.Client().Events(ctx, 0, 100)
		return slices.ContainsFunc(events, func(e api.Event) bool {
			return e.Kind == "pool-filling" && e.Node == "node2"
		}), err
	})
	before := devices[1].Used()
	if err := d.Zero(t.Context(), 0, 20<<20); err != nil {
		t.Fatal(err)
	}
	if err := local.Wait(t.Context(), "the space to be given back", local.Timeout,
		func(context.Context) (bool, error) {
			return devices[1].Used() < before-10<<20, nil // a part of the space is kept ready for the next writes
		}); err != nil {
		t.Errorf("%v: the image took %d MiB and takes %d", err, before>>20, devices[1].Used()>>20)
	}
	if err := d.WriteAt(t.Context(), pattern(chunk, 0xee), full); err != nil {
		t.Fatal("writing after space was freed:", err)
	}
	check(t, d, 0, 20<<20, 0)
	check(t, d, full, chunk, 0xee)
	if err := d.Zero(t.Context(), full, chunk); err != nil {
		t.Fatal(err)
	}
	settled(c)
}

// repairsOnDevice flips a bit of a block on the device, and has a scrub repair it.
func repairsOnDevice(t *testing.T, c *testsite.Site, d *initiator.Disk, dev *loop.Device) {
	t.Helper()
	mark := bytes.Repeat([]byte("a block that is only once on this device, for the scrub test....")[:64], 64)
	if err := d.WriteAt(t.Context(), mark, 30<<20); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(dev.Path, os.O_RDWR|unix.O_DIRECT, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	info, err := os.Stat(dev.Image)
	if err != nil {
		t.Fatal(err)
	}
	b, at := buffers.Get(1<<20), int64(-1)
	defer buffers.Put(b)
	for off := int64(0); off < info.Size() && at < 0; off += int64(len(b)) {
		if _, err := f.ReadAt(b, off); err != nil {
			t.Fatal(err)
		}
		if i := bytes.Index(b, mark); i >= 0 {
			at = off + int64(i)
		}
	}
	if at < 0 || at%4096 != 0 {
		t.Fatalf("the block was found at %d", at)
	}
	one := buffers.Get(4096)
	defer buffers.Put(one)
	copy(one, mark)
	one[1234] ^= 4
	if _, err := f.WriteAt(one, at); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().Scrub(t.Context(), "v", api.NewScrub{Rate: 10000}); err != nil {
		t.Fatal(err)
	}
	expect(c, "the scrub to mend the block", func(s api.Status) bool {
		x := s.Volumes[0].Scrub
		return x != nil && x.Last != nil && x.Last.Mended == 4096 && x.Last.Unreadable == 0 && x.Last.Differing == 0
	})
	if _, err := f.ReadAt(one, at); err != nil || !bytes.Equal(one, mark) {
		t.Fatalf("the block is still damaged: %v", err)
	}
}

// shutDown makes a file system fail every operation from now on (EXT4_IOC_SHUTDOWN, without writing its log). The loop
// devices over its files fail with it.
func shutDown(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.IoctlSetPointerInt(int(f.Fd()), 0x8004587d, 2); err != nil {
		t.Skipf("this machine's ext4 cannot be shut down: %v", err)
	}
}

// mountAgain brings a file system back after shutDown. The mount namespace of another test may still hold the dead one,
// and `mount -o loop` would reuse that. So it takes a new loop device, which disappears with the last unmount.
func mountAgain(t *testing.T, dir string) {
	t.Helper()

	const script = `set -e
umount "$1"
device=$(losetup --find --show "$1.image")
trap 'losetup --detach "$device"' EXIT
mount "$device" "$1"`

	if out, err := exec.Command("sh", "-c", script, "sh", dir).CombinedOutput(); err != nil {
		t.Fatalf("expected %s to be mounted again, got %v: %s", dir, err, out)
	}
}

// TestDeviceVanishes: the device of a pool fails for good, first on a follower, then on the leader, and its node goes
// on. Hosts see no error, and status says what happened to the pool. A node starts without a missing device, and uses
// it again when it is back.
func TestDeviceVanishes(t *testing.T) {
	t.Parallel()
	for _, who := range []string{"a follower", "the leader"} {
		t.Run(who, func(t *testing.T) { vanishes(t, who == "the leader") })
	}
}

func vanishes(t *testing.T, leads bool) {
	dir := t.TempDir()
	host := mount(t, dir, "host", "256M")
	devices := []*loop.Device{device(t, dir, dir, 0, 128<<20), device(t, dir, dir, 1, 128<<20),
		device(t, dir, host, 2, 128<<20)}
	c := testsite.New(t, testsite.Options{Nodes: 3, Dir: filepath.Join(dir, "cluster"),
		Pool: func(i int) string { return devices[i].Path }})
	d := export(c, api.NewVolume{Size: 64 << 20, Replicas: 3})
	to := "node1"
	if leads {
		to = "node3"
	}
	if st := settled(c); st.Leader != to {
		if err := c.Client().Transfer(t.Context(), to); err != nil {
			t.Fatal(err)
		}
		expect(c, to+" to lead", func(s api.Status) bool { return s.Leader == to && s.Volumes[0].Served })
	}
	var stop = make(chan struct{})
	ended := make(chan error, 1)
	writes := 0
	go func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				writes = i
				ended <- nil
				return
			default:
			}
			ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
			err := d.WriteAt(ctx, pattern(4096, byte(i)), int64(i%16000)*4096)
			if err == nil && i > 0 {
				b := make([]byte, 4096)
				if err = d.ReadAt(ctx, b, int64((i-1)%16000)*4096); err == nil && b[0] != byte(i-1) {
					err = errors.New("it reads as something else")
				}
			}
			cancel()
			if err != nil {
				ended <- err
				return
			}
		}
	}()
	pauseFor(t, time.Second)
	shutDown(t, host)
	expect(c, "node3's replica to be out of sync, and its pool to say why", func(s api.Status) bool {
		return s.Leader != "" && s.Volumes[0].Served && synced(s) == 2 && strings.Contains(poolOf(s, "node3").State,
			"input/output error")
	})
	pauseFor(t, 2*time.Second)
	node3 := c.Index("node3")
	if err := c.Kill(node3); err != nil { // the device cannot be detached while a process has it open
		t.Fatal(err)
	}
	devices[2].Detach()
	c.Must(c.Start(node3))
	expect(c, "node3 to be there without its pool", func(s api.Status) bool {
		p := poolOf(s, "node3")
		return s.Leader != "" && s.Volumes[0].Served && p.State != "" && p.State != "ok" && p.Size < 0
	})
	mountAgain(t, host)
	devices[2].Attach()
	settled(c)
	close(stop)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	t.Logf("%d writes", writes)
	if _, err := c.Client().Scrub(t.Context(), "v", api.NewScrub{Rate: 10000}); err != nil {
		t.Fatal(err)
	}
	expect(c, "the scrub to find nothing", func(s api.Status) bool {
		x := s.Volumes[0].Scrub
		return x != nil && x.Last != nil && x.Last.Mended+x.Last.Unreadable+x.Last.Differing == 0
	})
}

func pauseFor(t *testing.T, d time.Duration) {
	t.Helper()
	if err := pause(t.Context(), d); err != nil {
		t.Fatal(err)
	}
}
