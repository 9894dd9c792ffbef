package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// A rule returns the warnings of one kind.
type rule func(Facts) []warning.Warning

// Warnings returns all that is wrong now, or may do harm soon, in the order of the table of warnings. Similar warnings
// are not merged yet.
func Warnings(f Facts) []warning.Warning {
	if f.Superseded != nil {
		return only(f.Superseded.warning())
	}
	all := slices.Clone(f.Reported)
	for _, find := range []rule{
		twoVoters, noLeader, nodesAway, stateDisks, clocksApart, powerFaults, loopsFailing, machineFindings,
		narrowLinks, downLinks, virtualFaults, homeFaults, sharesAddress,
		pathsUnused, disksAiling, disksWearingTogether, lockFaults, exposures,
		withoutPool, poolsFailed, poolsFull, poolsFilling, poolsMisplaced, poolsOverwritten, draining,
		replicasMissing, resyncsStuck, snapshotsLacking, leftovers, resyncsHeld, longChains, classesLacking,
		volumesWaiting, hostsStranded, serversMissing, sourcesWaiting, targetsMissing,
		severalWriters, lostWrites, rootNotSquashed,
		backupsAtRisk, catalogFilling, keysExposed, releases, upgradeReady,
		maintenanceOverdue, volumesBackedUp,
		formerNodes,
	} {
		all = append(all, find(f)...)
	}
	all = slices.DeleteFunc(all, f.isExpected)
	warning.Sort(all)
	return all
}

func volumesBackedUp(f Facts) []warning.Warning { return backupstatus.Warnings(f.State, f.Now) }

// only returns a single warning as the result of a rule.
func only(w warning.Warning) []warning.Warning { return []warning.Warning{w} }
