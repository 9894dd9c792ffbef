package guest

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// This file has the helpers of reboot_test.go.

// rebootSite is one machine with many small disks.
type rebootSite struct{ joinedSite }

// newRebootSite gives the machine the blank disks from ubdb to the one with the last letter.
func newRebootSite(t *testing.T, last rune) (_ rebootSite, isInside bool) {
	o := newOffice(t, 1)
	if o == nil {
		return rebootSite{}, false
	}

	for letter := 'd'; letter <= last; letter++ {
		o.a.disks = append(o.a.disks, o.a.file(string(letter)))
	}
	sh(t, "truncate -s 128M %s", strings.Join(o.a.disks, " "))

	return rebootSite{joinedSite{o}}, true
}

// reboot waits until udev has activated all that it will.
func (s rebootSite) reboot() {
	s.a.do("sync")
	switchOff(s.a)
	switchOn(s.a)
	s.a.do("udevadm settle; while systemctl is-active --quiet 'lvm-activate-*'; do sleep 0.5; done")
}

// awaitFindings waits until exactly these pools have findings, the first of which has the given cause, and until all
// other pools work. It returns the findings.
func (s rebootSite) awaitFindings(kind, alert string, causes map[string]string) (all []api.PoolFinding) {
	s.t.Helper()

	var got map[string]string
	defer func() {
		if s.t.Failed() {
			s.t.Logf("the pools have %v, want %v", got, causes)
		}
	}()

	s.awaitStatus("the findings "+kind, func(status api.Status) bool {
		got, all = map[string]string{}, nil

		for _, p := range status.Nodes[0].Pools {
			switch findings := p.AllFindings(); {
			case len(findings) > 0 && findings[0].Kind == kind:
				got[p.Path], all = findings[0].Cause, append(all, findings...)
			case len(findings) > 0 || p.State != api.PoolOK:
				got[p.Path] = p.State + ", with the wrong findings"
			}
		}

		alerts := slices.DeleteFunc(status.Alerts, func(a api.Alert) bool { return a.Kind != alert })

		return maps.Equal(got, causes) && len(alerts) == len(causes)
	})

	return all
}

func (s rebootSite) awaitAllPools() {
	s.t.Helper()
	s.awaitFindings(api.FindingNotAtBoot, "pool-not-at-boot", nil)
}

// loseAndRecover checks that some pools have a warning, that a reboot then loses exactly these, and that the advice
// brings them back.
func (s rebootSite) loseAndRecover(causes map[string]string) {
	s.t.Helper()
	s.awaitFindings(api.FindingNotAtBoot, "pool-not-at-boot", causes)
	s.reboot()

	findings := s.awaitFindings(api.FindingInactive, "pool-inactive", causes)
	s.admin(`pmsapp status --all >said
if grep -E 'has failed|pool (remove|replace|join|format)' said; then exit 1; fi`)

	s.follow(findings)
	s.awaitAllPools()
}

// follow does what some findings advise.
func (s rebootSite) follow(findings []api.PoolFinding) {
	s.t.Helper()

	edits := map[string]string{
		`^(?:put|add) (".*") (?:at the beginning of|to) (\S+) in (\S+)$`: `sed -i 's#^$2 = \[#& $1,#' $3`,
		`^set (\S+) in (\S+) to 1$`:                                      `sed -i 's#^$1 = 0#$1 = 1#' $2`,
		`^delete <ignore> from the line with (\S+) in (\S+)$`:            `sed -i '/$1/s/<ignore>//' $2`,
		`^keep only one line with (\S+) in (\S+)$`:                       `sed -i '0,/$1/{//d}' $2`,
	}

	var commands []string
	for _, finding := range findings {
		command := finding.Command
		for advice, edit := range edits {
			if pattern := regexp.MustCompile(advice); pattern.MatchString(finding.Todo) {
				command = pattern.ReplaceAllString(finding.Todo, edit)
			}
		}
		if command == "" {
			s.t.Fatalf("got the advice %q, want a command or a known change of a file", finding.Todo)
		}

		commands = append(commands, command)
	}

	s.a.do("%s", strings.Join(commands, "\n"))
}
