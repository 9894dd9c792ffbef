package standby

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// accessItem is an export, a mapping, a rule, a host or an address group, by the words of api.SiteDifference.
type accessItem struct{ kind, name string }

// describeAccess says for each item whom it admits. Equal access has equal texts.
func describeAccess(a grants.Site, names map[ids.Volume]string) map[accessItem]string {
	texts := map[accessItem]string{}
	a = withoutSecrets(a)

	for name, members := range a.Groups {
		if len(members) > 0 {
			allowed := a.Allowed(catalog.SourceAddresses{Groups: []string{name}})
			from := catalog.SourceAddresses{Networks: allowed.Networks}
			texts[accessItem{"address-group", name}] = sortedList(settings.Addresses(from))
		}
	}

	for name, h := range a.Hosts {
		texts[accessItem{"host", name}] = phrase(describeLogin(h.IQNs, h.From, h.CHAPUser, h.Paths),
			textIf(h.MutualUser != "", "mutual CHAP as "+h.MutualUser))
	}

	for id, v := range a.Volumes {
		if e := v.Export; e != nil {
			texts[accessItem{"export", names[id]}] = describeExport(*e)
		}
		for _, m := range v.Maps {
			texts[accessItem{"map", names[id] + " to " + m.Host}] = describeWriting(m.ReadOnly)
		}
		for _, r := range v.Rules {
			texts[accessItem{"share-rule", names[id] + " to " + r.Clients.String()}] = describeRule(r)
		}
	}

	return texts
}

func describeExport(e catalog.Export) string {
	var hosts []string
	for _, h := range e.Hosts {
		hosts = append(hosts, "host "+h.Name+textIf(h.ReadOnly, " (read-only)"))
	}
	slices.Sort(hosts)

	others := textIf(e.Paths != "", "paths "+e.Paths)
	if e.HasOwnRule() {
		others = describeLogin(e.Initiators, e.From, e.CHAPUser, e.Paths)
	}

	return phrase(append(hosts, others, textIf(e.ReadOnly, "read-only"))...)
}

func describeLogin(initiators []string, from catalog.SourceAddresses, chapUser, paths string) string {
	return phrase(cmp.Or(sortedList(initiators), "every initiator"),
		textIf(!from.IsZero(), "from "+sortedList(settings.Addresses(from))),
		textIf(chapUser != "", "CHAP as "+chapUser), textIf(paths != "", "paths "+paths))
}

func describeRule(r catalog.ShareRule) string {
	return phrase(describeWriting(r.ReadOnly), fmt.Sprintf("squash %s as %d:%d", r.Squash, r.AnonUID, r.AnonGID),
		textIf(r.Secure, "secure"), textIf(r.ManageGIDs, "manage-gids"))
}

func describeWriting(isReadOnly bool) string {
	return cmp.Or(textIf(isReadOnly, "read-only"), "read-write")
}

func sortedList(all []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(all))), " ")
}

func phrase(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), ", ")
}

func textIf(applies bool, text string) string {
	if applies {
		return text
	}

	return ""
}

// differences lists the items in which the sites differ, except those that the promotion simply adds.
func (g accessMerge) differences(names map[ids.Volume]string) (all []api.SiteDifference) {
	widened := g
	widened.widen = true

	here, there := describeAccess(g.here, names), describeAccess(g.there, names)
	result, widest := describeAccess(g.result(), names), describeAccess(widened.result(), names)

	for _, item := range g.items(names) {
		d := api.SiteDifference{Kind: item.kind, Name: item.name, Here: here[item], There: there[item],
			Result: result[item], Widened: textIf(widest[item] != result[item], cmp.Or(widest[item], "nothing"))}

		if d.Result != d.There || d.Here != d.There && d.Here != "" {
			all = append(all, d)
		}
	}

	return all
}

// items returns the items in which the sites are compared, sorted.
func (g accessMerge) items(names map[ids.Volume]string) []accessItem {
	items, there := describeAccess(g.here.UsedPart(g.there), names), describeAccess(g.there, names)
	if g.add {
		maps.Copy(items, there)
	}

	// site.json has only the hosts with volumes, so these tell what has become of the others.
	maps.DeleteFunc(items, func(item accessItem, _ string) bool { return item.kind == "host" && there[item] == "" })

	return slices.SortedFunc(maps.Keys(items), func(a, b accessItem) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// newExports lists the exports, mappings and rules that the promotion adds.
func (g accessMerge) newExports(names map[ids.Volume]string) (all []api.NewSiteExport) {
	merged := g.result()
	byName := func(a, b ids.Volume) int { return cmp.Compare(names[a], names[b]) }

	for _, id := range slices.SortedFunc(maps.Keys(merged.Volumes), byName) {
		here, v := g.here.Volumes[id], merged.Volumes[id]
		add := func(kind string, to ...string) {
			all = append(all, api.NewSiteExport{Volume: names[id], Kind: kind, To: append([]string{}, to...)})
		}

		if e := v.Export; e != nil && here.Export == nil {
			add("export", slices.Concat(e.HostNames(), e.Initiators, settings.Addresses(e.From))...)
		}
		for _, m := range v.Maps {
			if _, exists := here.MapTo(m.Host); !exists {
				add("map", slices.Concat([]string{m.Host}, settings.Addresses(merged.Hosts[m.Host].From))...)
			}
		}
		for _, r := range v.Rules {
			if _, exists := here.RuleOf(r.Clients); !exists {
				add("share-rule", r.Clients.String())
			}
		}
	}

	return all
}
