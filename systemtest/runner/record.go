package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

type verdict string

const (
	passed     verdict = "pass"
	failed     verdict = "fail"
	leftOut    verdict = "skip"
	unfinished verdict = "unfinished" // the test had begun when its package crashed or ran out of time
	followed   verdict = "followed"   // the package has failed only because one of its tests has
)

// A result is about a test, about a package if Test is empty, or about a stage if Package is empty, too.
type result struct {
	Stage, Package, Test string
	Verdict              verdict
	Seconds              float64
	Output               []string // why it has failed
}

// name returns the package and the test, or the test that a subtest belongs to.
func (r result) name() string { return strings.TrimSpace(r.Package + " " + topOf(r.Test)) }

type stageTime struct {
	Stage           string
	Beside          bool
	Wall, Processor time.Duration
}

// A record has all that has happened in a run.
type record struct {
	Inputs  inputs // zero outside a clone
	Results []result
	// Done has the tests that have run in full, by result.name. One that has failed is done: no stage repeats it.
	Done  map[string]bool
	Times []stageTime
	Wall  time.Duration
}

// add adds results of a stage.
func (r *record) add(s stage, packages []pkg, results []result) {
	r.Results = append(r.Results, results...)
	if r.Done == nil {
		r.Done = map[string]bool{}
	}
	verdicts := verdictsOf(results)
	for _, p := range packages {
		for _, test := range p.tests {
			name := p.dir + " " + test
			// A stage that must not leave out a test has the last word on it.
			if v, ran := verdicts[name]; ran && s.inFull(p, test) && (v == passed || v == failed || !s.optional) {
				r.Done[name] = true
			}
		}
	}
}

// verdictsOf returns the verdict on each test in the results of one stage. A test that has left out a subtest counts as
// left out.
func verdictsOf(results []result) map[string]verdict {
	rank := []verdict{passed, leftOut, unfinished, failed}
	verdicts := map[string]verdict{}
	for _, r := range results {
		if r.Test != "" && slices.Index(rank, r.Verdict) > slices.Index(rank, verdicts[r.name()]) {
			verdicts[r.name()] = r.Verdict
		}
	}
	return verdicts
}

// jobs returns what has a result. A target of the Makefile is a job without a package and a test.
func (r *record) jobs() map[job]bool {
	ran := map[job]bool{}
	for _, res := range r.Results {
		ran[job{res.Stage, res.Package, topOf(res.Test)}] = true
	}

	return ran
}

// forgotten returns a failure for each package with tests among the due ones that have not run in full. A package that
// has failed by itself needs no second one.
func (r *record) forgotten(plan string, packages []pkg, isDue func(name string) bool) (failures []result) {
	for _, p := range packages {
		missing := slices.DeleteFunc(slices.Clone(p.tests), func(test string) bool {
			return r.Done[p.dir+" "+test] || !isDue(p.dir+" "+test)
		})
		broken := slices.ContainsFunc(r.Results, func(r result) bool {
			return r.Package == p.dir && r.Test == "" && r.Verdict == failed
		})
		if len(missing) > 0 && !broken {
			failures = append(failures, result{Stage: plan, Package: p.dir, Verdict: failed,
				Output: []string{"No stage has run these tests in full: " + strings.Join(ends(missing, 10, 0), " ")}})
		}
	}
	return failures
}

// save writes the record, and a sorted list of the tests and subtests that ran. It returns the path of the list.
func (r *record) save(dir, plan string) (list string, err error) {
	var lines []string
	for _, r := range r.Results {
		if r.Test != "" {
			lines = append(lines, fmt.Sprintln(r.Package, r.Test, r.Stage, r.Verdict))
		}
	}
	slices.Sort(lines)
	list = filepath.Join(dir, plan+".txt")
	whole, err := json.Marshal(r)
	return list, errors.Join(err, os.WriteFile(filepath.Join(dir, plan+".json"), whole, 0o644),
		os.WriteFile(list, []byte(strings.Join(lines, "")), 0o644))
}

func loadRecord(dir, plan string) (r record, err error) {
	whole, err := os.ReadFile(filepath.Join(dir, plan+".json"))
	if err == nil {
		err = json.Unmarshal(whole, &r)
	}
	if err != nil {
		return r, fmt.Errorf("reading the results of make %s: %w", plan, err)
	}
	return r, nil
}
