package site

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// TestInstants: each other instant is named, however near it is, and with it the run that has all these volumes from
// one instant.
func TestInstants(t *testing.T) {
	noon := night.Add(time.Second)
	p := planner{Runs: []Instant{{"nightly", night}, {"by-hand", noon}}, Backups: []api.Backup{
		{ID: "1", Volume: "db", VolumeID: "db", Time: night}, {ID: "2", Volume: "log", VolumeID: "log", Time: night},
		{ID: "3", Volume: "db", VolumeID: "db", Time: noon}}}
	b := p.Backups
	for name, c := range map[string]struct {
		at     time.Time
		chosen map[string]*api.Backup
		want   string
	}{
		"together": {night, map[string]*api.Backup{"db": &b[0], "log": &b[1]}, ""},
		"parted": {noon, map[string]*api.Backup{"db": &b[2], "log": &b[1]}, "The data of log are of 2027-01-31 02:30 " +
			"UTC, and not of the instant of the run. They were backed up together with db. If they belong together, " +
			"as a database and its log do, restore with --run nightly."},
		"later": {night, map[string]*api.Backup{"db": &b[2], "log": &b[1]},
			"The data of db are of 2027-01-31 02:30 UTC, and not of the instant of the run."},
	} {
		if p.Time = c.at; strings.Join(p.describeInstants(c.chosen), "|") != c.want {
			t.Errorf("%s: %q", name, p.describeInstants(c.chosen))
		}
	}
	if p.Time = night; p.otherInstant(b[0]) != "" || !strings.Contains(p.otherInstant(b[2]), "newer") {
		t.Error(p.otherInstant(b[2]))
	}
}

func TestLongListOfVolumesCountsAllThatItOmits(t *testing.T) {
	if got, want := abbreviateNames(strings.Fields("j i h g f e d c b a")), "a, b, c and 7 more"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestGuestsOfSameRun: the guests are to come from the run that their disks have come from.
func TestGuestsOfSameRun(t *testing.T) {
	for run, want := range map[string]string{"": "--start", "noon": "--start --run noon"} {
		p := planner{Site: Site{Guests: []api.Guest{{}}}, ForGuests: run}
		if p.noteGuests(); !strings.HasSuffix(p.notes[0], want) {
			t.Error(p.notes)
		}
	}
}
