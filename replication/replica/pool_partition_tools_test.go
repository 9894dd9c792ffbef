package replica

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/poolfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
	"github.com/pmsapp/pmsapp/replication/replica/vfs/vfstest"
)

// hostDisk is a pool on a device, on which a test runs the real tools of a host.
type hostDisk struct {
	t           *testing.T
	path, state string
	store       *Store
	upgraded    atomic.Bool
}

// hostDisks runs a test with a new pool in a file, and on disks with both sizes of sectors. The pool has one file.
func hostDisks(t *testing.T, size int64, do func(*hostDisk)) {
	if _, err := exec.LookPath("sgdisk"); err != nil || testing.Short() {
		t.Skip("this takes some seconds, and needs the Debian packages gdisk, fdisk and parted")
	}
	t.Parallel()
	vfstest.Images(t, size, func(t *testing.T, path string) {
		t.Parallel()
		d := &hostDisk{t: t, path: path, state: t.TempDir()}
		var err error
		d.store, _, err = openOn(t, d.state, path, true)
		noErr(t, err)
		defer func() { d.store.Close() }()
		noErr(t, d.watch().disk.FS.Create("/data", blockSize, true))
		f, err := d.watch().disk.FS.Open("/data", blockSize)
		noErr(t, err)
		b := block.Get(blockSize)
		defer block.Put(b)
		copy(b, "a guest's data")
		noErr(t, errors.Join(f.WriteAt(b, 0), f.Flush()))
		do(d)
	})
}

func (d *hostDisk) watch() *deviceWatch {
	t := d.store.poolList()[0].watch
	t.cfg.MayWrite = func(version int) bool { return d.upgraded.Load() && version <= catalog.Floor }
	return t
}

// try runs a script, in which $D is the device.
func (d *hostDisk) try(script string) (string, error) {
	cmd := exec.Command("sh", "-ec", script)
	cmd.Env = append(os.Environ(), "D="+d.path, "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (d *hostDisk) run(script string, wanted ...string) {
	d.t.Helper()
	out, err := d.try(script)
	for _, want := range append(wanted, "") {
		if err != nil || !strings.Contains(out, want) {
			d.t.Fatalf("%s should say %q: %v: %s", script, want, err, out)
		}
	}
}

// restart runs a script while the pool is closed. Then it opens the pool and checks its file.
func (d *hostDisk) restart(script string) {
	d.t.Helper()
	d.store.Close()
	d.run(script)
	var err error
	if d.store, _, err = openOn(d.t, d.state, d.path, false); err != nil {
		d.t.Fatalf("after %s: %v", script, err)
	}
	if b, err := vfs.ReadBlockAt(d.watch().disk, d.path+"/data"); !bytes.HasPrefix(b, []byte("a guest's data")) {
		d.t.Fatalf("after %s the data are gone: %v", script, err)
	}
}

func (d *hostDisk) expectRepair(after string, want bool) {
	d.t.Helper()
	if err := d.watch().step(); err != nil || d.store.Pools()[0].Repaired.IsZero() == want {
		d.t.Fatalf("after %s: %+v, %v", after, d.store.Pools(), err)
	}
}

func (d *hostDisk) expectTable() {
	d.t.Helper()
	d.run("blkid -p $D; sgdisk -v $D; sfdisk --verify $D; sfdisk --dump $D", `PTTYPE="gpt"`, "No problems found",
		"No errors detected", `name="pmsapp"`, "type=8F3B6D52-7C1E-4A69-B0D4-706D73617070")
}

// survives runs each tool once beside the open pool, and once while it is closed.
func (d *hostDisk) survives(tools ...string) {
	d.t.Helper()
	for _, tool := range append(tools, "echo label: gpt | sfdisk --force --no-reread --no-tell-kernel $D",
		"echo label: dos | sfdisk --force --no-reread --no-tell-kernel $D", "parted -s $D mklabel gpt",
		"parted -s $D mklabel msdos", "dd if=/dev/zero of=$D bs=1M count=1 conv=notrunc,fsync") {
		d.restart(tool)
		d.expectRepair(tool, true)
		d.restart("true")
		d.expectRepair("a restart", false)
		d.run(tool)
		d.expectRepair(tool, true)
	}
}

// TestToolsBeforeUpgrade: a pool in the form of older releases survives the host's tools, and keeps that form.
func TestToolsBeforeUpgrade(t *testing.T) {
	hostDisks(t, 200<<20, func(d *hostDisk) {
		// sgdisk refuses a disk that still has the copy of a table from its last run.
		d.survives("dd if=/dev/zero of=$D bs=1M seek=199 count=1 conv=notrunc; sgdisk $D -U R")
		d.run("head -c 12 $D", "PMSDISK\n\x00\x00\x00\x01")
	})
}

// TestTools: the host's tools see the partition of a pool on a whole disk, also when the disk has grown. The pool
// survives them, and even Proxmox' "Wipe Disk".
func TestTools(t *testing.T) {
	hostDisks(t, 32<<30, func(d *hostDisk) {
		d.upgraded.Store(true)
		d.expectRepair("the upgrade", false)
		if !vfs.IsWholeDisk(d.path) {
			d.run("head -c 12 $D", "PMSDISK\n\x00\x00\x00\x01")
			return
		}
		d.expectTable()
		d.run("! wipefs --all $D", "busy")
		d.run("sgdisk $D -U R; truncate -s +1G $(losetup -nO BACK-FILE $D); losetup --set-capacity $D")
		if d.expectRepair("a new GUID and a growth", false); d.store.Pools()[0].Size < 32<<30 {
			d.t.Fatalf("it has not grown: %+v", d.store.Pools())
		}
		d.expectTable()
		d.survives("sgdisk --zap-all $D", "wipefs --all --force $D")
		d.restart("wipefs --all $D; fallocate --punch-hole --length 201M $D")
		d.expectTable()
	})
}

// TestPartitionOfOthers: a new partition on the disk of a pool stays until an admin agrees to erase it.
func TestPartitionOfOthers(t *testing.T) {
	hostDisks(t, 200<<20, func(d *hostDisk) {
		const partition = `printf 'label: gpt\nname=theirs\n' | sfdisk --force --no-reread --no-tell-kernel $D`
		agree := func(string) error { return nil }
		d.upgraded.Store(true)
		d.expectRepair("the upgrade", false)
		d.run(partition)
		if err := d.watch().step(); d.store.Pools()[0].Foreign != "a partition" {
			d.t.Fatalf("%+v, %v", d.store.Pools(), err)
		}
		d.run("sfdisk --dump $D", "theirs")
		noErr(d.t, EraseForeignData(d.path, agree))
		d.expectRepair("Reclaim", true)

		d.store.Close()
		d.run(partition)
		if _, _, err := openOn(d.t, d.state, d.path, true); !errors.Is(err, poolfs.ErrOverwritten) || !MayBePool(err) ||
			strings.Contains(err.Error(), "--wipe") {
			d.t.Fatal(err)
		}
		d.run("sfdisk --dump $D", "theirs")
		noErr(d.t, EraseForeignData(d.path, agree))
		d.restart("true")

		d.run("dd if=/dev/zero of=$D bs=1M count=16 conv=notrunc,fsync")
		if err := d.watch().step(); !errors.Is(err, errErased) || d.store.Pools()[0].Err == nil {
			d.t.Fatalf("a pool whose files are erased goes on: %+v, %v", d.store.Pools(), err)
		}
	})
}

func TestOpenPoolRewritesItsLogEachDay(t *testing.T) {
	hostDisks(t, 64<<20, func(d *hostDisk) {
		d.restart("true")
		d.run(`grep -abo PMSLOGS $D | cut -d: -f1 | awk '$1 % 1048576 == 0' | while read -r at; do
			printf 'garbled beyond any repair' | dd of=$D bs=1 seek=$at conv=notrunc,fsync
		done`, "25+0 records out")

		d.watch().checkpointed = time.Now().Add(-checkpointEvery)
		noErr(d.t, d.watch().step())
		d.restart("true")
	})
}
