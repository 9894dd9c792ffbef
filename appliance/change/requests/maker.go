package requests

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Maker returns the caller as the maker of a join token, an invitation or a pair. It is zero until the upgrade is
// finished.
func Maker(ctx context.Context, st *catalog.State) catalog.Maker {
	if st.MayWrite(catalog.SecretMakersSince) != nil {
		return catalog.Maker{}
	}

	caller := api.CallerOf(ctx)
	user, token, node := caller.Identity()

	switch {
	case user != "":
		return catalog.Maker{User: user}
	case node == "":
		return catalog.Maker{Token: token, Digest: caller.Digest}
	case st.HasLostRights(catalog.Maker{Node: node}, time.Time{}):
		return catalog.Maker{} // A node that has just begun the cluster may not be in the catalog yet.
	}

	return catalog.Maker{Node: node}
}

// endsForUnknownMakers returns the commands that end the unused join tokens and the unclaimed invitation whose maker is
// not known, if b takes the rights of an admin away. That admin may have made them before the upgrade was finished.
// The catalog cannot end them by itself, because nodes of the former release must get the same state from b.
func endsForUnknownMakers(st *catalog.State, b catalog.Body) (ends []catalog.Body) {
	if !takesAdminRights(st, b) {
		return nil
	}

	for _, token := range st.JoinTokens {
		if token.Used.IsZero() && token.Maker.IsZero() {
			ends = append(ends, catalog.EndToken{Digest: token.Digest})
		}
	}

	p := st.Pairing
	if p.Invitation != nil && !p.Invitation.IsClaimed() && p.Maker.IsZero() {
		ends = append(ends, catalog.EndPairing{})
	}

	return ends
}

func takesAdminRights(st *catalog.State, b catalog.Body) bool {
	const admin = "admin"

	switch b := b.(type) {
	case catalog.RemoveUser:
		return st.Users[b.Name].Role == admin
	case catalog.SetUserRole:
		return st.Users[b.Name].Role == admin && b.Role != admin
	case catalog.RemoveAPIToken:
		return slices.ContainsFunc(st.APITokens, func(a catalog.APIToken) bool {
			return a.Name == b.Name && a.User == "" && a.Role == admin // The end of a session leaves the user an admin.
		})
	case catalog.SetAdmin:
		return true
	}

	return false
}
