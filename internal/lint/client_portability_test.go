package lint

import (
	"bytes"
	"cmp"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// listedPackage is what `go list -json` says about a package.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string // the vendored packages of the standard library
}

// TestClientBuildsForOtherSystems checks the types of the Go client and of all that it imports, with the files that
// each system builds. That takes a second or two, while a real build would compile the standard library once more.
func TestClientBuildsForOtherSystems(t *testing.T) {
	for _, system := range []string{"darwin", "windows"} {
		list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", module+"appliance/api")
		list.Env = append(os.Environ(), "GOOS="+system, "GOARCH=arm64", "CGO_ENABLED=0")
		var stderr bytes.Buffer
		list.Stderr = &stderr
		out, err := list.Output()
		if err != nil {
			t.Fatalf("listing the client's packages for %s: %v: %s", system, err, &stderr)
		}

		checked := map[string]*types.Package{"unsafe": types.Unsafe}
		for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
			var p listedPackage
			if err := decoder.Decode(&p); err != nil {
				t.Fatal(err)
			}
			if checked[p.ImportPath] != nil {
				continue
			}

			checked[p.ImportPath], err = checkTypes(p, checked)
			if err != nil {
				t.Fatalf("the Go client should build for %s, but %s does not: %v", system, p.ImportPath, err)
			}
		}
	}
}

// checkTypes checks a package whose imports have been checked. It skips the functions' bodies in other modules.
func checkTypes(p listedPackage, checked map[string]*types.Package) (*types.Package, error) {
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}

	config := types.Config{IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath, module),
		Importer: checkedImporter{checked, p.ImportMap}}

	return config.Check(p.ImportPath, positions, files, nil)
}

// checkedImporter gives the type checker the packages that it has checked before.
type checkedImporter struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

func (i checkedImporter) Import(path string) (*types.Package, error) {
	return i.checked[cmp.Or(i.vendored[path], path)], nil
}
