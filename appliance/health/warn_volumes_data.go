package health

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the rules for warnings about volumes whose data is in danger although all their replicas are healthy.

// volumeDataWarnings applies the rules of this file.
func volumeDataWarnings(f Facts) []warning.Warning {
	return f.applyRules(severalWriters, lostWrites, rootNotSquashed, barredHosts)
}

func severalWriters(f Facts) (out []warning.Warning) {
	all := map[string]warning.WriteConflict{} // Two nodes may report a volume while it moves.
	for _, n := range f.nodesThatReported() {
		maps.Copy(all, n.Machine.WriteConflicts)
	}
	for _, volume := range slices.Sorted(maps.Keys(all)) {
		out = append(out, warning.SeveralWriters.About(warning.Volume(volume), all[volume]))
	}
	return out
}

func lostWrites(f Facts) (out []warning.Warning) {
	for v := range f.State.VisibleVolumes() {
		for _, x := range f.State.Snapshots[v.ID] {
			if x.IsRescued() {
				out = append(out, warning.LostWrites.About(warning.Volume(v.Name), warning.Rescued{Snapshot: x.Name}))
			}
		}
	}
	return out
}

// barredHosts names the hosts that have yet to open a mapped LUN, and those that some node bars.
func barredHosts(f Facts) (out []warning.Warning) {
	for v := range f.State.VisibleVolumes() {
		atLUN, atTarget := f.State.BarredHosts(v), []string(nil)

		if len(f.State.Maps[v.ID]) > 0 {
			atLUN = append(atLUN, f.hostsBarredFrom(v.ID)...)
		} else {
			atTarget = f.hostsBarredFrom(v.ID)
		}

		for _, x := range f.State.Snapshots[v.ID] {
			if x.Export != nil {
				atTarget = append(atTarget, f.hostsBarredFrom(ids.Volume(x.ID))...)
			}
		}

		if len(atLUN) > 0 {
			out = append(out, warning.LUNBarred.About(warning.Volume(v.Name), barred(atLUN)))
		}
		if len(atTarget) > 0 {
			out = append(out, warning.TargetBarred.About(warning.Volume(v.Name), barred(atTarget)))
		}
	}

	return out
}

func barred(hosts []string) warning.Barred {
	slices.Sort(hosts)

	return warning.Barred{Hosts: slices.Compact(hosts)}
}

// hostsBarredFrom returns whom the nodes bar from a volume or a snapshot. An initiator of no host has its iSCSI name.
func (f Facts) hostsBarredFrom(disk ids.Volume) (names []string) {
	for _, n := range f.nodesThatReported() {
		for _, initiator := range n.Machine.Barred[disk] {
			names = append(names, cmp.Or(f.State.HostOf(initiator), initiator))
		}
	}

	return names
}

// rootNotSquashed warns of share rules that squash users to root, unless an admin has confirmed them.
func rootNotSquashed(f Facts) (out []warning.Warning) {
	for v := range f.State.VisibleVolumes() {
		rules, _ := f.State.UnconfirmedSquash(v)
		if len(rules) == 0 {
			continue
		}

		a := warning.Unsquashed{Correction: correctionOf(rules[0])}
		for _, r := range rules {
			a.Clients = append(a.Clients, r.Clients.String())
		}

		out = append(out, warning.RootNotSquashed.About(warning.Volume(v.Name), a))
	}

	return out
}

// correctionOf returns the flags of share export that put the default in place of each ID 0 of a rule.
func correctionOf(r catalog.ShareRule) string {
	flags := "--client " + r.Clients.String()
	if r.AnonUID == 0 {
		flags += " --anon-uid 65534"
	}

	if r.AnonGID == 0 {
		flags += " --anon-gid 65534"
	}

	return flags
}
