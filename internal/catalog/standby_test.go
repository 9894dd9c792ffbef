package catalog

import (
	"bytes"
	"slices"
	"testing"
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
		if live := s.Pairing.Secrets(); !slices.Equal(live, slices.Repeat([]string{string(token)}, 3)) {
			t.Errorf("the catalog has the tokens %q after its backup", live)
		}
		return b.Bytes()
	}
	if !bytes.Equal(backupWith("secret"), backupWith("")) {
		t.Error("the backup depends on the tokens")
	}
}
