package standby

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/origin"
)

// revocation takes away from this site's access what a baseline admitted, and the other site does not admit any more.
// What the baseline did not admit is this site's own, and stays. No method ever admits more than its argument does.
type revocation struct {
	here, base, there grants.Site
	hasWiderGroups    bool // the groups of here may have got the other site's members
}

// revokeInitiators narrows a list of initiators, of which an empty one admits all. The result is false if nobody is
// left.
func revokeInitiators(here, base, there []string) ([]string, bool) {
	switch {
	case len(there) == 0:
		return here, true
	case len(here) == 0 && len(base) == 0:
		return there, true
	case len(here) == 0:
		return here, true
	}

	left := slices.DeleteFunc(slices.Clone(here), func(name string) bool {
		return (len(base) == 0 || slices.Contains(base, name)) && !slices.Contains(there, name)
	})

	return left, len(left) > 0
}

// revokeNetworks removes the networks that are revoked, and adds their parts that the other site still admits.
func revokeNetworks(here []netip.Prefix, base, there origin.Set) (left []netip.Prefix) {
	for _, network := range here {
		if !covers(base, network) || covers(there, network) {
			left = append(left, network)
			continue
		}

		for _, part := range there.Networks {
			if covers(origin.Only(network), part) && !slices.Contains(left, part) {
				left = append(left, part)
			}
		}
	}

	return left
}

// addresses narrows a list of source addresses. The result is false if nobody is left.
func (r revocation) addresses(here, base, there catalog.SourceAddresses) (catalog.SourceAddresses, bool) {
	switch {
	case there.IsZero():
		return here, true
	case here.IsZero() && base.IsZero():
		return r.translate(there)
	case here.IsZero():
		return here, true
	}

	before, now := r.base.Allowed(base), r.there.Allowed(there)
	left := catalog.SourceAddresses{Networks: revokeNetworks(here.Networks, before, now)}

	// A group stays by name unless it has revoked members, because this site's own volumes may need those.
	for _, group := range here.Groups {
		byName := catalog.SourceAddresses{Groups: []string{group}}
		members := r.here.Allowed(byName).Networks
		remaining := revokeNetworks(members, before, now)
		isDropped := slices.Contains(base.Groups, group) && !slices.Contains(there.Groups, group)

		if slices.Equal(members, remaining) && !isDropped {
			left.Groups = append(left.Groups, group)
			continue
		}

		if r.hasWiderGroups { // The other site's members must not pass for this site's own.
			remaining = revokeNetworks(remaining, r.there.Allowed(byName), now)
		}

		left.Networks = union(left.Networks, remaining)
	}

	return left, !left.IsZero()
}

// translate returns the other site's addresses, with its members in place of each group that has others here.
func (r revocation) translate(there catalog.SourceAddresses) (catalog.SourceAddresses, bool) {
	from := catalog.SourceAddresses{Networks: there.Networks}

	for _, name := range there.Groups {
		group := catalog.SourceAddresses{Groups: []string{name}}
		if members := r.there.Allowed(group); members.Equal(r.here.Allowed(group)) {
			from.Groups = append(from.Groups, name)
		} else {
			from.Networks = union(from.Networks, members.Networks)
		}
	}

	return from, !from.IsZero()
}

func union[T comparable](a, b []T) []T {
	all := slices.Clone(a)
	for _, x := range b {
		if !slices.Contains(all, x) {
			all = append(all, x)
		}
	}

	return all
}

// group narrows the members of an address group.
func (r revocation) group(name string) (left []catalog.GroupMember) {
	from := catalog.SourceAddresses{Groups: []string{name}}
	before, now := r.base.Allowed(from), r.there.Allowed(from)

	for _, m := range r.here.Groups[name] {
		m.Networks = revokeNetworks(m.Networks, before, now)
		if len(m.Networks) > 0 {
			left = append(left, m)
		}
	}

	return left
}

// hasNewCHAP reports whether the other site has introduced a CHAP name, or has replaced the former one.
func hasNewCHAP(here, base, there string) bool { return there != "" && there != base && there != here }

// host narrows a host. The result is false if it admits nobody any more.
func (r revocation) host(h catalog.Host) (catalog.Host, bool) {
	base := r.base.Hosts[h.Name]
	there, exists := r.there.Hosts[h.Name]
	if !exists || !isSameMachine(h, base) {
		return h, true
	}

	if hasNewCHAP(h.CHAPUser, base.CHAPUser, there.CHAPUser) {
		h.CHAPUser, h.CHAPSecret = there.CHAPUser, there.CHAPSecret
	}
	if h.CHAPUser != "" && hasNewCHAP(h.MutualUser, base.MutualUser, there.MutualUser) {
		h.MutualUser, h.MutualSecret = there.MutualUser, there.MutualSecret
	}

	var hasInitiators, hasAddresses bool
	h.IQNs, hasInitiators = revokeInitiators(h.IQNs, base.IQNs, there.IQNs)
	h.From, hasAddresses = r.addresses(h.From, base.From, there.From)

	return h, hasInitiators && hasAddresses
}

// isSameMachine tells two records of one host from two machines that have the same name at their sites.
func isSameMachine(a, b catalog.Host) bool {
	return slices.ContainsFunc(a.IQNs, func(name string) bool { return slices.Contains(b.IQNs, name) })
}

// volume narrows the access to a volume.
func (r revocation) volume(here, base, there grants.Volume) grants.Volume {
	return grants.Volume{Export: r.export(here.Export, base.Export, there.Export),
		Maps: revokeMaps(here, base, there), Rules: revokeRules(here, base, there)}
}

func revokeMaps(here, base, there grants.Volume) (left []catalog.Mapping) {
	for _, m := range here.Maps {
		before, wasMapped := base.MapTo(m.Host)
		now, isMapped := there.MapTo(m.Host)
		if wasMapped && !isMapped {
			continue
		}

		m.ReadOnly = m.ReadOnly || now.ReadOnly && !before.ReadOnly
		left = append(left, m)
	}

	return left
}

func (r revocation) export(here, base, there *catalog.Export) *catalog.Export {
	switch {
	case here == nil || base == nil:
		return here
	case there == nil:
		return nil
	}

	model := *here
	model.ReadOnly = here.ReadOnly || there.ReadOnly && !base.ReadOnly
	ours, former, theirs := grants.SplitExport(here), grants.SplitExport(base), grants.SplitExport(there)

	return grants.JoinExport(model, grants.Volume{Export: r.ownRule(ours.Export, former.Export, theirs.Export),
		Maps: revokeMaps(ours, former, theirs)})
}

// ownRule narrows an export without hosts.
func (r revocation) ownRule(here, base, there *catalog.Export) *catalog.Export {
	switch {
	case here == nil || base == nil:
		return here
	case there == nil:
		return nil
	}

	e := *here
	if hasNewCHAP(e.CHAPUser, base.CHAPUser, there.CHAPUser) {
		e.CHAPUser, e.CHAPSecret = there.CHAPUser, there.CHAPSecret
	}

	var hasInitiators, hasAddresses bool
	e.Initiators, hasInitiators = revokeInitiators(e.Initiators, base.Initiators, there.Initiators)
	e.From, hasAddresses = r.addresses(e.From, base.From, there.From)
	if !hasInitiators || !hasAddresses {
		return nil
	}

	return &e
}

// revokeRules narrows the rules of a share. The most specific rule counts, so the removal of a rule may admit more, and
// a new rule may admit less. So each network that one of the sites names is judged by the rules that apply to it.
func revokeRules(here, base, there grants.Volume) []catalog.ShareRule {
	var networks []netip.Prefix
	for _, rule := range slices.Concat(here.Rules, there.Rules) {
		networks = union(networks, []netip.Prefix{rule.Clients})
	}
	slices.SortStableFunc(networks, func(a, b netip.Prefix) int { return cmp.Compare(a.Bits(), b.Bits()) })

	var left grants.Volume
	for _, clients := range networks {
		rule, isAdmitted := here.RuleFor(clients)
		before, wasAdmitted := base.RuleFor(clients)
		now, isStillAdmitted := there.RuleFor(clients)
		outer, hasOuter := left.RuleFor(clients)
		if !isAdmitted || wasAdmitted && !isStillAdmitted && !hasOuter {
			continue
		}

		if wasAdmitted && isStillAdmitted {
			rule = grants.Restrict(rule, before, now)
		}
		rule.Clients, outer.Clients = clients, clients

		_, isNamedHere := here.RuleOf(clients)
		_, wasNamedThere := base.RuleOf(clients)
		_, isNamedThere := there.RuleOf(clients)
		isWanted := isNamedHere && (isNamedThere || !wasNamedThere)
		if isWanted || !hasOuter || outer != rule {
			left.Rules = append(left.Rules, rule)
		}
	}

	return left.Rules
}
