package lint

import (
	"go/ast"
	"path"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestPoolsAreChosenByOneRule lists all code that gives a replica its pool, each with the test that shows it to follow
// placement.EncryptionRule. Other code would let the data of an encrypted cluster go back to plain disks.
func TestPoolsAreChosenByOneRule(t *testing.T) {
	const controller, replace = "controller: TestUnencryptedPools", "replace: TestNoWayBack"
	const capacity = "capacity: TestNoMoveIsAdvisedThatItsCommandRefuses"
	want := map[string]string{
		// also shares, and restores from backups
		"replication/controller/volume_create_delete.go: CreateVolume":     controller,
		"replication/controller/clone_create.go: CreateVolume":             controller,
		"replication/controller/clone_create.go: Choose":                   controller,
		"replication/controller/replica_placement.go: Choose":              controller,
		"replication/controller/replica_placement.go: ChooseForCopy":       controller,
		"replication/controller/replica_placement.go: ChooseOnSameNode":    controller,
		"replication/controller/replica_add_remove.go: AddReplica":         controller,
		"appliance/storage/pool_moves.go: MoveToPool":                      "storage: TestMoveToUnencryptedPool",
		"appliance/storage/rebalance/by_class.go: MoveToPool":              "rebalance: TestUnencryptedPools",
		"appliance/storage/rebalance/by_free_space.go: MoveToPool":         "rebalance: TestUnencryptedPools",
		"appliance/storage/replace/plan_pool_moves.go: MoveToPool":         replace,
		"appliance/storage/replace/plan_new_replicas.go: Choose":           replace,
		"appliance/storage/replace/plan_new_replicas.go: ChooseOnSameNode": replace,
		"appliance/storage/replace/plan_decommission.go: ChooseOnSameNode": replace,
		"appliance/health/capacity/moves_plan.go: ChooseForCopy":           capacity,
		"appliance/storage/pool_rebalance.go: MoveToPool":                  capacity,
		// These choose only nodes, and the controller their pools.
		"appliance/health/free_space.go: ChooseForCopy": controller,
		"appliance/standby/run_space.go: Choose":        controller,
	}
	found := map[string]string{}
	eachProductFile(t, func(name string, file *ast.File) {
		if path.Base(path.Dir(name)) == "memcluster" || strings.HasPrefix(name, "systemtest/") {
			return
		}
		for n := range ast.Preorder(file) {
			if what := poolChoice(n); what != "" {
				found[name+": "+what] = want[name+": "+what]
			}
		}
	})
	if d := cmp.Diff(want, found); d != "" {
		t.Errorf("let new code follow placement.Secrecy, and name its test here:\n%s", d)
	}
}

// poolChoice returns the name of the command or the function with which a node of the syntax tree chooses a pool.
func poolChoice(n ast.Node) string {
	var used ast.Expr
	switch n := n.(type) {
	case *ast.CompositeLit:
		if len(n.Elts) > 0 {
			used = n.Type
		}
	case *ast.CallExpr:
		used = n.Fun
	}
	if s, is := used.(*ast.SelectorExpr); is {
		if from, is := s.X.(*ast.Ident); is {
			switch strings.Replace(from.Name, "placing", "placement", 1) + "." + s.Sel.Name {
			case "catalog.CreateVolume", "catalog.AddReplica", "catalog.MoveToPool", "placement.Choose",
				"placement.ChooseOnSameNode", "placement.ChooseForCopy":
				return s.Sel.Name
			}
		}
	}
	return ""
}
