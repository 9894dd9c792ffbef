package catalogfile

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// TestNoSiteTokens: a backup has no token of a pair of sites, and the live catalog keeps them.
func TestNoSiteTokens(t *testing.T) {
	peer := catalog.PeerSite{Name: "office", Token: "t"}
	st := &catalog.State{Pairing: catalog.Pairing{Primary: &catalog.PrimarySite{Peer: peer},
		Former: &catalog.FormerPrimary{Peer: peer}, Promotion: &catalog.Promotion{Token: "t"}}}
	saved, live := withoutSiteTokens(st).Pairing.Secrets(), st.Pairing.Secrets()
	if !slices.Equal(saved, []string{"", "", ""}) || !slices.Equal(live, []string{"t", "t", "t"}) {
		t.Errorf("the backup has %q, and the catalog %q", saved, live)
	}
}
