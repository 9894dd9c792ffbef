package lint

import (
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// sentences finds the places in Go files that look for words in a text for people. It works without types. A text for
// people is a call of Error, a field with one of the names in sentenceFields, and whatever is made of these: by the
// packages strings and slices, by assignment to a variable, or as the argument of a function of these files.
type sentences struct {
	funcs     map[string][]*ast.FuncDecl // by "package.name"; methods are in it, too
	constants map[string]bool            // "package.name"
	has       map[variable]bool          // the variables and parameters that get such a text
	grown     bool                       // has got a new entry in this round
}

type variable struct {
	in   *ast.FuncDecl
	name string
}

var (
	sentenceFields = regexp.MustCompile(`^(Text|Message|Hint|Fault|Holding|Advice)$`)
	// searches are the functions of the packages strings and bytes whose further arguments are looked for in the first.
	searches = regexp.MustCompile(`^(Contains|Count|Cut|EqualFold|HasPrefix|HasSuffix|Index|LastIndex|Replace|Split|` +
		`TrimPrefix|TrimSuffix)(All|After|N|Prefix|Seq|Suffix)?$`)
	// matches are the methods of regular expressions.
	matches = regexp.MustCompile(`^(Match|MatchString|Find(All)?String\w*|ReplaceAll\w*String\w*)$`)
)

// patternsInGo returns the positions of all such places.
func patternsInGo(files []*ast.File) (found []token.Pos) {
	s := sentences{funcs: map[string][]*ast.FuncDecl{}, constants: map[string]bool{}, has: map[variable]bool{}}
	var all []scope
	for _, file := range files {
		for _, d := range file.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				key := file.Name.Name + "." + d.Name.Name
				s.funcs[key] = append(s.funcs[key], d)
				all = append(all, scope{&s, file.Name.Name, d, d})
			case *ast.GenDecl:
				s.declare(file.Name.Name, d)
				all = append(all, scope{&s, file.Name.Name, &ast.FuncDecl{}, d})
			}
		}
	}
	for s.grown = true; s.grown; {
		s.grown = false
		for _, in := range all {
			ast.Inspect(in.root, in.follow)
		}
	}
	for _, in := range all {
		ast.Inspect(in.root, func(n ast.Node) bool {
			if in.isPattern(n) {
				found = append(found, n.Pos())
			}
			return true
		})
	}
	return found
}

func (s *sentences) declare(pkg string, d *ast.GenDecl) {
	for _, spec := range d.Specs {
		if v, ok := spec.(*ast.ValueSpec); ok && d.Tok == token.CONST {
			for _, name := range v.Names {
				s.constants[pkg+"."+name.Name] = true
			}
		}
	}
}

func (s *sentences) mark(in *ast.FuncDecl, e ast.Expr) {
	if id, ok := e.(*ast.Ident); ok && id.Name != "_" && !s.has[variable{in, id.Name}] {
		s.has[variable{in, id.Name}], s.grown = true, true
	}
}

// scope is a function, or another declaration of a package.
type scope struct {
	*sentences
	pkg  string
	fn   *ast.FuncDecl
	root ast.Node
}

// named returns "package.name" for an expression that may name something that a package declares.
func (s scope) named(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return s.pkg + "." + e.Name
	case *ast.SelectorExpr:
		if x, ok := e.X.(*ast.Ident); ok {
			return x.Name + "." + e.Sel.Name
		}
	}
	return ""
}

// follow marks the variables and parameters to which a node gives a text for people.
func (s scope) follow(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, to := range n.Lhs {
			if s.isSentence(n.Rhs[min(i, len(n.Rhs)-1)]) {
				s.mark(s.fn, to)
			}
		}
	case *ast.RangeStmt:
		if s.isSentence(n.X) {
			s.mark(s.fn, n.Key)
			s.mark(s.fn, n.Value)
		}
	case *ast.CallExpr:
		if strings.HasPrefix(s.named(n.Fun), "slices.") && len(n.Args) == 2 && s.isSentence(n.Args[0]) {
			if each, ok := n.Args[1].(*ast.FuncLit); ok && len(each.Type.Params.List[0].Names) > 0 {
				s.mark(s.fn, each.Type.Params.List[0].Names[0])
			}
		}
		callees := s.funcs[s.named(n.Fun)]
		if method, ok := n.Fun.(*ast.SelectorExpr); ok && callees == nil && !method.Sel.IsExported() {
			callees = s.funcs[s.named(method.Sel)]
		}
		for _, callee := range callees {
			var params []*ast.Ident
			for _, p := range callee.Type.Params.List {
				params = append(params, p.Names...)
			}
			for i, argument := range n.Args {
				if i < len(params) && s.isSentence(argument) {
					s.mark(callee, params[i])
				}
			}
		}
	}
	return true
}

// isSentence tells whether an expression is a text for people, or a part of one.
func (s scope) isSentence(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return s.has[variable{s.fn, e.Name}]
	case *ast.SelectorExpr:
		return sentenceFields.MatchString(e.Sel.Name)
	case *ast.ParenExpr:
		return s.isSentence(e.X)
	case *ast.SliceExpr:
		return s.isSentence(e.X)
	case *ast.IndexExpr:
		return s.isSentence(e.X)
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (s.isSentence(e.X) || s.isSentence(e.Y))
	case *ast.CallExpr:
		if len(e.Args) == 0 {
			return isErrorCall(e)
		}
		_, toBytes := e.Fun.(*ast.ArrayType)
		if name := s.named(e.Fun); name == "fmt.Sprint" {
			return s.named(e.Args[0]) == s.pkg+".err" || s.isSentence(e.Args[0])
		} else if toBytes || strings.HasPrefix(name, "strings.") || strings.HasPrefix(name, "slices.") {
			return s.isSentence(e.Args[0])
		}
	}
	return false
}

func isErrorCall(c *ast.CallExpr) bool {
	method, ok := c.Fun.(*ast.SelectorExpr)
	return ok && method.Sel.Name == "Error" && len(c.Args) == 0
}

// isPattern tells whether a node looks for words in a text for people. It may look for signs, such as the end of a
// line, and it may compare two texts with each other.
func (s scope) isPattern(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return (n.Op == token.EQL || n.Op == token.NEQ) &&
			(s.isSentence(n.X) && s.isFixed(n.Y) || s.isSentence(n.Y) && s.isFixed(n.X))
	case *ast.SwitchStmt:
		return n.Tag != nil && s.isSentence(n.Tag)
	case *ast.CallExpr:
		f, ok := n.Fun.(*ast.SelectorExpr)
		if !ok || len(n.Args) == 0 {
			return false
		}
		switch pkg, _, _ := strings.Cut(s.named(f), "."); {
		case pkg == "strings" || pkg == "bytes":
			return searches.MatchString(f.Sel.Name) && s.isSentence(n.Args[0]) && !isSigns(n.Args[1]) &&
				(s.isFixed(n.Args[1]) || !s.isSentence(n.Args[1]))
		case pkg == "fmt":
			return strings.HasPrefix(f.Sel.Name, "Sscan") && s.isSentence(n.Args[0])
		case pkg == "regexp":
			return s.isSentence(n.Args[len(n.Args)-1])
		}
		return matches.MatchString(f.Sel.Name) && s.isSentence(n.Args[0])
	}
	return false
}

// isFixed tells whether an expression has words that stand in the source.
func (s scope) isFixed(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.STRING && !isSigns(e)
	case *ast.BinaryExpr:
		return s.isFixed(e.X) || s.isFixed(e.Y)
	case *ast.CallExpr:
		if isErrorCall(e) { // of a sentinel
			_, name, _ := strings.Cut(s.named(e.Fun.(*ast.SelectorExpr).X), ".")
			return len(name) > len("err") && strings.EqualFold(name[:len("err")], "err")
		}
		return s.named(e.Fun) == "fmt.Sprintf"
	}
	return s.constants[s.named(e)]
}

// isSigns tells whether an expression is a literal without letters.
func isSigns(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	if !ok {
		return false
	}
	text, err := strconv.Unquote(literal.Value)
	return err == nil && !strings.ContainsFunc(text, unicode.IsLetter)
}
