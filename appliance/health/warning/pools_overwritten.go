package warning

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// PoolRepaired warns that a pool was repaired after another program overwrote a part of it. Its subject is a pool.
var PoolRepaired = declare(declaration[None]{
	Kind: "pool-repaired", Level: Warn, Delay: 1, View: "nodes", Topic: disks,
	Means: "The node has repaired what a tool overwrote on a pool's disk.",
	describe: func(s Subject, _ None) description {
		return description{
			summary: "was overwritten in part, and is repaired",
			text: s.String() + ": another program has overwritten the beginning or the end of its disk, and the " +
				"node has repaired that",
			steps: []Step{
				detail("Find out who has used a partitioning tool on it, and tell them that the disk is in use"),
				advise("Scrub each of its volumes", "pmsapp volume scrub VOLUME"),
			},
		}
	},
	effect:   stopsNone + "Some of their data on this disk may be overwritten, too.",
	resolved: "the volumes on %s are scrubbed",
})

// ForeignWrites has the arguments of the warning PoolOverwritten.
type ForeignWrites struct {
	Data string `json:"data"` // what another program has on the device: "a partition"
}

// PoolOverwritten warns that another program has data on the disk of a pool. Its subject is a pool.
var PoolOverwritten = declare(declaration[ForeignWrites]{
	Kind: "pool-overwritten", Level: Warn, Delay: 1, View: "nodes", Topic: disks,
	Means: "Another program has data on a pool's disk.",
	describe: func(s Subject, a ForeignWrites) description {
		return description{
			summary: "has data of another program",
			text: fmt.Sprintf("%s: another program has written %s onto its disk, so the pool may not open after a "+
				"restart", s, a.Data),
			steps: []Step{
				detail("Do not restart "+s.Node+". See what is on the disk", "fdisk -l "+humanize.Word(s.Name)),
				advise("If nobody needs that, erase it on "+s.Node, "pmsapp pool repair "+humanize.Word(s.Name)),
				detail("Then scrub the volumes of the pool"),
			},
		}
	},
	effect:   "Their replicas on this disk may be corrupt, and the other program may harm them further.",
	resolved: "%s no longer has data of another program",
})
