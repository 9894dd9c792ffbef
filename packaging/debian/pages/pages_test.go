package pages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/alecthomas/kong"

	"github.com/pmsapp/pmsapp/appliance/cli"
)

func model(t *testing.T) *kong.Application {
	t.Helper()
	m, err := cli.Model()
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// shell runs a script with the completion in the file $1. It skips the test if the shell is not installed.
func shell(t *testing.T, name, completion, script string) string {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skip(name, "is not installed")
	}
	file := filepath.Join(t.TempDir(), "_pmsapp")
	if err := os.WriteFile(file, []byte(completion), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), name, "-c", strings.ReplaceAll(script, "FILE", file))
	cmd.Env = append(os.Environ(), "HOME="+t.TempDir())
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return string(out)
}

// completionCases has lines that people may have typed, with a word that has to be offered and one that must not be.
// want is "" if the completion offers nothing itself.
var completionCases = []struct{ typed, want, not string }{
	{"pmsapp vol", "volume", "status"},
	{"pmsapp volume ", "create", "serve"},
	{"pmsapp volume create --s", "--size", "--yes"},
	{"pmsapp --json volume cr", "create", "--size"},
	{"pmsapp lun export vm1 --paths r", "redirect", "virtual"},
	{"pmsapp node token --", "--witness", "--purge"},
	{"pmsapp node list --j", "--json", "--purge"},
	{"pmsapp snapshot rollback --d", "--discard-current", "delete"},
	{"pmsapp cluster force-quorum --", "--new-cluster", "shutdown"},
}

func TestBash(t *testing.T) {
	text := Bash(model(t))
	for _, c := range completionCases {
		got := shell(t, "bash", text, `. FILE; COMP_WORDS=(`+c.typed+`); case "`+c.typed+
			`" in *" ") COMP_WORDS+=("");; esac
COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _pmsapp; printf '%s\n' "${COMPREPLY[@]}"`)
		check(t, c.typed, got, c.want, c.not)
	}
}

func TestFish(t *testing.T) {
	text := Fish(model(t))
	for _, c := range completionCases {
		check(t, c.typed, shell(t, "fish", text, `source FILE; complete -C "`+c.typed+`"`), c.want, c.not)
	}
}

// TestZsh replaces the functions of zsh that the completion calls, because they work only in a terminal.
func TestZsh(t *testing.T) {
	text := Zsh(model(t))
	for _, c := range completionCases {
		word := c.typed[strings.LastIndex(c.typed, " ")+1:]
		got := shell(t, "zsh", text, `_describe() { print -l -- ${(P)2} }; compadd() { print -l -- $@ }
words=(`+c.typed+`); [[ "`+c.typed+`" == *" " ]] && words+=(""); CURRENT=${#words}; . FILE`)
		var fit []string
		for l := range strings.Lines(got) { // the real zsh does this itself
			if strings.HasPrefix(l, word) {
				fit = append(fit, l)
			}
		}
		check(t, c.typed, strings.Join(fit, ""), c.want, c.not)
	}
}

func check(t *testing.T, typed, got, want, not string) {
	t.Helper()
	words := map[string]bool{}
	for _, w := range strings.FieldsFunc(got, func(r rune) bool { return strings.ContainsRune("\n\t:", r) }) {
		words[w] = true
	}
	if !words[want] || words[not] {
		t.Errorf("%q: %q, not %q, is to be among %q", typed, want, not, got)
	}
}

// TestManual: the pages have every command, flag and key as people type it, and groff prints no warnings.
func TestManual(t *testing.T) {
	example, err := os.ReadFile("../../../docs/pmsapp.example.toml")
	if err != nil {
		t.Fatal(err)
	}
	m, date := model(t), time.Unix(1e9, 0)
	program := read(t, Program(m, "1.2.3", date))
	for _, c := range commands(m) {
		for _, want := range append([]string{"pmsapp" + c.path}, flagNames(c)...) {
			if !strings.Contains(program, want) {
				t.Errorf("pmsapp(1) lacks %q", want)
			}
		}
	}
	config := read(t, Configuration(string(example), "1.2.3", date))
	for l := range strings.Lines(string(example)) {
		if l = strings.TrimSpace(l); !strings.Contains(config, l) {
			t.Errorf("pmsapp.toml(5) lacks %q", l)
		}
	}
}

// read returns a page as people see it.
func read(t *testing.T, page string) string {
	t.Helper()
	if _, err := exec.LookPath("man"); err != nil {
		t.Skip("man is not installed")
	}
	file := filepath.Join(t.TempDir(), "page")
	if err := os.WriteFile(file, []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "man", "--warnings=w", "-l", file)
	cmd.Env = append(os.Environ(), "MANWIDTH=250", "LC_ALL=C.UTF-8", "MANROFFOPT=-c", "MAN_KEEP_FORMATTING=")
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil || complaints.Len() > 0 {
		t.Errorf("%v: %s", err, complaints.String())
	}
	return string(out)
}
