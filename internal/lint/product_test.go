package lint

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/tools/go/packages"
)

var productDirs = []string{"appliance", "cluster", "cmd", "internal", "nfs", "plugin", "replication", "target"}

// eachProductFile calls visit for each Go file of the product that is no test. The path begins at the project's root.
func eachProductFile(t *testing.T, visit func(path string, file *ast.File)) {
	t.Helper()
	files, err := parseProduct()
	if err != nil {
		t.Fatal(err)
	}

	for _, path := range slices.Sorted(maps.Keys(files)) {
		visit(path, files[path])
	}
}

// parseProduct parses those files once for all tests.
var parseProduct = sync.OnceValues(func() (map[string]*ast.File, error) {
	files := map[string]*ast.File{}
	for _, dir := range productDirs {
		err := filepath.WalkDir("../../"+dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}

			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			files[strings.TrimPrefix(path, "../../")] = file
			return err
		})
		if err != nil {
			return nil, err
		}
	}

	return files, nil
})

// productPackages returns the packages of the product with their types. That is too slow for -short.
func productPackages(t *testing.T) []*packages.Package {
	t.Helper()
	if testing.Short() {
		t.Skip("it needs the types of all packages")
	}
	loaded, err := loadProduct()
	if err != nil || packages.PrintErrors(loaded) > 0 {
		t.Fatal("the packages cannot be loaded:", err)
	}
	return loaded
}

var loadProduct = sync.OnceValues(func() ([]*packages.Package, error) {
	var patterns []string
	for _, dir := range productDirs {
		patterns = append(patterns, module+dir+"/...")
	}
	return packages.Load(&packages.Config{Mode: packages.LoadSyntax}, patterns...)
})

// productSources returns the product's files in Go, JavaScript and Perl, without tests, by their paths from the root.
func productSources(t *testing.T) map[string]string {
	t.Helper()

	sources := map[string]string{}
	err := filepath.WalkDir("../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		name := strings.TrimPrefix(path, "../../")
		if d.IsDir() && slices.Contains([]string{".git", "bin", "node_modules", "systemtest", "testdata"}, d.Name()) {
			return filepath.SkipDir
		}
		if !slices.Contains([]string{".go", ".js", ".pm"}, filepath.Ext(name)) || strings.HasSuffix(name, "_test.go") {
			return nil
		}

		b, err := os.ReadFile(path)
		sources[name] = string(b)
		return err
	})
	if err != nil || len(sources) < 500 {
		t.Fatalf("%d files were found, want at least 500: %v", len(sources), err)
	}

	return sources
}

// eachSource calls visit for each Go file and each Markdown page of the project, with its path from the root.
func eachSource(t *testing.T, visit func(file, source string)) {
	t.Helper()
	n := 0
	err := fs.WalkDir(os.DirFS("../.."), ".", func(file string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "bin", "node_modules", "testdata"}, d.Name()) {
			return fs.SkipDir
		}
		if kind := filepath.Ext(file); err == nil && (kind == ".go" || kind == ".md") {
			n++
			visit(file, read(t, file))
		}
		return err
	})
	if err != nil || n < 1000 {
		t.Fatal(n, "files:", err)
	}
}

func eachToken(source string, visit func(line int, kind token.Token, text string)) {
	file := token.NewFileSet().AddFile("", -1, len(source))
	var s scanner.Scanner
	s.Init(file, []byte(source), nil, scanner.ScanComments)
	for at, kind, text := s.Scan(); kind != token.EOF; at, kind, text = s.Scan() {
		visit(file.Line(at), kind, text)
	}
}
