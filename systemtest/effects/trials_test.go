package effects

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var chosen = flag.String("trials", "", "run the trials whose names match this pattern, and not those of this TURN")

// trial is a paragraph of a file in testdata. It depends on no other trial.
type trial struct {
	name  string
	steps []step
}

// step is a line of a trial. DESIGN.md explains the options.
type step struct {
	place   string            // the file and the line
	options map[string]string // the words before the verb
	verb    string            // a method of HTTP, or one of verbs
	rest    string            // what follows the verb
	reason  string            // why the step is an exception

	isLastCall bool // of those in its trial that are judged and carried out
}

// verbs has what a step can do besides a call.
var verbs = []string{"LOGIN", "MOUNT", "LOCK", "STANDBY", "RUN", "STOP", "START", "REBUILD"}

// These options make a step an exception. Each needs a reason.
const (
	unasked  = "unasked"  // the call makes something worse, and is not refused
	needless = "needless" // the call is refused, although the probe finds nothing worse
	rejected = "rejected" // the call is not carried out at this site, whatever it accepts
)

var knownOptions = []string{"given", "keep", "until", "as", "standby", "hands-over", "cuts", "shuts-down", unasked,
	needless, rejected}

func (s step) has(option string) bool {
	_, exists := s.options[option]

	return exists
}

func (s step) isJudged() bool { return !s.has("given") && !slices.Contains(verbs, s.verb) }

func (s step) String() string { return fmt.Sprintf("%s: %s %.100s", s.place, s.verb, s.rest) }

func parseStep(place, line string) (step, error) {
	s := step{place: place, options: map[string]string{}}
	line, s.reason, _ = strings.Cut(line, " -- ")

	for s.verb == "" {
		var word string
		word, line, _ = strings.Cut(line, " ")
		option, value, _ := strings.Cut(word, "=")

		switch {
		case slices.Contains(knownOptions, option):
			s.options[option] = value
		case slices.Contains(verbs, word) || slices.Contains([]string{"GET", "POST", "DELETE"}, word):
			s.verb, s.rest = word, line
		default:
			return s, fmt.Errorf("%s: expected an option or a verb, got %q", place, word)
		}
	}

	if isException := s.has(unasked) || s.has(needless) || s.has(rejected); isException != (s.reason != "") {
		return s, fmt.Errorf("%s: expected a reason if, and only if, the step is an exception", place)
	}

	return s, nil
}

// readTrials returns the trials of the files that match a pattern. An indented line continues the one before it.
func readTrials(t testing.TB, pattern string) (all []trial) {
	t.Helper()

	files, err := filepath.Glob(filepath.Join("testdata", pattern))
	testsite.Must(t, err)

	for _, file := range files {
		text, err := os.ReadFile(file)
		testsite.Must(t, err)

		lines := strings.Split(string(text), "\n")
		for i, line := range lines {
			if line == "" || line[0] == '#' || line[0] == ' ' {
				continue
			}

			if name, isHeading := strings.CutPrefix(line, "== "); isHeading {
				all = append(all, trial{name: name})
				continue
			}

			for next := i + 1; next < len(lines) && strings.HasPrefix(lines[next], " "); next++ {
				line += " " + strings.TrimSpace(lines[next])
			}

			s, err := parseStep(fmt.Sprintf("%s:%d", filepath.Base(file), i+1), line)
			testsite.Must(t, err)

			last := &all[len(all)-1]
			last.steps = append(last.steps, s)
		}
	}

	return all
}

func allTrials(t testing.TB) []trial { return readTrials(t, "trials/*.txt") }

func trialsMatching(t testing.TB, pattern string) []trial {
	t.Helper()

	names, err := regexp.Compile(pattern)
	testsite.Must(t, err)

	found := slices.DeleteFunc(allTrials(t), func(x trial) bool { return !names.MatchString(x.name) })
	if len(found) == 0 {
		t.Fatalf("expected a trial whose name matches %q, got none", pattern)
	}

	return found
}

// TestEachChangingCallHasATrial reads the calls from the list that a test of package api keeps complete.
func TestEachChangingCallHasATrial(t *testing.T) {
	text, err := os.ReadFile("../../appliance/api/testdata/harms.txt")
	testsite.Must(t, err)

	var calls []string
	routes := http.NewServeMux()

	for line := range strings.Lines(string(text)) {
		if words := strings.Fields(line); words[0] != "#" && words[0] != http.MethodGet {
			calls = append(calls, words[0]+" "+words[1])
			routes.Handle(words[0]+" "+words[1], http.NotFoundHandler())
		}
	}

	isTried, isCarriedOut := map[string]bool{}, map[string]bool{}

	for _, x := range allTrials(t) {
		for _, s := range x.steps {
			if !s.isJudged() {
				continue
			}

			path, _, _ := strings.Cut(os.Expand(s.rest, func(string) string { return "x" }), " ")
			_, call := routes.Handler(httptest.NewRequest(s.verb, path, nil))
			if call == "" {
				t.Errorf("expected a changing call of the API, got %s", s)
			}

			isTried[call] = true
			isCarriedOut[call] = isCarriedOut[call] || !s.has(rejected)
		}
	}

	for _, call := range calls {
		if !isTried[call] {
			t.Errorf("expected a trial of %s in testdata/trials, got none", call)
		}
	}

	onlyRejected := slices.DeleteFunc(slices.Clone(calls), func(call string) bool { return isCarriedOut[call] })
	t.Logf("%d changing calls; the trials have no way to carry out these %d: %q", len(calls), len(onlyRejected),
		onlyRejected)
}
