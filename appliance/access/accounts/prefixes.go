package accounts

import (
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// checkPrefixFree refuses a new prefix that begins with that of another token or user, or with which theirs begins.
// The plugin with the shorter one could read and delete the volumes of the other. A prefix that is in use already is
// allowed, because a token is replaced by one with the same prefix. Expired tokens count, since they can be renewed.
func checkPrefixFree(st *catalog.State, prefix string) error {
	holders := map[string]string{}
	for _, u := range st.Users {
		holders[u.Prefix] = userPrefix + u.Name
	}

	for _, a := range st.APITokens {
		if a.User == "" {
			holders[a.Prefix] = "token " + a.Name
		}
	}

	delete(holders, "")
	if _, isInUse := holders[prefix]; isInUse || prefix == "" {
		return nil
	}

	for _, taken := range slices.Sorted(maps.Keys(holders)) {
		if strings.HasPrefix(prefix, taken) || strings.HasPrefix(taken, prefix) {
			return api.Errorf(api.ErrConflict.In("prefix"), "choose a prefix with another beginning",
				"the prefix %s overlaps %s of %s, so one plugin could read and delete the volumes of the other",
				prefix, taken, holders[taken])
		}
	}

	return nil
}
