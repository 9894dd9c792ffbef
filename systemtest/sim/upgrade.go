package sim

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

const statUpgraded = "upgrades that were finished"

// upgradeEvery says that every 13th seed has an upgrade. No other choice of a plan uses that prime, so upgrades meet
// all of them.
const upgradeEvery = 13

// firstVersion returns the catalog version with which the cluster of a seed begins: mostly the newest, and otherwise
// one from which users upgrade.
func firstVersion(seed uint64) int {
	if seed%upgradeEvery != 0 {
		return catalog.Version
	}

	former := []int{catalog.RoomsSince, catalog.ScrambledLogsSince, catalog.DurableChecksumsSince,
		catalog.SealedSecretsSince}

	return former[seed/upgradeEvery%uint64(len(former))]
}

// startUpgrade has an admin finish the upgrade while the faults strike. A rot run does so between its power cuts.
func (c *Cluster) startUpgrade() {
	if c.plan.version < catalog.Version && !c.plan.rot {
		c.w.After(c.w.Rand.Between(time.Second, c.plan.faultDuration*3/4), c.finishUpgrade)
	}
}

// finishUpgrade proposes the newest version until the catalog has it.
func (c *Cluster) finishUpgrade() {
	if c.committed.state.Upgraded == catalog.Version {
		c.stats[statUpgraded]++
		return
	}

	if l := c.leader(); l != nil {
		l.propose(catalog.FinishUpgrade{To: catalog.Version}, func(catalog.Result, error) {})
	}

	c.w.After(c.w.Rand.Between(100*time.Millisecond, time.Second), c.finishUpgrade)
}
