package api

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
)

// sourceComments maps "Type" to the comment of a type in this package, and "Type.Field" to the comment of its field.
type sourceComments map[string]string

// comments returns the comments of all types of this package, and of their fields. The OpenAPI document takes its
// descriptions from them, so that each is written only once.
func comments() (sourceComments, error) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		return nil, err
	}

	docs := sourceComments{}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}

		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			return nil, fmt.Errorf("reading the comments of the interface: %w", err)
		}
		for _, d := range f.Decls {
			if g, ok := d.(*ast.GenDecl); ok && g.Tok == token.TYPE {
				docs.add(g)
			}
		}
	}
	return docs, nil
}

// add adds the comments of the types in a declaration, and of their fields.
func (s sourceComments) add(g *ast.GenDecl) {
	for _, spec := range g.Specs {
		t := spec.(*ast.TypeSpec)
		s[t.Name.Name] = oneLine(g.Doc, t.Doc)
		fields, ok := t.Type.(*ast.StructType)
		if !ok {
			continue
		}
		for _, f := range fields.Fields.List {
			for _, name := range f.Names {
				s[t.Name.Name+"."+name.Name] = oneLine(f.Doc, f.Comment)
			}
		}
	}
}

// oneLine joins comments to one line of text.
func oneLine(groups ...*ast.CommentGroup) string {
	var words []string
	for _, g := range groups {
		words = append(words, strings.Fields(g.Text())...)
	}
	return strings.Join(words, " ")
}
