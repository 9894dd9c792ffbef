package shareadmin

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// changedRules returns the rules of a share after the call w, which is about the clients of the rules in named. What
// the call leaves out stays in an existing rule, and has its default in a new one (docs/adr/absent-fields.md).
func changedRules(rules, named []catalog.ShareRule, w api.NewShareRule) ([]catalog.ShareRule, error) {
	for _, n := range named {
		r := catalog.ShareRule{Clients: n.Clients, Squash: catalog.SquashRoot, AnonUID: api.Nobody,
			AnonGID: api.Nobody, Secure: true}
		if i := slices.IndexFunc(rules, func(old catalog.ShareRule) bool { return old.Clients == n.Clients }); i >= 0 {
			r = rules[i]
		}

		r, err := changedRule(r, w)
		if err != nil {
			return nil, err
		}

		rules = append(withoutRule(rules, r.Clients), r)
	}

	return rules, nil
}

func changedRule(r catalog.ShareRule, w api.NewShareRule) (catalog.ShareRule, error) {
	// Whoever squashes more users does not mean to make them root, whatever IDs the rule had.
	if w.Squash != "" && catalog.Squash(w.Squash) != r.Squash {
		r.Squash = catalog.Squash(w.Squash)
		r.AnonUID, r.AnonGID = cmp.Or(r.AnonUID, api.Nobody), cmp.Or(r.AnonGID, api.Nobody)
	}

	for _, id := range []struct{ asked, stored *uint32 }{{w.AnonUID, &r.AnonUID}, {w.AnonGID, &r.AnonGID}} {
		switch {
		case id.asked == nil:
		case *id.asked != 0 || w.AnonRoot:
			*id.stored = *id.asked
		case r.Squash == catalog.SquashAll:
			// Some admins squash all users to root on purpose. The default would cut their running clients off.
			return r, api.Errorf(api.ErrInvalid.In("anon_root"), "name another user and group, or send anon_root if "+
				"you mean that", "an anonymous user or group 0 gives all users the rights of root")
		default:
			*id.stored = api.Nobody
		}
	}

	r.ReadOnly = *cmp.Or(w.ReadOnly, &r.ReadOnly)
	r.Secure = *cmp.Or(w.Secure, &r.Secure)
	r.ManageGIDs = *cmp.Or(w.ManageGIDs, &r.ManageGIDs)

	return r, nil
}
