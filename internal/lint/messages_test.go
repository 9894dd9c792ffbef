package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// excused is a line that may look into a text for people: a part of the line, and why it may.
type excused struct{ file, line, why string }

func excuses() []excused {
	return []excused{
		{"appliance/api/request_decode.go", `"json: `, "encoding/json has no type for an unknown field"},
		{"appliance/cli/node.go", "left.Bound", "it avoids showing a field twice, whatever the words are"},
		{"appliance/config/load.go", "", "it shortens the messages of the TOML library, and decides nothing"},
		{"appliance/api/hints/hints.go", "", "hints have a grammar, by which their words are fitted to the reader"},
		{"internal/private/url.go", "ReplaceAll", "it removes secrets, whatever the words are"},
		{"appliance/web/page/events.js", "const names", "it avoids showing a name twice, whatever the words are"},
		{"appliance/web/page/events.js", "e.text.split", "it joins lines that read alike, whatever the words are"},
		{"appliance/web/page/manual_links.js", "(citation)", "it shows paths as links, whatever the words are"},
		{"appliance/web/page/guide_links.js", "const commands", "it adds links to commands, whatever the words are"},
		{"appliance/web/page/search_entries.js", "neededWords.every", "it looks for what the user has typed"},
		{"internal/catalog/events.go", `"token "`, "old logs must be applied with the same result as before"},
		{"plugin/proxmox/lib/PmsApp/Client.pm", "at \\S+ line", "it shortens a message of HTTP::Tiny"},
	}
}

// TestNoPatternsOnMessages checks that the product decides on typed facts, and never on the words of an error, a
// warning or an event. So these can be reworded. What reads the texts that earlier releases have stored is in files
// that are named stored_*.
func TestNoPatternsOnMessages(t *testing.T) {
	sources := productSources(t)
	used := map[excused]bool{}
	for _, at := range patternsIn(t, sources) {
		line := strings.TrimSpace(strings.Split(sources[at.Filename], "\n")[at.Line-1])
		i := slices.IndexFunc(excuses(), func(e excused) bool {
			return e.file == at.Filename && strings.Contains(line, e.line)
		})
		if i >= 0 {
			used[excuses()[i]] = true
		} else {
			t.Errorf("%s:%d decides on words; use a kind, a reason or a field: %.100s", at.Filename, at.Line, line)
		}
	}
	for _, e := range excuses() {
		if !used[e] {
			t.Errorf("%s needs no excuse any more (%s)", e.file, e.why)
		}
	}
}

const (
	inPage = `([\w.?\]]*\.(message|text|hint)|\b(message|text))\b`
	inPerl = `(\$@|\$\w*(error|message)\b|\{(message|text|hint|content)\})`
)

// scriptPatterns finds such lines in the page and in the plugin, by the extension of the file.
var scriptPatterns = map[string]*regexp.Regexp{
	".js": regexp.MustCompile(`\.(test|exec)\(` + inPage + `|switch \(` + inPage + `|` + inPage +
		`(\??\.(includes|startsWith|endsWith|indexOf|match|matchAll|search|replace|replaceAll|split)\(|` +
		` [=!]==? ['"` + "`" + `]\w)`),
	// Removing the last line feed looks at no words.
	".pm": regexp.MustCompile(inPerl + `( // ''\))? *([=!]~ *([^s ]|s/[^\\]|s/\\[^n])|(eq|ne) ['"]\w)|` +
		`\br?index\([^,]*` + inPerl),
}

// patternsIn returns where the files look for words in a text for people. sources has their contents by name.
func patternsIn(t *testing.T, sources map[string]string) (found []token.Position) {
	set := token.NewFileSet()
	var files []*ast.File
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		extension := filepath.Ext(name)
		switch {
		case strings.HasPrefix(filepath.Base(name), "stored_"):
		case extension == ".go":
			file, err := parser.ParseFile(set, name, sources[name], parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file)
		default:
			for i, line := range strings.Split(sources[name], "\n") {
				if scriptPatterns[extension].MatchString(line) {
					found = append(found, token.Position{Filename: name, Line: i + 1})
				}
			}
		}
	}
	for _, at := range patternsInGo(files) {
		found = append(found, set.Position(at))
	}
	return found
}

// TestPatternSamples shows what the lint refuses, and what it allows.
func TestPatternSamples(t *testing.T) {
	const around = "package p\nconst full = \"full\"\nfunc worse(text string) bool { return re.MatchString(text) }\n"
	for _, c := range []struct {
		file    string
		refused bool
		samples []string
	}{
		{"a.go", true, []string{`_ = strings.Contains(err.Error(), "in use")`,
			`_ = strings.HasPrefix(a.Text, "node "+n)`,
			`_, of, _ := strings.Cut(e.Message, " of node ")`, `_ = strings.TrimSuffix(e.Hint, full)`,
			`_ = err.Error() == "full"`, `_ = full != e.Text`, `_ = e.Message == pool.ErrFull.Error()`,
			`_ = re.FindStringSubmatch(e.Text)`, `_ = re.Match([]byte(e.Text))`, `regexp.MatchString("a", e.Text)`,
			`fmt.Sscanf(e.Text[at:], "copied %d", &n)`, `switch e.Text {}`, `_ = worse(a.Text)`,
			`s := strings.ToLower(fmt.Sprint(err)); _ = strings.Index(s, "full")`,
			`for _, w := range strings.Fields(e.Text) { _ = w == "volume" }`,
			`_ = slices.IndexFunc(strings.Fields(e.Text), func(w string) bool { return re.MatchString(w) })`,
			`_ = strings.Contains(n.Fault, vip.ErrOutside.Error())`}},
		{"a.go", false, []string{`_ = e.Text == ""`, `_ = err.Error() != logged`, `_ = strings.Split(e.Text, "\n")`,
			`_ = strings.HasPrefix(v.Name, "vm-")`, `_ = e.Reason == "not-served"`, `_ = worse(v.Name)`,
			`_ = strings.Contains(e.Text, v.Holding)`}},
		{"stored_text.go", false, []string{`_ = strings.Contains(err.Error(), "in use")`}},
		{"a.js", true, []string{`/chap/i.test(e.message)`, `/(\d+) times/.exec(err?.message)`,
			`a.text.includes(v.name)`,
			`e.message?.startsWith('the token')`, `e.text === 'full'`, `e.text.split(/x/)`, `switch (e.message) {`,
			`const told = text => command.exec(text)`}},
		{"a.js", false, []string{`capital(e.message)`, `e.field === 'name'`, `/^\d*$/.test(s)`, `await r.text()`}},
		{"A.pm", true, []string{`$error->{message} =~ /not served/`, `$@ !~ m{timeout}`, `$refusal->{text} eq 'full'`,
			`index($answer->{content}, 'full')`, `($error->{message} // '') =~ /full/`, `$error =~ s/full//`}},
		{"A.pm", false, []string{`$error->{reason} eq 'not-served'`, `$refusal->{text} =~ s/\n\z//r`,
			`ref($error) ne 'HASH'`}},
	} {
		for _, sample := range c.samples {
			source := sample
			if filepath.Ext(c.file) == ".go" {
				source = around + "func f() { " + sample + " }"
			}
			if got := patternsIn(t, map[string]string{c.file: source}); (len(got) > 0) != c.refused {
				t.Errorf("%s in %s: refused at %v", sample, c.file, got)
			}
		}
	}
}
