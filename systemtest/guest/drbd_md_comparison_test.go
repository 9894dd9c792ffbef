//go:build figures

package guest

import (
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/bench/measure"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var fioRounds = flag.Int("rounds", 6, "how often TestPeers runs each case of fio on each LUN")

// peerSize is the size of the disks of all products, in MiB. fio uses a half, because they keep metadata there, too.
const peerSize = 256

// TestPeers measures with fio in a Linux guest how fast three LUNs are, each with two copies: one of pmsApp, one of
// DRBD with protocol C, and one of an md RAID 1 whose second disk is reached by iSCSI. The last two are in two further
// guests, and are exported by LIO. All writes ask for stable media. CI does not run it; `make bench-guest` does.
func TestPeers(t *testing.T) {
	img, yes := apart(t, func(t *testing.T) image { return imageWith(t, packages+",drbd-utils,mdadm") })
	if yes {
		return
	}
	img.unbound = true // Three guests that are bound to two processors would not get equal shares.
	newBridge(t)
	host := startMachine(t, img, 1)
	first, second := startMachine(t, img, 2, peerDisks(t)...), startMachine(t, img, 3, peerDisks(t)...)
	portal := ourLUN(t, newCluster(t, false))
	for _, m := range []*machine{host, first, second} {
		m.answers()
		m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod; iscsid")
	}
	luns := []struct{ name, device string }{
		{"pmsApp", host.attach(portal, targets.TargetName("bench"))},
		{"DRBD", host.attach(first.address, first.export("drbd", drbd(first, second)))},
		{"md", host.attach(first.address, first.export("md", raid(first, second)))},
	}
	for _, l := range luns { // Afterwards nobody has to allocate blocks.
		host.iops(l.device, "--rw=write --bs=1m --iodepth=4")
	}
	for _, c := range []struct{ name, options string }{
		{"4 KiB random write QD1", "--rw=randwrite --bs=4k --iodepth=1"},
		{"4 KiB random write QD32", "--rw=randwrite --bs=4k --iodepth=32"},
		{"4 KiB random read QD1", "--rw=randread --bs=4k --iodepth=1"},
		{"4 KiB random read QD32", "--rw=randread --bs=4k --iodepth=32"},
		{"256 KiB write QD8", "--rw=write --bs=256k --iodepth=8"},
		{"256 KiB read QD8", "--rw=read --bs=256k --iodepth=8"},
	} {
		rates := make([][]float64, len(luns))
		for round := range *fioRounds {
			for _, i := range measure.Order(round, len(luns)) {
				rates[i] = append(rates[i], host.iops(luns[i].device, c.options+" --time_based --runtime=1"))
			}
		}
		line := fmt.Sprintf("%-24s %s %5.0f/s", c.name, luns[0].name, measure.Median(rates[0]))
		for i, l := range luns[1:] {
			line += fmt.Sprintf("   %v %s (%.0f/s)", measure.Compare(rates[0], rates[i+1]), l.name,
				measure.Median(rates[i+1]))
		}
		t.Log(line)
	}
	first.run(time.Minute, "grep UpToDate/UpToDate /proc/drbd && grep -F '[UU]' /proc/mdstat") // No copy was lost.
	host.noDiskErrors()
}

// peerDisks makes the files of two disks: one for DRBD, and one for md.
func peerDisks(t *testing.T) []string {
	dir := t.TempDir()
	sh(t, "truncate -s %dM %[2]s/drbd %[2]s/md", peerSize, dir)
	return []string{filepath.Join(dir, "drbd"), filepath.Join(dir, "md")}
}

// ourLUN exports a volume with one of its two replicas at the leader, and returns the leader's address.
func ourLUN(t *testing.T, c *cluster) string {
	leader := c.Index(c.AwaitHealthy().Leader)
	on := []string{c.Nodes[leader].Name, c.Nodes[(leader+1)%len(c.Nodes)].Name}
	if _, err := program.CreateVolume(t.Context(), c.Cluster, api.NewVolume{Name: "bench", Size: peerSize << 20,
		Replicas: len(on), Nodes: on}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().Export(t.Context(), api.NewLUN{Volume: "bench", Everybody: true}); err != nil {
		t.Fatal(err)
	}
	c.AwaitHealthy()
	return nodeAddress(leader)
}

// drbd mirrors the first disks of two guests by DRBD, and returns the device in the primary one.
func drbd(primary, secondary *machine) string {
	for _, m := range []*machine{primary, secondary} {
		m.run(time.Minute, `set -e
echo 'global { usage-count no; }
resource bench {
	device /dev/drbd0; disk /dev/ubdb; meta-disk internal;
	net { protocol C; max-buffers 8000; ping-timeout 100; }
	on %s { address %s:7789; }
	on %s { address %s:7789; }
}' >/etc/drbd.conf
modprobe drbd
drbdadm create-md --force bench
drbdadm up bench`, primary.name, primary.address, secondary.name, secondary.address)
	}
	primary.wait("DRBD to connect", time.Minute, "drbdadm cstate bench | grep -x Connected")
	primary.run(time.Minute, "drbdadm new-current-uuid --clear-bitmap bench/0") // Both disks have only zeros.
	primary.wait("DRBD to be primary", time.Minute, "drbdadm primary bench")
	return "/dev/drbd0"
}

// raid mirrors the second disks of two guests by md, and returns the device in the first one. That reads its own disk.
func raid(first, second *machine) string {
	leg := first.attach(second.address, second.export("leg", "/dev/ubdc"))
	first.run(time.Minute, `modprobe raid1 && mdadm --create /dev/md0 --run --level=1 --raid-devices=2 --metadata=1.2 \
	--assume-clean --bitmap=internal /dev/ubdc --write-mostly %s`, leg)
	return "/dev/md0"
}

// export has LIO export a device to all initiators, and returns the name of the target.
func (m *machine) export(name, device string) string {
	target := "iqn.2026-11.example:" + name
	m.run(time.Minute, `set -e
modprobe -a target_core_iblock iscsi_target_mod
mountpoint -q /sys/kernel/config || mount -t configfs none /sys/kernel/config
store=/sys/kernel/config/target/core/iblock_0/%s group=/sys/kernel/config/target/iscsi/%s/tpgt_1
mkdir -p $store $group/lun/lun_0 $group/np/%s:3260
echo udev_path=%s >$store/control
echo 1 >$store/enable
ln -s $store $group/lun/lun_0/store
for off in authentication demo_mode_write_protect; do echo 0 >$group/attrib/$off; done
echo 1 >$group/attrib/generate_node_acls
echo 1 >$group/enable`, name, target, m.address, device)
	return target
}

// attach logs in to a target with one LUN, and returns the device.
func (m *machine) attach(address, target string) string {
	m.run(time.Minute, "iscsiadm -m node -o new -T %s -p %s:3260 && iscsiadm -m node -T %[1]s -l", target, address)
	return m.diskOf(target)
}

// iops runs fio on a device, and returns the number of commands per second.
func (m *machine) iops(device, options string) float64 {
	out := m.run(5*time.Minute, `fio --name=bench --filename=%s --size=%dm --ioengine=libaio --direct=1 --sync=1 \
	--randrepeat=0 --norandommap --clocksource=cpu --output-format=json --output=/tmp/fio %s >/dev/null &&
sed -n '/^{/,$p' /tmp/fio`, device, peerSize/2, options)
	var result struct {
		Jobs []struct{ Read, Write struct{ IOPS float64 } }
	}
	if err := json.Unmarshal([]byte(out), &result); err != nil || len(result.Jobs) != 1 {
		m.t.Fatalf("the output of fio: %v: %s", err, out)
	}
	return result.Jobs[0].Read.IOPS + result.Jobs[0].Write.IOPS
}
