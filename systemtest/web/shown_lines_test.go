package web

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// shownLine is a command or a token that a guide offers for copying.
type shownLine struct {
	source string // how it begins in the code of the guide
	test   string // the test that takes it from the page, and uses it
	// elsewhere says on which machine the command is typed, if no test of this package has that.
	elsewhere string
}

func (l shownLine) isFor(command string) bool {
	return l.test != "" && strings.HasPrefix(command, l.source)
}

// linesOfGuides does not have the steps of warnings, which systemtest/advice follows, nor the commands of forms
// (TestEachFormSendsWhatItsCommandDoes).
var linesOfGuides = []shownLine{
	{source: "systemctl stop", test: "TestGuideLeadsTwoOfFourNodesToAllTheirVolumes"},
	{source: "systemctl start pmsapp", test: "TestGuideLeadsTwoOfFourNodesToAllTheirVolumes"},
	{source: "cat /var/lib/pmsapp/node.token", test: "TestAdminWithAPasswordForcesQuorumAndAddsAWitnessAsShown"},
	{source: "made.token", test: "TestAdminWithAPasswordForcesQuorumAndAddsAWitnessAsShown"},
	{source: "pmsapp join", test: "TestReplacementOfANodeLeadsPastItsLostVolume"},
	{source: "pmsapp admin token --new", test: "TestCommandAfterAChangeOfKeysReplacesTheAdminToken"},
	{source: "g.token", test: "TestStandbySite"},
	{source: "known.public_key", test: "TestRepositoryKinds"},
	{source: "for f in /etc/ssh/", elsewhere: "the SFTP server"},
	{source: "fstrim -a", elsewhere: "a guest"},
	{source: "pmsapp-guests restore", elsewhere: "a Proxmox host"},
	{source: "qm rescan", elsewhere: "a Proxmox host"},
}

// offeredLine matches the ways in which the code of a guide offers a line. Its group is the line's beginning.
var offeredLine = regexp.MustCompile(`(?:\bline\(|'line' }, h\('code', {}, |\['[A-Z][^']*[:.]', ['\x60]|` +
	`typeOn\([\w.]+, |StopCommand\(\) string {\s+return )["'\x60]?([a-z][^"'\x60$,()]*)`)

func readAll(t *testing.T, patterns ...string) string {
	var all strings.Builder

	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		testsite.Must(t, err)

		for _, file := range files {
			text, err := os.ReadFile(file)
			testsite.Must(t, err)
			all.Write(text)
		}
	}

	return all.String()
}

func TestEachLineThatAGuideShowsIsCarriedOut(t *testing.T) {
	const page, health = "../../appliance/web/page/", "../../appliance/health/"
	guides := readAll(t, page+"guide_*.js", page+"repository_forms.js", page+"encryption*.js", page+"catalog_sheet.js",
		page+"backup_jobs.js", health+"repair/*.go", health+"warning/*.go")
	tests, found := readAll(t, "*_test.go"), map[shownLine]bool{}

	for _, match := range offeredLine.FindAllStringSubmatch(guides, -1) {
		i := slices.IndexFunc(linesOfGuides, func(l shownLine) bool { return strings.HasPrefix(match[1], l.source) })
		if i >= 0 {
			found[linesOfGuides[i]] = true
		} else if match[1] != "r.StopCommand" {
			t.Errorf("expected an entry in linesOfGuides for %q, and a test that carries it out", match[1])
		}
	}

	for _, l := range linesOfGuides {
		if !found[l] {
			t.Errorf("expected a guide that shows %q", l.source)
		}
		if l.elsewhere == "" && !strings.Contains(tests, "\nfunc "+l.test+"(") {
			t.Errorf("expected the test %q for %q", l.test, l.source)
		}
	}
}

func TestCommandAfterAChangeOfKeysReplacesTheAdminToken(t *testing.T) {
	t.Parallel()

	o := newOfficeAt(t, testsite.Options{Nodes: 1}, 1, 0)
	o.guide("Change the keys")
	o.press("Change the keys")
	o.sees("The old keys are revoked.")
	o.runsShownCommand(0, "")

	if _, err := o.Client().Status(o.Ctx, false); !errors.Is(err, api.ErrToken) {
		t.Errorf("expected the former admin token to be refused, got %v", err)
	}
}
