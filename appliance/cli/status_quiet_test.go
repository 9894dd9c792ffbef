package cli

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func quietCluster() api.Status {
	s := healthyCluster(3)
	s.Safety = api.Safety{Level: api.SafetyGood, Claim: api.ClaimNothingStops, Text: "Nothing stops."}

	return s
}

func TestHealthyStatusIsTheHeadlineAndACount(t *testing.T) {
	advised := quietCluster()
	advised.Open = &api.OpenVolumes{}
	advised.Protection = &api.Protection{Items: []api.ProtectionItem{{State: api.ItemOpen}, {State: api.ItemDeclined}},
		Recommended: []api.ProtectionItem{{State: api.ItemOpen}}}

	for want, s := range map[string]api.Status{
		"Nothing stops.\n": quietCluster(),
		"Nothing stops.\n3 recommendations: see pmsapp status --all.\n": advised,
	} {
		var out strings.Builder
		showQuietStatus(&out, s)

		if !isQuiet(s) || out.String() != want {
			t.Errorf("expected the short status %q, got %q", want, out.String())
		}
	}
}

func TestStatusIsLongIfItHasSomethingToReport(t *testing.T) {
	for name, change := range map[string]func(*api.Status){
		"a risk":            func(s *api.Status) { s.Safety.Level = api.SafetyWarn },
		"a follower's view": func(s *api.Status) { s.Safety.Claim = "unknown" },
		"a warning":         func(s *api.Status) { s.Warnings = []string{"one"} },
		"a move":            func(s *api.Status) { s.Volumes[0].Replicas[1].Leaves = "moving" },
		"a backup":          func(s *api.Status) { s.Backups = &api.BackupStatus{Jobs: make([]api.BackupJob, 1)} },
		"an update":         func(s *api.Status) { s.Updates = &api.Updates{Running: true} },
		"a demoted site":    func(s *api.Status) { s.Standby = &api.Standby{Role: api.SiteDemoted} },
	} {
		s := quietCluster()
		change(&s)

		if isQuiet(s) {
			t.Errorf("%s: expected the long status", name)
		}
	}
}
