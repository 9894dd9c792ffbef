package libiscsi

import (
	"fmt"
	"regexp"
	"strings"
)

// exception describes tests that need not pass, and says why.
type exception struct {
	tests   *regexp.Regexp
	verdict Verdict
	why     string
}

// exceptions returns the tests of Debian's version 1.19.0 that need not pass.
func exceptions() []exception {
	e := func(v Verdict, tests, why string) exception {
		return exception{tests: regexp.MustCompile(tests), verdict: v, why: why}
	}
	return []exception{
		e(Fail, `^iSCSITMF\.LUNResetSimpleAsync$`, "its assertion stands before the reset is sent"),
		e(Error, `^iSCSITMF\.LUNResetSimpleAsync$`, "or the suite dies in it"),
		e(Fail, `^GetLBAStatus\.UnmapSingle$`, "it asks for LBA n+1 and wants the answer to begin at the next "+
			"physical block, "+
			"where SBC-3 5.4 has it begin at the LBA that was asked for; it passes where a physical block is one "+
			"logical block"),
		e(Skip, `^(PreventAllow|StartStopUnit|NoMedia)\.`, "the unit is not removable"),
		e(Skip, `^ReadOnly\.`, "the unit is not write-protected"),
		// Without WSNZ=1, WriteSame10.UnmapUntilEnd would expect an unmap although the command's data is not zeros.
		e(Skip, `^WriteSame1[06]\.ZeroBlocks$`, "no blocks means none (WSNZ=1), never the rest of the unit"),
		e(Skip, `^(CompareAndWrite|WriteSame1[06])\.(InvalidDataOutSize|UnmapUnaligned)$`,
			"with 4096-byte blocks only: it needs several logical blocks in a physical one"),
		e(Skip, `^Sanitize\.`, "SANITIZE is not implemented: what was unmapped before is out of reach of any "+
			"overwriting"),
		e(Skip, `^WriteAtomic16\.`, "WRITE ATOMIC is not implemented: a write may be torn by a power cut of all nodes"),
	}
}

// Unexpected returns an error for each test that did not pass and is not an exception.
func Unexpected(results []Result) (errs []error) {
next:
	for _, r := range results {
		if r.Verdict == Pass {
			continue
		}
		for _, e := range exceptions() {
			if r.Verdict == e.verdict && e.tests.MatchString(r.Test) {
				continue next
			}
		}
		errs = append(errs, fmt.Errorf("%s %s: %s\n%s", r.Verdict, r.Test, r.Why, linesBeforeProblem(r.Log)))
	}
	return errs
}

// linesBeforeProblem returns the lines of a test's log that lead to the first problem, or the last lines if none is
// marked.
func linesBeforeProblem(log string) string {
	const lines = 30
	if at := marked.FindStringIndex(log); at != nil {
		log = log[:at[1]]
	}
	all := strings.Split(strings.TrimSpace(log), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
