package schedule

import (
	"testing"
	"time"
)

// TestZone: a name means the same whichever files a machine has. One that only a machine can explain is refused, and
// a schedule that has it already goes on in UTC.
func TestZone(t *testing.T) {
	noon := time.Date(2027, 7, 1, 12, 0, 0, 0, time.UTC)
	for name, want := range map[string]string{"Europe/Berlin": "Europe/Berlin", "posix/Europe/Berlin": "Europe/Berlin",
		"right/Europe/Berlin": "Europe/Berlin", "./Europe//Berlin": "Europe/Berlin", "localtime": "", "Local": "",
		"posixrules": "", "Europe": "", "posix": "", "Site/Office": "", "../Europe/Berlin": "", "zone.tab": ""} {
		times := Times{Every: Day, Zone: name}
		zone, isKnown := Zone(name)
		if isKnown != (want != "") || isKnown && zone.String() != want || (times.Check() == nil) != isKnown {
			t.Errorf("%s is %v, %v: %v", name, zone, isKnown, times.Check())
		}
		midnight := noon.Add(12 * time.Hour)
		if isKnown {
			midnight = noon.Add(10 * time.Hour)
		}
		if next := calendar(t, times).Next(noon); !next.Equal(midnight) {
			t.Errorf("%s: the next time is %v", name, next)
		}
	}
}
