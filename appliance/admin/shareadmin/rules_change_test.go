package shareadmin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

var office = netip.MustParsePrefix("192.0.2.0/24")

// ruleAfter returns the rule for the office after a request with these fields.
func ruleAfter(t *testing.T, fields string, before ...catalog.ShareRule) (catalog.ShareRule, error) {
	t.Helper()

	var w api.NewShareRule
	if err := json.Unmarshal([]byte("{"+fields+"}"), &w); err != nil {
		t.Fatal(err)
	}

	rules, err := changedRules(before, []catalog.ShareRule{{Clients: office}}, w)
	if err != nil {
		return catalog.ShareRule{}, err
	}

	return rules[0], nil
}

func TestNewRuleDemandsLowPortsUnlessTheCallAllowsOthers(t *testing.T) {
	for fields, want := range map[string]bool{``: true, `"secure":null`: true, `"secure":false`: false} {
		if r, err := ruleAfter(t, fields); err != nil || r.Secure != want {
			t.Errorf("{%s}: expected Secure to be %t, got %+v and %v", fields, want, r, err)
		}
	}
}

func TestChangeOfARuleKeepsWhatItDoesNotName(t *testing.T) {
	for _, old := range []catalog.ShareRule{
		{Clients: office, Squash: catalog.SquashNone},
		{Clients: office, Squash: catalog.SquashAll, AnonUID: 7, ReadOnly: true, Secure: true, ManageGIDs: true},
	} {
		if r, err := ruleAfter(t, ``, old); err != nil || r != old {
			t.Errorf("expected the rule %+v to stay, got %+v and %v", old, r, err)
		}

		want := old
		want.ReadOnly = !old.ReadOnly
		if r, err := ruleAfter(t, fmt.Sprintf(`"read_only":%t`, want.ReadOnly), old); err != nil || r != want {
			t.Errorf("expected the rule %+v, got %+v and %v", want, r, err)
		}
	}
}

func TestRuleThatBeginsToSquashDoesNotSquashToRoot(t *testing.T) {
	r, err := ruleAfter(t, `"squash":"all"`, catalog.ShareRule{Clients: office, Squash: catalog.SquashNone})
	if err != nil || r.AnonUID != api.Nobody || r.AnonGID != api.Nobody {
		t.Errorf("expected the user and the group 65534, got %+v and %v", r, err)
	}
}

func TestStoredRuleWithoutSecureAllowsAnyPort(t *testing.T) {
	if r, err := RuleFor("192.0.2.1", api.ShareRule{}); err != nil || r.Secure {
		t.Errorf("expected a rule for any port, got %+v and %v", r, err)
	}
}

func TestRequestWithClientAndClientsIsRefused(t *testing.T) {
	both := api.NewShareRule{Client: "192.0.2.1", Clients: []string{"192.0.2.2"}}
	if _, err := new(Backend).addRules(t.Context(), "", "s", both); !errors.Is(err, api.ErrInvalid) {
		t.Errorf("expected an invalid request, got %v", err)
	}
}

func TestSquashedUsersBecomeRootOnlyWithAnonRoot(t *testing.T) {
	for fields, want := range map[string]string{
		`"read_only":true`:               "65534:65534",
		`"squash":"root"`:                "65534:65534",
		`"squash":"all"`:                 "65534:65534",
		`"squash":"all","anon_uid":1000`: "1000:65534",
		`"squash":"all","anon_uid":null`: "65534:65534",

		// The Go client of 0.6.0 sends 0 if a program names no ID.
		`"anon_uid":0,"anon_gid":0`:                   "65534:65534",
		`"squash":"none","anon_uid":0,"anon_gid":0`:   "65534:65534",
		`"squash":"all","anon_uid":0,"anon_gid":0`:    "refused",
		`"squash":"all","anon_uid":1000,"anon_gid":0`: "refused",

		`"squash":"all","anon_root":true`:                           "65534:65534",
		`"squash":"all","anon_root":true,"anon_uid":0`:              "0:65534",
		`"squash":"all","anon_root":true,"anon_uid":0,"anon_gid":0`: "0:0",
	} {
		r, err := ruleAfter(t, fields)

		got := fmt.Sprintf("%d:%d", r.AnonUID, r.AnonGID)
		if errors.Is(err, api.ErrInvalid) {
			got = "refused"
		}

		if got != want {
			t.Errorf("{%s}: expected %s, got %s", fields, want, got)
		}
	}
}
