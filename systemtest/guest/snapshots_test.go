package guest

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestGuestSnapshots: a Linux host writes like a database, and synchronises each record. Snapshots are made meanwhile,
// without freezing the file system, one of them just after the leader has died. Every snapshot can be mounted and has
// all records that were acknowledged before it was requested, in order.
//
// The host also has a share, in which it uses git and the same database. The snapshots are of both at once, and show
// the files of the share in .snapshots.
func TestGuestSnapshots(t *testing.T) {
	t.Parallel()
	img, yes := outside(t)
	if yes {
		return
	}
	newBridge(t)
	c := newCluster(t, true)
	if _, err := program.CreateVolume(t.Context(), c.Cluster, api.NewVolume{Name: "db", Size: 64 << 20, Replicas: 2,
		Export: &api.NewExport{Everybody: true}}); err != nil {
		t.Fatal(err)
	}
	m := newMachine(t, img, 1)
	m.disk("db")
	m.run(time.Minute, "mkfs.ext4 -q /dev/db && mkdir -p /mnt/db /mnt/old && mount /dev/db /mnt/db")
	c.newShare(1 << 30)
	m.mount()
	repo := m.commit()
	db := m.start("records", "records -dir /mnt/db -told /host/told")
	files := m.start("files", "records -dir /mnt/s/db -told /host/told-files")
	answered := func(reported string) uint64 {
		b, err := os.ReadFile(filepath.Join(m.shared, reported))
		if err != nil || len(b) != 8 {
			return 0
		}
		return binary.LittleEndian.Uint64(b)
	}
	type known struct {
		records, files uint64
		commits        int
	}
	least, back := map[string]known{}, func() {}
	const snapshots = 3
	for i := range snapshots {
		if i == snapshots-1 {
			m.run(time.Minute, "ls -lRi /mnt/s/.snapshots/s1 >/tmp/before")
			var began time.Time
			began, back = c.kill(killed)
			waitForProgress(t, []*load{db, files}, began)
		}
		more := answered("told") + 50
		m.wait("50 records more", 5*time.Minute, fmt.Sprintf(`test $(od -An -tu8 /host/told) -ge %d`, more))
		db.alive()
		files.alive()
		repo.more()
		name := fmt.Sprintf("s%d", i+1)
		least[name] = known{answered("told"), answered("told-files"), repo.answered()}
		if _, err := c.Client().CreateSnapshots(t.Context(), api.NewSnapshot{Volumes: []string{"db", "s"},
			Name: name}); err != nil {
			t.Fatal(err)
		}
	}
	back()
	t.Log(db.stop(), files.stop())
	repo.stop()
	m.noDiskErrors()
	for name, n := range least {
		m.pastFiles(name, n.commits, n.files)
		m.copySnapshot(c, "db", name)
		t.Logf("%s, asked for after record %d, has %s", name, n.records, strings.TrimSpace(m.run(time.Minute,
			`set -e
mount -o loop /tmp/old.img /mnt/old
/host/inside recorded -dir /mnt/old -least %d
umount /mnt/old
e2fsck -fn /tmp/old.img >/tmp/fsck 2>&1 || { cat /tmp/fsck; false; }`, n.records)))
	}
	m.pastRules(snapshots)
	m.run(time.Minute, "umount /mnt/db")
	m.keepsFormerDisk(c, "db")
}

// disk logs in to a volume at the virtual address. The guest then has the disk as /dev/NAME.
func (m *machine) disk(volume string) {
	m.t.Helper()
	m.run(time.Minute, `modprobe -a iscsi_tcp sd_mod loop
iscsid
iscsiadm -m discovery -t sendtargets -p %s && iscsiadm -m node -T %s -l`, virtualAddress, targets.TargetName(volume))
	m.findDisk(volume)
}

// findDisk waits for the disk of the guest's only session, and links /dev/NAME to it.
func (m *machine) findDisk(volume string) {
	m.t.Helper()
	m.wait("the disk", time.Minute, fmt.Sprintf(`d=$(ls /sys/class/iscsi_session/session*/device/target*/*/block) &&
ln -sf /dev/$d /dev/%s && test -b /dev/%[1]s`, volume))
}

// copySnapshot gives the guest a writable copy of a snapshot. It must be writable because the file system was not
// unmounted, so its journal has to be replayed.
func (m *machine) copySnapshot(c *cluster, volume, name string) {
	m.t.Helper()
	file, err := os.Create(filepath.Join(m.shared, "old.img"))
	if err != nil {
		m.t.Fatal(err)
	}
	defer file.Close()
	size, err := c.Client().ReadSnapshot(m.t.Context(), volume, name, 0, -1, func(off int64, b []byte) error {
		_, err := file.WriteAt(b, off)
		return err
	})
	if err != nil {
		m.t.Fatal(err)
	}
	if err := file.Truncate(size); err != nil {
		m.t.Fatal(err)
	}
	m.run(time.Minute, "cp --sparse=always /host/old.img /tmp/old.img")
}

// noDiskErrors checks in the kernel's log that no error reached a file system.
func (m *machine) noDiskErrors() {
	m.t.Helper()
	m.run(time.Minute,
		`! dmesg | grep -E 'Buffer I/O error|EXT4-fs (error|warning)|Remounting|Aborting journal|hung_task|blocked for more'`)
}
