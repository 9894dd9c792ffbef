package main

import (
	"fmt"
	"io"
	"path"
	"slices"
)

// changedPackages returns the packages to which the changed files belong. A file that is not Go, such as a golden file
// or a script of the web interface, belongs to the nearest package above it.
func changedPackages(packages []pkg, changed []string) []pkg {
	hasTests := map[string]bool{}
	for _, p := range packages {
		hasTests[p.dir] = true
	}

	isChanged := map[string]bool{}
	for _, file := range changed {
		dir := path.Dir(file)
		for path.Ext(file) != ".go" && !hasTests[dir] && dir != "." {
			dir = path.Dir(dir)
		}
		isChanged[dir] = true
	}

	return slices.DeleteFunc(slices.Clone(packages), func(p pkg) bool { return !isChanged[p.dir] })
}

// printLeftToGate says which of the changed packages a plan tests, and what it leaves out.
func printLeftToGate(w io.Writer, p plan, changed []pkg, base string) {
	tested := map[string]bool{}
	for _, j := range jobsOf(p, changed) {
		tested[j.dir] = true
	}

	fmt.Fprintf(w, "Packages with tests that have changed since %s: %d\n", base, len(changed))
	for _, one := range changed {
		if tested[one.dir] {
			fmt.Fprintf(w, "    %s: its quick unit tests run now\n", one.dir)
		} else {
			fmt.Fprintf(w, "    %s: left to the gate, because it has no quick unit tests\n", one.dir)
		}
	}

	fmt.Fprintln(w, "Left to `make test`: their importers, all other packages, and the checks of internal/lint.")
	fmt.Fprintln(w, "Left to the gate: slow unit tests, system tests, the linters and the race detector.")
}
