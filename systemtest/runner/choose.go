package main

import (
	"regexp"
	"slices"
	"strings"
)

// within tells whether a directory is the one of a pattern, or lies below a pattern that ends with "/...".
func within(dir, pattern string) bool {
	top, below := strings.CutSuffix(pattern, "/...")
	return dir == top || below && strings.HasPrefix(dir, top+"/")
}

// packagesOf returns the packages of a stage, in the order in which it names them.
func (s stage) packagesOf(all []pkg) (found []pkg) {
	for _, pattern := range s.packages {
		for _, p := range all {
			excepted := slices.ContainsFunc(s.except, func(e string) bool { return within(p.dir, e) })
			if within(p.dir, pattern) && !excepted && (s.race == 0 || p.concurrent) {
				found = append(found, p)
			}
		}
	}
	return found
}

// testsOf returns the tests of a package that the stage's patterns choose.
func (s stage) testsOf(p pkg) []string {
	run, skip := regexp.MustCompile(s.run), regexp.MustCompile(s.skip)
	return slices.DeleteFunc(slices.Clone(p.tests), func(name string) bool {
		return !run.MatchString(name) || s.skip != "" && skip.MatchString(name)
	})
}

// inFull tells whether the stage takes all cases of a test.
func (s stage) inFull(p pkg, test string) bool { return !s.sample && !(s.short && p.reduced[test]) }

// choose returns the packages in which a stage has something to do, and its pattern for -run. It omits the tests that
// have already run in full. All packages share the pattern, so a test can still run twice if it has a namesake.
func (r *run) choose(s stage) (dirs []string, pattern string) {
	var open []string
	omits := false
	for _, p := range s.packagesOf(r.packages) {
		if r.only != "" && p.dir != r.only || s.race == rest && r.record.passedRace(p.dir) {
			continue
		}
		all := s.testsOf(p)
		tests := slices.DeleteFunc(slices.Clone(all), func(test string) bool {
			return !s.sample && r.record.Done[p.dir+" "+test]
		})
		if len(tests) > 0 {
			dirs, open = append(dirs, "./"+p.dir), append(open, tests...)
			omits = omits || len(tests) < len(all)
		}
	}
	if !omits {
		return dirs, s.run
	}
	slices.Sort(open)
	return dirs, "^(" + strings.Join(slices.Compact(open), "|") + ")$"
}
