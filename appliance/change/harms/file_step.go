package harms

import (
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
)

// OfFileStep returns the harms that a change has only as a step of a site's file: it removes access, whether or not
// that is in use, or it gives access again that was revoked.
func OfFileStep(before, after *catalog.State) []api.Harm {
	d := grants.Compare(before, after)

	return append(ofGrants(d.Removed(), api.CutsHost, "the file takes ", " away"), ofReturned(d)...)
}

// OfReturn returns a harm for all that was removed from a state, and that a step of a file wants. The state wanted need
// only have the objects of that step.
func OfReturn(st, wanted *catalog.State) []api.Harm { return ofReturned(grants.Compare(st, wanted)) }

func ofReturned(d grants.Difference) []api.Harm {
	return ofGrants(d.Returned(), api.WidensAccess, "the file brings back ", ", which was removed")
}

func ofGrants(all []grants.Grant, kind api.HarmKind, prefix, suffix string) (harms []api.Harm) {
	for _, g := range all {
		hosts, volumes := g.Concerns()
		harms = append(harms, api.Harm{Kind: kind, Text: prefix + g.String() + suffix, Hosts: hosts, Volumes: volumes})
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
