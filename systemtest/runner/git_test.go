package main

import (
	"os/exec"
	"slices"
	"testing"
)

// sampleClone returns a repository with one commit, and a function that runs shell commands in it.
func sampleClone(t *testing.T) (top string, shell func(script string)) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}

	top = t.TempDir()
	t.Setenv("GIT_CONFIG_GLOBAL", "/dev/null")
	shell = func(script string) {
		const commit = "commit() { git add . && git -c user.name=test -c user.email=test@example commit -m x; }\n"
		cmd := exec.Command("sh", "-ec", commit+script)
		cmd.Dir = top
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s has failed: %v: %s", script, err, out)
		}
	}

	shell("git init; touch unchanged edited; commit; git tag base")
	return top, shell
}

func TestChangedFilesAreListedNewestFirst(t *testing.T) {
	top, shell := sampleClone(t)
	shell("touch first first_test.go twice; commit; echo 2 >twice; commit; echo 2 >edited; touch 'new file'")

	got, err := changedFiles(top, "base")
	want := []string{"edited", "new file", "twice", "first_test.go", "first"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the changed files are %q (%v), want %q", got, err, want)
	}

	if got, err := changedFiles(top, "unknown"); err == nil {
		t.Errorf("an unknown base gives %q, want an error", got)
	}
}

func TestChangedFileBringsTheSystemTestsOfItsEarlierFixes(t *testing.T) {
	top, shell := sampleClone(t)
	shell(`mkdir systemtest
echo 1 >edited; touch systemtest/fix_test.go systemtest/removed_test.go unit_test.go NOTES.md; commit
echo 2 >edited; touch systemtest/rename_test.go $(seq 20); commit
rm systemtest/removed_test.go; touch systemtest/other_test.go; commit`)

	got, err := withRegressionTests(top, []string{"NOTES.md", "edited"})
	want := []string{"NOTES.md", "systemtest/fix_test.go", "edited"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the gate chooses by %q (%v), want %q", got, err, want)
	}
}

func TestEachChangeOfSourcesOrSeedChangesTheInputs(t *testing.T) {
	top, shell := sampleClone(t)

	var seen []inputs
	for _, step := range []struct{ script, seed string }{
		{":", "1"}, {":", "2"}, {"echo 1 >edited", "2"}, {"echo 2 >edited; commit", "2"},
		{"touch new", "2"}, {"echo 1 >new", "2"}, {"rm edited", "2"}, {"touch a_test.go", "2"}, {"touch a.md", "2"},
	} {
		shell(step.script)
		t.Setenv("SEED", step.seed)

		got, err := readInputs(top)
		if err != nil || slices.ContainsFunc(seen, got.equal) {
			t.Fatalf("after %+v the inputs are %v (%v), want new ones", step, got, err)
		}

		seen = append(seen, got)
	}
}
