// Runner runs the stages of the tests for the Makefile, and reports on the whole run. It needs nothing but Go and make.
//
//	runner [-after NAME] [-package DIR] NAME
//
// NAME is a stage or a plan, which is a list of stages (plan.go). The runner goes on after a failure, and ends with all
// failures and the totals. It writes into bin/results the output of each stage, and the list of the tests that ran.
// With -after it continues the run of another plan: it does not repeat what has passed there in full, and its report
// is about both.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
)

func main() {
	after := flag.String("after", "", "continue the last run of this plan")
	only := flag.String("package", "", "test only the package in this directory")
	flag.Parse()
	r := &run{out: os.Stdout, dir: "bin/results", goTool: cmp.Or(os.Getenv("GO"), "go"),
		strict: os.Getenv("STRICT") == "1", only: *only}
	if err := start(r, flag.Arg(0), *after); err != nil {
		if !errors.Is(err, errFailed) {
			fmt.Fprintln(os.Stderr, "runner:", err)
		}
		os.Exit(1)
	}
}

func start(r *run, name, after string) error {
	p, err := planOf(name)
	if err != nil {
		return err
	}
	if r.packages, err = readPackages(r.goTool, "."); err != nil {
		return err
	}
	if after != "" {
		if r.record, err = loadRecord(r.dir, after); err != nil {
			return err
		}
	}
	return r.carryOut(name, p)
}
