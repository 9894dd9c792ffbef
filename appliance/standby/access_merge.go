package standby

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// accessMerge is the three-way merge of the two sites' access (DESIGN.md, "What a promotion carries"). It is pure.
type accessMerge struct {
	here, there grants.Site
	bases       []grants.Site
	// taken is what the other site took over at a failover. What this site lacks of that, its admin has revoked.
	taken grants.Site
	// fixedHosts and fixedGroups must not change, because this site's other volumes use them.
	fixedHosts, fixedGroups map[string]bool
	// sharedGroups are the same groups at both sites, even if they had no members at a promotion.
	sharedGroups []string
	// settled has the volumes of an earlier promotion. What they lack here, an admin may have removed since.
	settled map[ids.Volume]bool
	add     bool // new hosts, groups, exports, mappings and rules are added
	widen   bool // those that exist admit all that they admit at the other site

	isFailback bool // the other site was promoted by force while this one was the primary
}

// result returns the access that this site has after the promotion.
func (g accessMerge) result() grants.Site {
	merged := grants.NewSite()
	merged.Groups = g.mergeGroups()

	var shutOut map[string]bool
	merged.Hosts, shutOut = g.mergeHosts(merged)

	for id, here := range g.here.Volumes {
		v := here
		for _, r := range g.revocations(merged) {
			if base, isKnown := r.base.Volumes[id]; isKnown {
				v = r.volume(v, base, g.there.Volumes[id])
			}
		}

		if g.add && (g.widen || !g.settled[id]) {
			v = g.grant(v, here, g.offered(id), merged)
		}

		if g.add && g.widen { // Widening may have added a fixed group that still has revoked members.
			for _, r := range g.revocations(merged) {
				v.Export = r.export(v.Export, r.base.Volumes[id].Export, g.there.Volumes[id].Export)
			}
		}

		v.Export = g.withMovedHosts(v, here.Export, g.there.Volumes[id].Export, merged)
		merged.Volumes[id] = v.WithoutHosts(shutOut)
	}

	return merged
}

func (g accessMerge) revocations(here grants.Site) (all []revocation) {
	for _, base := range g.bases {
		all = append(all, revocation{here: here, base: base, there: g.there, hasWiderGroups: g.add && g.widen})
	}

	return all
}

func (g accessMerge) mergeGroups() map[string][]catalog.GroupMember {
	merged := grants.Site{Groups: maps.Clone(g.here.Groups)}

	for name := range g.here.Groups {
		for _, r := range g.revocations(merged) {
			if r.base.Groups[name] == nil || g.fixedGroups[name] {
				continue
			}

			merged.Groups[name] = r.group(name)
			if g.add && g.widen {
				merged.Groups[name] = withMembers(r.withoutReplacedMembers(name, merged.Groups[name]),
					g.there.Groups[name])
			}
		}
	}

	named := g.here.NamedGroups()
	for name, members := range g.there.Groups {
		if !g.add || g.fixedGroups[name] {
			continue
		}

		// Members of a group that this site names widen its access, even if the group is empty here.
		switch {
		case g.here.Groups[name] == nil && !slices.Contains(named, name):
			merged.Groups[name] = members
		case g.widen && slices.Contains(g.sharedGroups, name):
			merged.Groups[name] = withMembers(merged.Groups[name], members)
		}
	}

	return merged.Groups
}

// withoutReplacedMembers returns a group without the addresses of the baseline's members that the other site admits
// by other entries now. This site's own members stay as they are.
func (r revocation) withoutReplacedMembers(group string, members []catalog.GroupMember) (left []catalog.GroupMember) {
	admitted := r.there.Allowed(catalog.SourceAddresses{Groups: []string{group}})

	for _, m := range members {
		hasSameName := func(other catalog.GroupMember) bool { return other.Name == m.Name }
		if slices.ContainsFunc(r.base.Groups[group], hasSameName) {
			there, _ := find(r.there.Groups[group], hasSameName)
			m.Networks = withoutReplaced(m.Networks, there.Networks, admitted)
		}

		if len(m.Networks) > 0 {
			left = append(left, m)
		}
	}

	return left
}

// withoutReplaced removes each network that the other site has replaced by a wider network or by a group. If it stayed,
// its machines would keep their access when the admin later narrows the replacement.
func withoutReplaced(here, listed []netip.Prefix, admitted origin.Set) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(here), func(network netip.Prefix) bool {
		return covers(admitted, network) && !slices.Contains(listed, network)
	})
}

// withMembers adds members to a group. One that it has gets the further addresses.
func withMembers(group, more []catalog.GroupMember) []catalog.GroupMember {
	group = slices.Clone(group)

	for _, m := range more {
		i := slices.IndexFunc(group, func(o catalog.GroupMember) bool { return o.Name == m.Name })
		if i < 0 {
			group = append(group, m)
		} else {
			group[i].Initiator, group[i].Networks = m.Initiator, union(group[i].Networks, m.Networks)
		}
	}

	slices.SortFunc(group, func(a, b catalog.GroupMember) int { return cmp.Compare(a.Name, b.Name) })
	return group
}

// mergeHosts returns the hosts, and the names of those whose records cannot express a revocation. These lose the
// promoted volumes.
func (g accessMerge) mergeHosts(groups grants.Site) (merged map[string]catalog.Host, shutOut map[string]bool) {
	merged, shutOut = maps.Clone(g.here.Hosts), map[string]bool{}
	used := g.here.UsedPart(grants.Site{})

	for name, here := range g.here.Hosts {
		h, admitsSome := g.revokeHost(here, groups)

		there, isThere := g.there.Hosts[name]
		isShared := slices.ContainsFunc(g.bases, func(b grants.Site) bool { return isSameMachine(here, b.Hosts[name]) })
		if g.add && g.widen && isShared && isThere && !g.fixedHosts[name] {
			h, admitsSome = g.revokeHost(widenHost(groups, h, there, admitsSome), groups)
		}

		_, isUsed := used.Hosts[name]
		if g.add && g.isFailback && admitsSome && !isUsed && !g.fixedHosts[name] && !hasOtherInitiators(h, there) {
			h, admitsSome = g.protectHost(h, there, groups)
		}

		switch {
		case g.fixedHosts[name]:
			shutOut[name] = !admitsSome || !reflect.DeepEqual(h, here)
		case admitsSome:
			merged[name] = h
		default:
			shutOut[name] = true
		}
	}

	for name, there := range g.there.Hosts {
		from, admitsSome := g.withoutRevokedMembers(there.From, groups)
		if _, exists := merged[name]; !exists && g.add && admitsSome {
			there.From = from
			merged[name] = there
		}
	}

	return merged, shutOut
}

// protectHost copies the other site's CHAP settings to a host that has none, and likewise its allowed addresses.
func (g accessMerge) protectHost(h, there catalog.Host, groups grants.Site) (_ catalog.Host, admitsSome bool) {
	if h.CHAPUser == "" {
		h.CHAPUser, h.CHAPSecret = there.CHAPUser, there.CHAPSecret
		h.MutualUser, h.MutualSecret = there.MutualUser, there.MutualSecret
	}

	if g.widen {
		h.Paths = there.Paths
	}

	if !h.From.IsZero() || there.From.IsZero() {
		return h, true
	}

	h.From, admitsSome = revocation{here: groups, there: g.there}.translate(there.From)
	return h, admitsSome
}

// withoutRevokedMembers removes revoked addresses from the allowed addresses of a new host or export. These may name a
// group that still has revoked members, because the merge must not change a group that active volumes use.
func (g accessMerge) withoutRevokedMembers(there catalog.SourceAddresses,
	groups grants.Site) (from catalog.SourceAddresses, admitsSome bool) {
	from = there

	for _, r := range g.revocations(groups) {
		from, admitsSome = r.addresses(from, there, there)
		if !admitsSome {
			return from, false
		}
	}

	return from, true
}

// revokeHost applies the revocations of all baselines to a host.
func (g accessMerge) revokeHost(h catalog.Host, groups grants.Site) (_ catalog.Host, admitsSome bool) {
	for _, r := range g.revocations(groups) {
		h, admitsSome = r.host(h)
		if !admitsSome {
			return h, false
		}
	}

	return h, true
}

func widenHost(groups grants.Site, h, there catalog.Host, admitsSome bool) catalog.Host {
	if admitsSome {
		h.IQNs, h.From = union(h.IQNs, there.IQNs), widenAddresses(groups, h.From, there.From)
	} else {
		h.IQNs, h.From = there.IQNs, there.From
	}

	h.Paths = there.Paths
	return h
}

// widenAddresses returns the list that admits what either of two lists admits, with the address groups of a site.
func widenAddresses(groups grants.Site, here, there catalog.SourceAddresses) catalog.SourceAddresses {
	if here.IsZero() || there.IsZero() {
		return catalog.SourceAddresses{}
	}

	own := withoutReplaced(here.Networks, there.Networks, groups.Allowed(there))

	return catalog.SourceAddresses{Networks: union(own, there.Networks), Groups: union(here.Groups, there.Groups)}
}
