package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// KnownHosts returns, in order, the hosts of which the export of a volume admits an initiator by its own rule.
func KnownHosts(st *catalog.State, v ids.Volume) (names []string) {
	for _, initiator := range st.Exports[v].Initiators {
		if host := st.HostOf(initiator); host != "" {
			names = append(names, host)
		}
	}

	slices.Sort(names)

	return slices.Compact(names)
}

// hostRulesIgnored finds the exports that admit a host's name where the host's own CHAP or addresses would refuse it.
func hostRulesIgnored(f Facts) (out []warning.Warning) {
	st := f.State

	for _, v := range f.Volumes {
		if v.Owner != "" { // The exports of plugins keep their own rules.
			continue
		}

		e := st.Exports[v.ID]
		isObeyed := func(name string) bool {
			h := st.Hosts[name]
			hasItsSecret := h.CHAPUser == "" || e.CHAPUser == h.CHAPUser && slices.Equal(e.CHAPSecret, h.CHAPSecret)

			return hasItsSecret && st.Allowed(h.From).Covers(st.Allowed(e.From))
		}

		hosts := slices.DeleteFunc(KnownHosts(st, v.ID), isObeyed)
		if len(hosts) > 0 && !st.IsSuspended(v.ID) && st.MayWrite(catalog.ExportHostsSince) == nil {
			out = append(out, warning.HostRules.About(warning.Volume(v.Name), warning.IgnoredHosts{Hosts: hosts}))
		}
	}

	return out
}
