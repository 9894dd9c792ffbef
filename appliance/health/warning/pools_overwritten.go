package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

// PoolRepaired warns that a pool was repaired after another program overwrote a part of it. Its subject is a pool.
var PoolRepaired = declare(declaration[None]{
	Kind: "pool-repaired", Level: Warn, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"The node has repaired what a tool overwrote on a pool's disk.", "Scrub its volumes."}},
	brief: func(Subject, None) Brief {
		return NewBrief("was overwritten in part, and is repaired", "Scrub its volumes, to check their data.",
			"pmsapp volume scrub VOLUME")
	},
	text: func(s Subject, _ None) string {
		return s.String() + ": another program has overwritten the beginning or the end of its disk, and the node " +
			"has repaired that; check its volumes with pmsapp volume scrub"
	},
	effect:   stopsNone + "Some of their data on this disk may be overwritten, too.",
	resolved: "the volumes on %s are scrubbed",
	steps: func(s Subject, _ None) []Step {
		return []Step{
			step("Find out who has used a partitioning tool on " + s.Name + " of " + s.Node +
				", and tell them that the disk is in use."),
			step("Check each volume that has a replica there. Then this warning ends.", "pmsapp volume scrub VOLUME"),
		}
	},
})

// ForeignWrites has the arguments of the warning PoolOverwritten.
type ForeignWrites struct {
	Data string `json:"data"` // what another program has on the device: "a partition"
}

// PoolOverwritten warns that another program has data on the disk of a pool. Its subject is a pool.
var PoolOverwritten = declare(declaration[ForeignWrites]{
	Kind: "pool-overwritten", Level: Warn, Delay: 1, View: "nodes", Topic: disks, Cases: []Case{
		{"Another program has data on a pool's disk.", "If nobody needs them, `pmsapp pool repair`."}},
	brief: func(s Subject, _ ForeignWrites) Brief {
		return NewBrief("has data of another program", "If nobody needs that data, repair the pool on its node.",
			"pmsapp pool repair", humanize.Word(s.Name))
	},
	text: func(s Subject, a ForeignWrites) string {
		return s.String() + ": another program has written " + a.Data + " onto its disk, so the pool may not open " +
			"after a restart; if nobody needs that, run there: pmsapp pool repair " + humanize.Word(s.Name)
	},
	effect:   "Their replicas on this disk may be corrupt, and the other program may harm them further.",
	resolved: "%s no longer has data of another program",
	steps: func(s Subject, _ ForeignWrites) []Step {
		return []Step{
			step("Do not restart "+s.Node+". See what is on the disk:", "fdisk -l "+humanize.Word(s.Name)),
			step("If nobody needs that, erase it. Then scrub the volumes of the pool.",
				"pmsapp pool repair "+humanize.Word(s.Name)),
		}
	},
})
