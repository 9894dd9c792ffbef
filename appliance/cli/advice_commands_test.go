package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// The golden files of package health have the advice for every kind of warning, also for those that systemtest/advice
// cannot follow.
func TestParserAcceptsEachAdvisedCommand(t *testing.T) {
	t.Parallel()

	values := strings.NewReplacer(" UID", " 1000", "--keep-last N", "--keep-last 5")

	for file, command := range map[string]*regexp.Regexp{
		"problems.txt": regexp.MustCompile(`(?m): pmsapp (.+)$`), // the next steps
		"commands.txt": regexp.MustCompile(`(?m)^pmsapp (.+)$`),  // all steps and remedies
	} {
		golden, err := os.ReadFile("../health/testdata/" + file)
		if err != nil {
			t.Fatal(err)
		}

		matches := command.FindAllStringSubmatch(string(golden), -1)
		if len(matches) < 20 {
			t.Errorf("expected at least 20 commands in %s, got %d", file, len(matches))
		}

		isParsed := map[string]bool{}
		for _, match := range matches {
			if isParsed[match[1]] {
				continue
			}

			isParsed[match[1]] = true
			if err := (manualCommand{arguments: values.Replace(match[1])}).parse(); err != nil {
				t.Errorf("%s: expected `pmsapp %s` to parse, got: %v", file, match[1], err)
			}
		}
	}
}
