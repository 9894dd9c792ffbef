package guest

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// startEncryptedNode runs a node in a guest, with its pool on dm-crypt, and connects that guest to its LUN /dev/vm1.
// Such a pool has no command for zeroing, and its discarded blocks do not read as zeros.
func startEncryptedNode(t *testing.T, img image, sector, diskMiB, volumeMiB int) (m *machine, disk string) {
	newBridge(t)
	disk = filepath.Join(t.TempDir(), "disk")
	sh(t, "truncate -s %dM %s", diskMiB, disk)

	m = startMachine(t, img, 1, disk)
	sh(t, "cp %s %s/pmsapp", program.Build(t), m.shared)
	m.answers()

	m.run(nodeLimit, `set -e
cp /host/pmsapp /usr/bin; modprobe -a dm-crypt iscsi_tcp sd_mod; iscsid
key=$(head -c 64 /dev/urandom | od -An -vtx1 | tr -d ' \n')
dmsetup create pool --table "0 %d crypt aes-xts-plain64 $key 0 /dev/ubdb 0 2 allow_discards sector_size:%d"
mkdir /etc/pmsapp; printf 'pools = ["/dev/mapper/pool"]\n[address]\ncluster = "%s:7460"\n' >/etc/pmsapp/pmsapp.toml
pmsapp pool format /dev/mapper/pool --wipe --yes; pmsapp init
# As under systemd, the node starts again if its pool was too slow to open.
setsid sh -c 'until pmsapp serve; do sleep 1; done' >/tmp/node.log 2>&1 </dev/null &`, diskMiB*2048, sector,
		m.address)
	m.wait("the volume", nodeLimit, fmt.Sprintf("pmsapp volume create vm1 --size %dM --replicas 1", volumeMiB))

	m.run(nodeLimit, "pmsapp lun export vm1 --everybody --yes && iscsiadm -m discovery -t sendtargets -p %s -l",
		m.address)
	m.findDisk("vm1")

	return m, disk
}

func TestGuestWritesNewDataOnceToEncryptedPool(t *testing.T) {
	t.Parallel()
	img, isOutside := outside(t)
	if isOutside {
		return
	}

	const partMiB = 96
	m, _ := startEncryptedNode(t, img, 512, 1024, 2*partMiB)

	// fill writes one half of the volume, and returns how many MiB the disk has written since the boot.
	fill := func(half int) float64 {
		out := m.run(nodeLimit, `set -e
yes 'the ledger' | dd of=/dev/vm1 bs=1M seek=%d count=%d iflag=fullblock oflag=direct status=none
awk '{ print $7 / 2048 }' /sys/block/ubdb/stat`, half*partMiB, partMiB)

		written, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
		if err != nil {
			t.Fatal(err)
		}

		return written
	}

	before := fill(0) // Meanwhile the new pool zeroes its first units.
	ratio := (fill(1) - before) / partMiB

	t.Logf("the disk writes %.2f bytes for each byte of new data", ratio)
	if ratio < 1 || ratio > 1.2 {
		t.Errorf("got the write amplification %.2f, want 1 to 1.2", ratio)
	}
}

func TestGuestRollsBackInFullEncryptedPool(t *testing.T) {
	t.Parallel()
	img, isOutside := outside(t)
	if isOutside {
		return
	}

	m, disk := startEncryptedNode(t, img, 4096, 64, 40)

	const data = "yes 'the ledger' | head -c 40M"
	m.run(nodeLimit, `set -e
%s | dd of=/dev/vm1 bs=1M iflag=fullblock oflag=direct
pmsapp snapshot create vm1 --name monday
blkdiscard -f -o 32M /dev/vm1
if yes ransom | dd of=/dev/vm1 bs=1M count=32 iflag=fullblock oflag=direct; then echo the pool has space; false; fi
iscsiadm -m node -u`, data)

	m.wait("the rollback", nodeLimit, "pmsapp snapshot restore vm1 monday --discard-current --yes")
	m.run(nodeLimit, "iscsiadm -m node -l")
	m.findDisk("vm1")
	m.run(nodeLimit, `set -e
%[1]s | cmp - /dev/vm1
yes afterwards | dd of=/dev/vm1 bs=1M count=8 iflag=fullblock oflag=direct
pmsapp snapshot read vm1 monday >/tmp/monday; %[1]s | cmp - /tmp/monday`, data)

	if shows(t, disk, "the ledger") {
		t.Error("expected that the disk is encrypted, but it shows the guest's data")
	}
}
