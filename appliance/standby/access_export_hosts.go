package standby

import (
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
