package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestWarningsAfterAListAreFewAndBeginWithTheWorst(t *testing.T) {
	full := api.AlertSummary{Kind: "pool-full", Level: "critical", Text: "the pool is \x1b[2Jfull"}

	var volumes []api.Volume
	for i := range 30 {
		volumes = append(volumes, api.Volume{Alerts: []api.AlertSummary{
			{Level: "warning", Text: fmt.Sprint("degraded ", i)}, {Level: "info", Text: "a note"}, full}})
	}

	var notes strings.Builder
	noteAlerts(&env{globals: &globals{}, Err: &notes}, volumes, alertsOfVolume)

	got := notes.String()
	if !strings.HasPrefix(got, "Warning: the pool is ") || strings.Count(got, "\n") != maxListedWarnings+1 ||
		!strings.HasSuffix(got, "and 21 more.\n") || strings.ContainsRune(got, '\x1b') {
		t.Errorf("expected the full pool once and escaped, nine others, and 21 more, got %q", got)
	}
}
