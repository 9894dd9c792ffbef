package updates

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// dueOnThreeDays returns the names of the nodes that are due today, tomorrow and the day after.
func (s *site) dueOnThreeDays() (names string) {
	for range 3 {
		f := s.facts()
		for _, n := range f.Nodes {
			if u := ShowNode(f, n); u != nil && u.Due {
				names += n.Name
			}
		}
		s.now = s.now.Add(24 * time.Hour)
	}

	return names
}

func TestUnattendedUpdatesTakeTurnsInAHealthyCluster(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*site)
		want   string
	}{
		"all is well":                {func(*site) {}, "abw"},
		"the witness is offline":     {func(s *site) { s.machine("w").cutPower(9) }, ""},
		"a replica is behind":        {func(s *site) { s.machine("b").resyncTicks = 9 }, ""},
		"a node is in maintenance":   {func(s *site) { s.state.Maintenance = s.machine("w").id() }, ""},
		"a rolling update runs":      {(*site).apply, ""},
		"an installation has failed": {func(s *site) { s.machine("b").packages.InstallError = brokenPackage }, "b"},
	} {
		s := newSite(t)
		s.now = time.Unix(0, 0)
		c.change(s)
		s.tick()

		if got := s.dueOnThreeDays(); got != c.want {
			t.Errorf("%s: the nodes %q should be due, but %q are", name, c.want, got)
		}
	}
}

func TestNodeDescribesItsUpdates(t *testing.T) {
	now := newSite(t).now
	today, lastWeek := now.Add(-time.Hour), now.Add(-7*24*time.Hour)
	for want, packages := range map[string]health.Updates{
		"Its updates are not known yet.":         {},
		"No update is pending.":                  {Checked: today},
		"3 updates are pending, 2 for security.": {Checked: today, Pending: 3, Security: 2},
		"No update is pending. It needs a reboot. Its last check has failed.": {Checked: today, NeedsReboot: true,
			CheckError: "E: no route"},
		"No update is pending. It could not check for 7 days.": {Checked: lastWeek},
		"Its updates are not known yet. It could not check for 7 days. Unattended security updates are off.": {
			FirstCheck: lastWeek},
	} {
		s := newSite(t)
		s.machine("a").packages = packages
		s.tick()

		f := s.facts()
		if got := ShowNode(f, f.Nodes[0]).Text; got != want {
			t.Errorf("the status should say %q, but says %q", want, got)
		}
		if got := f.UpdateLines()[0]; got != "a: "+want {
			t.Errorf("the weekly report should say %q of a, but says %q", want, got)
		}
	}
}

func TestStatusNamesAppliancesWithoutOurSource(t *testing.T) {
	s := newSite(t)
	s.machine("a").packages = health.Updates{Checked: s.now, OwnSource: true}
	s.machine("b").packages = health.Updates{Checked: s.now}
	s.tick()

	if got := s.status().Note; !strings.HasPrefix(got, "Only Debian is updated on b,") {
		t.Errorf("the note should name b alone, but is %q", got)
	}
}

func (s *site) expectUpdateWarnings(when string, want ...warning.Kind) {
	s.t.Helper()
	kinds := []warning.Kind{warning.UpdateFailed.Kind, warning.InstallationFailed.Kind, warning.SourceKeyExpiring.Kind,
		warning.SourceUnreadable.Kind}

	var got []warning.Kind
	for _, w := range health.Warnings(s.facts()) {
		if slices.Contains(kinds, w.Kind) {
			got = append(got, w.Kind)
		}
	}

	if !slices.Equal(got, want) {
		s.t.Errorf("%s: the warnings should be %q, but are %q", when, want, got)
	}
}

func TestFailedInstallationHasOneWarningUntilAnUpdateSucceeds(t *testing.T) {
	s := newSite(t)
	b := s.machine("b")
	b.packages.InstallError = brokenPackage
	s.tick()
	s.expectUpdateWarnings("after the daily job", warning.InstallationFailed.Kind)

	b.failingAt = Install
	s.apply()
	s.settle()
	s.expectUpdateWarnings("after a failed update", warning.UpdateFailed.Kind)

	b.failingAt = ""
	s.apply()
	s.settle()
	s.expectUpdateWarnings("after a successful update")
}

func TestOnlyAKeyInUseWarnsBeforeItExpires(t *testing.T) {
	s := newSite(t)
	soon := s.now.AddDate(0, 0, 29)
	warned := []warning.Kind{warning.SourceKeyExpiring.Kind}

	for when, c := range map[string]struct {
		packages health.Updates
		want     []warning.Kind
	}{
		"it never expires":  {health.Updates{OwnSource: true}, nil},
		"31 days are left":  {health.Updates{OwnSource: true, KeyExpires: soon.AddDate(0, 0, 2)}, nil},
		"29 days are left":  {health.Updates{OwnSource: true, KeyExpires: soon}, warned},
		"it has expired":    {health.Updates{DebianOnly: true, KeyExpires: s.now}, warned},
		"no source uses it": {health.Updates{KeyExpires: soon}, nil},
	} {
		s.machine("b").packages = c.packages
		s.tick()
		s.expectUpdateWarnings(when, c.want...)
	}
}

func TestSourceThatStaysUnreadableIsAWarning(t *testing.T) {
	const failure = "E: Failed to fetch"

	s := newSite(t)
	recently := s.now.AddDate(0, 0, -13)
	longAgo := s.now.AddDate(0, 0, -15)
	warned := []warning.Kind{warning.SourceUnreadable.Kind}

	for when, c := range map[string]struct {
		packages health.Updates
		want     []warning.Kind
	}{
		"after 13 days":         {health.Updates{Checked: recently, CheckError: failure}, nil},
		"after 15 days":         {health.Updates{Checked: longAgo, CheckError: failure}, warned},
		"it was switched off":   {health.Updates{Checked: longAgo}, nil},
		"it was always offline": {health.Updates{FirstCheck: longAgo, CheckError: failure}, nil},
		"only Debian was read":  {health.Updates{FirstCheck: longAgo, CheckError: failure, DebianOnly: true}, warned},
		"the key has expired": {
			health.Updates{Checked: longAgo, CheckError: failure, DebianOnly: true, KeyExpires: longAgo},
			[]warning.Kind{warning.SourceKeyExpiring.Kind},
		},
	} {
		s.machine("b").packages = c.packages
		s.tick()
		s.expectUpdateWarnings(when, c.want...)
	}
}
