package daemons

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var kills = flag.Int("kills", 0, "how often TestForecastHolds kills a leader of each cluster, on a machine that does "+
	"nothing else: no write may wait longer than the forecast. 0: once, and only a hang fails")

// ourHost describes the project's own initiator as login configures it. It reconnects within its longest pause.
var ourHost = tune.Profile{Name: "ours", Reconnect: 200 * time.Millisecond}

// TestForecastHolds: with -kills, no write waits longer than forecast, with and without a witness. The forecast is
// also not much too long: the last line has its ratio to the longest wait.
func TestForecastHolds(t *testing.T) {
	t.Parallel()
	for _, witness := range []bool{false, true} {
		t.Run(fmt.Sprint("witness=", witness), func(t *testing.T) {
			c := testsite.New(t, testsite.Options{Nodes: 3, Witness: witness})
			site := tune.Site{Timeouts: config.Default().Timeouts, Volumes: 1, Hosts: []tune.Host{{Profile: ourHost}}}
			forecast := tune.Forecast(whatif.Process, site).Longest.Time()
			limit := forecast
			if *kills == 0 {
				limit = local.Timeout
			}
			d := export(c, api.NewVolume{Size: 16 << 20, Replicas: 2})
			var longest time.Duration
			for range max(1, *kills) {
				leader := c.Index(settled(c).Leader)
				c.Must(d.WriteAt(t.Context(), pattern(4096, 1), 0))
				began := time.Now()
				c.Must(c.Kill(leader))
				c.Must(d.WriteAt(t.Context(), pattern(4096, 2), 0))
				took := time.Since(began)
				t.Logf("%v", took.Round(time.Millisecond))
				if longest = max(longest, took); took > limit {
					t.Errorf("a write waited for %v, and the forecast is %v", took, forecast)
				}
				c.Must(c.Start(leader))
			}
			t.Logf("forecast %v, the longest %v: %.2f x", forecast, longest.Round(time.Millisecond),
				float64(forecast)/float64(longest))
		})
	}
}
