package guest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/setup"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// movingGuests is how many guests move from the thin pools to the cluster. The hosts have them in turn.
const movingGuests = 5

// TestGuestThinPoolsNeedNoCommandForSpace follows "A host with one disk" in the manual, on two hosts whose thin pools
// differ and are overprovisioned. The smaller one has space for all guests only after its own have left.
func TestGuestThinPoolsNeedNoCommandForSpace(t *testing.T) {
	t.Parallel()
	if o := newOffice(t, 2); o != nil {
		s := thinSite{o}
		o.runChapters(s.setUpBesideGuests, func() { s.moveGuests(0, 3) }, s.restartAndRebuild,
			func() { s.moveGuests(3, movingGuests) }, s.snapshotForAMonth, s.fillUpToTheReserve, s.compareGuests)
	}
}

func (s thinSite) setUpBesideGuests() {
	const thinPool = `modprobe dm-thin-pool; vgcreate --physicalextentsize 1M pve /dev/ubdb
lvcreate --size %s --poolmetadatasize 4M --thin pve/data; lvcreate --virtualsize 4G --name local --thin pve/data`

	sh(s.t, "truncate -s 1600M %s %s", s.a.disks[0], s.b.disks[0])
	switchOn(s.all...)
	s.a.do(thinPool, "1400M")
	s.b.do(thinPool+"; lvcreate --virtualsize 1G --name pmsapp-data --thin pve/data", "896M")

	for i := range movingGuests {
		s.all[i%2].do(`lvcreate --virtualsize 256M --name vm%[1]d --thin pve/data
yes guest %[1]d | dd of=/dev/pve/vm%[1]d bs=1M count=64 iflag=fullblock oflag=direct`, i)
	}
	s.b.fillThinPool(568)

	s.a.configure(poolInThinPool)
	s.a.do("systemctl restart pmsapp-setup")
	s.a.until("grep -s 'Claim code' issue.d/pmsapp.issue")

	path := strings.Trim(poolInThinPool, `"`)
	plan := setup.Plan{Pools: []string{path}, Create: map[string]int64{path: 2 << 30},
		Accept: []string{"state", "memory", "clock", "host"}}
	joinedSite(s).callSetup("/v1/setup", plan)
	s.connect(s.a)

	s.b.configure(poolInThinPool)
	s.b.do("pmsapp join %s"+startNode, s.token(false))
	s.awaitServed(2)
	s.awaitPools("the automatic sizes", func(p api.Pool) bool { return p.Bounds.Automatic > 0 })
	s.t.Log(s.a.do("lvs pve; pmsapp pool list"))

	if size := s.poolOf(s.b).Size; size >= movingGuests*64<<20 {
		s.t.Fatalf("expected that the guests do not fit yet, got the size %d", size)
	}
}

func (s thinSite) poolOf(m *nodeMachine) (pool api.Pool) {
	s.awaitStatus("the pool of "+m.name, func(status api.Status) bool {
		for _, n := range status.Nodes {
			if n.Name == m.name && len(n.Pools) > 0 {
				pool = n.Pools[0]
			}
		}

		return pool.State == api.PoolOK && pool.Size > 0
	})

	return pool
}

// moveGuests does what `qm disk move --delete` does.
func (s thinSite) moveGuests(first, end int) {
	for i := first; i < end; i++ {
		m, name := s.all[i%2], fmt.Sprint("vm", i)
		before := s.poolOf(m).Size

		m.do("dd if=/dev/pve/%[1]s of=/host/%[1]s bs=1M count=64 conv=fsync", name)
		s.createLUN(name, "256M")
		sh(s.t, "qemu-img convert -n --target-is-zero -f raw -O raw %s/%s %s", m.shared, name, s.urlOf(name))
		m.do("lvremove --yes pve/%s", name)

		s.awaitPools("the space of "+name, func(p api.Pool) bool { return p.Node != m.name || p.Size > before+24<<20 })
	}
}

func (s thinSite) restartAndRebuild() {
	before := s.poolOf(s.b)

	// A local guest floods the thin pool while the node is stopped, which must not change the size.
	s.b.do(`systemctl stop pmsapp; lvcreate --virtualsize 1G --name flood --thin pve/data
dd if=/dev/zero of=/dev/pve/flood bs=1M count=128 oflag=direct; systemctl start pmsapp`)
	s.awaitServed(2)
	s.awaitPools("the flood", func(p api.Pool) bool { return p.Node != s.b.name || p.Free < before.Free-64<<20 })

	if after := s.poolOf(s.b); after.Size < before.Size*98/100 || after.Bounds.Reserve != before.Bounds.Reserve {
		s.t.Errorf("expected the size and the reserve of %+v, got %+v", before, after)
	}

	s.b.do("lvremove --yes pve/flood")
	s.awaitPools("the end of the flood", func(p api.Pool) bool { return p.Free > before.Free-32<<20 })
	s.a.until("pmsapp volume replica remove vm1 --node " + s.b.name + " --yes")
	s.a.until("pmsapp volume replica add vm1 --node " + s.b.name)
	s.awaitServed(2)
}

func (s thinSite) snapshotForAMonth() {
	const sizeMiB = 16

	s.createLUN("new", "256M") // The pool will be too full for that later.
	s.createLUN("old", fmt.Sprint(sizeMiB, "M"))
	url := s.urlOf("old")

	for hour := range 30 * 24 {
		sh(s.t, "qemu-io -f raw -c 'write -P %d %dM 512K' %s", 1+hour%200, hour%sizeMiB, url)

		// A month within minutes looks like an attack, unless the snapshots expire.
		_, err := s.api.CreateSnapshots(s.t.Context(), api.NewSnapshot{Volumes: []string{"old"},
			Name: fmt.Sprint("hour-", hour), Scheduled: true, Seconds: 40 * 24 * 60 * 60})
		testsite.Must(s.t, err)
	}

	kept := s.countSnapshots()
	s.t.Logf("%d snapshots are left:\n%s", kept, s.a.do("pmsapp pool list; pmsapp status"))
	if kept < 2 || kept > 360 {
		s.t.Errorf("expected that most snapshots have yielded, and not all, got %d", kept)
	}
}

func (s thinSite) fillUpToTheReserve() {
	written, output := s.writeNewData(0, 160)
	if !strings.Contains(output, "No space left on device") || strings.Contains(output, "Input/output error") {
		s.t.Fatalf("expected only errors for lack of space, got: %s", output)
	}

	s.a.until("pmsapp status --all | grep 'it stops at its reserve of'")

	free, reserve := s.b.thinPoolFreeMiB(), float64(s.poolOf(s.b).Bounds.Reserve>>20)
	s.t.Logf("after %d MiB, %.1f MiB are free, and the reserve has %.0f MiB:\n%s", written, free, reserve,
		s.a.do("pmsapp status --all"))
	if free < reserve || free > reserve*1.1 {
		s.t.Errorf("expected that the reserve of %.0f MiB is free, got %.1f MiB", reserve, free)
	}
}

func (s thinSite) compareGuests() {
	s.awaitServed(2)

	for i := range movingGuests {
		name := fmt.Sprint("vm", i)
		sh(s.t, "qemu-img compare -f raw -F raw %s/%s %s", s.all[i%2].shared, name, s.urlOf(name))
	}
}
