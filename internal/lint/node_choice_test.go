package lint

import (
	"go/ast"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestNodesAreChosenWithRegardToRooms lists all code that names the node of a new replica, or that drops a
// replica. Each has the test that shows it to follow the planner, or the reason why it need not. Code that
// leaves the nodes to the controller, as restores, imports and the plugins do, is not listed.
func TestNodesAreChosenWithRegardToRooms(t *testing.T) {
	const (
		capacity = "capacity: TestRepeatedPlansEndAndUndoNothing"
		standby  = "standby: TestStandbyVolumesGoToDifferentRoomsIfTheyFit"
		named    = "an admin has named the node"
		demo     = "the demo has two storage nodes"
	)

	want := map[string]string{
		"appliance/storage/pool_rebalance.go: AddReplica.Node":     capacity,
		"appliance/extensions/standby_volumes.go: NewVolume.Nodes": standby,
		"appliance/storage/replace/manager.go: AddReplica.Node":    named,
		"appliance/volumes/volume_replicas.go: RemoveReplica.Node": named,
		"appliance/cli/volume_create.go: NewVolume.Nodes":          named,
		"appliance/cli/share.go: NewVolume.Nodes":                  named,
		"appliance/cli/volume_replica.go: NewReplica.Node":         named,
		"appliance/cli/demo/cluster_setup.go: NewVolume.Nodes":     demo,
	}

	found := map[string]string{}
	eachProductFile(t, func(name string, file *ast.File) {
		if path.Base(path.Dir(name)) == "memcluster" || strings.HasPrefix(name, "systemtest/") {
			return
		}

		for n := range ast.Preorder(file) {
			if what := nodeChoice(n); what != "" {
				found[name+": "+what] = want[name+": "+what]
			}
		}
	})

	if diff := cmp.Diff(want, found); diff != "" {
		t.Errorf("expected new code to take its nodes from package placement, with its test named here:\n%s", diff)
	}
}

// nodeChoice returns the field with which a node of the syntax tree decides on the node of a replica.
func nodeChoice(n ast.Node) string {
	literal, isLiteral := n.(*ast.CompositeLit)
	if !isLiteral {
		return ""
	}

	request, isImported := literal.Type.(*ast.SelectorExpr)
	if !isImported {
		return ""
	}

	for _, element := range literal.Elts {
		pair, isPair := element.(*ast.KeyValueExpr)
		if !isPair {
			continue
		}

		key, _ := pair.Key.(*ast.Ident)
		switch field := request.Sel.Name + "." + key.String(); field {
		case "NewVolume.Nodes", "CreateVolume.On", "NewReplica.Node", "AddReplica.Node", "RemoveReplica.Node":
			return field
		}
	}

	return ""
}
