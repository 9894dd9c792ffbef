// Runner runs the stages of the tests for the Makefile, and reports on the whole run. It needs nothing but Go and make,
// and git for the merge gate.
//
//	runner [-after NAME] [-package DIR] [-base COMMIT] [-dry-run | -update-costs] NAME
//
// NAME is a stage or a plan, which is a list of stages (plan.go). The runner goes on after a failure, and ends with all
// failures and the totals. It never repeats a test that has failed. It writes into bin/results the output of each
// stage, and the list of the tests that ran. With -after it continues the run of another plan: it does not repeat what
// has passed there in full, and its report is about both.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/pmsapp/pmsapp/systemtest/release"
)

type options struct {
	after, base         string
	dryRun, updateCosts bool
}

func main() {
	r := &run{out: os.Stdout, dir: "bin/results", goTool: cmp.Or(os.Getenv("GO"), "go"),
		strict: os.Getenv("STRICT") == "1"}

	var o options
	flag.StringVar(&r.only, "package", "", "test only the package in this directory")
	flag.StringVar(&o.after, "after", "", "continue the last run of this plan")
	flag.StringVar(&o.base, "base", release.Newest, "choose tests for the changes since this commit")
	flag.BoolVar(&o.dryRun, "dry-run", false, "only print which tests the gate would add")
	flag.BoolVar(&o.updateCosts, "update-costs", false, "only write the times of the last run into "+costsFile)
	flag.Parse()

	if err := start(r, flag.Arg(0), o); err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, "runner:", err)
		}
		os.Exit(1)
	}
}

func start(r *run, name string, o options) error {
	p, err := planOf(name)
	if err != nil {
		return err
	}

	if r.packages, err = readPackages(r.goTool, "."); err != nil {
		return err
	}

	costs, err := parseCosts(listedCosts)
	if err != nil {
		return err
	}

	if o.updateCosts {
		return updateCosts(r, name, costs)
	}

	if p.onlyChanged {
		changed, err := changedFiles(r.top, o.base)
		if err != nil {
			return err
		}

		r.packages = changedPackages(r.packages, changed)
		printLeftToGate(r.out, p, r.packages, o.base)
	}

	if p.selective {
		changed, err := changedFiles(r.top, o.base)
		if err != nil {
			return err
		}

		changed, err = withRegressionTests(r.top, changed)
		if err != nil {
			return err
		}

		r.selection = selectJobs(jobsOf(p, r.packages), r.packages, changed, costs)
		r.selection.print(r.out)
	}

	if o.dryRun {
		return nil
	}

	if err := reuseResults(r, name, p, o.after); err != nil {
		return err
	}

	return r.carryOut(name, p)
}

// reuseResults takes over the results of the plan after, and those of an interrupted run, if they still apply.
func reuseResults(r *run, name string, p plan, after string) error {
	inputs, err := readInputs(r.top)
	if err != nil {
		if p.whole || after != "" {
			fmt.Fprintln(r.out, "This run can neither continue another nor resume:", err)
		}

		return nil
	}

	r.record.Inputs = inputs
	if after != "" {
		earlier, err := loadRecord(r.dir, after)
		if err != nil {
			return err
		}

		if earlier.Inputs.equal(inputs) {
			r.record = earlier
		} else {
			fmt.Fprintf(r.out, "The last make %s had other sources or another seed, so its tests run again.\n", after)
		}
	}

	if p.whole && r.only == "" {
		r.resume(name, fmt.Sprintln(caseSettings(), r.strict, os.Getuid()))
	}

	return nil
}

// updateCosts writes the times of the last run of a plan into costsFile.
func updateCosts(r *run, name string, costs costTable) error {
	last, err := loadRecord(r.dir, name)
	if err != nil {
		return err
	}

	jobs := jobsOf(plans["gate"], r.packages)
	inCore := selectJobs(jobs, r.packages, nil, costs).chosen

	listed := slices.DeleteFunc(slices.Clone(jobs), func(j job) bool { return inCore[j] })
	for _, j := range (suite{stage: "units"}).filter(jobs) {
		listed = append(listed, job{"short", j.dir, j.test})
	}

	costs.measure(last.Results)
	return costs.save(listed)
}
