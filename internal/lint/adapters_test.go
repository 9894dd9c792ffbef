package lint

import (
	"go/ast"
	"go/types"
	"path"
	"slices"
	"strings"
	"testing"
)

// holdsNode has the types that may hold a whole node, with the reason.
var holdsNode = map[string]string{
	"leadership": "it is the node's own reaction to the cluster and the controller, and no adapter",
}

// With the whole node in an adapter, a reader cannot see which parts it uses, nor which methods it supplies.
func TestAdaptersHoldOnlyWhatTheyUse(t *testing.T) {
	whole := map[string]string{"appliance": "node", "appliance/extensions": "appliance.Core"}

	eachProductFile(t, func(file string, syntax *ast.File) {
		forbidden, isWiring := whole[path.Dir(file)]
		if !isWiring {
			return
		}

		for node := range ast.Preorder(syntax) {
			spec, isType := node.(*ast.TypeSpec)
			if isType && holdsNode[spec.Name.Name] == "" && hasFieldOfType(spec, forbidden) {
				t.Errorf("%s: %s holds %s, want fields for only the parts that it uses", file, spec.Name, forbidden)
			}
		}
	})
}

func hasFieldOfType(spec *ast.TypeSpec, name string) bool {
	structure, isStruct := spec.Type.(*ast.StructType)

	return isStruct && slices.ContainsFunc(structure.Fields.List, func(field *ast.Field) bool {
		return strings.TrimPrefix(types.ExprString(field.Type), "*") == name
	})
}
