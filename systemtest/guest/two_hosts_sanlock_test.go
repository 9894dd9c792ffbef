package guest

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
)

// sharedVolume is the LUN that both hosts use, as under shared LVM. It begins with the leases. The 64 MiB that begin at
// n times 64 MiB have the file system of the host with the number n, which counts from 1.
const sharedVolume = "shared"

// leaseSize is what sanlock needs for a lockspace or a lease. The lockspace comes first, and then a lease of each host.
const leaseSize = 1 << 20

// A lockspace is a set of sanlock's leases.
type lockspace struct{ name, path string }

var lockspaces = []lockspace{{"lun", "/dev/shared"}, {"share", "/mnt/s/leases"}}

func (l lockspace) forHost(n int) string { return fmt.Sprintf("%s:%d:%s:0", l.name, n, l.path) }

func (l lockspace) leaseOf(n int) string {
	return fmt.Sprintf("%s:host%d:%s:%d", l.name, n, l.path, n*leaseSize)
}

// connectToSharedStorage mounts the share, makes the LUNs /dev/shared and /dev/own, and starts sanlock. That has its
// default timers, and no watchdog.
func (m *machine) connectToSharedStorage() {
	m.t.Helper()
	m.mount()
	m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod dm-mod; iscsid; iscsiadm -m discovery -t sendtargets -p %s",
		virtualAddress)

	for kind, volume := range map[storageKind]string{sharedLUN: sharedVolume, ownLUN: m.name} {
		m.run(time.Minute, "iscsiadm -m node -T %s -l", targets.TargetName(volume))
		m.run(time.Minute, "ln -s %s /dev/%s", m.diskOf(targets.TargetName(volume)), kind)
	}

	m.run(time.Minute, "sanlock daemon -w 0 -U root -G root -e %s >/dev/null 2>&1", m.name)
	m.wait("sanlock to answer", time.Minute, "sanlock client status")
}

// formatLeases writes the lockspaces, and a lease for each host.
func (m *machine) formatLeases(hosts int) {
	m.t.Helper()
	m.run(time.Minute, "truncate -s %d /mnt/s/leases", (1+hosts)*leaseSize)

	for _, l := range lockspaces {
		m.run(time.Minute, "sanlock client init -s %s", l.forHost(0))

		for i := range hosts {
			m.run(time.Minute, "sanlock client init -r %s", l.leaseOf(i+1))
		}
	}
}

// joinLockspaces returns at once. Joining takes sanlock 20 s.
func (m *machine) joinLockspaces(n int) {
	m.t.Helper()

	for _, l := range lockspaces {
		m.run(time.Minute, "sanlock client add_lockspace -s %s >/dev/null 2>&1 &", l.forHost(n))
	}
}

// mountLUNs makes file systems on the host's part of the shared LUN and on its own LUN, and mounts them.
func (m *machine) mountLUNs(n int) {
	m.t.Helper()
	const partSectors = 64 << 20 / 512

	m.run(time.Minute, `set -e
dmsetup create part --table "0 %d linear /dev/shared %d"
mkdir /mnt/shared /mnt/own
mkfs.ext4 -q -b 4096 /dev/mapper/part && mount /dev/mapper/part /mnt/shared
mkfs.ext4 -q -b 4096 /dev/own 64M && mount /dev/own /mnt/own`, partSectors, n*partSectors)
}

// acquireLeases starts a process for each of the host's leases. sanlock kills it if the lease is lost.
func (m *machine) acquireLeases(n int) {
	m.t.Helper()

	for _, l := range lockspaces {
		m.wait("sanlock to join "+l.name, 2*time.Minute, "sleep 0.5; sanlock client inq_lockspace -s "+l.forHost(n))
		m.run(time.Minute, "sanlock client command -r %s -c /bin/sleep infinity >/dev/null 2>&1 &", l.leaseOf(n))
		m.wait("the lease in "+l.name, time.Minute, "sanlock client status | grep -q '^r "+l.leaseOf(n)+":[1-9]'")
	}
}

// expectLeases ends the test unless the host has a lease in each lockspace.
func (m *machine) expectLeases() {
	m.t.Helper()
	status := m.run(time.Minute, "sanlock client status")

	for _, l := range lockspaces {
		if !strings.Contains(status, "\nr "+l.name+":") {
			m.t.Fatalf("expected %s to keep its lease in the lockspace %s, but sanlock says:\n%s%s", m.name, l.name,
				status, m.run(time.Minute, "tail -n 30 /var/log/sanlock.log"))
		}
	}
}

// failedRenewals returns how often sanlock could not renew a lockspace within its 10 s.
func (m *machine) failedRenewals() string {
	m.t.Helper()

	return strings.TrimSpace(m.run(time.Minute, "grep -c 'renewal error' /var/log/sanlock.log || true"))
}
