package backup

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func TestEncryptedSiteIsUnsafeOnUnencryptedDisks(t *testing.T) {
	plain, encrypted := catalog.Empty(), catalog.Empty()
	encrypted.DiskEncryption.Key = "key"

	for name, c := range map[string]struct {
		old, here *catalog.State
		accepted  api.HarmKind
		isRefused bool
	}{
		"onto unencrypted disks": {old: encrypted, here: plain, accepted: api.WidensAccess, isRefused: true},
		"accepted":               {old: encrypted, here: plain, accepted: api.UnsafePlace},
		"onto encrypted disks":   {old: encrypted, here: encrypted},
		"never encrypted":        {old: plain, here: plain},
	} {
		ctx, err := api.WithAcceptance(t.Context(), string(c.accepted))
		if err != nil {
			t.Fatal(err)
		}

		err = refuseUnencrypted(ctx, c.here, site.Origin{IsForeign: true}, site.Of(c.old))
		if (err != nil) != c.isRefused {
			t.Errorf("%s: expected a refusal to be %t, got %v", name, c.isRefused, err)
		}
	}
}

func TestUnfinishedUpgradeRefusesOnlyVolumesThatWouldBeWithheld(t *testing.T) {
	st, run := catalog.Empty(), site.Run{Origin: site.Origin{IsForeign: true}}
	st.Upgraded = catalog.RestoreModesSince - 1

	for _, needsMode := range []bool{true, false} {
		plan := site.Outcome{FillsVolumes: true, NeedsMode: needsMode}

		err := refuseSiteRestore(t.Context(), st, run, api.SiteRestore{}, plan)
		if (err != nil) != needsMode {
			t.Errorf("expected a refusal to be %t, got %v", needsMode, err)
		}
	}
}
