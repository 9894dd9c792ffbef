package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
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
	Kind: "replica-missing", Level: Warn, Delay: 5, View: "volumes", Topic: service,
	Means:    "A volume is degraded: it has fewer replicas in sync than it should.",
	Example:  Copies{Cause: CopyBehind},
	Worse:    "The volume loses another replica.",
	severity: severityOfMissing,
	describe: describeCopies,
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

func describeCopies(s Subject, a Copies) description {
	text := fmt.Sprintf("%s is degraded: it has %d of %d replicas in sync", s, a.InSync, a.Of) +
		textIf(a.Moving, " while one is being moved", "")

	switch {
	case a.Cause == CopyAlone:
		return description{
			summary: "has only one replica",
			text:    s.String() + " has one replica, and is lost if that disk fails",
			steps:   []Step{a.addReplica(s, "If its data matters, add a second one")},
		}
	case a.Cause == CopyBehind:
		return description{
			summary: "is degraded: a replica is out of sync",
			text:    text,
			steps:   []Step{briefly("Check what it waits for", "pmsapp volume show "+s.Name)},
		}
	case a.SpaceOn != "":
		return description{
			summary: "is degraded: it lacks a replica",
			text:    text + ": the leader rebuilds another one within two minutes unless replace_after is 0",
			steps:   []Step{a.addReplica(s, "Add one on "+a.SpaceOn+", which has space")},
		}
	}

	return description{
		summary: "is degraded, and no node has space to rebuild it",
		text:    text + ": it is rebuilt as soon as another node has space",
		steps: []Step{
			advise("Add a disk or a node", "pmsapp pool add PATH --node NODE"),
			step("Or keep fewer replicas", "pmsapp volume replica remove "+s.Name+" --missing"),
		},
	}
}

// addReplica returns the step that gives a volume another replica.
func (a Copies) addReplica(s Subject, text string) Step {
	body := Body{"replicas": 2}
	if a.SpaceOn != "" {
		body = Body{"node": a.SpaceOn}
	}

	return advise(text, "pmsapp volume replica add "+s.Name).withRemedy(Remedy{
		Label: "Add a replica", Path: pathOf("volumes", s) + "/replicas", Body: body,
		Effect: "The data of the volume is copied to another node. Guests need not be stopped."})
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
	Kind: "snapshot-copies", Level: Warn, Delay: 15, View: "volumes", Topic: service,
	Means:    "Snapshots have fewer copies than their volume.",
	Worse:    "A pool has no space for the missing copies.",
	severity: func(a Transfer) int { return severityIf(a.WaitsForSpace) },
	describe: func(s Subject, a Transfer) description {
		list := "pmsapp snapshot list " + s.Name
		d := description{
			summary: "has snapshots with too few copies",
			text:    "some snapshots of " + s.String() + " are not on all of its replicas",
			steps:   []Step{advise("See where they are", list)},
		}

		switch {
		case a.WaitsForSpace:
			d.summary = "has snapshots for which " + a.To + " has no space"
			d.text += ": " + a.To + " gets them when there is space"
			d.steps = []Step{advise("Free some space there, or add a disk", "pmsapp pool add PATH --node "+a.To),
				step("See where they are", list)}
		case a.Error != "":
			d.text += ": the last attempt to copy them to " + a.To + " has failed (" + a.Error + "), and is repeated"
		case a.To != "":
			d.summary, d.isSelfHealing = "has snapshots that are being copied to "+a.To, true
			d.text += ": they are being copied to " + a.To
		}

		return d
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
	Kind: "leftover-replica", Level: Info, Delay: 15, View: "nodes", Topic: disks,
	Means: "A node has a replica that no volume uses, which keeps its pool from being removed.",
	Or:    []Case{{"Its volume is newer than a restored catalog.", Leftover{Unknown: true, Adoptable: true}}},
	describe: func(s Subject, a Leftover) description {
		remove := "pmsapp pool leftover delete " + s.Name + " --node " + s.Node
		d := description{
			summary: "has a former replica that only takes space",
			who:     "node " + s.Node,
			text:    fmt.Sprintf("node %s has a former replica of %s, which only takes space", s.Node, s),
			steps: []Step{
				detail("See its size", "pmsapp pool leftover list"),
				advise("If you do not need it, delete it", remove),
			},
		}

		if a.Unknown {
			d.text = fmt.Sprintf("node %s has a replica of %s, which the catalog does not know", s.Node, s)
		}

		if a.Adoptable {
			d.summary = "has a volume that the catalog does not know"
			d.steps = []Step{
				advise("If you need it, bring it back", "pmsapp volume adopt "+s.Name+" --name NAME").withRemedy(Remedy{
					Label: "Bring the volume back", Path: pathOf("volumes", s) + "/adopt", Body: Body{}, Needs: "name",
					Effect: "The catalog lists the volume again."}),
				detail("Otherwise delete the replica", remove),
			}
		}

		return d
	},
	isByHand: true,
	effect:   "None. The replica only takes space.",
	resolved: "an unused replica no longer takes space",
})

// ResyncLimit has the arguments of the warning ResyncThrottled. Either Paused or Limit is set, but not both.
type ResyncLimit struct {
	Paused bool  `json:"paused,omitempty"`
	Limit  int64 `json:"limit,omitempty"` // bytes per second
}

// ResyncThrottled warns that resyncs are paused, or that their bandwidth is limited. Its subject is the cluster.
var ResyncThrottled = declare(declaration[ResyncLimit]{
	Kind: "resync-held", Level: Info, Delay: 15, View: "tasks", Topic: inProgress,
	Means: "Resyncs are paused.", Example: ResyncLimit{Paused: true},
	Or: []Case{{Means: "They are limited."}},
	part: func(a ResyncLimit) string {
		if a.Paused {
			return "paused"
		}
		return "limited"
	},
	describe: func(_ Subject, a ResyncLimit) description {
		if a.Paused {
			return description{
				summary: "are paused, so no replica can catch up",
				who:     "resyncs",
				text:    "resyncs and scrubs are paused",
				steps: []Step{
					advise("Resume them", "pmsapp resync resume").withRemedy(Remedy{
						Label: "Resume", Path: "/v1/resync", Body: Body{"paused": false},
						Effect: "Replicas that lack data get it now, alongside the I/O of hosts."}),
				},
			}
		}

		summary := "are limited to " + humanize.ExactSize(a.Limit) + " per second"

		return description{
			summary: summary,
			who:     "resyncs and scrubs",
			text:    "resyncs and scrubs " + summary,
			steps: []Step{
				advise("Remove the limit when you can", "pmsapp resync limit 0").withRemedy(Remedy{
					Label: "Remove the limit", Path: "/v1/resync", Body: Body{"limit": 0},
					Effect: "Resyncs still slow down when hosts need the disks."}),
			},
		}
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
	Kind: "clone-chain", Level: Info, Delay: 15, View: "volumes", Topic: service,
	Means: "A volume is the last of five or more clones, and none is being flattened.",
	describe: func(s Subject, a Chain) description {
		return description{
			summary: "reads slowly, because it is a clone of many clones",
			text: fmt.Sprintf("%s is the last of %d clones in a row, which makes its reads slower (the limit is "+
				"%d)", s, a.Clones, catalog.MaxChain),
			steps: []Step{
				advise("Give it data of its own", "pmsapp clone flatten "+s.Name).withRemedy(Remedy{
					Label: "Flatten", Path: pathOf("volumes", s) + "/flatten", Body: Body{},
					Effect: "The data that the clone shares is copied, and takes space in the pools then. Guests " +
						"need not be stopped."}),
			},
		}
	},
	effect:   stopsNone + "The guest reads more slowly.",
	resolved: "%s is no longer at the end of a long chain",
	buttons:  func(Subject, Chain) []Button { return []Button{remedyButton(), volumeButton()} },
})

// severityOfMissing rises with each replica that is not in sync.
func severityOfMissing(a Copies) int { return max(catalog.MaxReplicas-a.InSync, 1) }
