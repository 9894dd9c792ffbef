package grants

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Volume says who may use one volume. At most one of its fields is set.
type Volume struct {
	Export *catalog.Export     `json:"export,omitempty"`
	Maps   []catalog.Mapping   `json:"maps,omitempty"`
	Rules  []catalog.ShareRule `json:"rules,omitempty"`
}

// VolumeOf returns the access to a volume in a state.
func VolumeOf(st *catalog.State, id ids.Volume) Volume {
	v := Volume{Maps: st.Maps[id], Rules: st.Shares[id].Rules}
	if e, isExported := st.Exports[id]; isExported {
		v.Export = &e
	}

	return v
}

// volumesOf returns the access to each volume that has any.
func volumesOf(st *catalog.State) map[ids.Volume]Volume {
	all := map[ids.Volume]Volume{}

	for id := range st.Exports {
		all[id] = VolumeOf(st, id)
	}
	for id := range st.Maps {
		all[id] = VolumeOf(st, id)
	}
	for id := range st.Shares {
		all[id] = VolumeOf(st, id)
	}

	return all
}

// IsEmpty tells whether the volume has no export, no mapping and no rule.
func (v Volume) IsEmpty() bool { return v.Export == nil && len(v.Maps)+len(v.Rules) == 0 }

// MapTo returns the mapping to a host.
func (v Volume) MapTo(host string) (_ catalog.Mapping, found bool) {
	for _, m := range v.Maps {
		if m.Host == host {
			return m, true
		}
	}

	return catalog.Mapping{}, false
}

// RuleOf returns the rule that names exactly these clients.
func (v Volume) RuleOf(clients netip.Prefix) (_ catalog.ShareRule, found bool) {
	for _, r := range v.Rules {
		if r.Clients == clients {
			return r, true
		}
	}

	return catalog.ShareRule{}, false
}

// RuleFor returns the rule that applies to a whole network, which is the most specific one that contains it.
func (v Volume) RuleFor(clients netip.Prefix) (best catalog.ShareRule, found bool) {
	for _, r := range v.Rules {
		contains := r.Clients.Bits() <= clients.Bits() && r.Clients.Contains(clients.Addr())
		if contains && (!found || r.Clients.Bits() > best.Clients.Bits()) {
			best, found = r, true
		}
	}

	return best, found
}

// LoginRules returns the rule of each mapping, or those of the export. The state has the hosts.
func (v Volume) LoginRules(st *catalog.State) (all []catalog.LoginRule) {
	if v.Export != nil {
		return st.ExportRules(*v.Export)
	}

	for _, m := range v.Maps {
		rule := st.Hosts[m.Host].Rule()
		rule.Host, rule.ReadOnly = m.Host, m.ReadOnly
		all = append(all, rule)
	}

	return all
}

// Split returns the access with the hosts of its export as mappings, and with an export only for the own rule.
func (v Volume) Split() Volume {
	if v.Export == nil {
		return v
	}

	return SplitExport(v.Export)
}

// SplitExport is Split for an export, which may be nil.
func SplitExport(e *catalog.Export) (parts Volume) {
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

// JoinExport is the reverse of SplitExport. The model has what holds for all who log in, such as the paths. The result
// is nil if nobody is left.
func JoinExport(model catalog.Export, parts Volume) *catalog.Export {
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

// WithoutHosts takes a volume from some hosts.
func (v Volume) WithoutHosts(isShutOut map[string]bool) Volume {
	left := v.Split()
	left.Maps = slices.DeleteFunc(slices.Clone(left.Maps), func(m catalog.Mapping) bool { return isShutOut[m.Host] })
	if v.Export == nil {
		return left
	}

	return Volume{Export: JoinExport(*v.Export, left)}
}

// ReadOnlyHosts returns the hosts that an export limits to reading by their names.
func ReadOnlyHosts(e catalog.Export) (names []string) {
	for _, h := range e.Hosts {
		if h.ReadOnly {
			names = append(names, h.Name)
		}
	}

	return names
}
