package standby

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
)

// The merge treats the hosts of an export like mappings, and its own rule like an export without hosts.

// withMovedHosts returns the export of v with each host that the other site names in place of initiators of this site's
// own rule. Those look revoked, although they only have to obey their host now.
func (g accessMerge) withMovedHosts(v grants.Volume, before, there *catalog.Export,
	merged grants.Site) *catalog.Export {
	if before == nil || !before.HasOwnRule() || there == nil || len(v.Maps) > 0 {
		return v.Export
	}

	for _, named := range there.Hosts {
		h := merged.Hosts[named.Name]
		isLost := func(initiator string) bool { return !merged.AdmitsName(v, initiator) }
		if !slices.ContainsFunc(h.IQNs, isLost) || !g.mayReplaceOwnRule(h, *before, merged) {
			continue
		}

		model, parts := *cmp.Or(v.Export, before), grants.SplitExport(v.Export)
		if v.Export == nil {
			model.ReadOnly = before.ReadOnly || there.ReadOnly
		}

		isReadOnly := named.ReadOnly || !model.ReadOnly && (before.ReadOnly || there.ReadOnly)
		parts.Maps = append(parts.Maps, catalog.Mapping{Host: h.Name, ReadOnly: isReadOnly})
		v.Export = new((&catalog.State{Hosts: merged.Hosts}).WithoutHostsInitiators(*grants.JoinExport(model, parts)))
	}

	return v.Export
}

// mayReplaceOwnRule reports whether a host admits only what both an export's own rule and the other site's host admit.
func (g accessMerge) mayReplaceOwnRule(h catalog.Host, own catalog.Export, merged grants.Site) bool {
	for name, other := range merged.Hosts {
		if name != h.Name && isSameMachine(h, other) {
			return false // The catalog would refuse the host, and with it the whole export.
		}
	}

	there, from := g.there.Hosts[h.Name], merged.Allowed(h.From)
	wasAdmitted := own.AdmitsAnyName() || !hasOtherInitiators(h, catalog.Host{IQNs: own.Initiators})
	keepsCHAP := h.CHAPUser != "" || own.CHAPUser == "" && there.CHAPUser == ""
	keepsAddresses := g.here.Allowed(own.From).Covers(from) && g.there.Allowed(there.From).Covers(from)

	return wasAdmitted && !hasOtherInitiators(h, there) && keepsCHAP && keepsAddresses
}
