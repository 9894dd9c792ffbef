package standby

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// The merge treats the hosts of an export like mappings, and its own rule like an export without hosts.

// splitExport returns the own rule of an export, if it has one, and its hosts as mappings. The export may be nil.
func splitExport(e *catalog.Export) (parts volumeAccess) {
	if e == nil {
		return parts
	}

	for _, h := range e.Hosts {
		parts.Maps = append(parts.Maps, catalog.Mapping{Host: h.Name, ReadOnly: h.ReadOnly})
	}

	if e.HasOwnRule() {
		own := *e
		own.Hosts, parts.Export = nil, &own
	}

	return parts
}

// joinExport is the reverse of splitExport. The model has what holds for all who log in, such as the paths. The result
// is nil if nobody is left.
func joinExport(model catalog.Export, parts volumeAccess) *catalog.Export {
	e := model.OnlyHosts()
	if own := parts.Export; own != nil {
		e.Initiators, e.CHAPUser, e.CHAPSecret, e.From = own.Initiators, own.CHAPUser, own.CHAPSecret, own.From
	} else if len(parts.Maps) == 0 {
		return nil
	}

	e.Hosts = nil
	for _, m := range parts.Maps {
		e.Hosts = append(e.Hosts, catalog.ExportHost{Name: m.Host, ReadOnly: m.ReadOnly})
	}
	slices.SortFunc(e.Hosts, func(a, b catalog.ExportHost) int { return strings.Compare(a.Name, b.Name) })

	return &e
}

// split returns the access to a volume with the hosts of its export among the mappings.
func (v volumeAccess) split() volumeAccess {
	if v.Export == nil {
		return v
	}

	return splitExport(v.Export)
}

// withoutHosts takes a volume from some hosts.
func (v volumeAccess) withoutHosts(isShutOut map[string]bool) volumeAccess {
	left := v.split()
	left.Maps = slices.DeleteFunc(slices.Clone(left.Maps), func(m catalog.Mapping) bool { return isShutOut[m.Host] })
	if v.Export == nil {
		return left
	}

	return volumeAccess{Export: joinExport(*v.Export, left)}
}

// withMovedHosts returns the export of v with each host that the other site names in place of initiators of this site's
// own rule. Those look revoked, although they only have to obey their host now.
func (g accessMerge) withMovedHosts(v volumeAccess, before, there *catalog.Export, merged siteAccess) *catalog.Export {
	if before == nil || !before.HasOwnRule() || there == nil || len(v.Maps) > 0 {
		return v.Export
	}

	for _, named := range there.Hosts {
		h := merged.Hosts[named.Name]
		isLost := func(initiator string) bool { return !merged.names(v, initiator) }
		if !slices.ContainsFunc(h.IQNs, isLost) || !g.mayReplaceOwnRule(h, *before, merged) {
			continue
		}

		model, parts := *cmp.Or(v.Export, before), splitExport(v.Export)
		if v.Export == nil {
			model.ReadOnly = before.ReadOnly || there.ReadOnly
		}

		isReadOnly := named.ReadOnly || !model.ReadOnly && (before.ReadOnly || there.ReadOnly)
		parts.Maps = append(parts.Maps, catalog.Mapping{Host: h.Name, ReadOnly: isReadOnly})
		v.Export = new((&catalog.State{Hosts: merged.Hosts}).WithoutHostsInitiators(*joinExport(model, parts)))
	}

	return v.Export
}

// mayReplaceOwnRule reports whether a host admits only what both an export's own rule and the other site's host admit.
func (g accessMerge) mayReplaceOwnRule(h catalog.Host, own catalog.Export, merged siteAccess) bool {
	for name, other := range merged.Hosts {
		if name != h.Name && isSameMachine(h, other) {
			return false // The catalog would refuse the host, and with it the whole export.
		}
	}

	there, from := g.there.Hosts[h.Name], merged.allowed(h.From)
	wasAdmitted := own.AdmitsAnyName() || !hasOtherInitiators(h, catalog.Host{IQNs: own.Initiators})
	keepsCHAP := h.CHAPUser != "" || own.CHAPUser == "" && there.CHAPUser == ""
	keepsAddresses := g.here.allowed(own.From).Covers(from) && g.there.allowed(there.From).Covers(from)

	return wasAdmitted && !hasOtherInitiators(h, there) && keepsCHAP && keepsAddresses
}
