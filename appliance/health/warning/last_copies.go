package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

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
	Kind: "last-copy", Level: Warn, Delay: 5, View: "nodes", Topic: disks, Cases: []Case{
		{"A missing disk, or a replica that is not in use, has the only good copy of some data.",
			"[Bring it back, or accept the loss](RECOVERY.md#a-disk-has-the-only-copy)."}},
	brief: func(_ Subject, a OnlyThere) Brief {
		if a.IsAway {
			return NewBrief("may have the only good copy of some data", "Bring it back, and do not erase it.",
				"pmsapp status --all")
		}

		if a.IsListed {
			return NewBrief("has an out-of-sync replica that may have the only good copy of some data",
				"Extract that data, check its age, and write it back.", "pmsapp status --all")
		}

		return NewBrief("keeps a replaced replica that may have the only good copy of some data",
			"Extract that data, and then delete the replica.", "pmsapp pool leftover list")
	},
	text: func(s Subject, a OnlyThere) string {
		text := s.String() + " may have the only good copy of " + a.What
		if a.IsAway {
			return text + "; bring it back before you replace or remove it"
		}

		if a.IsListed {
			return text + ", in a replica that is out of sync; save that with pmsapp pool extract, and write it to " +
				"the volume again unless it is outdated"
		}

		return text + ", in a replica that was replaced; save that with pmsapp pool extract, and then run pmsapp " +
			"pool leftover delete " + humanize.Word(a.Volumes[0]) + " --node " + s.Node
	},
	effect:   stopsNone + "That data is lost if the disk is erased or thrown away.",
	resolved: "the warning about the last copies in %s has ended",
	causes: func(s Subject, _ OnlyThere, _ Dependencies) []ID {
		return []ID{NodeOffline.ID(Node(s.Node)), PoolFailed.ID(s), PoolInactive.ID(s)}
	},
	affects: func(_ Subject, a OnlyThere) []Subject { return volumesNamed(a.Volumes) },
	steps: func(s Subject, a OnlyThere) []Step {
		if a.IsAway {
			return []Step{
				step("Start " + s.Node + ", and plug the disk of " + s.Name + " in, or mount it."),
				step("If the node cannot use the disk, read the data from it on any machine:", extractCommand),
				step("If the disk is dead, replace it. You are then asked to accept the loss."),
			}
		}

		extract := step("Begin the maintenance of "+s.Node+", stop pmsApp there, and read the data:", extractCommand)
		if a.IsListed {
			return []Step{extract,
				step("Check that data, because it lacks what hosts wrote there while the replica was away."),
				step("Start pmsApp again, and let a host write those blocks. The replica then gets in sync.")}
		}

		return []Step{
			extract,
			step("Start pmsApp again, and delete the replica:",
				"pmsapp pool leftover delete "+humanize.Word(a.Volumes[0])+" --node "+s.Node),
		}
	},
})
