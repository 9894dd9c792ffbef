package site

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestFrozenInstants: the own instant of a guest that was frozen for the run gets no remark. One of another run does.
func TestFrozenInstants(t *testing.T) {
	now := time.Date(2026, 12, 30, 2, 30, 0, 0, time.UTC)
	for name, hasRemark := range map[string]bool{"tonight": false, "last-night": true} {
		b := api.Backup{ID: "1", VolumeID: "v", Name: name, Time: now.Add(-time.Minute),
			Consistency: api.FileSystemConsistent}
		p := planner{Name: "tonight", Time: now, Backups: []api.Backup{b}}
		own, all := p.otherInstant(b), p.describeInstants(map[string]*api.Backup{"v": &b})
		if (own != "") != hasRemark || (len(all) > 0) != hasRemark {
			t.Errorf("%s: %q, %q", name, own, all)
		}
	}
}

// TestPartedFrozenGuest: if the disks of a frozen guest come from two runs, the remark names the run that has them all.
func TestPartedFrozenGuest(t *testing.T) {
	tonight := time.Date(2026, 12, 30, 2, 30, 0, 0, time.UTC)
	lastNight := tonight.AddDate(0, 0, -1)
	frozen := func(volume, run string, at time.Time) api.Backup {
		return api.Backup{ID: volume + run, Volume: volume, VolumeID: volume, Name: run, Time: at.Add(-time.Minute),
			Consistency: api.FileSystemConsistent}
	}
	all := []api.Backup{frozen("data", "last-night", lastNight), frozen("log", "last-night", lastNight),
		frozen("log", "tonight", tonight)}
	p := planner{Name: "tonight", Time: tonight, Backups: all,
		Runs: []Instant{{Run: "last-night", Time: lastNight}, {Run: "tonight", Time: tonight}}}
	got := p.describeInstants(map[string]*api.Backup{"data": &all[0], "log": &all[2]})
	if len(got) != 1 || !strings.Contains(got[0], "together with log") || !strings.Contains(got[0],
		"--run last-night") {
		t.Errorf("%q", got)
	}
}
