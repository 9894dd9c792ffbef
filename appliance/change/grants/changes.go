package grants

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// lacking returns the grants that one state has, and another lacks.
func lacking(has, lacks map[owner]access) (all []grant) {
	for o, a := range has {
		other, exists := lacks[o]
		if !exists {
			all = append(all, grant{owner: o})
		}

		for _, r := range a.rights {
			if !exists || !other.has(r) {
				all = append(all, grant{o, r})
			}
		}
	}

	slices.SortFunc(all, func(a, b grant) int {
		return cmp.Or(cmp.Compare(a.right.kind, b.right.kind), cmp.Compare(a.String(), b.String()))
	})

	return all
}

// Revoked returns the command that remembers the access which a change removes, if it removes any.
func Revoked(before, after *catalog.State) (record catalog.RecordRevocations, isAny bool) {
	before, after = catalog.AccessChanges(before, after)
	had := accessOf(before)
	addConfiguredAddress(had, before, after)

	lost := lacking(had, accessOf(after))

	for _, g := range lost {
		if list := g.listIn(&record.Revocations); len(*list) < catalog.MaxRevocations {
			*list = append(*list, g.digest())
		}
	}

	return record, len(lost) > 0
}

// HarmsOfFileStep returns the harms that a change has only as a step of a site's file: it removes access, whether or
// not that is in use, or it gives access again that was revoked.
func HarmsOfFileStep(before, after *catalog.State) []api.Harm {
	before, after = catalog.AccessChanges(before, after)
	lost := lacking(clientsOf(before), clientsOf(after))

	// A new secret takes access from nobody who is meant to have it.
	lost = slices.DeleteFunc(lost, func(g grant) bool { return g.right.kind == secretRight })
	lost = append(lost, lostWrites(before, after)...)

	return append(harmsOf(lost, api.CutsHost, "the file takes ", " away"), HarmsOfReturn(before, after)...)
}

// HarmsOfReturn returns a harm for all that was removed from a state, and that a step of a file wants. The state wanted
// need only have the objects of that step.
func HarmsOfReturn(st, wanted *catalog.State) []api.Harm {
	returned := slices.DeleteFunc(lacking(accessOf(wanted), accessOf(st)), func(g grant) bool {
		return !slices.Contains(*g.listIn(&st.Revocations), g.digest())
	})

	return harmsOf(returned, api.WidensAccess, "the file brings back ", ", which was removed")
}

// harmsOf returns a harm for each grant, except for the rights of an owner that has one itself.
func harmsOf(all []grant, kind api.HarmKind, before, after string) (harms []api.Harm) {
	isNamed := map[owner]bool{}

	for _, g := range all { // Owners come first.
		if isNamed[g.owner] {
			continue
		}
		isNamed[g.owner] = g.right == right{}

		h := api.Harm{Kind: kind, Text: before + g.String() + after}
		switch g.owner.kind {
		case host:
			h.Hosts = []string{g.name}
		case export:
			h.Volumes = []string{g.name}
		case mapping, rule:
			h.Volumes, h.Hosts = []string{g.name}, []string{g.entry}
		}

		harms = append(harms, h)
	}

	return harms
}

// RefuseLossOfLastAdmin returns an error if a change leaves no user with the role admin.
func RefuseLossOfLastAdmin(before, after *catalog.State) error {
	hasAdmin := func(st *catalog.State) bool {
		isAdmin := func(u catalog.User) bool { return u.Role == "admin" }
		return slices.ContainsFunc(slices.Collect(maps.Values(st.Users)), isAdmin)
	}

	if !hasAdmin(before) || hasAdmin(after) {
		return nil
	}

	return api.Errorf(api.ErrConflict, "give the file an admin, or use pmsapp user remove or pmsapp user set",
		"a file never takes the last admin away")
}
