package tune

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/timeouts/hosttimers"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/target/scsi"
)

// OutdatedScripts names the hosts that have a LUN, and whose script has changed since the timeouts were former.
func OutdatedScripts(file config.Timeouts, st *catalog.State, former catalog.Tunables) []string {
	before := *st
	before.Tunables = former
	hasNewRequestTimeout := hosttimers.WindowsRequest(Of(file, former).Hold) !=
		hosttimers.WindowsRequest(Of(file, st.Tunables).Hold)

	return hostsOfLUNs(st, former, false, func(name string) bool {
		return Tuned(file, &before, name) != Tuned(file, st, name) ||
			(hasNewRequestTimeout && strings.HasPrefix(name, scsi.WindowsPrefix))
	})
}

// OutdatedPlugins names the hosts to whose next login a plugin gives other timers than when the timeouts were former.
func OutdatedPlugins(file config.Timeouts, st *catalog.State, former catalog.Tunables) []string {
	before := *st
	before.Tunables = former

	return hostsOfLUNs(st, former, true, func(name string) bool {
		return name != qemuInitiator &&
			hosttimers.ForPlugin(Tuned(file, &before, name)) != hosttimers.ForPlugin(Tuned(file, st, name))
	})
}

// hostsOfLUNs names the outdated hosts that log in at some LUN by a plugin, or those that do so without one. isOutdated
// gets the name of an initiator or a host, or "" for all hosts.
func hostsOfLUNs(st *catalog.State, former catalog.Tunables, byPlugin bool, isOutdated func(name string) bool) (
	names []string) {
	seen := map[string]bool{}
	counts := func(v catalog.Volume, name string) bool {
		if _, ok := seen[name]; !ok {
			seen[name] = isOutdated(name)
		}

		return seen[name] && (PluginOf(st, v, name) != "") == byPlugin
	}

	for id, v := range st.Volumes {
		export, isExported := st.Exports[id]
		candidates := catalog.InitiatorsOf(st.TargetRules(id))
		for _, m := range st.Maps[id] {
			candidates = append(candidates, st.Hosts[m.Host].IQNs...)
		}

		if isExported && export.AdmitsAnyName() {
			candidates = slices.Concat(Hosts(former), Hosts(st.Tunables))
			if counts(v, "") {
				names = append(names, "the hosts of "+v.Name)
			}
		}

		for _, name := range candidates {
			if counts(v, name) {
				names = append(names, cmp.Or(st.HostOf(name), name))
			}
		}
	}

	slices.Sort(names)

	return slices.Compact(names)
}
