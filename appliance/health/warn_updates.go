package health

import (
	"cmp"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

func applianceFaults(f Facts) []warning.Warning {
	return f.applyRules(updateFailed, installationsFailed, sourcesUnreadable, sourceKeysExpiring, bootLoadersOutdated)
}

// updateFailed warns of a rolling update that has stopped, until another one begins or an admin cancels it.
func updateFailed(f Facts) []warning.Warning {
	failure := f.UpdateFailure()
	if failure.Reason == "" {
		return nil
	}

	return singleWarning(warning.UpdateFailed.About(warning.Cluster(), warning.FailedUpdate(failure)))
}

// installationsFailed leaves out what a rolling update is repairing, or has reported as its own failure.
func installationsFailed(f Facts) (all []warning.Warning) {
	if f.RunningUpdate() != "" {
		return nil
	}

	for _, n := range f.Appliances() {
		if u := n.Machine.Updates; u.HasInstallFault() && f.UpdateFailure().Node != n.Name {
			failure := warning.FailedUpdate{Reason: cmp.Or(u.InstallError, "dpkg was interrupted")}
			all = append(all, warning.InstallationFailed.About(warning.Node(n.Name), failure))
		}
	}

	return all
}

// sourcesUnreadable warns of appliances that have long failed to read an apt source. It skips those that never reached
// one, because some sites are offline on purpose. An expired key has a warning of its own.
func sourcesUnreadable(f Facts) (all []warning.Warning) {
	for _, n := range f.Appliances() {
		u := n.Machine.Updates
		hasStopped := u.CheckError != "" && (u.DebianOnly || !u.Checked.IsZero())
		isKeyAtFault := u.DebianOnly && !u.KeyExpires.IsZero() && !u.KeyExpires.After(f.Now)

		if hasStopped && !isKeyAtFault && n.Machine.UncheckedFor() >= warning.SourceGracePeriod {
			failure := warning.FailedUpdate{Reason: u.CheckError}
			all = append(all, warning.SourceUnreadable.About(warning.Node(n.Name), failure))
		}
	}

	return all
}

func sourceKeysExpiring(f Facts) (all []warning.Warning) {
	for _, n := range f.Appliances() {
		u := n.Machine.Updates
		isInUse := u.OwnSource || u.DebianOnly
		left := u.KeyExpires.Sub(f.Now)

		if isInUse && !u.KeyExpires.IsZero() && left < warning.SourceKeyNotice {
			expiry := warning.Expiry{Kind: warning.SourceKey, Expires: u.KeyExpires, HasExpired: left <= 0}
			all = append(all, warning.SourceKeyExpiring.About(warning.Node(n.Name), expiry))
		}
	}

	return all
}

func bootLoadersOutdated(f Facts) (all []warning.Warning) {
	for _, n := range f.Appliances() {
		if n.Machine.Updates.HasOldBootLoader {
			all = append(all, warning.BootLoaderOutdated.About(warning.Node(n.Name), warning.None{}))
		}
	}

	return all
}
