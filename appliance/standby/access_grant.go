package standby

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// offered returns the other site's access to a volume, without what this site has revoked since that took it over.
func (g accessMerge) offered(id ids.Volume) grants.Volume {
	here, there, taken := g.here.Volumes[id], g.there.Volumes[id], g.taken.Volumes[id]
	if g.widen {
		return there
	}

	// What is revoked must not return in another form: as an export, as another host, or by another prefix.
	isUnmapped := func(m catalog.Mapping) bool {
		_, wasTaken := taken.MapTo(m.Host)
		_, isHere := here.MapTo(m.Host)
		return wasTaken && !isHere
	}
	isRevoked := func(initiator string) bool {
		return g.taken.AdmitsName(taken, initiator) && !g.here.AdmitsName(here, initiator)
	}

	if here.Export == nil && (taken.Export != nil || slices.ContainsFunc(taken.Maps, isUnmapped)) {
		there.Export = nil
	}
	there.Maps = slices.DeleteFunc(slices.Clone(there.Maps), func(m catalog.Mapping) bool {
		return isUnmapped(m) || slices.ContainsFunc(g.there.Hosts[m.Host].IQNs, isRevoked)
	})
	there.Rules = slices.DeleteFunc(slices.Clone(there.Rules), func(r catalog.ShareRule) bool {
		return slices.ContainsFunc(taken.Rules, func(former catalog.ShareRule) bool {
			_, isHere := here.RuleOf(former.Clients)
			_, isCovered := here.RuleFor(former.Clients)
			return !isHere && former.Clients == r.Clients || !isCovered && former.Clients.Overlaps(r.Clients)
		})
	})

	return there
}

// grant adds the other site's access to v, which is what the revocations have left of the access in before.
func (g accessMerge) grant(v, before, there grants.Volume, merged grants.Site) grants.Volume {
	switch {
	case there.Export != nil:
		if len(v.Maps) == 0 && (before.IsEmpty() || g.widen) {
			v.Export = g.grantExport(v.Export, before, *there.Export, merged)
		}
	case len(there.Maps) > 0:
		if v.Export == nil && (before.Export == nil || g.widen) {
			v.Maps = g.grantMaps(v, before.Split(), there, merged)
		}
	default:
		v.Rules = g.grantRules(v, before, there)
	}

	return v
}

// grantExport returns the export that admits both what is left and what the other site admits. It never drops CHAP.
func (g accessMerge) grantExport(left *catalog.Export, before grants.Volume, there catalog.Export,
	merged grants.Site) *catalog.Export {
	parts, theirs := grants.SplitExport(left), grants.SplitExport(&there)

	// An export cannot both name hosts and admit any name, so this site's kind stays.
	if left == nil || !left.AdmitsAnyName() {
		parts.Maps = g.grantMaps(parts, before.Split(), theirs, merged)
	}
	if theirs.Export != nil && (len(parts.Maps) == 0 || !there.AdmitsAnyName()) {
		parts.Export = g.grantOwnRule(parts.Export, before.Split(), *theirs.Export, merged)
	}

	model := *cmp.Or(left, &there)
	model.ReadOnly, model.Paths = there.ReadOnly, there.Paths

	return grants.JoinExport(model, parts)
}

// grantOwnRule is grantExport for exports without hosts.
func (g accessMerge) grantOwnRule(left *catalog.Export, before grants.Volume, there catalog.Export,
	merged grants.Site) *catalog.Export {
	if left != nil && left.CHAPUser == "" && slices.ContainsFunc(before.Maps, g.hasCHAP) {
		return left // The further names may be those of a host with CHAP.
	}

	if left != nil {
		e := *left
		e.From = widenAddresses(merged, e.From, there.From)

		e.Initiators = nil
		if len(left.Initiators) > 0 && len(there.Initiators) > 0 {
			e.Initiators = union(left.Initiators, there.Initiators)
		}

		return &e
	}

	if old := before.Export; old != nil && old.CHAPUser != "" {
		if there.CHAPUser == "" || there.CHAPUser == chapName(old.CHAPUser, string(old.CHAPSecret)) {
			there.CHAPUser, there.CHAPSecret = old.CHAPUser, old.CHAPSecret
		}
	}

	if slices.ContainsFunc(before.Maps, g.hasCHAP) && there.CHAPUser == "" {
		return nil
	}

	from, admitsSome := g.withoutRevokedMembers(there.From, merged)
	if !admitsSome {
		return nil
	}

	there.From = from
	return &there
}

func (g accessMerge) grantMaps(v, before, there grants.Volume, merged grants.Site) []catalog.Mapping {
	all := slices.Clone(v.Maps)

	for _, m := range there.Maps {
		i := slices.IndexFunc(all, func(o catalog.Mapping) bool { return o.Host == m.Host })
		h, exists := merged.Hosts[m.Host]

		switch {
		case i >= 0 && g.widen:
			all[i].ReadOnly = m.ReadOnly
		case i < 0 && exists && !hasOtherInitiators(h, g.there.Hosts[m.Host]) && g.mayMap(h, before):
			all = append(all, m)
		}
	}

	return all
}

func hasOtherInitiators(h, there catalog.Host) bool {
	return slices.ContainsFunc(h.IQNs, func(name string) bool { return !slices.Contains(there.IQNs, name) })
}

func (g accessMerge) hasCHAP(m catalog.Mapping) bool { return g.here.Hosts[m.Host].CHAPUser != "" }

// mayMap reports whether a host may get a new mapping of a volume. An initiator that had one must not get other terms
// as part of another host. Even with widen, neither the volume nor an initiator loses CHAP.
func (g accessMerge) mayMap(h catalog.Host, before grants.Volume) bool {
	isSame := func(m catalog.Mapping) bool { return isSameMachine(h, g.here.Hosts[m.Host]) }
	withCHAP := slices.DeleteFunc(slices.Clone(before.Maps), func(m catalog.Mapping) bool { return !g.hasCHAP(m) })

	switch {
	case !g.widen && slices.ContainsFunc(before.Maps, isSame):
		return false
	case h.CHAPUser != "":
		return true
	case before.Export != nil && before.Export.CHAPUser != "":
		return false
	case len(withCHAP) == 0:
		return true
	}

	return g.widen && len(withCHAP) < len(before.Maps) && !slices.ContainsFunc(withCHAP, isSame)
}

func (g accessMerge) grantRules(v, before, there grants.Volume) []catalog.ShareRule {
	all := slices.Clone(v.Rules)

	for _, rule := range there.Rules {
		_, existed := before.RuleOf(rule.Clients)
		outer, isCovered := v.RuleFor(rule.Clients)
		if !g.widen && (existed || isCovered && grants.AllowsMore(rule, outer)) {
			continue
		}

		all = slices.DeleteFunc(all, func(o catalog.ShareRule) bool { return o.Clients == rule.Clients })
		all = append(all, rule)
	}

	if !g.widen {
		return all
	}

	// A rule that the other site has removed was kept only because an outer one admits more.
	return slices.DeleteFunc(all, func(rule catalog.ShareRule) bool {
		_, isThere := there.RuleOf(rule.Clients)
		_, isCovered := there.RuleFor(rule.Clients)
		return !isThere && isCovered
	})
}
