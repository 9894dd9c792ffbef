package grants

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// Site says who may use some volumes of one site. Its JSON is the standby's baseline (docs/dev/FORMATS.md).
type Site struct {
	Volumes map[ids.Volume]Volume            `json:"volumes"`
	Hosts   map[string]catalog.Host          `json:"hosts"`
	Groups  map[string][]catalog.GroupMember `json:"groups"`
}

// NewSite returns an empty Site whose maps can be filled.
func NewSite() Site {
	return Site{map[ids.Volume]Volume{}, map[string]catalog.Host{}, map[string][]catalog.GroupMember{}}
}

// SiteOf returns the access to some volumes in a state, with all its hosts and address groups.
func SiteOf(st *catalog.State, volumes []ids.Volume) Site {
	s := NewSite()
	maps.Copy(s.Hosts, st.Hosts)
	maps.Copy(s.Groups, st.AddressGroups)

	for _, id := range volumes {
		s.Volumes[id] = VolumeOf(st, id)
	}

	return s
}

// Allowed resolves the address groups of a list of source addresses.
func (s Site) Allowed(from catalog.SourceAddresses) origin.Set {
	return (&catalog.State{AddressGroups: s.Groups}).Allowed(from)
}

// AdmitsName tells whether the export or a mapping of a volume is for an initiator.
func (s Site) AdmitsName(v Volume, initiator string) bool {
	if e := v.Export; e != nil && (e.AdmitsAnyName() || slices.Contains(e.Initiators, initiator)) {
		return true
	}

	return slices.ContainsFunc(v.Split().Maps, func(m catalog.Mapping) bool {
		return slices.Contains(s.Hosts[m.Host].IQNs, initiator)
	})
}

// NamedGroups returns the address groups that hosts and exports name, whether they have members or not.
func (s Site) NamedGroups() (names []string) {
	for _, h := range s.Hosts {
		names = append(names, h.From.Groups...)
	}

	for _, v := range s.Volumes {
		if v.Export != nil {
			names = append(names, v.Export.From.Groups...)
		}
	}

	return names
}

// UsedPart returns the site with only the hosts and groups that its volumes use, or that another site has.
func (s Site) UsedPart(other Site) Site {
	used := NewSite()
	used.Volumes = s.Volumes
	hosts, groups := slices.Collect(maps.Keys(other.Hosts)), slices.Collect(maps.Keys(other.Groups))

	for _, v := range s.Volumes {
		groups = append(groups, cmp.Or(v.Export, &catalog.Export{}).From.Groups...)
		for _, m := range v.Split().Maps {
			hosts = append(hosts, m.Host)
		}
	}

	for _, name := range hosts {
		if h, has := s.Hosts[name]; has {
			used.Hosts[name] = h
			groups = append(groups, h.From.Groups...)
		}
	}

	for _, name := range groups {
		if members, has := s.Groups[name]; has {
			used.Groups[name] = members
		}
	}

	return used
}

// GroupsInUse returns the address groups whose members may reach a volume or a snapshot.
func GroupsInUse(st *catalog.State) map[string]bool {
	used := map[string]bool{}

	for _, logins := range loginsOf(st) {
		for _, l := range logins {
			for _, name := range l.From.Groups {
				used[name] = true
			}
		}
	}

	return used
}
