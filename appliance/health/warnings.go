package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// A rule returns the warnings of one kind. A file with several rules lists them at its top.
type rule func(Facts) []warning.Warning

// Warnings returns all that is wrong now, or may do harm soon, in the order of the table of warnings. Similar warnings
// are not merged yet.
func Warnings(f Facts) []warning.Warning {
	if f.Superseded != nil {
		return singleWarning(f.Superseded.warning())
	}
	if f.waitsForFloor() {
		return singleWarning(warning.UpgradeWaits.About(warning.Cluster(), *f.FloorWait))
	}

	all := slices.Concat(f.Reported, f.applyRules(
		nodeWarnings, machineWarnings, networkWarnings, sharesFilling, diskWarnings, lockFaults, exposures,
		poolWarnings, poolsOverwritten, draining, replicaWarnings, classesLacking, volumeWarnings,
		volumeDataWarnings, scrubsOverdue, importsStalled, clusterWarnings, maintenanceOverdue, applianceFaults,
		volumesBackedUp, formerNodes, connectorFaults, corruptionWarnings, poolsNeedingRepairs, credentialsExpiring,
		lastCopiesAtStake, roomsShared, roomsUnset, volumesWithheld, quotasNear, copiesOnlyInMemory,
	))

	all = slices.DeleteFunc(all, f.isExpected)
	for i, w := range all {
		all[i] = f.inWordsOfItsUsers(f.withRollbackThatFits(w))
	}

	warning.Sort(all)
	return all
}

// waitsForFloor tells whether the floor is what keeps this node from serving. A lost quorum comes first only if forcing
// it would help.
func (f Facts) waitsForFloor() bool {
	return f.FloorWait != nil && (!f.Leader.IsZero() || len(f.FloorWait.Nodes) > 0)
}

func (f Facts) applyRules(rules ...rule) (all []warning.Warning) {
	for _, find := range rules {
		all = append(all, find(f)...)
	}

	return all
}

func volumesBackedUp(f Facts) []warning.Warning {
	owners := map[string]backupstatus.Owner{}
	for _, v := range f.Volumes {
		if v.Guest.ID != "" {
			owners[v.Name] = v.Guest
		}
	}
	return backupstatus.Warnings(f.State, owners, f.Now)
}

// singleWarning returns a single warning as the result of a rule.
func singleWarning(w warning.Warning) []warning.Warning { return []warning.Warning{w} }
