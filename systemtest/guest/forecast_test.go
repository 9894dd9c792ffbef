package guest

import (
	"flag"
	"log/slog"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var silences = flag.Int("silences", 0, "how often TestForecastOfSilence has a leader fail in each way, on a machine "+
	"that does nothing else: no write may wait longer than the forecast. 0: once, and only a hang fails")

// TestForecastOfSilence: a leader stops answering because it loses its power or its link, or because it hangs. With
// -silences, a host at the virtual address never waits longer than forecast. TestForecastHolds (systemtest/daemons)
// covers deaths that the other nodes notice at once. The last line for each kind has the ratio of the forecast to the
// longest wait.
func TestForecastOfSilence(t *testing.T) {
	t.Parallel()
	if _, yes := apart(t, noImage); yes {
		return
	}
	newBridge(t)
	c := newCluster(t, true)
	ctx := t.Context()
	if _, err := program.CreateVolume(ctx, c.Cluster, api.NewVolume{Name: "v", Size: 16 << 20,
		Replicas: 2}); err != nil {
		t.Fatal(err)
	}
	lun, err := c.Client().Export(ctx, api.NewLUN{Volume: "v", Everybody: true})
	if err != nil {
		t.Fatal(err)
	}
	d, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{virtualAddress + ":3260"},
		Initiator: "iqn.2026-11.app.pmsapp:host", Target: lun.Target, LUN: int(lun.Number),
		Timeouts: initiator.HostTimeouts(), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	ours := tune.Host{Profile: tune.Profile{Name: "ours", Reconnect: 200 * time.Millisecond}}
	site := tune.Site{Timeouts: config.Default().Timeouts, Volumes: 1, Hosts: []tune.Host{ours}}
	for _, f := range []struct {
		is        whatif.Failure
		end, back func(leader int)
	}{
		{whatif.Power, func(i int) {
			sh(t, "ip link set p%d down", i+1)
			if err := c.Kill(i); err != nil {
				t.Fatal(err)
			}
		}, func(i int) {
			sh(t, "ip -4 -n node%[1]d addr flush to %[2]s\nip link set p%[1]d up", i+1, virtualAddress)
			if err := c.Start(i); err != nil {
				t.Fatal(err)
			}
		}},
		{whatif.Link, func(i int) { sh(t, "ip link set p%d down", i+1) },
			func(i int) { sh(t, "ip link set p%d up", i+1) }},
		{whatif.Hang, func(i int) {
			if err := c.Pause(i); err != nil {
				t.Fatal(err)
			}
		}, func(i int) {
			if err := c.Resume(i); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		forecast, longest := tune.Forecast(f.is, site).Longest.Time(), time.Duration(0)
		limit := forecast
		if *silences == 0 {
			limit = local.Timeout
		}
		for range max(1, *silences) {
			leader := c.Index(c.AwaitHealthy().Leader)
			if err := d.WriteAt(ctx, make([]byte, 4096), 0); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			f.end(leader)
			if err := d.WriteAt(ctx, make([]byte, 4096), 4096); err != nil {
				t.Fatal(err)
			}
			took := time.Since(began)
			t.Logf("%s: %v", f.is, took.Round(time.Millisecond))
			if longest = max(longest, took); took > limit {
				t.Errorf("%s: a write waited for %v, and the forecast is %v", f.is, took, forecast)
			}
			f.back(leader)
		}
		t.Logf("%s: forecast %v, the longest %v: %.2f x", f.is, forecast, longest.Round(time.Millisecond),
			float64(forecast)/float64(longest))
	}
}
