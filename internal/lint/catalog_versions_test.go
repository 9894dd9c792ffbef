package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

const versionsFile = "internal/catalog/versions.go"

// takesVersion matches the functions that take a catalog version.
var takesVersion = regexp.MustCompile(`(^|\.)([mM]ayWrite|NodesOlderThan)$|^commandOf\[`)

// A number that is written in a second place can drift from the first, and nodes would then disagree about a format.
func TestCatalogVersionsAreOnlyInTheirTable(t *testing.T) {
	eachProductFile(t, func(path string, file *ast.File) {
		if path == versionsFile {
			return
		}

		for node := range ast.Preorder(file) {
			if what := bareVersion(node); what != "" {
				t.Errorf("%s: %s has a catalog version of its own, want a constant of %s", path, what, versionsFile)
			}
		}
	})
}

// bareVersion names the code of a node that defines a catalog version or uses a number for one. It returns "" for other
// nodes.
func bareVersion(node ast.Node) string {
	switch node := node.(type) {
	case *ast.ValueSpec:
		name := node.Names[0].Name
		if strings.HasSuffix(name, "Since") && hasVersionNumber(node.Values...) {
			return name
		}
	case *ast.CallExpr:
		if takesVersion.MatchString(types.ExprString(node.Fun)) && hasVersionNumber(node.Args...) {
			return types.ExprString(node)
		}
	case *ast.BinaryExpr:
		operands := types.ExprString(node.X) + " " + types.ExprString(node.Y) + " "
		if strings.Contains(operands, ".Upgraded ") && hasVersionNumber(node.X, node.Y) {
			return types.ExprString(node)
		}
	case *ast.FuncDecl:
		if strings.HasSuffix(strings.ToLower(node.Name.Name), "minversion") && returnsVersionNumber(node) {
			return node.Name.Name
		}
	}

	return ""
}

func returnsVersionNumber(function *ast.FuncDecl) bool {
	for node := range ast.Preorder(function) {
		statement, isReturn := node.(*ast.ReturnStmt)
		if isReturn && hasVersionNumber(statement.Results...) {
			return true
		}
	}

	return false
}

// hasVersionNumber tells whether one of the expressions is a literal integer. The number 0 stands for no version.
func hasVersionNumber(expressions ...ast.Expr) bool {
	for _, expression := range expressions {
		literal, isLiteral := expression.(*ast.BasicLit)
		if isLiteral && literal.Kind == token.INT && literal.Value != "0" {
			return true
		}
	}

	return false
}

func TestEachCatalogCommandHasOneRow(t *testing.T) {
	table := read(t, "internal/catalog/command_table.go")

	eachProductFile(t, func(path string, file *ast.File) {
		if !strings.HasPrefix(path, "internal/catalog/") {
			return
		}

		for _, declaration := range file.Decls {
			method, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction || method.Recv == nil || method.Name.Name != "apply" {
				continue
			}

			parameters := method.Type.Params.List
			if len(parameters) != 2 || types.ExprString(parameters[1].Type) != "Command" {
				continue
			}

			command := types.ExprString(method.Recv.List[0].Type)
			if rows := strings.Count(table, "commandOf["+command+"]"); rows != 1 {
				t.Errorf("%s: the command %s has %d rows in command_table.go, want 1", path, command, rows)
			}
		}
	})
}

// An admin knows a cluster's release, and a reader of old code needs to know since when a format can be on a disk.
func TestEachCatalogVersionNamesItsRelease(t *testing.T) {
	table, changelog := read(t, versionsFile), read(t, "CHANGELOG.md")
	beforeChangelog := regexp.MustCompile(`^0\.[1-5]\.0$`)

	for _, constant := range regexp.MustCompile(`(?m)^\t(\w+Since) = (\d+)$`).FindAllStringSubmatch(table, -1) {
		name, version := constant[1], constant[2]

		heading := regexp.MustCompile(`// Version ` + version + ` \(release ([\d.]+)\) \w`).FindStringSubmatch(table)
		if heading == nil {
			t.Errorf("%s has version %s, want a comment \"Version %[2]s (release X.Y.Z) brings ...\"", name, version)
		} else if !beforeChangelog.MatchString(heading[1]) && !strings.Contains(changelog, "\n## "+heading[1]) {
			t.Errorf("version %s names the release %s, want one that CHANGELOG.md has", version, heading[1])
		}
	}
}
