package hints

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	plugin   = Reader{NoOptions: true, Runs: None}
	page     = Reader{NoOptions: true}
	operator = Reader{Runs: NotAdmins, AdminCommands: []string{"pool add", "cluster space --",
		"repository show --sheet", "cluster force-quorum", "user password"}}
)

func TestFit(t *testing.T) {
	const space = "make it smaller; or add a pool: pmsapp pool add PATH --node a; or say --over-subscribe, and watch"
	for _, c := range []struct {
		hint string
		r    Reader
		want string
	}{
		{space, Reader{}, space},
		{space, page, "make it smaller; or add a pool: pmsapp pool add PATH --node a"},
		{space, operator, strings.Replace(space, "or add", "or ask an admin: add", 1)},
		{space, plugin, "make it smaller; or ask an admin of pmsApp: add a pool: pmsapp pool add PATH --node a"},
		{"pmsapp lun unexport v first", operator, "pmsapp lun unexport v first"},
		{"pmsapp lun unexport v first", plugin, "ask an admin of pmsApp: pmsapp lun unexport v first"},
		{"add a pool, or use --replicas 1", plugin, "add a pool"},
		{"--delete removes them; or restore to another place: --to PATH", page, "restore to another place"},
		{"an admin can allow it: pmsapp user rules --lock-days 9", plugin,
			"an admin can allow it: pmsapp user rules --lock-days 9"},
		{"rename a--b first", plugin, "rename a--b first"},
		{"", plugin, ""},
		{"pmsapp cluster space shows it", operator, "pmsapp cluster space shows it"},
		{"pmsapp cluster space --trash keep", operator, "ask an admin: pmsapp cluster space --trash keep"},
		{"pmsapp repository show r", operator, "pmsapp repository show r"},
		{"pmsapp repository show r --sheet", operator, "ask an admin: pmsapp repository show r --sheet"},
		{"pmsapp user password anna --own", operator, "pmsapp user password anna --own"},
		{"pmsapp pool format /dev/sdb", operator, "ask an admin: pmsapp pool format /dev/sdb"},
	} {
		if got := Fit(c.hint, c.r); got != c.want {
			t.Errorf("%q for %+v: %q", c.hint, c.r, got)
		}
	}
}

func FuzzFit(f *testing.F) {
	f.Add("add a pool, or use --replicas 1; or pmsapp pool add --node a")
	f.Fuzz(func(t *testing.T, hint string) {
		if got := Fit(hint, plugin); !strings.Contains(hint, program) && len(got) > len(hint) {
			t.Errorf("%q has grown to %q", hint, got)
		}
	})
}

// hasOption tells whether a text has an option outside of a command.
func hasOption(text string) bool {
	outside := regexp.MustCompile(`pmsapp [^;]*`).ReplaceAllString(text, "")
	return regexp.MustCompile(`(^|[ (])--[a-z]`).MatchString(outside)
}

// TestAllErrors goes through the errors in the source of all packages that a call of the API reaches, and so through
// all that a plugin can get. No message names an option, because only hints are fitted. No hint has one when a plugin
// or the web interface gets it, and a plugin is told who can run its commands.
func TestAllErrors(t *testing.T) {
	found := 0
	for _, dir := range []string{"../../admin", "../../monitor", "../../settings",
		"..", "../../access/users", "../../hosts/shares", "../../hosts/targets",
		"../../nodes", "../../../internal/*", "../../../replication/*", "../../../nfs/share"} {
		eachError(t, dir, func(at token.Position, message, hint string) {
			found++
			if hasOption(message) {
				t.Errorf("%s: the option belongs into the hint: %q", at, message)
			}
			for _, r := range []Reader{plugin, page} {
				if got := Fit(hint, r); hasOption(got) || Fit(got, r) != got {
					t.Errorf("%s: %+v reads %q", at, r, got)
				}
			}
			if got := Fit(hint, plugin); strings.Contains(got, program) && !strings.Contains(got, "an admin") {
				t.Errorf("%s: a plugin's user is told to run a command: %q", at, got)
			}
		})
	}
	if found < 300 {
		t.Errorf("only %d errors were found", found)
	}
}

// eachError calls f for each error that is made in some folders, and for each text that a variable named hint gets.
func eachError(t *testing.T, dirs string, f func(at token.Position, message, hint string)) {
	files, err := filepath.Glob(dirs + "/*.go")
	if err != nil || len(files) == 0 {
		t.Fatal(dirs, "has no files:", err)
	}
	set := token.NewFileSet()
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(set, name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				if nameOf(n.Lhs[0]) == "hint" {
					f(set.Position(n.Pos()), "", textOf(n.Rhs[0]))
				}
			case *ast.CallExpr:
				switch at := set.Position(n.Pos()); nameOf(n.Fun) {
				case "api.Errorf", "Errorf":
					f(at, textOf(n.Args[2]), textOf(n.Args[1]))
				case "fault.New":
					f(at, textOf(n.Args[1]), textOf(n.Args[2]))
				case "fault.Because":
					f(at, textOf(n.Args[1]), "")
				}
			}
			return true
		})
	}
}

func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return nameOf(e.X) + "." + e.Sel.Name
	}
	return ""
}

// textOf returns the text of an expression, with X for the parts that are known only when it runs.
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return textOf(e.X) + textOf(e.Y)
	case *ast.CallExpr:
		if nameOf(e.Fun) == "fmt.Sprintf" {
			return textOf(e.Args[0])
		}
	}
	return "X"
}
