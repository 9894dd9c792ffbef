package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// forTests matches the files of tests, and of packages that only tests use.
	forTests = regexp.MustCompile(`_test\.go$|test/|/internal/sim/`)
	// measures matches the files of benchmarks and of the programs that make figures. No verdict depends on them.
	measures = regexp.MustCompile(`bench_test\.go$|/bench/(\w+\.go|ceph|load|measure|net|nfs|page|scale)|/rig/pictures`)
	// takesSeed matches the names of the functions, fields and variables that get a seed.
	takesSeed = regexp.MustCompile(`^New(PCG|ChaCha8|Source|Rand)$|[sS]eed$`)
)

// TestSeeds checks that tests take their randomness from fixed seeds or from package seed, which says why.
func TestSeeds(t *testing.T) {
	files, n := token.NewFileSet(), 0
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || !forTests.MatchString(path) || measures.MatchString(path) {
			return err
		}
		f, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		n++
		for _, at := range freshRandomness(f) {
			t.Errorf("%s: this differs from run to run; use seed.Of or seed.Rand", files.Position(at))
		}
		return nil
	})
	if err != nil || n < 100 {
		t.Fatalf("%d files were read: %v", n, err)
	}
}

// TestFreshRandomness checks that TestSeeds knows each way to get fresh randomness.
func TestFreshRandomness(t *testing.T) {
	for src, want := range map[string]int{
		`import "math/rand/v2"; func TestX() { rand.IntN(3) }`:                                1,
		`import old "math/rand"; var draw = old.Perm`:                                         1,
		`import "crypto/rand"; func TestX() { rand.Read(b) }`:                                 1,
		`import "testing/quick"; func TestX() { quick.Check(f, nil) }`:                        1,
		`import "math/rand/v2"; var r = rand.New(rand.NewPCG(uint64(t.UnixNano()), 1))`:       1,
		`var c = Config{Seed: uint64(time.Now().Unix())}`:                                     1,
		`func TestX() { seed := os.Getpid() }`:                                                1,
		`import "math/rand/v2"; func TestX(r *rand.Rand) { rand.New(rand.NewPCG(1, 2)) }`:     0,
		`import "math/rand/v2"; func BenchmarkX() { rand.IntN(3) }`:                           0,
		`import "crypto/rand"; func TestX() { ecdsa.GenerateKey(elliptic.P(), rand.Reader) }`: 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package x; "+src, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(freshRandomness(f)); got != want {
			t.Errorf("%d findings in %s", got, src)
		}
	}
}

// freshRandomness returns the places at which a file uses a global generator, or makes a seed of the time.
func freshRandomness(f *ast.File) (found []token.Pos) {
	imported := map[string]string{} // the paths of packages, by their names in the file
	for _, spec := range f.Imports {
		path := strings.Trim(spec.Path.Value, `"`)
		name := filepath.Base(strings.TrimSuffix(path, "/v2"))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		imported[name] = path
	}
	seeds := func(name ast.Expr, values ...ast.Expr) {
		if takesSeed.MatchString(lastName(name)) && slices.ContainsFunc(values, variesByRun) {
			found = append(found, name.Pos())
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			return !strings.HasPrefix(n.Name.Name, "Benchmark")
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && draws(imported[pkg.Name], n.Sel.Name) {
				found = append(found, n.Pos())
			}
		case *ast.CallExpr:
			seeds(n.Fun, n.Args...)
		case *ast.KeyValueExpr:
			seeds(n.Key, n.Value)
		case *ast.AssignStmt:
			seeds(n.Lhs[0], n.Rhs...)
		}
		return true
	})
	return found
}

// draws tells whether a name of a package draws randomness that no seed repeats. Keys and passwords may come from
// crypto/rand, because they choose no case.
func draws(pkg, name string) bool {
	switch pkg {
	case "math/rand", "math/rand/v2":
		return !strings.HasPrefix(name, "New") && !slices.Contains([]string{"Rand", "Source", "PCG", "ChaCha8"}, name)
	case "crypto/rand":
		return name != "Reader" && name != "Text"
	}
	return pkg == "testing/quick"
}

// variesByRun tells whether an expression uses the time or the id of the process.
func variesByRun(e ast.Expr) (varies bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			name := s.Sel.Name
			varies = varies || strings.HasPrefix(name, "Unix") || name == "Nanosecond" || name == "Getpid"
		}
		return true
	})
	return varies
}

// lastName returns x for the expressions x and a.b.x, and "" for all others.
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
