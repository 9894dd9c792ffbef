package warning

import (
	"cmp"
	"fmt"
	"net"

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
	Kind: "volume-waits", Level: Critical, Delay: 1, View: "volumes", Topic: service,
	Means: "A volume is unavailable, or soon will be, until the named node or pool is back, or it is " +
		"[forced](RECOVERY.md#both-storage-nodes-were-down).",
	Worse:    "The I/O of hosts pauses.",
	severity: func(a Wait) int { return severityIf(a.Cause != WillWait) },
	describe: func(s Subject, a Wait) description {
		text := fmt.Sprintf("%s: its I/O will wait: no in-sync replica can be reached (%s)", s, a.Reason)
		switch a.Cause {
		case NotServed:
			text = fmt.Sprintf("%s is unavailable: %s", s, a.Reason)
		case HoldsIO:
			text = fmt.Sprintf("the I/O of %s is paused: %s", s, a.Reason)
		}

		return description{
			summary: textIf(a.Cause == NotServed, "is unavailable", "cannot read or write"),
			text:    text,
			steps: []Step{
				briefly("Check what it waits for", "pmsapp volume show "+s.Name),
				detail("Start the node, or plug in the disk, that the warning names. I/O then resumes by itself"),
				detail("Force an older replica only if that node or disk is lost permanently"),
			},
		}
	},
	isByHand: true,
	effect:   "The guest's I/O waits until its disk is available again. Nothing is lost.",
	resolved: "%s can read and write again",
	causes: func(s Subject, _ Wait, d Dependencies) []ID {
		return append(d.CausesOfWait(s.Name), NoLeader.ID(Cluster()))
	},
	buttons: func(s Subject, a Wait) []Button {
		force := guideButton("Force an older replica…", "force", choices{"volume": s.Name})
		return []Button{force.onlyIf(a.Cause == NotServed), volumeButton()}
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

// mountAddress says where a client should mount a share.
func (a HostsWithoutPath) mountAddress() string {
	if address, _, err := net.SplitHostPort(a.Virtual); err == nil {
		return "the virtual address " + address
	}

	return "a virtual address (virtual.portal in pmsapp.toml)"
}

// HostPath warns that a connected host has no path to a volume. Its subject is a volume.
var HostPath = declare(declaration[HostsWithoutPath]{
	Kind: "host-path", Level: Critical, Delay: 1, View: "volumes", Topic: service,
	Means: "A connected host has no session or mount at its volume's server.", Example: None{},
	Or: []Case{{"A SCSI reservation admits a host only on its paths to other nodes.",
		HostsWithoutPath{Hosts: []string{"HOST"}, Refused: true}}},
	Worse:    "Another host cannot use the volume.",
	severity: func(a HostsWithoutPath) int { return len(a.Hosts) },
	describe: describeMissingPath,
	isByHand: true,
	effect:   "Guests on that host cannot use their disks.",
	resolved: "no connected host lacks a path to %s",
	buttons: func(_ Subject, a HostsWithoutPath) []Button {
		return []Button{actionButton("serve-by-leader").onlyIf(!a.Leads && !a.Refused), volumeButton()}
	},
})

func describeMissingPath(s Subject, a HostsWithoutPath) description {
	hosts := humanize.Names(a.Hosts)
	if a.MountedAt != "" {
		return description{
			summary: "is mounted at " + a.MountedAt + ", which does not lead",
			text: fmt.Sprintf("%s cannot use %s at an address of %s, because only the leader %s serves shares",
				hosts, s, a.MountedAt, a.Server),
			steps: []Step{
				advise("Mount it at " + a.mountAddress()),
				advise("Until then, let "+a.MountedAt+" lead", "pmsapp leader transfer "+a.MountedAt),
			},
		}
	}

	if a.Refused {
		return description{
			summary: "has a SCSI reservation that refuses a host's path",
			text: fmt.Sprintf("the SCSI reservation of %s admits %s only on paths to other nodes than its server",
				s, hosts),
			steps: []Step{
				advise("Let the host register its key on every path, and take the reservation over if it admits only " +
					"one path"),
				detail("The volume's page shows where it is registered"),
			},
		}
	}

	d := description{
		summary: "has a host that is connected to the wrong node",
		text: fmt.Sprintf("%s %s connected, but cannot use %s without a session with %s, which serves it", hosts,
			humanize.Plural(a.Hosts, "is", "are"), s, a.Server),
		steps: []Step{
			step("A host with multipath has to log in at " + a.Portal + ", too"),
			advise("For a host with one path, such as QEMU, let the leader serve it", serveByLeaderCommand(s)),
		},
	}

	if a.Leads {
		address := textIf(a.Virtual != "", "the virtual address "+a.Virtual, a.Portal)
		d.steps = []Step{advise("A host with one path has to log in at " + address +
			", and a host with multipath at every node")}
	}

	return d
}

func serveByLeaderCommand(volume Subject) string {
	return "pmsapp volume set " + volume.Name + " --server leader"
}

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
	return clauses([]Step{h.useAllNodes(volume)})
}

func (h SinglePathHost) useAllNodes(volume string) Step {
	return step("Only if all its hosts have multipath, which QEMU and the guests of the Proxmox plugin never have",
		textIf(h == "", "pmsapp lun export "+volume+" --change", "pmsapp host set "+string(h))+" --paths nodes")
}

// VolumeServer warns that the node that an admin has chosen cannot serve a volume. Its subject is a volume.
var VolumeServer = declare(declaration[Obstacle]{
	Kind: "volume-server", Level: Info, Delay: 15, View: "volumes", Topic: service,
	Means: "The leader serves a volume, and not the node that you have chosen.",
	describe: func(s Subject, a Obstacle) description {
		steps := []Step{advise("Leave it with the leader", serveByLeaderCommand(s)).withRemedy(Remedy{
			Label: "Leave it with the leader", Path: pathOf("volumes", s) + "/server", Body: Body{"server": "leader"},
			Effect: "The leader goes on serving the volume. Hosts notice nothing."})}

		switch a.Cause {
		case ServerNoReplica:
			steps = append(steps, step("Or add a replica there",
				"pmsapp volume replica add "+s.Name+" --node "+a.Chosen))
		case ServerOnePath:
			steps = append(steps, a.Host.useAllNodes(s.Name))
		}

		return description{
			summary: "cannot be served by the node that was chosen",
			text:    fmt.Sprintf("%s is served by the leader: %s was chosen, but %s", s, a.Chosen, a.Why()),
			steps:   steps,
		}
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
	Kind: "clone-source", Level: Warn, Delay: 5, View: "volumes", Topic: service,
	Means: "A deleted volume that clones need is unavailable.", Example: Source{Clones: []string{"CLONE"}},
	Note:     "The clones work, but get no new replicas.",
	Worse:    "All disks of the deleted volume have failed.",
	part:     func(a Source) string { return a.ID }, // several deleted volumes can have the same name
	severity: func(a Source) int { return severityIf(a.Reason == "" && len(a.Offline) == 0) },
	describe: func(s Subject, a Source) description {
		why := "all its disks have failed"
		if a.Reason != "" {
			why = a.Reason
		} else if len(a.Offline) > 0 {
			why = "waits for node " + humanize.Listed(a.Offline, "or")
		}

		return description{
			summary: "is deleted and out of reach, but clones need it",
			text: fmt.Sprintf("%s is deleted, but %s cannot get new replicas without it: %s", s,
				humanize.Names(a.Clones), why),
			steps: []Step{
				advise("Bring its disks back"),
				step("Only if they never come back, let the clones copy what can still be read",
					"pmsapp volume purge "+a.ID+" --flatten"),
			},
		}
	},
	isByHand: true,
	effect:   stopsNone + "The clones get no new replicas.",
	resolved: "no clone waits for the deleted %s any more",
	causes:   func(_ Subject, a Source, _ Dependencies) []ID { return nodesOffline(a.Offline...) },
	affects:  func(_ Subject, a Source) []Subject { return volumesNamed(a.Clones) },
	buttons:  func(Subject, Source) []Button { return []Button{actionButton("purge-source")} },
})

// TargetNameClash has the arguments of the warning TargetName.
type TargetNameClash struct {
	Other string `json:"other"` // the volume that has the target
}

// TargetName warns that two volumes would have the same iSCSI target name. Its subject is a volume.
var TargetName = declare(declaration[TargetNameClash]{
	Kind: "target-name", Level: Warn, Delay: 15, View: "volumes", Topic: service,
	Means: "Two volumes' names differ only in case, so hosts reach only one.",
	describe: func(s Subject, a TargetNameClash) description {
		return description{
			summary: "is hidden from hosts by a volume with almost the same name",
			text: fmt.Sprintf("%s is exported and has no target: hosts cannot tell its name from that of %s", s,
				a.Other),
			steps: []Step{
				advise("Rename it", "pmsapp volume rename "+s.Name+" NEW").withRemedy(Remedy{
					Label: "Rename", Path: pathOf("volumes", s) + "/rename", Body: Body{}, Needs: "name",
					Effect: "The volume gets a target with the new name."}),
			},
		}
	},
	effect:   "Guests cannot use the hidden volume.",
	resolved: "%s is no longer hidden from hosts",
	buttons:  func(Subject, TargetNameClash) []Button { return []Button{remedyButton(), volumeButton()} },
})
