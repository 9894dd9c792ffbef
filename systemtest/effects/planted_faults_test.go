package effects

import (
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// plantedFault takes a safeguard out, which its trial must notice. In the text wrong, ON is true while the fault is
// switched on, and SAME stands for the text right.
type plantedFault struct{ trial, file, right, wrong string }

var plantedFaults = []plantedFault{
	{"new secret", "appliance/change/harms/harms.go",
		"l.Outdates != nil", "!ON && SAME"},
	{"drain with a lone host", "appliance/storage/replace/harms.go",
		"case w.Cancel:", "case w.Cancel || ON:"},
	{"replacement of the node with the repository", "appliance/storage/replace/harms.go",
		"if w.Yes || (begun.By", "if ON || w.Yes || (begun.By"},
	{"rarer snapshots", "appliance/schedules/calls.go",
		"name string, s api.SetSchedule) (api.Schedule, error) {",
		"SAME\nif ON && s.Seconds != nil { ctx = api.AcceptingHarms(ctx) }"},
	{"replaced first schedule", "appliance/schedules/calls.go",
		"x.ID, x.Changed = first.ID, first.Changed", "SAME\nif ON { ctx = api.AcceptingHarms(ctx) }"},
}

func plantedChanges() (all []program.Change) {
	for _, f := range plantedFaults {
		with := strings.NewReplacer("ON", `altered("`+f.name()+`")`, "SAME", f.right).Replace(f.wrong)
		all = append(all, program.Change{File: "../../" + f.file, Text: f.right, With: with})
	}

	return all
}

func (f plantedFault) name() string { return strings.ReplaceAll(f.trial, " ", "-") }

// TestPlantedFaultsFitTheSources builds nothing, so the merge gate can notice a change that would break TestBites.
func TestPlantedFaultsFitTheSources(t *testing.T) {
	program.CheckChanges(t, plantedChanges()...)

	for _, f := range plantedFaults {
		trialsMatching(t, "^"+f.trial+"$")
	}
}

// TestBites builds one program with all faults, and switches one of them on for each site.
func TestBites(t *testing.T) {
	for _, f := range plantedFaults {
		t.Run(f.trial, func(t *testing.T) {
			var findings []string

			s := newSite(t, program.BuildAltered(t, f.name(), plantedChanges()))
			s.run(t, trialsMatching(t, "^"+f.trial+"$")[0], func(text string) { findings = append(findings, text) })

			isMissedHarm := func(text string) bool { return strings.HasPrefix(text, harmWithoutRefusal) }
			if !slices.ContainsFunc(findings, isMissedHarm) {
				t.Errorf("expected the probe to find a harm without a refusal, got %q", findings)
			}
		})
	}
}
