package warning

import (
	"flag"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the lists of warnings in docs/EVENTS.md anew")

// lists returns the lists of docs/EVENTS.md by the headings above them.
func lists() map[string]string {
	all := map[string]string{}
	for _, r := range Table() {
		var unusual []string
		if r.Level != Warn {
			unusual = append(unusual, r.Level.String())
		}
		if r.Delay != map[Level]int{Critical: 1, Warn: 5, Info: 15}[r.Level] {
			unusual = append(unusual, fmt.Sprint(r.Delay, " min"))
		}
		text := "`" + string(r.Kind) + "`" + textIf(unusual == nil, ":", " ("+strings.Join(unusual, ", ")+"):")
		for i, c := range casesOf(r) {
			text += textIf(i > 0, " *Or:* ", " ") + c.Means + " " + adviceForManual(r.Kind.definition(), c)
		}
		all[r.Topic] += item(text + " " + r.Note + textIf(r.Worse != "", " *Worse:* "+r.Worse, ""))
	}
	return all
}

func casesOf(r Row) []Case { return append([]Case{{r.Means, r.Example}}, r.Or...) }

// adviceForManual returns the short advice of a case, with placeholders for the names of the subject.
func adviceForManual(d *definition, c Case) string {
	args := c.Example
	if args == nil {
		args = reflect.Zero(d.args).Interface()
	}

	dependsOnFacts := args == any(None{}) && d.args != reflect.TypeFor[None]()
	if dependsOnFacts || strings.Contains(c.Means, "](") {
		return ""
	}

	b := d.describe(Subject{Name: "NAME", Node: "NODE"}, args).brief()
	if b.Command == "" {
		return b.Do
	}

	return strings.TrimSuffix(b.Do, ".") + ": `" + b.Command + "`."
}

func TestOnlyStepsPutCommandsIntoTheManual(t *testing.T) {
	command := regexp.MustCompile(`\b(pmsapp|pmsapp-\w+|systemctl|journalctl) |\bRun\b`)

	for _, r := range Table() {
		words := r.Note + " " + r.Worse
		for _, c := range casesOf(r) {
			words += " " + c.Means
		}

		if r.Means == "" || command.MatchString(words) {
			t.Errorf("the manual says of %s: %q; want what it means, and its commands in its steps", r.Kind, words)
		}
	}
}

// item returns an item of a list, in lines of at most 120 columns.
func item(text string) (lines string) {
	line := "-"
	for word := range strings.FieldsSeq(text) {
		if len(line)+1+len(word) > 120 {
			lines, line = lines+line+"\n", " "
		}
		line += " " + word
	}
	return lines + line + "\n"
}

// TestManual: the lists of warnings in docs/EVENTS.md are made from the rows.
func TestManual(t *testing.T) {
	const path, heading = "../../../docs/EVENTS.md", "## Warnings of status\n"
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, text, _ := strings.Cut(string(old), heading)
	for title, list := range lists() {
		at := regexp.MustCompile(`### ` + title + `\n((?:.+\n)*)`).FindStringSubmatchIndex(text)
		if at == nil {
			t.Fatalf("%s has no heading %q", path, title)
		}
		text = text[:at[2]] + list + text[at[3]:]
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
