package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// mayImport has the packages that only decide, and all that each of them may import from this module. They import
// neither cluster nor api, so they cannot ask a node or read back what the API shows.
var mayImport = map[string][]string{
	"appliance/health": {"appliance/health/backupstatus", "appliance/health/capacity", "appliance/health/warning",
		"internal/catalog", "internal/whatif", "internal/ids", "internal/lineage", "internal/humanize",
		"internal/block", "internal/filetree", "internal/schedule", "internal/joinedpath",
		"internal/poolspace", "internal/private", "replication/controller", "replication/mirror",
		"replication/placement", "internal/erasure/lastcopy", "internal/twonodes", "internal/event"},
	"appliance/health/backupstatus": {"appliance/health/warning", "internal/catalog", "internal/schedule",
		"internal/private"},
	"appliance/health/capacity": {"internal/catalog", "internal/poolspace", "internal/ids", "internal/humanize",
		"internal/fault", "internal/joinedpath", "replication/controller", "replication/placement",
		"replication/replica", "replication/spaceclaim"},
	"replication/spaceclaim": {"internal/catalog", "internal/ids", "replication/placement"},
	"replication/placement":  {"internal/catalog", "internal/ids", "internal/poolspace"},
	"internal/erasure":       {},
	"internal/lineage":       {"internal/catalog", "internal/ids"},
	"internal/twonodes":      {"internal/catalog", "internal/fault", "internal/ids"},
}

// pureLibrary is what these packages may import of the standard library. clocks is what they must not use of it.
var (
	pureLibrary = []string{"cmp", "regexp", "errors", "fmt", "maps", "math", "net/netip", "slices", "strconv",
		"strings", "time"}
	clocks = []string{"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker"}
)

// TestPure: the packages that only decide do no I/O, have no clock, and start no goroutine.
func TestPure(t *testing.T) {
	for dir, allowed := range mayImport {
		eachFileIn(t, dir, func(name string, f *ast.File) {
			for _, imp := range f.Imports {
				path, ours := strings.CutPrefix(strings.Trim(imp.Path.Value, `"`), "github.com/pmsapp/pmsapp/")
				if ours && !slices.Contains(allowed, path) || !ours && !slices.Contains(pureLibrary, path) {
					t.Errorf("%s imports %s", name, path)
				}
			}
			for n := range ast.Preorder(f) {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s starts a goroutine", name)
				case *ast.SelectorExpr:
					if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && slices.Contains(clocks, n.Sel.Name) {
						t.Errorf("%s uses time.%s", name, n.Sel.Name)
					}
				}
			}
		})
	}
}

// TestCommandLineAsksByREST: the command line does not run the server's rules itself, so scripts can ask all that it
// can.
func TestCommandLineAsksByREST(t *testing.T) {
	eachFileIn(t, "appliance/cli", func(name string, f *ast.File) {
		for _, imp := range f.Imports {
			if path := imp.Path.Value; strings.HasSuffix(path, `/appliance/admin"`) ||
				strings.HasSuffix(path, `/appliance/health"`) {
				t.Errorf("%s imports %s", name, path)
			}
		}
	})
}

// eachFileIn parses the files of a package, without its tests.
func eachFileIn(t *testing.T, dir string, check func(name string, f *ast.File)) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join("../..", dir, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatalf("%s has no files: %v", dir, err)
	}
	for _, name := range names {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "_test.go") {
			check(strings.TrimPrefix(name, "../../"), f)
		}
	}
}
