package guest

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// smallPoolMiB is the size of each pool of a smallCluster.
const smallPoolMiB = 160

// smallCluster has a pool on a whole disk, one in a directory, and a witness.
type smallCluster struct{ *cluster }

func newSmallCluster(t *testing.T) smallCluster {
	newBridge(t)
	sh(t, "truncate -s %[1]dM /run/disk; mkdir /run/pool; mount -t tmpfs -o size=%[1]dM none /run/pool", smallPoolMiB)

	return smallCluster{newClusterWithPools(t, true, "/run/disk", "/run/pool")}
}

// try runs a command of pmsapp, and returns all its output.
func (c smallCluster) try(ctx context.Context, line string) (string, error) {
	args := append(strings.Fields(line), "--config", c.Nodes[0].File)
	output, err := exec.CommandContext(ctx, program.Build(c.t), args...).CombinedOutput()

	return string(output), err
}

// run repeats a command until it succeeds, because the nodes need a moment to notice that a host has gone.
func (c smallCluster) run(line string) (output string) {
	c.t.Helper()

	err := local.Wait(c.t.Context(), line, local.Timeout, func(context.Context) (isDone bool, err error) {
		output, err = c.try(c.t.Context(), line)
		return err == nil, err
	})
	if err != nil {
		c.t.Fatalf("%v: %s", err, output)
	}

	return output
}

// follow runs a command that docs/SNAPSHOTS.md shows. The pairs replace parts of it, as a reader would.
func (c smallCluster) follow(line string, pairs ...string) string {
	c.t.Helper()

	page, err := os.ReadFile("../../docs/SNAPSHOTS.md")
	if err != nil || !strings.Contains(string(page), "pmsapp "+line) {
		c.t.Fatalf("expected that the manual has the command %q, but it does not: %v", line, err)
	}

	return c.run(strings.NewReplacer(pairs...).Replace(line))
}

// expectOfferToDiscard checks that a command is refused for lack of space, and names the way out.
func (c smallCluster) expectOfferToDiscard(line string) {
	c.t.Helper()

	output, err := c.try(c.t.Context(), line)
	if err == nil || !strings.Contains(output, "--discard-current") {
		c.t.Fatalf("expected that %q is refused, and offers --discard-current; got %v: %s", line, err, output)
	}
}

// awaitUse waits until each pool uses between two numbers of MiB.
func (c smallCluster) awaitUse(least, most int64) {
	c.t.Helper()

	var used []int64
	_, err := c.WaitStatus(c.t.Context(), "the use of the pools", 2*local.Timeout, func(status api.Status) bool {
		used = nil
		for _, node := range status.Nodes {
			for _, pool := range node.Pools {
				used = append(used, (pool.Size-pool.Free)>>20)
			}
		}

		return len(used) == 2 && slices.Min(used) >= least && slices.Max(used) <= most
	})
	if err != nil {
		c.t.Fatalf("expected that each pool uses %d to %d MiB, got %v: %v", least, most, used, err)
	}

	c.t.Logf("the pools use %v of %d MiB", used, smallPoolMiB)
}

func (c smallCluster) snapshotsOf(volume string) []api.Snapshot {
	c.t.Helper()

	list, err := c.Client().Snapshots(c.t.Context(), volume, api.Page{})
	if err != nil {
		c.t.Fatal(err)
	}

	return list
}

// awaitRewriteWarning returns the name of the snapshot that the warning unusual-rewrite names.
func (c smallCluster) awaitRewriteWarning() string {
	c.t.Helper()

	var named struct{ Snapshot string }
	_, err := c.WaitStatus(c.t.Context(), "the warning unusual-rewrite", local.Timeout, func(status api.Status) bool {
		return slices.ContainsFunc(status.Alerts, func(a api.Alert) bool {
			return a.Kind == "unusual-rewrite" && json.Unmarshal(*a.Arguments, &named) == nil
		})
	})
	if err != nil {
		c.t.Fatal(err)
	}

	return named.Snapshot
}

// logIn logs in to all targets, and links /dev/vm to the writable disk, or to the read-only one.
func (m *machine) logIn(isReadOnly bool) {
	m.t.Helper()
	flag := map[bool]int{false: 0, true: 1}[isReadOnly]

	m.run(time.Minute, "iscsiadm -m discovery -t sendtargets -p %s -l", virtualAddress)
	m.wait("the disk", time.Minute, fmt.Sprintf(`d=$(grep -lx %d /sys/block/sd*/ro | cut -d/ -f4) &&
ln -sf /dev/$d /dev/vm && test -b /dev/vm && dd if=/dev/vm of=/dev/null bs=4k count=1 iflag=direct`, flag))
}

const logOut = "iscsiadm -m node -u && iscsiadm -m node -o delete"

// TestGuestUndoesRansomware follows "Protect against ransomware" in the manual, with open-iscsi and ext4. The schedule
// locks one snapshot from the beginning of the attack, and makes one in the middle.
func TestGuestUndoesRansomware(t *testing.T) {
	t.Parallel()
	img, isOutside := outside(t)
	if isOutside {
		return
	}

	const dataMiB = 92
	c, m := newSmallCluster(t), newMachine(t, img, 1)
	runSchedule := func() {
		m.run(time.Minute, "fsfreeze -f /mnt")
		c.run("schedule run hourly")
		m.run(time.Minute, "fsfreeze -u /mnt")
	}

	c.run("host add guest1 --iqn iqn.2026-11.example:guest1")
	c.run("volume create vm1 --size 128M --replicas 2 --host guest1")
	m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod && iscsid")
	m.logIn(false)
	m.run(5*time.Minute, `set -e
mkfs.ext4 -q -b 4096 -E lazy_itable_init=0 /dev/vm; mount /dev/vm /mnt; cd /mnt
head -c %dM /dev/urandom | split -b 1M -d - file
md5sum file* >/tmp/sums; sync`, dataMiB)

	// The first time that is due lies hours ahead, so only the test runs the schedule.
	c.run("schedule create hourly --volumes vm1 --every 1d --keep-last 3 --zone UTC --at " +
		time.Now().UTC().Add(12*time.Hour).Format("15:04"))
	c.follow("schedule set hourly --lock-days 7")
	runSchedule()
	good := c.snapshotsOf("vm1")[0].Name

	const encrypt = "dd if=/dev/urandom of=$f bs=1M count=1 conv=notrunc,fsync status=none"
	m.run(time.Minute, "set -e; cd /mnt; for n in 0 1 2; do f=file0$n.locked; %s; rm file0$n; done", encrypt)
	runSchedule()
	m.run(5*time.Minute, "set -e; cd /mnt; for f in file[1-3]?; do %s; mv $f $f.locked; done", encrypt)
	runSchedule()
	suspect := c.awaitRewriteWarning()

	m.run(5*time.Minute, "cd /mnt; for f in file[4-9]?; do %s || exit 0; done; echo the pool has space; false", encrypt)
	m.run(time.Minute, "umount /mnt && "+logOut)
	c.expectOfferToDiscard("snapshot restore vm1 " + good)

	intact := c.findIntactSnapshot(m, suspect)
	if intact != good {
		t.Fatalf("expected that the snapshot %s is the newest intact one, got %q", good, intact)
	}

	t.Log(c.follow("snapshot rollback vm1 monday --discard-current", "monday", good+" --yes"))
	m.logIn(false)
	m.run(5*time.Minute, `set -e
mount /dev/vm /mnt; cd /mnt; md5sum --quiet -c /tmp/sums; test -z "$(ls | grep locked)"`)
	c.awaitUse(dataMiB, dataMiB+smallPoolOverheadMiB)
	c.follow("warning acknowledge unusual-rewrite --volume vm1")

	m.run(time.Minute, "head -c 8M /dev/urandom >/mnt/afterwards && sync /mnt/afterwards")
	runSchedule()
	m.run(time.Minute, "umount /mnt && e2fsck -fn /dev/vm")

	list := c.snapshotsOf("vm1")
	if len(list) != 3 || slices.ContainsFunc(list, func(x api.Snapshot) bool { return x.LockedUntil.IsZero() }) {
		t.Errorf("expected the two locked snapshots and a new locked one, got %+v", list)
	}
}

// smallPoolOverheadMiB is for metadata, preallocated space, and a locked snapshot of a few changes.
const smallPoolOverheadMiB = 32

// findIntactSnapshot checks the files in the snapshots of vm1, from one of them backwards. It returns the first one
// that has them all, or "".
func (c smallCluster) findIntactSnapshot(m *machine, from string) string {
	c.t.Helper()
	list := c.snapshotsOf("vm1")
	last := slices.IndexFunc(list, func(x api.Snapshot) bool { return x.Name == from })

	for _, x := range slices.Backward(list[:last+1]) {
		c.follow("snapshot export vm1 monday --host backup", "monday", x.Name, "backup", "guest1")
		m.logIn(true)
		verdict := m.run(5*time.Minute, `mount -o ro,noload /dev/vm /mnt || exit
(cd /mnt; md5sum --status -c /tmp/sums 2>/dev/null && echo intact); umount /mnt && { %s; } >/dev/null`, logOut)
		c.run("snapshot unexport vm1 " + x.Name)

		if strings.Contains(verdict, "intact") {
			return x.Name
		}
	}

	return ""
}

// shareOverheadMiB is what a whole disk uses beside the files of a share. Each of its 13 small files takes a unit of 1
// MiB, and some of these appear only seconds later. The rest is slop space, and units that are used in part.
const shareOverheadMiB = 22

// TestGuestUndoesDeletionOfAllFiles follows "Roll back a whole share" in the manual, with the kernel's NFS client.
func TestGuestUndoesDeletionOfAllFiles(t *testing.T) {
	t.Parallel()
	img, isOutside := outside(t)
	if isOutside {
		return
	}

	const (
		files   = 360
		dataMiB = files * 300 >> 10
		export  = "share export files --squash none --insecure --client " + network
		mount   = "mount -t nfs " + virtualAddress + ":/files /mnt"
		verify  = "md5sum --quiet -c /tmp/sums"
	)
	c, m := newSmallCluster(t), newMachine(t, img, 1)

	c.run("share create files --size 256M --replicas 2")
	c.run(export)
	m.run(5*time.Minute, `set -e
rpcbind; rpc.statd; %s; mkdir /mnt/projects; cd /mnt/projects
head -c %dK /dev/urandom | split -b 300K -a 3 -d - document
md5sum * >/tmp/sums`, mount, files*300)
	c.run("snapshot create files --name monday --scheduled")
	c.awaitUse(dataMiB, dataMiB+shareOverheadMiB)

	m.run(5*time.Minute, "rm -r /mnt/projects && echo later >/mnt/note")
	c.awaitMovedToSnapshot(dataMiB - 2)
	c.awaitUse(dataMiB, dataMiB+shareOverheadMiB+smallPoolMiB*5/100)
	m.run(5*time.Minute, "cd /mnt/.snapshots/monday/projects && "+verify)
	c.expectOfferToDiscard("snapshot restore files monday --delete")

	m.run(time.Minute, "umount /mnt")
	c.follow("share unexport office", "office", "files --yes")
	t.Log(c.follow("snapshot rollback office monday --discard-current", "office monday", "files monday --yes"))
	c.run(export)

	m.run(5*time.Minute, `set -e
%s; test ! -e /mnt/note; cd /mnt/projects; %s; cp document000 afterwards; sync`, mount, verify)
	c.awaitUse(dataMiB, dataMiB+shareOverheadMiB+smallPoolMiB*3/100)
	m.run(time.Minute, "umount /mnt")
}

// awaitMovedToSnapshot waits until the only snapshot of the share holds some MiB.
func (c smallCluster) awaitMovedToSnapshot(least int64) {
	c.t.Helper()

	err := local.Wait(c.t.Context(), "the deleted data to move", nodeLimit, func(ctx context.Context) (bool, error) {
		x, err := c.Client().Snapshot(ctx, "files", "monday")
		hasMoved := len(x.Places) > 0 && x.Places[0].Frees != nil && *x.Places[0].Frees >= least<<20

		return hasMoved, err
	})
	if err != nil {
		c.t.Fatal(err)
	}
}
