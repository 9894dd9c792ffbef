package backup

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/backup/repository/address"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/recoverykey"
)

// TestSheetHasLimitsAsWords: the command on a recovery sheet is typed into a shell, so each limit has to be one word.
func TestSheetHasLimitsAsWords(t *testing.T) {
	var r catalog.Repository
	r.Name, r.Address, r.Limit, r.DownloadLimit = "nas", "/srv/backup", 5<<20, 1000
	got := addCommand(address.Address{Kind: address.Directory}, r) + " "
	if want := " --limit 5M --download-limit 1000 "; !strings.Contains(got, want) {
		t.Errorf("%q lacks %q", got, want)
	}
}

// TestSheetNamesTheStandby: each sheet of a primary says once how to fail over, and does so before the slower restore.
func TestSheetNamesTheStandby(t *testing.T) {
	var r catalog.Repository
	r.Name, r.Address = "nas", "/srv/backup"
	st := catalog.Empty()
	st.Repositories = map[ids.ID]catalog.Repository{{1}: r}
	for want, g := range []*catalog.Invitation{{}, {Token: []byte{1}, Standby: catalog.PeerSite{Name: "100%home"}}} {
		st.Pairing.Invitation = g
		for _, lines := range [][]string{recoverySheetOf(r, failoverSteps(st)...).Lines,
			OnClusterSheet(st, recoverykey.New())} {
			text := strings.Join(lines, "\n")
			before, _, _ := strings.Cut(text, "pmsapp backup restore")
			if strings.Count(text, "standby promote --force") != want || strings.Count(before, "100%home") != want {
				t.Errorf("the failover is not there %d times:\n%s", want, text)
			}
		}
	}
}
