package program

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// BuildReworded builds the program with other words in all its errors, warnings and events, and with further changes.
// Nothing but what people read may differ in it. Nearly all packages are compiled again.
func BuildReworded(t testing.TB, changes ...Change) string {
	t.Helper()
	sources := changed(t, changes)
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, top := range []string{"appliance", "cluster", "internal", "nfs", "replication", "target"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(file string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(file) != ".go" || strings.HasSuffix(file, "_test.go") {
				return err
			}
			if _, ok := sources[file]; !ok {
				sources[file] = read(t, file)
			}
			sources[file], err = rewordFile(file, sources[file])
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return buildFrom(t, sources)
}

// makesError matches the names of the functions whose arguments are the texts of errors.
var makesError = regexp.MustCompile(
	`^((api\.|fmt\.)?Errorf|errors\.New|fault\.(New|Named|Because)|invalid|invalidIn|invalidSetting|wrong)$`)

// rewordFile rewords the arguments of all calls that make errors, and all texts of the packages that have the tables of
// warnings and events. A literal without a blank is a name and no text, so it stays.
func rewordFile(name, source string) (string, error) {
	file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}
	isTable := slices.Contains([]string{"warning", "event"}, file.Name.Name) && !strings.HasPrefix(filepath.Base(name),
		"stored_")
	of := func(n ast.Node) string { return source[n.Pos()-file.FileStart : n.End()-file.FileStart] }
	var out strings.Builder
	done, errorEnds := 0, token.NoPos
	ast.Inspect(file, func(n ast.Node) bool { // it visits the literals in the order of the source
		switch n := n.(type) {
		case *ast.Field: // a tag is no text
			return false
		case *ast.CallExpr:
			if makesError.MatchString(of(n.Fun)) {
				errorEnds = max(errorEnds, n.End())
			}
		case *ast.BasicLit:
			text, err := strconv.Unquote(n.Value)
			if n.Kind == token.STRING && err == nil && strings.Contains(text, " ") && (isTable || n.Pos() < errorEnds) {
				out.WriteString(source[done:n.Pos()-file.FileStart] + strconv.Quote(Reword(text)))
				done = int(n.End() - file.FileStart)
			}
		}
		return true
	})
	return out.String() + source[done:], nil
}

var verbOrLetter = regexp.MustCompile(`%[-+#0-9.*\[\]]*[a-zA-Z%]|[a-zA-Z]`)

// Reword returns the words that a reworded program has for a text: each letter is moved by 13 places in the alphabet.
// The verbs of a format stay.
func Reword(text string) string {
	return verbOrLetter.ReplaceAllStringFunc(text, func(s string) string {
		if s[0] == '%' {
			return s
		}
		first := byte('a')
		if s[0] < first {
			first = 'A'
		}
		return string(rune(first + (s[0]-first+13)%26))
	})
}
