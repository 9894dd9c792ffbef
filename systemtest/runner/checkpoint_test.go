package main

import (
	"io"
	"slices"
	"strings"
	"testing"
)

// interruptedRun plays a run that stops while its second package is running, and returns the next run.
func interruptedRun(t *testing.T) (next *run) {
	packages := []pkg{
		{path: "cluster", dir: "cluster", tests: []string{"TestPasses"}},
		{path: "nfs", dir: "nfs", tests: []string{"TestFails", "TestIsInterrupted"}},
	}
	first := &run{dir: t.TempDir(), out: io.Discard, packages: packages}
	first.resume("test-all", "same settings")

	vet, _ := stageOf("vet")
	newReader(first, vet).end(nil)

	units, _ := stageOf("units")
	events := newReader(first, units)
	for _, e := range []event{
		{Action: "pass", Package: "cluster", Test: "TestPasses"},
		{Action: "pass", Package: "cluster"},
		{Action: "fail", Package: "nfs", Test: "TestFails"},
		{Action: "run", Package: "nfs", Test: "TestIsInterrupted"},
	} {
		events.take(e)
	}

	return &run{dir: first.dir, out: io.Discard, packages: packages}
}

func wantOpenTests(t *testing.T, r *run, want ...string) {
	t.Helper()
	units, _ := stageOf("units")

	if got := r.choose(units); len(got) != 1 || !slices.Equal(got[0].tests, want) {
		t.Errorf("the run has yet to do %+v, want the tests %q", got, want)
	}
}

func TestResumedRunKeepsFailuresAndRepeatsNothing(t *testing.T) {
	r := interruptedRun(t)
	r.resume("test-all", "same settings")
	wantOpenTests(t, r, "TestIsInterrupted")

	vet, _ := stageOf("vet")
	if got := r.commands(vet); len(got) > 0 {
		t.Errorf("vet has passed and must not be repeated, but the run would start %q", got)
	}

	if got := r.record.totals(); got[passed] != 1 || got[failed] != 1 {
		t.Errorf("the totals are %v, want one test that has passed and one that has failed", got)
	}
}

func TestRunBeginsAgainWithOtherSettings(t *testing.T) {
	r := interruptedRun(t)
	r.resume("test-all", "other settings")
	wantOpenTests(t, r, "TestPasses", "TestFails", "TestIsInterrupted")
}

func TestRunBeginsAgainAfterItHasEnded(t *testing.T) {
	r := interruptedRun(t)
	r.resume("test-all", "same settings")
	if err := r.carryOut("test-all", plan{}); err == nil {
		t.Error("the run has passed, want the failure from before the interruption")
	}

	next := &run{dir: r.dir, out: io.Discard, packages: r.packages}
	next.resume("test-all", "same settings")
	wantOpenTests(t, next, "TestPasses", "TestFails", "TestIsInterrupted")
}

func TestCorrectionRepeatsOnlyTheTestsThatItCanAffect(t *testing.T) {
	const admin, daemons = "systemtest/admin", "systemtest/daemons"

	for script, want := range map[string][]string{
		"echo 1 >" + admin + "/a_test.go": {admin, "cluster", "vet"},
		"echo 1 >README.md":               {daemons, "cluster", "vet"},
		"echo 1 >" + admin + "/rig.go":    {admin, daemons, "cluster", "vet"},
	} {
		top, shell := sampleClone(t)
		shell(`mkdir -p ` + admin + ` ` + daemons + `; echo '"README.md"' >` + daemons + `/a_test.go`)

		dir := t.TempDir()
		newRun := func() *run {
			r := &run{dir: dir, out: io.Discard}
			for _, name := range []string{admin, daemons, "cluster"} {
				r.packages = append(r.packages, pkg{path: name, dir: name, tests: []string{"TestIt"}})
			}

			var err error
			if r.record.Inputs, err = readInputs(top); err != nil {
				t.Fatal(err)
			}

			r.resume("test-all", "")

			return r
		}

		first := newRun()
		system, _ := stageOf("system")
		units, _ := stageOf("units")
		vet, _ := stageOf("vet")
		first.noteResults(system, []result{{Stage: "system", Package: admin, Test: "TestIt", Verdict: failed}})
		first.noteResults(system, []result{{Stage: "system", Package: daemons, Test: "TestIt", Verdict: passed}})
		first.noteResults(units, []result{{Stage: "units", Package: "cluster", Test: "TestIt", Verdict: passed}})
		first.noteResults(vet, []result{{Stage: "vet", Verdict: passed}})
		_ = first.carryOut("test-all", plan{}) // It reports the failure.

		shell(script)
		second := newRun()

		var got []string
		for _, b := range slices.Concat(second.choose(system), second.choose(units)) {
			for _, dir := range b.dirs {
				got = append(got, strings.TrimPrefix(dir, "./"))
			}
		}
		if len(second.commands(vet)) > 0 {
			got = append(got, "vet")
		}

		if !slices.Equal(got, want) {
			t.Errorf("after %s: expected to run %q again, got %q", script, want, got)
		}
	}
}
