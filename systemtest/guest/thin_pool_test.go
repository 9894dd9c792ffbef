package guest

import (
	"context"
	"math"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// thinSite has hosts with one disk each, which is laid out as by the installer of Proxmox.
type thinSite struct{ *office }

// thinPoolCommands make a thin pool on a device, with the volume for the pool and that of a guest which stays local.
const thinPoolCommands = `modprobe dm-thin-pool no_space_timeout=15; vgcreate --physicalextentsize 1M pve %s
lvcreate --size 1280M --poolmetadatasize 2M --thin pve/data
lvcreate --virtualsize 4G --name local --thin pve/data
lvcreate --virtualsize 128M --name pmsapp-data --thin pve/data`

const poolInThinPool = `"/dev/pve/pmsapp-data"`

// TestGuestMovesIntoThinPoolThatThenFills has small thin volumes without a reserve, which grow by hand.
func TestGuestMovesIntoThinPoolThatThenFills(t *testing.T) {
	t.Parallel()
	o := newOffice(t, 2)
	if o == nil {
		return
	}

	s := thinSite{o}
	s.install()

	// This guest only overwrites, so it must never get an error.
	s.withGuest(func(g *qemuguest.Guest) {
		var work sync.WaitGroup
		defer work.Wait()

		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		g.Work(ctx, &work, 1, time.Second)

		o.runChapters(s.moveGuestsIn, s.takeScheduledSnapshot, s.showRealSpace, s.refuseNewData,
			s.enlargeThinPools, s.fillBetweenTwoReports, s.checkAllData)
	})
}

func (s thinSite) install() {
	sh(s.t, "truncate -s 1600M %s %s", s.a.disks[0], s.b.disks[0])
	switchOn(s.all...)

	for _, m := range s.all {
		m.do(thinPoolCommands, "/dev/ubdb")
		m.do(`lvcreate --virtualsize 64M --name vm --thin pve/data
yes %s | dd of=/dev/pve/vm bs=1M count=64 iflag=fullblock oflag=direct`, m.name)
		m.fillThinPool(400)
	}

	s.formCluster(poolInThinPool, "pmsapp init")
	for _, m := range s.all {
		s.a.until("pmsapp pool set " + m.name + " /dev/pve/pmsapp-data --reserve 0")
	}
}

func (s thinSite) moveGuestsIn() {
	const grow = "lvextend --size +100G pve/pmsapp-data"

	manual, err := os.ReadFile("../../docs/PROXMOX.md")
	if err != nil || !strings.Contains(string(manual), grow) {
		s.t.Fatalf("expected that the manual has the command %q, but it does not: %v", grow, err)
	}

	for i, m := range s.all {
		for _, host := range s.all {
			host.do("%s", strings.Replace(grow, "100G", "448M", 1))
		}
		s.awaitPools("the pools to grow", func(p api.Pool) bool {
			return p.Bounds.ProvisioningSize>>20 > int64(i+1)*448
		})

		m.do("dd if=/dev/pve/vm of=/host/vm bs=1M conv=fsync")
		s.createLUN("of-"+m.name, "64M")
		sh(s.t, "qemu-img convert -n -f raw -O raw %s/vm %s", m.shared, s.urlOf("of-"+m.name))
		m.do("lvremove --yes pve/vm")
	}
}

// takeScheduledSnapshot leaves a snapshot that holds over 5 % of the pools, so that a full pool would delete it.
// It expires, so the rewrite does not have it held.
func (s thinSite) takeScheduledSnapshot() {
	s.createLUN("old", "56M")
	s.createLUN("new", "256M")
	sh(s.t, "qemu-io -f raw -c 'write -P 1 0 56M' %s", s.urlOf("old"))

	s.a.do("pmsapp snapshot create old --scheduled --expire 1d")
	s.await("a scheduled snapshot", func(context.Context) (bool, error) { return s.countSnapshots() > 0, nil })

	sh(s.t, "qemu-io -f raw -c 'write -P 2 0 56M' %s", s.urlOf("old"))
}

func (s thinSite) showRealSpace() {
	const leftMiB = 62
	for _, m := range s.all {
		m.fillThinPool(leftMiB)
	}

	began := time.Now()
	s.awaitPools("the real free space", func(p api.Pool) bool {
		return math.Abs(float64(p.Free)/(leftMiB<<20)-1) < 0.1
	})

	took, freeMiB := time.Since(began), s.a.thinPoolFreeMiB()
	shown := s.a.do("pmsapp pool list; pmsapp status")
	s.t.Logf("with %.1f MiB free in the thin pool, after %v:\n%s", freeMiB, took, shown)

	capacity, err := s.api.Capacity(s.t.Context(), 2)
	testsite.Must(s.t, err)
	if availableMiB := float64(capacity.Free) / (1 << 20); math.Abs(availableMiB/freeMiB-1) > 0.1 {
		s.t.Errorf("%.1f MiB are available, want %.1f MiB within 10 %%", availableMiB, freeMiB)
	}

	s.awaitCause("layer-low")
}

func (s thinSite) refuseNewData() {
	snapshots := s.countSnapshots()

	written, output := s.writeNewData(0, 160)
	if !strings.Contains(output, "No space left on device") || strings.Contains(output, "Input/output error") {
		s.t.Fatalf("expected only errors for lack of space, got: %s", output)
	}

	for _, m := range s.all {
		free := m.thinPoolFreeMiB()
		s.t.Logf("%d MiB were written, and %.1f MiB are left on %s", written, free, m.name)
		if free == 0 {
			s.t.Errorf("the thin pool of %s is full, want a margin left", m.name)
		}

		m.fillThinPool(0)
	}

	s.awaitCause("layer-full")
	sh(s.t, "qemu-io -f raw -c 'write -P 3 0 8M' -c 'read -P 3 0 32M' %s", s.urlOf("new"))

	s.a.until("pmsapp event list --kind pool-full | grep 'thin pool pve/data'")
	if got := s.countSnapshots(); got != snapshots {
		s.t.Errorf("%d snapshots are left, want all %d", got, snapshots)
	}
}

func (s thinSite) enlargeThinPools() {
	command := s.awaitCause("layer-full")
	for _, m := range s.all {
		m.do("%s", command)
	}

	s.awaitPools("the new space", func(p api.Pool) bool { return p.Free > 200<<20 })
	if written, output := s.writeNewData(0, 160); written != 160 {
		s.t.Fatalf("%d MiB were written, want 160: %s", written, output)
	}
	s.awaitServed(2)
}

// fillBetweenTwoReports lets writes reach a thin pool that is full, where they hang and then fail. The other node
// takes them.
func (s thinSite) fillBetweenTwoReports() {
	s.b.do("systemctl stop pmsapp-layers; rm /run/pmsapp-layers/thin-pools")
	command := s.awaitCause("layer-unwatched")
	s.b.fillThinPool(0)

	if written, output := s.writeNewData(160, 208); written != 48 {
		s.t.Fatalf("%d MiB were written, want 48: %s", written, output)
	}

	s.b.until("dmsetup status pve-data-tpool | grep error_if_no_space")
	s.b.do("%s", command)
	s.awaitCause("layer-full")

	shown := s.a.do("pmsapp status --all; pmsapp pool list; pmsapp event list --kind disk-error")
	s.t.Log(shown)
	for _, blame := range []string{"replace", "disk fails", "the disk"} {
		if strings.Contains(shown, blame) {
			s.t.Errorf("the status has %q, want that it blames only the thin pool", blame)
		}
	}

	s.b.do("blkdiscard --force /dev/pve/local")
	s.awaitPools("the trimmed space", func(p api.Pool) bool { return p.State == api.PoolOK && p.Free > 64<<20 })
	s.awaitServed(2)
}

func (s thinSite) checkAllData() {
	for _, m := range s.all {
		sh(s.t, "qemu-img compare -f raw -F raw %s/vm %s", m.shared, s.urlOf("of-"+m.name))
	}

	sh(s.t, "qemu-io -f raw -c 'read -P 3 0 208M' %s", s.urlOf("new"))
}

func TestGuestDirectoryStopsBeforeItsThinPoolIsFull(t *testing.T) {
	t.Parallel()
	if o := newOffice(t, 1); o != nil {
		thinSite{o}.fillDirectory()
	}
}

func (s thinSite) fillDirectory() {
	sh(s.t, "truncate -s 1600M %s", s.a.disks[0])
	switchOn(s.a)

	s.a.do(thinPoolCommands+`
lvextend --size 2G pve/pmsapp-data; mke2fs -t ext4 -E lazy_itable_init=0,lazy_journal_init=0 /dev/pve/pmsapp-data
mount /dev/pve/pmsapp-data /srv; mkdir /srv/pool`, "/dev/ubdb")
	s.a.configure(`"/srv/pool"`)
	s.a.do("pmsapp init" + startNode)
	s.connect(s.a)
	s.a.until("pmsapp volume create new --size 256M --replicas 1")
	s.a.do("pmsapp lun export new --everybody --yes")

	s.a.fillThinPool(62)
	s.awaitPools("the real free space", func(p api.Pool) bool { return p.Free < 62<<20 })

	written, output := s.writeNewData(0, 100)
	if written < 50 || !strings.Contains(output, "No space left") || strings.Contains(output, "Input/output error") {
		s.t.Fatalf("%d MiB were written, want 50 and then only a lack of space: %s", written, output)
	}
	if free := s.a.thinPoolFreeMiB(); free == 0 {
		s.t.Errorf("the thin pool is full after %d MiB, want a margin left", written)
	}

	sh(s.t, "qemu-io -f raw -c 'write -P 4 0 8M' -c 'read -P 4 0 8M' -c 'read -P 3 8M 32M' %s", s.urlOf("new"))
}

func TestGuestWarnsOfArrayAndOfThinMetadata(t *testing.T) {
	t.Parallel()
	o := newOffice(t, 1)
	if o == nil {
		return
	}

	s, m := thinSite{o}, o.a
	sh(t, "truncate -s 2G %s %s", m.disks[0], m.disks[1])
	switchOn(m)

	m.do(`modprobe raid1
mdadm --create /dev/md0 --run --level 1 --raid-devices 2 --assume-clean --bitmap internal /dev/ubdb /dev/ubdc
`+thinPoolCommands, "/dev/md0")

	// Each empty thin volume takes one of the 512 blocks of metadata.
	m.do("for id in $(seq 100 489); do dmsetup message pve-data-tpool 0 create_thin $id; done")
	m.configure(poolInThinPool)
	m.do("pmsapp init" + startNode)
	s.connect(m)

	command := s.awaitCause("layer-low")
	t.Log(m.do("pmsapp status; pmsapp pool list"))
	m.do("%s", command)
	s.awaitSoundLayers()

	m.do("mdadm /dev/md0 --fail /dev/ubdc")
	t.Log(m.do("pmsapp status; %s | grep faulty", s.awaitCause("layer-degraded")))
	m.do("mdadm /dev/md0 --remove /dev/ubdc --add /dev/ubdc")
	s.awaitSoundLayers()
}
