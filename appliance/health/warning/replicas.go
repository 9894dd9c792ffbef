package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file defines the warnings about the copies of volumes.

// CopiesCause says why a volume has too few replicas in sync.
type CopiesCause string

// These are the causes of ReplicaMissing.
const (
	CopyBehind  CopiesCause = "behind"  // a replica exists, but is not in sync
	CopyMissing CopiesCause = "missing" // a replica has to be made
	CopyAlone   CopiesCause = "alone"   // there is one replica, and it is not known how many there are to be
)

// Copies has the arguments of the warning ReplicaMissing.
type Copies struct {
	Cause   CopiesCause `json:"cause"`
	InSync  int         `json:"in_sync"`
	Of      int         `json:"of"`
	Moving  bool        `json:"moving,omitempty"`  // a replica is being moved; Of counts it once
	SpaceOn string      `json:"room_on,omitempty"` // a node that has space for a missing replica
}

// ReplicaMissing warns that a volume is degraded. Its subject is a volume.
var ReplicaMissing = declare(declaration[Copies]{
	Kind: "replica-missing", Level: Warn, Delay: 5, View: "volumes", Topic: service, Cases: []Case{
		{"A volume is degraded: it has fewer replicas in sync than it should.", "`pmsapp volume show V` shows why."}},
	Worse:    "The volume loses another replica.",
	severity: severityOfMissing,
	brief: func(s Subject, a Copies) Brief {
		switch {
		case a.Cause == CopyAlone:
			return NewBrief("has only one replica", "If its data matters, add a second one.", a.add(s).Command)
		case a.Cause == CopyBehind:
			return NewBrief("is degraded: a replica is out of sync", "Check what it waits for.", "pmsapp volume show",
				s.Name)
		case a.SpaceOn != "":
			return NewBrief("is degraded: it lacks a replica", "Add one on "+a.SpaceOn+", which has space.",
				a.add(s).Command)
		}
		return NewBrief("is degraded, and no node has space to rebuild it", "Add a disk or a node.",
			"pmsapp pool add PATH --node NODE")
	},
	text: func(s Subject, a Copies) string {
		text := fmt.Sprintf("%s is degraded: it has %d of %d replicas in sync", s, a.InSync, a.Of)
		if a.Moving {
			text += " while one is being moved"
		}
		switch {
		case a.Cause == CopyAlone:
			return fmt.Sprintf("%s has one replica, and is lost if that disk fails: to add another, run pmsapp "+
				"volume replica add %s", s, s.Name)
		case a.Cause == CopyBehind:
			return text
		case a.SpaceOn != "":
			return fmt.Sprintf("%s: %s has space for another one, which the leader rebuilds within two minutes "+
				"unless replace_after is 0; to make it now, run pmsapp volume replica add %s", text, a.SpaceOn, s.Name)
		}
		return fmt.Sprintf("%s: it is rebuilt as soon as another node has space (pmsapp join, pmsapp pool add); "+
			"to keep fewer replicas, run pmsapp volume replica remove %s --missing", text, s.Name)
	},
	remedy: func(s Subject, a Copies) *Remedy {
		if a.Cause != CopyAlone && a.SpaceOn == "" {
			return nil
		}
		return a.add(s)
	},
	effect:   stopsNone + "Their data has too few replicas, so one more failure may stop them.",
	resolved: "%s is no longer degraded",
	causes: func(s Subject, a Copies, d Dependencies) []ID {
		unserved := []ID{VolumeWaits.ID(s), NoLeader.ID(Cluster())}
		if a.Cause == CopyAlone {
			return unserved
		}

		return append(d.CausesOfDegradation(s.Name, a), unserved...)
	},
	buttons: func(_ Subject, a Copies) []Button {
		if a.Cause != CopyMissing || a.SpaceOn != "" {
			return []Button{remedyButton(), volumeButton()}
		}

		return []Button{remedyButton(), addDiskButton(""), guideButton("Add a node…", "add-node", nil),
			actionButton("fewer-replicas"), volumeButton()}
	},
})

// add returns the remedy that gives a volume another replica.
func (a Copies) add(s Subject) *Remedy {
	body := Body{"replicas": 2}
	if a.SpaceOn != "" {
		body = Body{"node": a.SpaceOn}
	}
	return &Remedy{Label: "Add a replica", Command: "pmsapp volume replica add " + s.Name, Body: body,
		Path:   pathOf("volumes", s) + "/replicas",
		Effect: "The data of the volume is copied to another node. Guests need not be stopped."}
}

// Transfer has the arguments of the warning SnapshotCopies.
type Transfer struct {
	To            string `json:"to,omitempty"` // the node that lacks snapshots; empty: it is not known
	WaitsForSpace bool   `json:"waits_for_room,omitempty"`
	Error         string `json:"error,omitempty"` // why the latest attempt has failed
}

// SnapshotCopies warns that some snapshots are not on all replicas. Its subject is a volume. Its delay before a
// notification is long, because it takes a while to copy snapshots to a node.
var SnapshotCopies = declare(declaration[Transfer]{
	Kind: "snapshot-copies", Level: Warn, Delay: 15, View: "volumes", Topic: service, Cases: []Case{
		{"Snapshots have fewer copies than their volume.", "Free space, if the warning asks for it."}},
	Worse:    "A pool has no space for the missing copies.",
	severity: func(a Transfer) int { return severityIf(a.WaitsForSpace) },
	brief: func(s Subject, a Transfer) Brief {
		switch {
		case a.WaitsForSpace:
			return NewBrief("has snapshots for which "+a.To+" has no space", "Free some space there, or add a disk.",
				"pmsapp pool add PATH --node", a.To)
		case a.Error != "" || a.To == "":
			return NewBrief("has snapshots with too few copies", "Look up where they are.", "pmsapp snapshot list",
				s.Name)
		}
		return SelfHealing("has snapshots that are being copied to " + a.To)
	},
	text: func(s Subject, a Transfer) string {
		why := ""
		switch {
		case a.WaitsForSpace:
			why = fmt.Sprintf(": %s gets them when there is space, so free some space (pmsapp pool list)", a.To)
		case a.Error != "":
			why = fmt.Sprintf(": the last attempt to copy them to %s has failed (%s), and is repeated", a.To, a.Error)
		case a.To != "":
			why = ": they are being copied to " + a.To
		}
		return fmt.Sprintf("some snapshots of %s are not on all of its replicas%s; pmsapp snapshot list %s shows "+
			"where they are", s, why, s.Name)
	},
	effect:   stopsNone + "If a disk dies, some of their snapshots may be lost.",
	resolved: "the snapshots of %s no longer lack copies",
	causes:   func(s Subject, a Transfer, d Dependencies) []ID { return d.CausesOfTransfer(s.Name, a) },
	buttons: func(_ Subject, a Transfer) []Button {
		return []Button{actionButton("free-space-for-snapshots").onlyIf(a.WaitsForSpace), volumeButton()}
	},
})

// Leftover has the arguments of the warning LeftoverReplica.
type Leftover struct {
	Unknown   bool `json:"unknown,omitempty"`   // the catalog does not know the volume, so its name is its id
	Adoptable bool `json:"adoptable,omitempty"` // the volume may be newer than the backup of the catalog
}

// LeftoverReplica warns that a node has a replica that no volume uses. Its subject is a replica.
var LeftoverReplica = declare(declaration[Leftover]{
	Kind: "leftover-replica", Level: Info, Delay: 15, View: "nodes", Topic: disks, Cases: []Case{
		{"A node has a replica that no volume uses.",
			"`pmsapp pool leftover list` shows its size, and `pmsapp pool leftover delete` deletes it."}},
	Note: "If the volume is newer than a restored catalog, `pmsapp volume adopt` brings it back. Until then " +
		"its pool and node cannot be removed.",
	brief: func(s Subject, a Leftover) Brief {
		if a.Adoptable {
			return NewBrief("has a volume that the catalog does not know", "If you need it, bring it back.",
				"pmsapp volume adopt", s.Name, "--name NAME").WithSubject("node " + s.Node)
		}
		return NewBrief("has a former replica that only takes space",
			"If you do not need it, delete it.", "pmsapp pool leftover delete", s.Name, "--node",
			s.Node).WithSubject("node " + s.Node)
	},
	text: func(s Subject, a Leftover) string {
		if !a.Unknown {
			return fmt.Sprintf("node %s has a former replica of %s, which only takes space: pmsapp pool leftover "+
				"delete frees it", s.Node, s)
		}
		text := fmt.Sprintf("node %s has a replica of %s, which the catalog does not know", s.Node, s)
		if a.Adoptable {
			text += fmt.Sprintf(": if you need the volume, run pmsapp volume adopt %s --name NAME", s.Name)
		}
		return text
	},
	remedy: func(s Subject, a Leftover) *Remedy {
		if !a.Adoptable {
			return nil
		}
		return &Remedy{Label: "Bring the volume back", Command: "pmsapp volume adopt " + s.Name + " --name NAME",
			Path: pathOf("volumes", s) + "/adopt", Body: Body{}, Needs: "name",
			Effect: "The catalog lists the volume again."}
	},
	effect:   "None. The replica only takes space.",
	resolved: "an unused replica no longer takes space",
	steps: func(s Subject, _ Leftover) []Step {
		return []Step{
			step("The replica " + s.Name + " on " + s.Node + " only takes space. If you need its data, adopt it " +
				"before you remove the pool."),
			step("To get the space back, replace the pool of " + s.Node + "."),
		}
	},
})

// ResyncLimit has the arguments of the warning ResyncThrottled. Either Paused or Limit is set, but not both.
type ResyncLimit struct {
	Paused bool  `json:"paused,omitempty"`
	Limit  int64 `json:"limit,omitempty"` // bytes per second
}

// ResyncThrottled warns that resyncs are paused, or that their bandwidth is limited. Its subject is the cluster.
var ResyncThrottled = declare(declaration[ResyncLimit]{
	Kind: "resync-held", Level: Info, Delay: 15, View: "tasks", Topic: inProgress, Cases: []Case{
		{"Resyncs are paused or limited.", "`pmsapp resync resume`, `pmsapp resync limit 0`"}},
	part: func(a ResyncLimit) string {
		if a.Paused {
			return "paused"
		}
		return "limited"
	},
	brief: func(_ Subject, a ResyncLimit) Brief {
		if a.Paused {
			return NewBrief("are paused, so no replica can catch up", "Resume them.", "pmsapp resync resume").
				WithSubject("resyncs")
		}
		return NewBrief(fmt.Sprintf("are limited to %d MiB per second", a.Limit>>20),
			"Remove the limit when it is not needed any more.",
			"pmsapp resync limit 0").WithSubject("resyncs and scrubs")
	},
	text: func(_ Subject, a ResyncLimit) string {
		if a.Paused {
			return "resyncs and scrubs are paused: pmsapp resync resume"
		}
		return fmt.Sprintf("resyncs and scrubs are limited to %d MiB per second: pmsapp resync limit 0", a.Limit>>20)
	},
	remedy: func(_ Subject, a ResyncLimit) *Remedy {
		if a.Paused {
			return &Remedy{Label: "Resume", Command: "pmsapp resync resume", Path: "/v1/resync",
				Body: Body{"paused": false}, Effect: "Replicas that lack data get it now, alongside the I/O of hosts."}
		}
		return &Remedy{Label: "Remove the limit", Command: "pmsapp resync limit 0", Path: "/v1/resync",
			Body: Body{"limit": 0}, Effect: "Resyncs still slow down when hosts need the disks."}
	},
	effect:   stopsNone + "After a failure, their data has too few replicas for longer.",
	resolved: "a pause or a limit of the resyncs has ended",
	buttons: func(Subject, ResyncLimit) []Button {
		return []Button{remedyButton(), viewButton("Show the tasks", "tasks")}
	},
})

// Chain has the arguments of the warning CloneChain.
type Chain struct {
	Clones int `json:"clones"`
}

// CloneChain warns that a long chain of clones slows down reads. Its subject is a volume.
var CloneChain = declare(declaration[Chain]{
	Kind: "clone-chain", Level: Info, Delay: 15, View: "volumes", Topic: service, Cases: []Case{
		{"A volume is the last of five or more clones, and none is being flattened.", "`pmsapp clone flatten V`"}},
	brief: func(s Subject, _ Chain) Brief {
		return NewBrief("reads slowly, because it is a clone of many clones", "Give it data of its own.",
			"pmsapp clone flatten", s.Name)
	},
	text: func(s Subject, a Chain) string {
		return fmt.Sprintf("%s is the last of %d clones in a row, which makes its reads slower (the limit is %d): "+
			"to give it data of its own, run pmsapp clone flatten %s", s, a.Clones, catalog.MaxChain, s.Name)
	},
	remedy: func(s Subject, _ Chain) *Remedy {
		return &Remedy{Label: "Flatten", Command: "pmsapp clone flatten " + s.Name, Body: Body{},
			Path: pathOf("volumes", s) + "/flatten", Effect: "The data that the clone shares is copied, and takes " +
				"space in the pools then. Guests need not be stopped."}
	},
	effect:   stopsNone + "The guest reads more slowly.",
	resolved: "%s is no longer at the end of a long chain",
	buttons:  func(Subject, Chain) []Button { return []Button{remedyButton(), volumeButton()} },
})

// severityOfMissing rises with each replica that is not in sync.
func severityOfMissing(a Copies) int { return max(catalog.MaxReplicas-a.InSync, 1) }
