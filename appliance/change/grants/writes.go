package grants

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// lostWrites returns the write access that a change takes from exports, maps and rules that stay. It is not remembered,
// because making something writable needs an acceptance in any call.
func lostWrites(before, after *catalog.State) (lost []grant) {
	mayWrite := writesOf(after)

	for g, couldWrite := range writesOf(before) {
		if writes, stays := mayWrite[g]; couldWrite && stays && !writes {
			lost = append(lost, g)
		}
	}

	slices.SortFunc(lost, func(a, b grant) int { return cmp.Compare(a.String(), b.String()) })

	return lost
}

// writesOf tells of each place where access can be read-only whether it allows writing.
func writesOf(st *catalog.State) map[grant]bool {
	all, write := map[grant]bool{}, right{kind: writeRight}

	for id, e := range st.Exports {
		o := owner{kind: export, name: st.Volumes[id].Name}

		all[grant{o, write}] = !e.ReadOnly
		for _, h := range e.Hosts {
			all[grant{o, right{writeRight, h.Name}}] = !h.ReadOnly
		}
	}

	for id, mappings := range st.Maps {
		for _, m := range mappings {
			all[grant{owner{mapping, st.Volumes[id].Name, m.Host}, write}] = !m.ReadOnly
		}
	}

	for id, share := range st.Shares {
		for _, r := range share.Rules {
			all[grant{owner{rule, st.Volumes[id].Name, r.Clients.String()}, write}] = !r.ReadOnly
		}
	}

	return all
}
