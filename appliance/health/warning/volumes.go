package warning

import (
	"cmp"
	"fmt"
	"net"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about volumes that hosts cannot use as they should.

// WaitCause says why the hosts of a volume have to wait.
type WaitCause string

// These are the causes of VolumeWaits.
const (
	NotServed WaitCause = "not-served"
	HoldsIO   WaitCause = "holds"     // the volume is served, but its I/O waits
	WillWait  WaitCause = "will-wait" // no in-sync replica can be reached, and no host has noticed that yet
)

// Wait has the arguments of the warning VolumeWaits.
type Wait struct {
	Cause  WaitCause `json:"cause"`
	Reason string    `json:"reason"` // for WillWait: the nodes and pools that are out of reach
}

// VolumeWaits warns that the I/O of a volume is blocked, or soon will be. Its subject is a volume.
var VolumeWaits = declare(declaration[Wait]{
	Kind: "volume-waits", Level: Critical, Delay: 1, View: "volumes", Topic: service, Cases: []Case{
		{"A volume is unavailable, or soon will be.", "Bring back the node or pool that the warning names."}},
	Note:     "If it never comes back, see [RECOVERY](RECOVERY.md#both-storage-nodes-were-down).",
	Worse:    "The I/O of hosts pauses.",
	severity: func(a Wait) int { return severityIf(a.Cause != WillWait) },
	brief: func(s Subject, a Wait) Brief {
		return NewBrief(textIf(a.Cause == NotServed, "is unavailable", "cannot read or write"),
			"Check what it waits for.", "pmsapp volume show", s.Name)
	},
	text: func(s Subject, a Wait) string {
		switch a.Cause {
		case NotServed:
			return fmt.Sprintf("%s is unavailable: %s", s, a.Reason)
		case HoldsIO:
			return fmt.Sprintf("the I/O of %s is paused: %s", s, a.Reason)
		}
		return fmt.Sprintf("%s: its I/O will wait: no in-sync replica can be reached (%s)", s, a.Reason)
	},
	effect:   "The guest's I/O waits until its disk is available again. Nothing is lost.",
	resolved: "%s can read and write again",
	causes: func(s Subject, _ Wait, d Dependencies) []ID {
		return append(d.CausesOfWait(s.Name), NoLeader.ID(Cluster()))
	},
	buttons: func(s Subject, a Wait) []Button {
		force := guideButton("Force an older replica…", "force", choices{"volume": s.Name})
		return []Button{force.onlyIf(a.Cause == NotServed), volumeButton()}
	},
	steps: func(Subject, Wait) []Step {
		return []Step{
			step("Start the node, or plug in the disk, that the warning names. I/O then resumes by itself."),
			step("Force an older replica only if that node or disk is lost permanently."),
		}
	},
})

// HostsWithoutPath has the arguments of the warning HostPath.
type HostsWithoutPath struct {
	Hosts   []string `json:"hosts"`
	Server  string   `json:"server"` // the node that serves the volume
	Portal  string   `json:"portal"` // the iSCSI portal of that node
	Leads   bool     `json:"leads,omitempty"`
	Virtual string   `json:"virtual,omitempty"` // the virtual address
	// MountedAt is set for a share. It names the node at whose address the hosts have mounted it.
	MountedAt string `json:"mounted_at,omitempty"`
	// AfterFailover says that the hosts work now, and lack a path only to the next server. That raises no alarm.
	AfterFailover bool `json:"after_failover,omitempty"`
	// Refused says that the volume's SCSI reservation admits the hosts only on paths to other nodes.
	Refused bool `json:"refused,omitempty"`
}

// admitPath is the advice for hosts that are Refused.
const admitPath = "register its key on every path, and take the reservation over if it admits only one path"

// mountAddress says where a client should mount a share.
func (a HostsWithoutPath) mountAddress() string {
	if address, _, err := net.SplitHostPort(a.Virtual); err == nil {
		return "the virtual address " + address
	}

	return "a virtual address (virtual.portal in pmsapp.toml)"
}

// Todo says what an admin must do so that the hosts can reach the volume.
func (a HostsWithoutPath) Todo(volume string) string {
	switch {
	case a.Refused:
		return "a host has to " + admitPath
	case !a.Leads:
		return fmt.Sprintf("a host with multipath has to log in at %s, too; for a host with one path, such as QEMU, "+
			"type pmsapp volume set %s --server leader", a.Portal, volume)
	case a.Virtual != "":
		return fmt.Sprintf("a host with one path has to log in at the virtual address %s, and a host with multipath "+
			"at every node", a.Virtual)
	}
	return "a host with multipath has to log in at every node; a host with one path has to log in at " + a.Portal
}

// HostPath warns that a connected host has no path to a volume. Its subject is a volume.
var HostPath = declare(declaration[HostsWithoutPath]{
	Kind: "host-path", Level: Critical, Delay: 1, View: "volumes", Topic: service, Cases: []Case{
		{"A connected host has no session or mount at its volume's server.", "The warning says where to connect."},
		{"A SCSI reservation admits a host only on its paths to other nodes.", "Register its key on every path."}},
	Worse:    "Another host cannot use the volume.",
	severity: func(a HostsWithoutPath) int { return len(a.Hosts) },
	brief: func(s Subject, a HostsWithoutPath) Brief {
		const summary = "has a host that is connected to the wrong node"
		if a.MountedAt != "" {
			return NewBrief("is mounted at "+a.MountedAt+", which does not lead",
				"Mount it at "+a.mountAddress()+". Until then, let "+a.MountedAt+" lead.", "pmsapp leader transfer",
				a.MountedAt)
		}
		if a.Refused {
			return NewBrief("has a SCSI reservation that refuses a host's path", "Let the host "+admitPath+".")
		}
		if !a.Leads {
			return NewBrief(summary, "Let the leader serve it.", "pmsapp volume set", s.Name, "--server leader")
		}
		return NewBrief(summary, "Let the host log in at "+cmp.Or(a.Virtual, a.Portal)+".")
	},
	text: func(s Subject, a HostsWithoutPath) string {
		if a.MountedAt != "" {
			return fmt.Sprintf("%s cannot use %s at an address of %s, because only the leader %s serves shares: "+
				"mount it at %s", humanize.Names(a.Hosts), s, a.MountedAt, a.Server, a.mountAddress())
		}
		if a.Refused {
			return fmt.Sprintf("the SCSI reservation of %s admits %s only on paths to other nodes than its server: %s",
				s, humanize.Names(a.Hosts), a.Todo(s.Name))
		}
		return fmt.Sprintf("%s %s connected, but cannot use %s without a session with %s, which serves it: %s",
			humanize.Names(a.Hosts), humanize.Plural(a.Hosts, "is", "are"), s, a.Server, a.Todo(s.Name))
	},
	effect:   "Guests on that host cannot use their disks.",
	resolved: "no connected host lacks a path to %s",
	buttons: func(_ Subject, a HostsWithoutPath) []Button {
		return []Button{actionButton("serve-by-leader").onlyIf(!a.Leads && !a.Refused), volumeButton()}
	},
	steps: func(_ Subject, a HostsWithoutPath) []Step {
		if a.MountedAt != "" {
			return []Step{step("Unmount the share on that host, and mount it at " + a.mountAddress() + ".")}
		}
		if a.Refused {
			return []Step{step("Let the host " + admitPath + ". The volume's page shows where it is registered.")}
		}
		return []Step{
			step("A host with multipath has to log in at " + textIf(a.Leads, "every node", a.Portal+", too") + "."),
			step(textIf(a.Leads,
				"A host with one path has to log in at "+cmp.Or(a.Virtual, a.Portal, "a virtual address")+".",
				"For a host with one path, such as QEMU, let the leader serve the volume.")),
		}
	},
})

// ServerCause says why the node that an admin has chosen cannot serve a volume.
type ServerCause string

// These are the causes of VolumeServer.
const (
	ServerRemoved   ServerCause = "removed"
	ServerOnePath   ServerCause = "one-path" // a host reaches the volume at one address only
	ServerNoReplica ServerCause = "no-replica"
)

// Obstacle has the arguments of the warning VolumeServer.
type Obstacle struct {
	Cause  ServerCause    `json:"cause"`
	Chosen string         `json:"chosen"` // the node
	Host   SinglePathHost `json:"host,omitempty"`
}

// Why returns a clause that says why the chosen node cannot serve the volume.
func (a Obstacle) Why() string {
	switch {
	case a.Cause == ServerRemoved:
		return "that node was removed from the cluster"
	case a.Cause == ServerNoReplica:
		return a.Chosen + " has no replica of it"
	}
	return a.Host.Who() + " can use it at one address only"
}

// SinglePathHost is the name of a host that reaches a volume at one address only. The empty name stands for all hosts
// that use the volume's export.
type SinglePathHost string

// Who names the host in a text.
func (h SinglePathHost) Who() string { return cmp.Or(string(h), "the hosts of its export") }

// UseAllNodes returns the advice, with its CLI command, that lets the host use the iSCSI portals of all nodes.
func (h SinglePathHost) UseAllNodes(volume string) string {
	const only = "only if all its hosts have multipath, which QEMU and the guests of the Proxmox plugin never have: "
	if h == "" {
		return only + "pmsapp lun export " + volume + " --change --paths nodes"
	}
	return only + "pmsapp host set " + string(h) + " --paths nodes"
}

// Todo returns the CLI commands with which an admin can either give the volume to the leader, or enable the chosen node
// to serve it.
func (a Obstacle) Todo(volume string) string {
	leader := "pmsapp volume set " + volume + " --server leader"
	switch {
	case a.Cause == ServerRemoved:
		return leader
	case a.Cause == ServerNoReplica:
		return fmt.Sprintf("pmsapp volume replica add %s --node %s, or %s", volume, a.Chosen, leader)
	}
	return leader + "; or, " + a.Host.UseAllNodes(volume)
}

// VolumeServer warns that the node that an admin has chosen cannot serve a volume. Its subject is a volume.
var VolumeServer = declare(declaration[Obstacle]{
	Kind: "volume-server", Level: Info, Delay: 15, View: "volumes", Topic: service, Cases: []Case{
		{"The leader serves a volume, and not the node that you have chosen.", "The warning has the command."}},
	brief: func(s Subject, _ Obstacle) Brief {
		return NewBrief("cannot be served by the node that was chosen", "Leave it with the leader.",
			"pmsapp volume set", s.Name, "--server leader")
	},
	text: func(s Subject, a Obstacle) string {
		return fmt.Sprintf("%s is served by the leader: %s was chosen, but %s; to change that: %s", s, a.Chosen,
			a.Why(), a.Todo(s.Name))
	},
	remedy: func(s Subject, _ Obstacle) *Remedy {
		return &Remedy{Label: "Leave it with the leader", Command: "pmsapp volume set " + s.Name + " --server leader",
			Path: pathOf("volumes", s) + "/server", Body: Body{"server": "leader"},
			Effect: "The leader goes on serving the volume. Hosts notice nothing."}
	},
	effect:   stopsNone + "Their I/O may take a longer way.",
	resolved: "%s is served as was chosen",
	buttons:  func(Subject, Obstacle) []Button { return []Button{remedyButton(), volumeButton()} },
})

// Source has the arguments of the warning CloneSource. If neither Reason nor Offline is set, all disks of the volume
// have failed.
type Source struct {
	ID      string   `json:"id"` // of the deleted volume
	Clones  []string `json:"clones"`
	Reason  string   `json:"reason,omitempty"` // why the volume is not served
	Offline []string `json:"away,omitempty"`   // the dead nodes that have its replicas
}

// CloneSource warns that a deleted volume that clones need is unavailable. Its subject is a deleted volume.
var CloneSource = declare(declaration[Source]{
	Kind: "clone-source", Level: Warn, Delay: 5, View: "volumes", Topic: service, Cases: []Case{
		{"A deleted volume that clones need is unavailable.", "Bring its disks back."}},
	Note: "The clones work, but get no new replicas. If the disks are lost, run `pmsapp volume purge ID " +
		"--flatten`.",
	Worse:    "All disks of the deleted volume have failed.",
	part:     func(a Source) string { return a.ID }, // several deleted volumes can have the same name
	severity: func(a Source) int { return severityIf(a.Reason == "" && len(a.Offline) == 0) },
	brief: func(Subject, Source) Brief {
		return NewBrief("is deleted and out of reach, but clones need it", "Bring its disks back.")
	},
	text: func(s Subject, a Source) string {
		why := "all its disks have failed"
		if a.Reason != "" {
			why = a.Reason
		} else if len(a.Offline) > 0 {
			why = "waits for node " + humanize.Listed(a.Offline, "or")
		}
		return fmt.Sprintf("%s is deleted, but %s cannot get new replicas without it: %s; if its disks never come "+
			"back, run pmsapp volume purge %s --flatten, and the clones copy what can still be read", s,
			humanize.Names(a.Clones), why, a.ID)
	},
	effect:   stopsNone + "The clones get no new replicas.",
	resolved: "no clone waits for the deleted %s any more",
	causes:   func(_ Subject, a Source, _ Dependencies) []ID { return nodesOffline(a.Offline...) },
	affects:  func(_ Subject, a Source) []Subject { return volumesNamed(a.Clones) },
	buttons:  func(Subject, Source) []Button { return []Button{actionButton("purge-source")} },
	steps: func(_ Subject, a Source) []Step {
		return []Step{
			step(textIf(len(a.Offline) > 0, "Start "+strings.Join(a.Offline, " or ")+".",
				"Plug in the disks of the deleted volume.")),
			step("Only if they never come back, let the clones copy what can still be read."),
		}
	},
})

// TargetNameClash has the arguments of the warning TargetName.
type TargetNameClash struct {
	Other string `json:"other"` // the volume that has the target
}

// TargetName warns that two volumes would have the same iSCSI target name. Its subject is a volume.
var TargetName = declare(declaration[TargetNameClash]{
	Kind: "target-name", Level: Warn, Delay: 15, View: "volumes", Topic: service, Cases: []Case{
		{"Two volumes' names differ only in case.", "Rename one: `pmsapp volume rename V NEW`"}},
	Note: "Until then hosts reach only one of them.",
	brief: func(s Subject, _ TargetNameClash) Brief {
		return NewBrief("is hidden from hosts by a volume with almost the same name", "Rename it.",
			"pmsapp volume rename", s.Name, "NEW")
	},
	text: func(s Subject, a TargetNameClash) string {
		return fmt.Sprintf("%s is exported and has no target: hosts cannot tell its name from that of %s; to give "+
			"it one, run pmsapp volume rename %s NEW", s, a.Other, s.Name)
	},
	remedy: func(s Subject, _ TargetNameClash) *Remedy {
		return &Remedy{Label: "Rename", Command: "pmsapp volume rename " + s.Name + " NEW", Body: Body{}, Needs: "name",
			Path: pathOf("volumes", s) + "/rename", Effect: "The volume gets a target with the new name."}
	},
	effect:   "Guests cannot use the hidden volume.",
	resolved: "%s is no longer hidden from hosts",
	buttons:  func(Subject, TargetNameClash) []Button { return []Button{remedyButton(), volumeButton()} },
})
