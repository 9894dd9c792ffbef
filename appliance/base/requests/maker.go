package requests

import (
	"context"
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
