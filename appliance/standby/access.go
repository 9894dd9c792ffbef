package standby

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// siteAccess says who may use the paired volumes at one site. Its JSON is a baseline (docs/dev/FORMATS.md).
type siteAccess struct {
	Volumes map[ids.Volume]volumeAccess      `json:"volumes"`
	Hosts   map[string]catalog.Host          `json:"hosts"`
	Groups  map[string][]catalog.GroupMember `json:"groups"`
}

// volumeAccess says who may use one volume. At most one of its fields is set.
type volumeAccess struct {
	Export *catalog.Export     `json:"export,omitempty"`
	Maps   []catalog.Mapping   `json:"maps,omitempty"`
	Rules  []catalog.ShareRule `json:"rules,omitempty"`
}

func newSiteAccess() siteAccess {
	return siteAccess{map[ids.Volume]volumeAccess{}, map[string]catalog.Host{}, map[string][]catalog.GroupMember{}}
}

// accessOf returns the access to some volumes in a catalog, with all its hosts and address groups.
func accessOf(st *catalog.State, volumes []ids.Volume) siteAccess {
	a := newSiteAccess()
	maps.Copy(a.Hosts, st.Hosts)
	maps.Copy(a.Groups, st.AddressGroups)

	for _, id := range volumes {
		a.Volumes[id] = volumeAccessOf(st, id)
	}

	return a
}

func volumeAccessOf(st *catalog.State, id ids.Volume) volumeAccess {
	v := volumeAccess{Maps: st.Maps[id], Rules: st.Shares[id].Rules}
	if e, isExported := st.Exports[id]; isExported {
		v.Export = &e
	}

	return v
}

func (v volumeAccess) isEmpty() bool { return v.Export == nil && len(v.Maps)+len(v.Rules) == 0 }

func (v volumeAccess) mapTo(host string) (catalog.Mapping, bool) {
	return find(v.Maps, func(m catalog.Mapping) bool { return m.Host == host })
}

func (v volumeAccess) ruleOf(clients netip.Prefix) (catalog.ShareRule, bool) {
	return find(v.Rules, func(r catalog.ShareRule) bool { return r.Clients == clients })
}

// ruleFor returns the most specific rule that covers all these clients.
func (v volumeAccess) ruleFor(clients netip.Prefix) (rule catalog.ShareRule, found bool) {
	for _, r := range v.Rules {
		if covers(origin.Only(r.Clients), clients) && (!found || r.Clients.Bits() > rule.Clients.Bits()) {
			rule, found = r, true
		}
	}

	return rule, found
}

func find[T any](all []T, matches func(T) bool) (found T, _ bool) {
	i := slices.IndexFunc(all, matches)
	if i < 0 {
		return found, false
	}

	return all[i], true
}

func covers(set origin.Set, network netip.Prefix) bool { return set.Covers(origin.Only(network)) }

// allowed resolves the address groups of a list of source addresses.
func (a siteAccess) allowed(from catalog.SourceAddresses) origin.Set {
	return (&catalog.State{AddressGroups: a.Groups}).Allowed(from)
}

// names reports whether the export or a mapping of a volume is for an initiator.
func (a siteAccess) names(v volumeAccess, initiator string) bool {
	if e := v.Export; e != nil && (e.AdmitsAnyName() || slices.Contains(e.Initiators, initiator)) {
		return true
	}

	return slices.ContainsFunc(v.split().Maps, func(m catalog.Mapping) bool {
		return slices.Contains(a.Hosts[m.Host].IQNs, initiator)
	})
}

// namedGroups returns the address groups that hosts and exports name, whether they have members or not.
func (a siteAccess) namedGroups() (names []string) {
	for _, h := range a.Hosts {
		names = append(names, h.From.Groups...)
	}
	for _, v := range a.Volumes {
		if v.Export != nil {
			names = append(names, v.Export.From.Groups...)
		}
	}

	return names
}

// usedPart returns the access with only the hosts and groups that its volumes use, or that the other site names.
func (a siteAccess) usedPart(named siteAccess) siteAccess {
	used := newSiteAccess()
	used.Volumes = a.Volumes
	hosts, groups := slices.Collect(maps.Keys(named.Hosts)), slices.Collect(maps.Keys(named.Groups))

	for _, v := range a.Volumes {
		groups = append(groups, cmp.Or(v.Export, &catalog.Export{}).From.Groups...)
		for _, m := range v.split().Maps {
			hosts = append(hosts, m.Host)
		}
	}

	for _, name := range hosts {
		if h, has := a.Hosts[name]; has {
			used.Hosts[name] = h
			groups = append(groups, h.From.Groups...)
		}
	}

	for _, name := range groups {
		if members, has := a.Groups[name]; has {
			used.Groups[name] = members
		}
	}

	return used
}

// chapName returns a CHAP name as the other site may see it. The tickets of the CSI driver are name and secret at once.
func chapName(user, secret string) string {
	if user != "" && user == secret {
		return "ticket"
	}

	return user
}

// withoutSecrets returns the access as it may travel.
func (a siteAccess) withoutSecrets() siteAccess {
	public := newSiteAccess()
	public.Groups = a.Groups

	for name, h := range a.Hosts {
		h.CHAPSecret, h.MutualSecret = nil, nil
		public.Hosts[name] = h
	}

	for id, v := range a.Volumes {
		if v.Export != nil {
			e := *v.Export
			e.CHAPUser, e.CHAPSecret = chapName(e.CHAPUser, string(e.CHAPSecret)), nil
			v.Export = &e
		}
		public.Volumes[id] = v
	}

	return public
}

// maxBaselineBytes leaves most of a site.json to its other content.
const maxBaselineBytes = catalog.MaxSiteBytes / 4

// packBaseline returns the compressed access without secrets, or nil if that is too large.
func packBaseline(a siteAccess) []byte {
	packed := compressJSON(a.withoutSecrets())
	if len(packed) > maxBaselineBytes {
		return nil
	}

	return packed
}

// unpackBaseline is the reverse of packBaseline. A baseline that cannot be read counts as none.
func unpackBaseline(packed []byte) (a siteAccess, isKnown bool) {
	text, isValid := decompressJSON(packed)
	if !isValid || json.Unmarshal(text, &a) != nil {
		return siteAccess{}, false
	}

	return a, true
}
