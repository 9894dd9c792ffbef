package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var repository = sync.OnceValues(func() ([]pkg, error) { return readPackages("go", "../..") })

// TestEachTestHasAStage: test-all takes each test of the repository in full, unless it is listed as manual.
func TestEachTestHasAStage(t *testing.T) {
	packages, err := repository()
	if err != nil {
		t.Fatal(err)
	}
	taken, exists := map[string]bool{}, map[string]bool{}
	all := plans["test-all"]
	for _, name := range slices.Concat(all.stages, all.beside, all.last) {
		s, _ := stageOf(name)
		for _, p := range s.packagesOf(packages) {
			for _, test := range s.testsOf(p) {
				taken[p.dir+" "+test] = taken[p.dir+" "+test] || s.inFull(p, test)
			}
		}
	}
	for _, p := range packages {
		for _, test := range p.tests {
			name := p.dir + " " + test
			if exists[name] = true; !taken[name] && manual[name] == "" {
				t.Errorf("no stage of test-all runs %s", name)
			}
		}
	}
	for name := range manual {
		if !exists[name] {
			t.Errorf("%s is listed as manual, but does not exist", name)
		}
		if taken[name] {
			t.Errorf("%s is listed as manual, so no stage should take it: test-all fails if it skips itself", name)
		}
	}
}

// TestRacelessTestsExist finds a test that was renamed. The race detector would run it, and need minutes for it.
func TestRacelessTestsExist(t *testing.T) {
	packages, err := repository()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range racelessTests {
		if !slices.ContainsFunc(packages, func(p pkg) bool { return slices.Contains(p.tests, "Test"+name) }) {
			t.Errorf("Test%s is listed as raceless, but does not exist", name)
		}
	}
}

// TestStagesAreNotEmpty finds a stage whose folder has moved, or whose test has another name now.
func TestStagesAreNotEmpty(t *testing.T) {
	packages, err := repository()
	if err != nil {
		t.Fatal(err)
	}
	for name, p := range plans {
		for _, s := range slices.Concat(p.stages, p.beside, p.last) {
			if _, ok := stageOf(s); !ok {
				t.Errorf("the plan %s has the unknown stage %s", name, s)
			}
		}
	}
	for _, s := range stages {
		for _, dir := range s.packages {
			if !slices.ContainsFunc(packages, func(p pkg) bool { return within(p.dir, dir) && len(s.testsOf(p)) > 0 }) {
				t.Errorf("the stage %s has no test in %s", s.name, dir)
			}
		}
	}
}

var (
	goTest     = regexp.MustCompile("go test [^`\n#]+")
	runFlag    = regexp.MustCompile(`-run '?([^' /]+)`)
	packageDir = regexp.MustCompile(` \./([\w/.]+)`)
)

// TestCommandsOfTheManual: each `go test` in the manual, or in the description of a suite, names a folder with tests,
// and its -run matches one of them.
func TestCommandsOfTheManual(t *testing.T) {
	packages, err := repository()
	if err != nil {
		t.Fatal(err)
	}
	pages, _ := filepath.Glob("../../docs/*.md")
	forDevelopers, _ := filepath.Glob("../../docs/dev/*.md")
	suites, _ := filepath.Glob("../*/doc.go")
	checked := 0
	for _, page := range slices.Concat(pages, forDevelopers, suites) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range goTest.FindAllString(string(text), -1) {
			var s stage
			if m := runFlag.FindStringSubmatch(command); m != nil && !strings.Contains(command, "-bench") &&
				!strings.Contains(command, "-fuzz") {
				s.run = m[1]
			}
			for _, dir := range packageDir.FindAllStringSubmatch(command, -1) {
				if checked++; !slices.ContainsFunc(packages, func(p pkg) bool {
					return within(p.dir, dir[1]) && len(s.testsOf(p)) > 0
				}) {
					t.Errorf("%s: %s runs no test in %s", page, command, dir[1])
				}
			}
		}
	}
	if checked < 20 {
		t.Errorf("only %d commands were found", checked)
	}
}
