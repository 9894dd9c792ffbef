package lint

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestMap: the package comment of appliance names each folder in it, and that of each folder names its packages. So
// does that of internal. No folder is so wide that one could not find one's way in it.
func TestMap(t *testing.T) {
	const root = "../../appliance"
	check := func(dir string, most int) []string {
		comment, below := packageComment(t, dir), packagesIn(t, dir)
		for _, name := range below {
			if !regexp.MustCompile(`(\n\t|[Pp]ackages? )` + name + `\b`).MatchString(comment) {
				t.Errorf("the package comment of %s does not say what %s is for", dir, name)
			}
		}
		if len(below) > most {
			t.Errorf("%s has more than %d folders: %s", dir, most, below)
		}
		return below
	}
	for _, folder := range check(root, 24) {
		check(filepath.Join(root, folder), 13)
	}
	check("../../internal", 56)
}

// packagesIn returns the names of the folders in a directory that have Go files.
func packagesIn(t *testing.T, dir string) (names []string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		files, _ := filepath.Glob(filepath.Join(dir, e.Name(), "*.go"))
		if len(files) > 0 {
			names = append(names, e.Name())
		}
	}
	return names
}

func packageComment(t *testing.T, dir string) (comment string) {
	files, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, name := range files {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if strings.HasPrefix(f.Doc.Text(), "Package ") {
			comment += f.Doc.Text()
		}
	}
	return comment
}
