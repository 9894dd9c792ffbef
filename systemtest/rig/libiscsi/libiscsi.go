// Package libiscsi runs libiscsi's test suite (iscsi-test-cu, Debian package libiscsi-bin) against a LUN, one test at
// a time, and prints a table of the results. The suite destroys the LUN's data.
//
// The tests of this package run the suite against the target alone, in six configurations: a thin volume, a fully
// written one, 4096-byte blocks, header digests (the suite's library has no data digests), CHAP, and mutual CHAP. Each
// turn runs the whole suite in one of them, and two tests in the others. ISCSI_URL chooses another target, and
// ISCSI_MATCH other tests.
//
// The MultipathIO tests write and read by every path, so they cannot pass on any target that has an ALUA standby path.
// So their second path is the portal of a node that redirects logins to the serving node.
//
// WriteSame*.Simple, Unmap.Simple, OrWrite.Simple and Prefetch* would also pass on a target that does nothing. So the
// tests of target/scsi read back what these commands have written.
package libiscsi

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// Program is the suite's executable.
const Program = "iscsi-test-cu"

// softThresholdSense is a part of the unit attention with which a target tells a host once that a pool has reached a
// threshold. It depends on the disk of this machine. The suite takes it for a fault, so the test that has met it runs
// again.
const softThresholdSense = "SOFT THRESHOLD REACHED"

// Verdict is the result of a test.
type Verdict string

const (
	Pass  Verdict = "PASS"
	Fail  Verdict = "FAIL"
	Skip  Verdict = "SKIP"  // the test passed, but reported that it had skipped something
	Crash Verdict = "CRASH" // the target does not answer any more
	Hang  Verdict = "HANG"  // the test took too long, but the target still answers
	Error Verdict = "ERROR" // the suite itself crashed or could not log in
)

// Result is the result of one test. Why is the reason for a skip, or the first problem.
type Result struct {
	Test    string
	Verdict Verdict
	Why     string
	Took    time.Duration
	Log     string
}

// Options are the options of a run. The zero value runs all tests.
type Options struct {
	Match  *regexp.Regexp // run only tests whose name ("Family.Test") matches; nil: all
	Second string         // the URL of a second path to the LUN, for the MultipathIO tests
	// Alive returns whether the target still answers. It is called after a test that did not pass.
	Alive func() bool
	// Each is called with each result as soon as there is one.
	Each func(Result)
}

// Tests returns the names of the suite's tests, as "Family.Test".
func Tests(ctx context.Context) ([]string, error) {
	out, err := exec.CommandContext(ctx, Program, "-l").Output()
	if err != nil {
		return nil, fmt.Errorf("listing the tests of %s: %w", Program, err)
	}
	var tests []string
	for line := range strings.Lines(string(out)) {
		name, found := strings.CutPrefix(strings.TrimSpace(line), "ALL.")
		if found && strings.Count(name, ".") == 1 {
			tests = append(tests, name)
		}
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("%s lists no tests", Program)
	}
	return tests, nil
}

// Run runs the selected tests against the LUN at url (iscsi://host:port/target/lun).
func Run(ctx context.Context, url string, o Options) ([]Result, error) {
	tests, err := Tests(ctx)
	if err != nil {
		return nil, err
	}
	var results []Result
	for _, test := range tests {
		if o.Match != nil && !o.Match.MatchString(test) {
			continue
		}
		r := runTest(ctx, test, url, o)
		if strings.Contains(r.Log, softThresholdSense) {
			r = runTest(ctx, test, url, o)
		}
		if ctx.Err() != nil {
			return results, ctx.Err()
		}
		results = append(results, r)
		if o.Each != nil {
			o.Each(r)
		}
	}
	return results, nil
}

func runTest(ctx context.Context, test, url string, o Options) Result {
	args := []string{"--dataloss", "--allow-sanitize", "-V", "-t", "ALL." + test, url}
	if o.Second != "" && strings.HasPrefix(test, "MultipathIO.") {
		args = append(args, o.Second)
	}
	limited, cancel := context.WithTimeout(ctx, local.Timeout)
	defer cancel()
	cmd := exec.CommandContext(limited, Program, args...)
	cmd.WaitDelay = time.Second
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	begin := time.Now()
	err := cmd.Run()
	r := Result{Test: test, Took: time.Since(begin), Log: log.String()}
	r.Verdict, r.Why = verdictOf(r.Log, err, limited.Err() != nil)
	if r.Verdict != Pass && r.Verdict != Skip && o.Alive != nil && !o.Alive() {
		r.Verdict = Crash
	}
	return r
}

var (
	failures = regexp.MustCompile(`(?m)^ +tests +\S+ +\S+ +\S+ +(\d+)`)
	asserted = regexp.MustCompile(`(?m)^ +1\. ([a-z0-9_]+\.c:\d+)`)
	marked   = regexp.MustCompile(`\[(?:FAILED|FAILURE|WARNING)\] *(.*)`)
	skipped  = regexp.MustCompile(`\[SKIPPED\] *(.*)`)
)

// verdictOf derives the verdict of a test from its log.
func verdictOf(log string, err error, late bool) (Verdict, string) {
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) && !late {
		return Error, err.Error()
	}
	if late {
		return Hang, lastLine(log)
	}
	n := failures.FindStringSubmatch(log)
	output := testOwnLog(log)
	switch {
	case n == nil:
		return Error, lastLine(log)
	case n[1] != "0":
		return Fail, strings.TrimSpace(firstMatch(asserted, log) + " " + firstMatch(marked, output))
	case skipped.MatchString(output):
		return Skip, firstMatch(skipped, output)
	}
	return Pass, ""
}

// testOwnLog returns the part of the log that the test itself has written. The suite's cleanup afterwards may report
// errors as well.
func testOwnLog(log string) string {
	_, log, _ = strings.Cut(log, "  Test: ")
	for _, end := range []string{"\npassed", "\nFAILED", "\nRun Summary"} {
		log, _, _ = strings.Cut(log, end)
	}
	return log
}

func firstMatch(re *regexp.Regexp, s string) string {
	if m := re.FindStringSubmatch(s); m != nil {
		return strings.TrimSpace(m[1])
	}
	return ""
}

func lastLine(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}

// Table writes one line for each result, and totals for each family.
func Table(w io.Writer, results []Result) {
	b := bufio.NewWriter(w)
	defer b.Flush()
	type count map[Verdict]int
	families := map[string]count{}
	var order []string
	total := count{}
	for _, r := range results {
		fmt.Fprintf(b, "%-6s %-48s %6.2fs  %s\n", r.Verdict, r.Test, r.Took.Seconds(), r.Why)
		f, _, _ := strings.Cut(r.Test, ".")
		if families[f] == nil {
			families[f] = count{}
			order = append(order, f)
		}
		families[f][r.Verdict]++
		total[r.Verdict]++
	}
	all := []Verdict{Pass, Fail, Skip, Crash, Hang, Error}
	row := func(name string, c count) {
		fmt.Fprintf(b, "%-28s", name)
		for _, v := range all {
			fmt.Fprintf(b, "%7d", c[v])
		}
		fmt.Fprintln(b)
	}
	fmt.Fprintf(b, "\n%-28s", "family")
	for _, v := range all {
		fmt.Fprintf(b, "%7s", v)
	}
	fmt.Fprintln(b)
	for _, f := range order {
		row(f, families[f])
	}
	row("all", total)
}
