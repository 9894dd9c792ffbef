package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// OnlyThere has the arguments of the warning LastCopy.
type OnlyThere struct {
	What    string   `json:"what"` // for people, as in "the snapshot monday of erp"
	Volumes []string `json:"volumes"`
	IsAway  bool     `json:"away,omitempty"` // the pool cannot be read; otherwise it has a replica that was replaced
	// IsListed says that the replica was not replaced, but cannot get in sync while the data is unreadable.
	IsListed bool `json:"listed,omitempty"`
}

const extractCommand = "pmsapp pool extract DISK VOLUME --to FILE"

// LastCopy warns that data which the cluster cannot use now has its only good copy in a pool. Its subject is a pool.
var LastCopy = declare(declaration[OnlyThere]{
	Kind: "last-copy", Level: Warn, Delay: 5, View: "nodes", Topic: disks,
	Means: "A missing disk, or a replica that is not in use, has [the only good " +
		"copy](RECOVERY.md#a-disk-has-the-only-copy) of some data.",
	describe: describeLastCopy,
	effect:   stopsNone + "That data is lost if the disk is erased or thrown away.",
	resolved: "the warning about the last copies in %s has ended",
	causes: func(s Subject, _ OnlyThere, _ Dependencies) []ID {
		return []ID{NodeOffline.ID(Node(s.Node)), PoolFailed.ID(s), PoolInactive.ID(s)}
	},
	affects: func(_ Subject, a OnlyThere) []Subject { return volumesNamed(a.Volumes) },
})

func describeLastCopy(s Subject, a OnlyThere) description {
	text := fmt.Sprintf("%s may have the only good copy of %s", s, a.What)
	if a.IsAway {
		return description{
			summary: "may have the only good copy of some data",
			text:    text,
			steps: []Step{
				advise("Bring it back before you replace or remove it, and do not erase it"),
				detail("Start " + s.Node + ", and plug the disk of " + s.Name + " in, or mount it"),
				detail("If the node cannot use the disk, read the data from it on any machine", extractCommand),
				detail("If the disk is dead, replace it. You are then asked to accept the loss"),
			},
		}
	}

	extract := advise("Begin the maintenance of "+s.Node+", stop pmsApp there, and extract that data", extractCommand)
	if a.IsListed {
		return description{
			summary: "has an out-of-sync replica that may have the only good copy of some data",
			text:    text + ", in a replica that is out of sync",
			steps: []Step{
				extract,
				step("Check its age, because it lacks what hosts wrote there while the replica was away"),
				step("Start pmsApp again, and let a host write it to the volume, which lets the replica get in sync"),
			},
		}
	}

	return description{
		summary: "keeps a replaced replica that may have the only good copy of some data",
		text:    text + ", in a replica that was replaced",
		steps: []Step{
			extract,
			step("Then start pmsApp again, and delete the replica",
				"pmsapp pool leftover delete "+humanize.Word(a.Volumes[0])+" --node "+s.Node),
		},
	}
}
