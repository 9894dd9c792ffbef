package accounts

import (
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestNewPrefixMustNotReachIntoAnother(t *testing.T) {
	st := catalog.Empty()
	st.Users = map[string]catalog.User{"anna": {Name: "anna"}, "lab": {Name: "lab", Prefix: "lab-"}}
	st.APITokens = []catalog.APIToken{{Name: "ci"}, {Name: "k8s", Prefix: "k8s-"},
		{Name: "pms", Prefix: "pms-"}, {Name: "pms-3", Prefix: "pms-3-"}} // An older release has allowed these two.

	for prefix, isRefused := range map[string]bool{
		"k8s-prod-": true, "k8": true, "lab-2-": true,
		"k8s-": false, "k8s2-": false, "pms-3-": false, "": false,
	} {
		if err := checkPrefixFree(st, prefix); errors.Is(err, api.ErrConflict) != isRefused {
			t.Errorf("%q: expected a refusal: %t; got %v", prefix, isRefused, err)
		}
	}
}
