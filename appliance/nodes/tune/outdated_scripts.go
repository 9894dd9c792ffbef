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
func OutdatedScripts(file config.Timeouts, st *catalog.State, former catalog.Tunables) (names []string) {
	before := *st
	before.Tunables = former
	hasNewRequestTimeout := hosttimers.WindowsRequest(Of(file, former).Hold) !=
		hosttimers.WindowsRequest(Of(file, st.Tunables).Hold)

	seen := map[string]bool{}
	isOutdated := func(name string) bool {
		if _, ok := seen[name]; !ok {
			seen[name] = Tuned(file, &before, name) != Tuned(file, st, name) ||
				hasNewRequestTimeout && strings.HasPrefix(name, scsi.WindowsPrefix)
		}

		return seen[name]
	}

	for id, v := range st.Volumes {
		export, isExported := st.Exports[id]
		candidates := slices.Clone(export.Initiators)
		for _, m := range st.Maps[id] {
			candidates = append(candidates, st.Hosts[m.Host].IQNs...)
		}

		if isExported && len(export.Initiators) == 0 {
			candidates = slices.Concat(Hosts(former), Hosts(st.Tunables))
			if isOutdated("") {
				names = append(names, "the hosts of "+v.Name)
			}
		}

		for _, name := range candidates {
			if isOutdated(name) {
				names = append(names, cmp.Or(st.HostOf(name), name))
			}
		}
	}

	slices.Sort(names)

	return slices.Compact(names)
}
