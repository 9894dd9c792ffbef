package catalog

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// TestBackupHasNoSiteTokens: a backup is the same with and without the tokens of a pair, and the catalog keeps them.
func TestBackupHasNoSiteTokens(t *testing.T) {
	backupWith := func(token Secret) []byte {
		s, peer := Empty(), PeerSite{Name: "office", Token: token}
		s.Pairing = Pairing{Primary: &PrimarySite{Peer: peer}, Former: &FormerPrimary{Peer: peer},
			Promotion: &Promotion{Token: token}}
		var b bytes.Buffer
		if err := WriteBackup(&b, s); err != nil {
			t.Fatal(err)
		}
		live := []Secret{s.Pairing.Primary.Peer.Token, s.Pairing.Former.Peer.Token, s.Pairing.Promotion.Token}
		if !slices.Equal(live, slices.Repeat([]Secret{token}, 3)) {
			t.Errorf("the catalog has the tokens %q after its backup", live)
		}
		return b.Bytes()
	}
	if !bytes.Equal(backupWith("secret"), backupWith("")) {
		t.Error("the backup depends on the tokens")
	}
}

// TestPrimaryNamesAreTaken: only a standby volume can get the name of one of the primary's volumes.
func TestPrimaryNamesAreTaken(t *testing.T) {
	s := Empty()
	s.Pairing.Primary = &PrimarySite{}
	for _, id := range []ids.Volume{{1}, {2}} {
		s.Volumes[id] = Volume{ID: id, Name: StandbyName(id), Standby: &StandbyVolume{Name: "erp"}}
	}
	for id, want := range map[ids.Volume]error{{1}: nil, {3}: ErrNameTaken} {
		if err := s.CheckVolumeNameFree("ERP", id); !errors.Is(err, want) {
			t.Errorf("volume %s: got %v, want %v", id, err, want)
		}
	}
}

// TestPairOutlastsSwitch: the pair cannot be ended once the primary may have become the standby.
func TestPairOutlastsSwitch(t *testing.T) {
	for g, want := range map[*Promotion]error{{Stage: PromotionPulling}: nil, {Stage: PromotionRollingBack}: nil,
		{Stage: PromotionSwitching}: errSwitching, {Stage: PromotionRollingBack, Switched: true}: errSwitching} {
		s := Empty()
		s.Pairing.Promotion = g
		if _, err := (EndPairing{}).apply(s, Command{}); !errors.Is(err, want) {
			t.Errorf("%+v: got %v, want %v", g, err, want)
		}
	}
}

func TestFieldOfStandbyRetention(t *testing.T) {
	_, err := SetStandby{Keep: &schedule.Keep{Daily: -1}}.apply(Empty(), Command{})
	if _, field := fault.Facts(err); field != "keep.daily" {
		t.Errorf("%v is about the field %q", err, field)
	}
}
