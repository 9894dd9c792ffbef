package requests

import (
	"reflect"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// stateWithUnknownMakers has an invitation and the join token "old" without a maker, beside a used and a newer token.
func stateWithUnknownMakers() *catalog.State {
	st := catalog.Empty()
	st.Users = map[string]catalog.User{"anna": {Role: "admin"}, "otto": {Role: "operator"}}
	st.APITokens = []catalog.APIToken{{Name: "ci", Role: "admin"}, {Name: "graphs", Role: "reader"},
		{Name: "session", User: "anna"}}
	st.JoinTokens = []catalog.JoinToken{{Digest: []byte("old")}, {Digest: []byte("used"), Used: ids.NewNode()},
		{Digest: []byte("newer"), Maker: catalog.Maker{User: "ben"}}}
	st.Pairing.Invitation = &catalog.Invitation{Digest: []byte("invitation")}

	return st
}

func TestWhatHasNoKnownMakerEndsWithTheRightsOfAnyAdmin(t *testing.T) {
	ends := []catalog.Body{catalog.EndToken{Digest: []byte("old")}, catalog.EndPairing{}}

	for name, c := range map[string]struct {
		change catalog.Body
		want   []catalog.Body
	}{
		"an admin is removed":         {catalog.RemoveUser{Name: "anna"}, ends},
		"an admin is demoted":         {catalog.SetUserRole{Name: "anna", Role: "reader"}, ends},
		"an admin's token is revoked": {catalog.RemoveAPIToken{Name: "ci"}, ends},
		"the admin token changes":     {catalog.SetAdmin{}, ends},
		"an operator is removed":      {catalog.RemoveUser{Name: "otto"}, nil},
		"an admin stays one":          {catalog.SetUserRole{Name: "anna", Role: "admin"}, nil},
		"a reader's token is revoked": {catalog.RemoveAPIToken{Name: "graphs"}, nil},
		"an admin logs out":           {catalog.RemoveAPIToken{Name: "session"}, nil},
	} {
		got := endsForUnknownMakers(stateWithUnknownMakers(), c.change)
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: expected the commands %+v, got %+v", name, c.want, got)
		}
	}
}

func TestPairAndInvitationOfAKnownMakerOutlastAnotherAdmin(t *testing.T) {
	for name, pairing := range map[string]catalog.Pairing{
		"a pair":        {Invitation: &catalog.Invitation{Token: []byte("claimed")}},
		"an invitation": {Invitation: &catalog.Invitation{}, Maker: catalog.Maker{User: "ben"}},
	} {
		st := stateWithUnknownMakers()
		st.JoinTokens, st.Pairing = nil, pairing

		got := endsForUnknownMakers(st, catalog.RemoveUser{Name: "anna"})
		if len(got) > 0 {
			t.Errorf("expected %s to stay, got the commands %+v", name, got)
		}
	}
}
