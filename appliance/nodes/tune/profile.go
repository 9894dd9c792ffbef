package tune

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// Profile describes a kind of hosts: the timeouts that suit them, and the hosts' own timers.
type Profile struct {
	Name  string
	About string
	// Timeouts has the values that the profile sets (config.Tunable; see Sets). The other fields are ignored.
	Timeouts config.Timeouts
	// Reconnect is the longest time that such a host needs to log in again, once it has noticed the loss of its
	// connection and a node is answering.
	Reconnect time.Duration
	Initiator hosttimers.Initiator
	// Paths says that such a host has a path to each node's own portal, and does not use the virtual address.
	Paths  bool
	Timers []whatif.Timer
}

// Sets reports whether the profile sets a timeout. A value of 0 means unset, unless 0 is valid for that timeout.
func (p Profile) Sets(t config.Timeout) bool { return t.Allows(Value(p.Timeouts, t)) }

const s = time.Second

// peerTimeouts returns the timeouts between nodes, which are the same for all profiles: they do not depend on the
// hypervisor. A working disk completes a request within a second. So a node counts as dead if it is silent for 3 s,
// despite a probe after the first second (docs/FAILOVER.md, "a follower hangs").
func peerTimeouts() config.PeerTimeouts { return config.Default().Timeouts.Peers }

// linuxDisk is the timer of a Linux guest's SCSI disk (drivers/scsi/sd.h, SD_TIMEOUT). It applies to the disks that
// ESXi emulates, and to SATA disks on any hypervisor. The drivers that guests of other hypervisors usually have wait
// as long as the host does: virtio-blk and Xen's blkfront have no such timer, and virtio-scsi and Hyper-V's storvsc
// restart it.
func linuxDisk() whatif.Timer {
	return whatif.Timer{Name: "a Linux guest's SCSI disk", After: 30 * s,
		Then:  "it resets the disk, and its file system may become read-only",
		Where: "in the guest: echo 180 > /sys/block/sdX/device/timeout, by a udev rule"}
}

// windowsDisk is the I/O timeout of a Windows guest's disk. It applies to any kind of disk.
func windowsDisk() whatif.Timer {
	return whatif.Timer{Name: "a Windows guest's disk", After: 60 * s, Then: "programs get I/O errors",
		Where: `in the guest: HKLM\SYSTEM\CurrentControlSet\Services\Disk\TimeOutValue`}
}

// Profiles returns all profiles.
func Profiles() []Profile {
	return []Profile{esxi(), proxmox(), xcpng(), hyperV(), linuxMultipath(), lan()}
}

// ProfileNamed returns the profile with a name.
func ProfileNamed(name string) (Profile, bool) {
	for _, p := range Profiles() {
		if p.Name == name {
			return p, true
		}
	}
	return Profile{}, false
}

// esxi is for ESXi's software initiator and its NFS client. The target uses the timeouts of a host with one path: those
// that `esxcli iscsi adapter param get` shows by default (LoginTimeout 5, LogoutTimeout 15, NoopOutInterval 15,
// NoopOutTimeout 10, RecoveryTimeout 10). With shorter ones it would end sessions that the host still considers alive,
// and LUNs would move between targets. hold_timeout is as long as a guest without VMware Tools waits.
//
// VMFS has timers of its own: 8 s for an I/O, and 16 s for its heartbeat, after which another host may break its
// locks. Neither can be changed (Broadcom KB 318897, "Lost access to volume"). Misc.APDTimeout is 140 s. VMware Tools
// set the timer of Linux guests' disks to 180 s.
func esxi() Profile {
	return Profile{Name: "esxi", About: "VMware ESXi, by iSCSI and NFS",
		Initiator: hosttimers.ESXi,
		Timeouts: config.Timeouts{Hold: 30 * s, Peers: peerTimeouts(), Hosts: config.HostTimeouts{
			Login: 5 * s, Logout: 15 * s, NoopInterval: hosttimers.ESXiNoopInterval,
			NoopTimeout: hosttimers.ESXiNoopTimeout, Recovery: hosttimers.ESXiRecovery}},
		Reconnect: 2 * s, // DefaultTime2Wait
		Timers: []whatif.Timer{
			{Name: "VMFS, an I/O", After: 8 * s, Then: "the host aborts it and tries again", Harmless: true},
			{Name: "VMFS, the heartbeat", After: hosttimers.VMFSHeartbeat,
				Then: "the datastore is offline until it answers, and another host may break this one's locks"},
			{Name: "all paths down", After: 140 * s, Then: "the host gives the datastore up, and HA may restart guests",
				Where: "at the host: esxcli system settings advanced set -o /Misc/APDTimeout -i 140"},
			{Name: "a Linux guest's disk, with VMware Tools", After: 180 * s, Then: "its file system may become " +
				"read-only", Where: "in the guest: /sys/block/sdX/device/timeout"},
			linuxDisk(), windowsDisk()}}
}

// openISCSI returns the defaults of Linux' initiator (etc/iscsid.conf of open-iscsi): 15 s for login and logout, a NOP
// after 5 s of silence, and 5 s for its answer. The initiator reconnects at once after a connection has ended. If its
// login is refused, it tries again after 3 s (ISCSI_CONN_ERR_REOPEN_DELAY in its usr/initiator.c).
func openISCSI() config.HostTimeouts {
	return config.HostTimeouts{Login: hosttimers.LinuxLogin, Logout: 15 * s, NoopInterval: hosttimers.LinuxNoop,
		NoopTimeout: hosttimers.LinuxNoop, Recovery: 10 * s}
}

// replacementTimer is how long open-iscsi holds I/O after a session has ended.
func replacementTimer() whatif.Timer {
	return whatif.Timer{Name: "open-iscsi's replacement_timeout", After: 120 * s, Then: "guests get I/O errors",
		Where: fmt.Sprintf("at the host: node.session.timeo.replacement_timeout = %d in /etc/iscsi/iscsid.conf, "+
			"and log in again", hosttimers.LinuxReplacement)}
}

// commandAge is the age after which the host's SCSI layer fails a command instead of retrying it: six times the disk's
// timeout (drivers/scsi/scsi_lib.c). Even the unit attention of a new session fails such an old command.
func commandAge() whatif.Timer {
	return whatif.Timer{Name: "the age of a command at the host's kernel", After: 180 * s,
		Then: "guests get I/O errors",
		Where: fmt.Sprintf("at the host: echo %.0f > /sys/block/sdX/device/timeout, by the udev rule of "+
			"/usr/share/doc/pmsapp/HOSTS.md", hosttimers.LinuxCommand.Seconds())}
}

// linuxHold is the hold_timeout for Linux hosts. It is shorter than the timeout of the host's SCSI layer for a command
// (SD_TIMEOUT, 30 s). So the hold timeout has already expired when the host first aborts a held command. The target
// then closes the session, and the host does not escalate to a LUN reset.
const linuxHold = 25 * s

// proxmox is for Proxmox VE: the kernel's initiator and NFS client, or QEMU's own initiator (the plugin, iscsidirect).
// Its NFS mounts are hard, and wait for ever. QEMU has no I/O timeout, and the target sends it no response that it
// would count as a failed attempt (target/DESIGN.md).
func proxmox() Profile {
	return Profile{Name: "proxmox", About: "Proxmox VE, by iSCSI and NFS",
		Initiator: hosttimers.ManagedOpenISCSI,
		Timeouts:  config.Timeouts{Hold: linuxHold, Peers: peerTimeouts(), Hosts: openISCSI()},
		Reconnect: 3 * s,
		Timers:    []whatif.Timer{replacementTimer(), commandAge(), windowsDisk()}}
}

// xcpng is for XCP-ng and XenServer. Their NFS mounts are soft: a call is given up after 40 s, or after 100 s in
// releases since the end of 2023, and the guest gets an I/O error (nfs-timeout and nfs-retrans of the SR,
// drivers/nfs.py of xapi-project/sm). Their multipath.conf has `no_path_retry 10` for unknown vendors, which is ten
// checks of 5 s. The HA timeout matters only if the heartbeat SR is on this cluster.
func xcpng() Profile {
	return Profile{Name: "xcp-ng", About: "XCP-ng and XenServer, by iSCSI and NFS",
		Initiator: hosttimers.ManagedOpenISCSI,
		Timeouts:  config.Timeouts{Hold: linuxHold, Peers: peerTimeouts(), Hosts: openISCSI()},
		Reconnect: 3 * s,
		Timers: []whatif.Timer{replacementTimer(), commandAge(), {Name: "the soft NFS mount (100 s in newer releases)",
			After: 40 * s, Then: "guests get I/O errors",
			Where: fmt.Sprintf("at the host: xe sr-param-set uuid=SR other-config:nfs-timeout=%d "+
				"other-config:nfs-retrans=%d, then unplug and plug its PBDs", hosttimers.XCPngNFSTimeout,
				hosttimers.XCPngNFSRetrans)},
			{Name: "multipath's queue (no_path_retry 10)", After: 50 * s, Then: "guests get I/O errors",
				Where: "at the host: the script of pmsapp host script --for xcp-ng, which sets no_path_retry queue"},
			windowsDisk(),
			{Name: "HA, with its heartbeat SR on this cluster", After: 60 * s, Then: "a host may fence itself",
				Where: "at the pool: xe pool-param-set uuid=POOL other-config:default_ha_timeout=SECONDS, and " +
					"enable HA again"}}}
}

// hyperV is for Windows' initiator. It sends no NOPs unless EnableNOPOut is set, so the target's probes have to find
// dead connections early. The initiator tries to reconnect after 5 s (DelayBetweenReconnect). Without MPIO it holds
// I/O for 60 s (MaxRequestHoldTime); with MPIO it gives up a path after 15 s (LinkDownTime). hold_timeout stays below
// the 60 s of the disk class driver (TimeOutValue).
func hyperV() Profile {
	const class = `at the host: HKLM\SYSTEM\CurrentControlSet\Control\Class\{4D36E97B-E325-11CE-BFC1-08002BE10318}\` +
		`NNNN\Parameters, `
	return Profile{Name: "hyper-v", About: "Windows and Hyper-V, by iSCSI",
		Initiator: hosttimers.Windows,
		Timeouts: config.Timeouts{Hold: 45 * s, Peers: peerTimeouts(), Hosts: config.HostTimeouts{
			Login: 15 * s, Logout: 15 * s, NoopInterval: 10 * s, NoopTimeout: 10 * s, Recovery: 15 * s}},
		Reconnect: 5 * s,
		Timers: []whatif.Timer{{Name: "MaxRequestHoldTime", After: 60 * s,
			Then: "the disk is removed, and guests on it stop", Where: class + "MaxRequestHoldTime"},
			{Name: "the host's disk", After: 60 * s,
				Then:  "the command is repeated, and fails after some more",
				Where: `at the host: HKLM\SYSTEM\CurrentControlSet\Services\Disk\TimeOutValue`}, windowsDisk()}}
}

// linuxMultipath is for hosts with dm-multipath and a path to each node. The login timeout is short, because a login
// that waits keeps the host from trying its other paths. dm-multipath checks paths every 5 s. With `no_path_retry 12`
// it queues I/O for 60 s after the last path has failed; without that line I/O fails at once.
//
// oVirt is such a host. Its vdsm sets `no_path_retry 16`, and mounts NFS with soft,timeo=100,retrans=3. sanlock gives a
// lease up 80 s after its last renewal, which may be 20 s old when the pause begins.
func linuxMultipath() Profile {
	h := openISCSI()
	h.Login = 5 * s
	return Profile{Name: "linux-multipath", About: "Linux with dm-multipath, a path to each node",
		Initiator: hosttimers.OpenISCSI,
		Timeouts:  config.Timeouts{Hold: linuxHold, Peers: peerTimeouts(), Hosts: h},
		Reconnect: 5 * s, // polling_interval
		Paths:     true,
		Timers: []whatif.Timer{{Name: "dm-multipath's queue", After: 60 * s, Then: "guests get I/O errors",
			Where: "at the host: no_path_retry queue in /etc/multipath.conf, and multipathd reconfigure"},
			windowsDisk(),
			{Name: "sanlock's lease (oVirt, lvmlockd)", After: 60 * s, Then: "sanlock kills the holders of leases",
				Where: "at all hosts: sanlock's io_timeout; its leases last eight times as long"},
			{Name: "oVirt's soft NFS mount", After: 60 * s, Then: "I/O fails, and guests are paused",
				Where: "in oVirt: the retransmissions and the timeout of the storage domain"},
			{Name: "oVirt's multipath queue (no_path_retry 16)", After: 80 * s,
				Then:  "I/O fails, and guests are paused",
				Where: "at all hosts: no_path_retry in /etc/multipath/conf.d, together with sanlock's io_timeout"}}}
}

// lan is for hosts of any kind on a quiet switched network of their own. A node that is silent for a second or two
// there is gone, and is given up sooner. On a busy machine or a shared network these values would end sessions that
// still work.
func lan() Profile {
	return Profile{Name: "lan", About: "any hosts, on a quiet network of their own: quick",
		Initiator: hosttimers.OpenISCSI,
		Timeouts: config.Timeouts{Hold: linuxHold, Hosts: config.HostTimeouts{Login: 5 * s, Logout: 5 * s,
			NoopInterval: 5 * s, NoopTimeout: 5 * s, Recovery: 5 * s},
			Peers: config.PeerTimeouts{Login: s, Logout: 2 * s, NoopInterval: s / 2, NoopTimeout: s,
				Recovery: 3 * s / 2}},
		Reconnect: 3 * s, Timers: []whatif.Timer{linuxDisk(), windowsDisk()}}
}
