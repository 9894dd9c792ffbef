package main

import (
	_ "embed"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// costsFile has a line with the stage, the package, the test and its cost, for the jobs that a change can add to the
// gate. The gate chooses by these listed costs and not by the clock, so it runs the same tests on every machine. It
// also lists the slow tests of the stage short.
const costsFile = "systemtest/runner/costs.txt"

//go:embed costs.txt
var listedCosts string

const (
	unlistedSystemCost = 30 * time.Second
	// Unit tests are listed only if they take longer than this.
	unlistedUnitCost = time.Second
)

// buildCost returns what it costs to compile the tests of a job's package. For the race detector, the package itself
// has to be compiled again, too.
func buildCost(j job) time.Duration {
	if startsProgram(j.dir) {
		return 3 * time.Second
	}

	return 30 * time.Second
}

// A costTable says by how much each job prolongs a run on two processors.
type costTable map[job]time.Duration

func parseCosts(text string) (costTable, error) {
	costs := costTable{}
	for line := range strings.Lines(text) {
		var j job
		var seconds float64
		if _, err := fmt.Sscan(line, &j.stage, &j.dir, &j.test, &seconds); err != nil {
			return nil, fmt.Errorf("%s: want a stage, a package, a test and seconds in %q: %w", costsFile, line, err)
		}

		costs[j] = time.Duration(seconds * float64(time.Second))
	}

	return costs, nil
}

func (c costTable) of(j job) time.Duration {
	if cost, ok := c[j]; ok {
		return cost
	}

	if startsProgram(j.dir) {
		return unlistedSystemCost
	}

	return unlistedUnitCost
}

// slowUnitTests returns a pattern for the unit tests that `make test` leaves to the gate. A twentieth of the tests take
// two thirds of the time. The lints stay, because most commits can break them, and so do the unit tests of the page,
// which are one test for Go.
func slowUnitTests() string {
	costs, _ := parseCosts(listedCosts) // The function start reports the error.

	var names []string
	for j := range costs {
		if j.stage == "short" && j.dir != "internal/lint" && j.test != "TestPageLogic" {
			names = append(names, j.test)
		}
	}

	return patternOf(names)
}

// measure takes the costs of the tests that have passed in a run. Tests may run side by side, so each gets its
// proportional share of the time of its package.
func (c costTable) measure(results []result) {
	packageSeconds, testSeconds := map[job]float64{}, map[job]float64{}
	for _, r := range results {
		if r.Test == "" {
			packageSeconds[job{stage: r.Stage, dir: r.Package}] += r.Seconds
			continue
		}

		// The time of a test does not include its parallel subtests.
		j := job{r.Stage, r.Package, topOf(r.Test)}
		testSeconds[j] = max(testSeconds[j], r.Seconds)
	}

	sums := map[job]float64{}
	for j, seconds := range testSeconds {
		sums[job{stage: j.stage, dir: j.dir}] += seconds
	}

	for _, r := range results {
		j, whole := job{r.Stage, r.Package, r.Test}, job{stage: r.Stage, dir: r.Package}
		if seconds, ok := testSeconds[j]; ok && r.Verdict == passed && sums[whole] > 0 {
			c[j] = time.Duration(seconds / sums[whole] * packageSeconds[whole] * float64(time.Second))
		}
	}
}

// save writes the costs of the given jobs into costsFile.
func (c costTable) save(jobs []job) error {
	var lines []string
	for _, j := range jobs {
		cost, ok := c[j]
		if ok && (startsProgram(j.dir) || cost > unlistedUnitCost) {
			lines = append(lines, fmt.Sprintf("%s %s %s %.1f\n", j.stage, j.dir, j.test, cost.Seconds()))
		}
	}

	slices.Sort(lines)
	return os.WriteFile(costsFile, []byte(strings.Join(lines, "")), 0o644)
}
