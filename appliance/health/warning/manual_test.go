package warning

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the tables of warnings in docs/EVENTS.md anew")

// tables returns the tables of docs/EVENTS.md by the headings above them.
func tables() map[string]string {
	const told, worse = "Levels and delays", "Warnings that become worse"
	all := map[string]string{told: "| kind | level | a message is sent after |\n|---|---|---|\n",
		worse: "| kind | you get another message when this happens |\n|---|---|\n"}
	for _, r := range Table() {
		if all[r.Topic] == "" {
			all[r.Topic] = "| kind | warning | what to do |\n|---|---|---|\n"
		}
		for _, c := range r.Cases {
			all[r.Topic] += fmt.Sprintf("| `%s` | %s | %s |\n", r.Kind, c.Means, c.Todo)
		}
		if r.Level != Warn || r.Delay != 5 {
			all[told] += fmt.Sprintf("| `%s` | %s | %d min |\n", r.Kind, r.Level, r.Delay)
		}
		if r.Worse != "" {
			all[worse] += fmt.Sprintf("| `%s` | %s |\n", r.Kind, r.Worse)
		}
	}
	all[told] += "| all others | warning | 5 min |\n"
	return all
}

// TestManual: the tables of warnings in docs/EVENTS.md are made from the rows.
func TestManual(t *testing.T) {
	const path, heading = "../../../docs/EVENTS.md", "## Warnings of status\n"
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, text, _ := strings.Cut(string(old), heading)
	for title, table := range tables() {
		at := regexp.MustCompile(`### ` + title + `\n((?:\|.*\n)*)`).FindStringSubmatchIndex(text)
		if at == nil {
			t.Fatalf("%s has no heading %q", path, title)
		}
		text = text[:at[2]] + table + text[at[3]:]
	}
	text = before + heading + text
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if d := cmp.Diff(string(old), text); d != "" {
		t.Errorf("%s differs from the rows; go test ./appliance/health/warning -update mends it:\n%s", path, d)
	}
}
