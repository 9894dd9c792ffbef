package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// StuckResync has the arguments of the warning ResyncStuck.
type StuckResync struct {
	Cause string `json:"cause"`           // a controller.Cause, or a constant below
	Error string `json:"error,omitempty"` // the details
}

// StuckOnLayer is the cause of a resync for which the thin pool or zpool below the pool has no space.
const StuckOnLayer = "layer-full"

// StuckOnReplacedDisk is the cause of a resync that a disk has failed, on a node where a disk is being replaced.
const StuckOnReplacedDisk = "disk-replaced"

// stuckAdvice says what is wrong, and what to do about it.
type stuckAdvice struct{ reason, todo, command string }

func (a StuckResync) advice(s Subject) stuckAdvice {
	volume, node := humanize.Word(s.Name), humanize.Word(s.Node)
	move := "pmsapp volume replica move " + volume + " --from " + node
	switch a.Cause {
	case "full":
		return stuckAdvice{"its pool has no space",
			"Free some space in the pool, or add a disk and move the replica there.",
			"pmsapp pool add PATH --node " + node}
	case StuckOnLayer:
		return stuckAdvice{"the layer below its pool has no space",
			"Free some space in that thin pool or zpool, or enlarge it.", "pmsapp pool list"}
	case "too-large":
		return stuckAdvice{"the volume is too large for the file system of its pool",
			"Add a pool on a whole disk or on XFS, and move the replica there.", "pmsapp pool add PATH --node " + node}
	case "disk":
		return stuckAdvice{"a disk fails", "Find out which disk it is, and replace it.", "pmsapp pool list"}
	case StuckOnReplacedDisk:
		return stuckAdvice{"a disk has failed",
			"Wait for the replacement that has begun. If it makes no progress, check the other disks.",
			"pmsapp task list"}
	case "unreadable":
		return stuckAdvice{"no replica can read some blocks",
			"Save what the stale replica may still have there. Then overwrite these blocks, or restore the volume.",
			"pmsapp snapshot list " + volume}
	case "connection":
		return stuckAdvice{"the connection breaks during the copy",
			"Repair the network between the nodes. If it is only slow, limit the copies.", "pmsapp resync limit MIB"}
	case "slow":
		return stuckAdvice{"its disk, or the network to it, is far too slow",
			"Repair the network, or replace the disk. Then start the resync.", "pmsapp volume resync " + volume}
	case "misplaced":
		return stuckAdvice{"it is in another pool than the catalog says, and may have data that no other replica has",
			"Its pool was removed from the cluster. Add that pool again.", "pmsapp pool add PATH --node " + node}
	case "two-replicas":
		return stuckAdvice{"the node has a second replica of the volume in another pool",
			"Evacuate and remove the pool that the volume does not use, or move the replica to another node.", move}
	case "rescue":
		return stuckAdvice{"it has writes that the others have lost, and no snapshot of them can be made",
			"Free some space in its pool, or delete a snapshot of the volume.", "pmsapp snapshot list " + volume}
	case "snapshots":
		return stuckAdvice{"it has snapshots that a new copy would destroy",
			"Free some space for them on another node, or delete the snapshots that you do not need.",
			"pmsapp snapshot list " + volume}
	case "source":
		return stuckAdvice{"it cannot read the snapshot of which it is a clone",
			"Start the nodes that have that snapshot, or move the replica to another node.", move}
	}
	return stuckAdvice{"it fails again and again",
		"Read the log of " + s.Node + ". If that does not help, move the replica to another node.", move}
}

// ResyncStuck warns that a resync keeps failing. Its subject is a replica.
var ResyncStuck = declare(declaration[StuckResync]{
	Kind: "resync-stuck", Level: Warn, Delay: 5, View: "volumes", Topic: service,
	Means: "A resync, or the creation of a replica, keeps failing.", Example: None{},
	describe: func(s Subject, a StuckResync) description {
		x := a.advice(s)

		return description{
			summary: "cannot be resynced on " + s.Node + ", because " + x.reason,
			text: fmt.Sprintf("the replica of %s on %s does not get in sync, because %s", s, s.Node, x.reason) +
				textIf(a.Error != "", " ("+a.Error+")", ""),
			steps: []Step{
				advise(x.todo, x.command),
				readLogStep(s.Node),
				detail("The resync is then repeated. To repeat it at once",
					"pmsapp volume resync "+humanize.Word(s.Name)),
			},
		}
	},
	effect:   stopsNone + "Their data has too few replicas until the resync succeeds.",
	resolved: "the resync of %s is no longer stuck",
	causes: func(s Subject, a StuckResync, d Dependencies) []ID {
		if a.Cause == StuckOnReplacedDisk {
			return append(d.FaultsOfReplica(s.Name, s.Node), d.ReplacementsOn(s.Node)...)
		}

		return d.FaultsOfReplica(s.Name, s.Node)
	},
})
