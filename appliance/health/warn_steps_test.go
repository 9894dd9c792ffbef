package health

import (
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// allWarnings returns the warnings of all states. TestWarnings checks that they have every kind.
func allWarnings() (all []warning.Warning) {
	for _, c := range allStates() {
		all = append(all, Warnings(c.facts())...)
	}

	return all
}

func TestEachWarningHasItsAdviceOnlyInItsSteps(t *testing.T) {
	advice := regexp.MustCompile(` (pmsapp(-\w+)?|systemctl|journalctl|sudo) [a-z-]|[;:] (run|check|see|add|let) `)

	for _, w := range allWarnings() {
		if len(w.Steps) == 0 && !w.Brief.SelfHealing {
			t.Errorf("%s has no steps, want at least one: %s", w.Kind, w.Text)
		}

		diagnosis := withoutSteps(w)
		quoted, err := json.Marshal(w.Args) // An error of another package may have advice of its own.
		if err != nil {
			t.Fatal(err)
		}

		for _, found := range advice.FindAllString(diagnosis+" "+w.Brief.Summary, -1) {
			if !strings.Contains(string(quoted), strings.TrimSpace(found)) {
				t.Errorf("%s says %q outside its steps, want only what is wrong: %s", w.Kind, found, diagnosis)
			}
		}

		for _, s := range w.Steps {
			if strings.Contains(s.Text, "pmsapp ") {
				t.Errorf("%s has the step %q, want its command apart from its text", w.Kind, s.Text)
			}
		}
	}
}

// withoutSteps returns the text of a warning up to its first step.
func withoutSteps(w warning.Warning) string {
	end := len(w.Text)
	for _, s := range w.Steps {
		at := strings.Index(strings.ToLower(w.Text), "; "+strings.ToLower(s.Text))
		if at >= 0 {
			end = min(end, at)
		}
	}

	return w.Text[:end]
}

func TestAllStepsFitIntoAnAlarm(t *testing.T) {
	for _, w := range allWarnings() {
		if len(w.Text) > catalog.MaxText*3/4 {
			t.Errorf("%s has a text of %d bytes, want room for longer names: %s", w.Kind, len(w.Text), w.Text)
		}
	}
}

func TestNoProblemHasTwoButtonsOfOneName(t *testing.T) {
	for _, c := range allStates() {
		f := c.facts()
		for _, p := range f.Judge(Warnings(f)).Problems {
			var labels []string
			for _, b := range p.Buttons(true) {
				label := strings.TrimSuffix(b.Label, "…") + b.Action
				if b.Action == "remedy" {
					label = p.Cause.Remedy.Label
				}

				if slices.Contains(labels, label) {
					t.Errorf("%s: %s has the button %q twice, want it once", c.name, p.Cause.Kind, label)
				}

				labels = append(labels, label)
			}
		}
	}
}

// TestCommandsOfAllSteps keeps the golden file whose commands package cli gives to its parser.
func TestCommandsOfAllSteps(t *testing.T) {
	const path = "testdata/commands.txt"

	var commands []string
	for _, w := range allWarnings() {
		for _, s := range w.Steps {
			commands = append(commands, s.Commands...)
		}
	}

	slices.Sort(commands)
	got := strings.Join(slices.Compact(commands), "\n") + "\n"

	if *updateWarnings {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	if d := cmp.Diff(readFile(t, path), got); d != "" {
		t.Errorf("%s differs; -update-warnings writes it anew:\n%s", path, d)
	}
}
