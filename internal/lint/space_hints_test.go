package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// shortageText matches what a message says when a pool lacks space.
var shortageText = regexp.MustCompile(`(?i)no (other )?(node|pool)[^"]* (space|free)|has no (free )?space|` +
	`too (full|little (free )?space)|pool[^"]* is full|has space for|only the space left|stay free|` +
	`pmsapp status advises`)

// sizers are the functions of package capacity that find the size of a disk, a pool or a layer.
var sizers = []string{"Advice", "ReliefFor", "DiskForCopies", "LargerDiskFor"}

// sizedBy has the declarations that report a shortage, and get its size from another one.
var sizedBy = map[string]string{
	"cli.printDrain":                 "replace.spaceHint",
	"cli.rollBack":                   "capacity.refusedRollbackAdvice",
	"cli.rollBackDiscarding":         "capacity.InPlaceShortage",
	"controller.notePoolMoveFailure": "replace.outgrownHint",
	"jobs.errPoolFull":               "jobs.withSpaceHint",
	"jobs.explainShareError":         "jobs.withSpaceHint",
	"monitor.snapshotCopies":         "health.withSpaceForCopies",
	"replace.checkCanTake":           "replace.largerDiskHint",
	"replace.checkFits":              "replace.largerDiskHint",
	"replace.describeObstacles":      "replace.spaceHint",
	"standby.errNoSpace":             "standby.errRollbackFull",
	"standby.errStaysFull":           "standby.hinter",
}

// unsized has the declarations that report a shortage without advising a size, and the reason.
var unsized = map[string]string{
	"check.checkStateDir":         "it is about the state directory",
	"cli.Help":                    "it is help",
	"cli.describePairPlan":        "it shows figures, and refuses nothing",
	"cli.fewerCopiesHelp":         "it is help",
	"cli.showCapacities":          "it shows figures, and refuses nothing",
	"cli.waitsFor":                "a node that is offline may have the space, so the advice is to start it",
	"controller.describeRefusals": "an admin's new replica is refused only if no byte is free, which has its warning",
	"controller.rescueObstacle":   "nobody knows what a rescue needs; the warning about the full pool has a size",
	"demo.openImage":              "it is about the size of a volume",
	"filerestore.checkShareSpace": "it is about the size of a share, and names that itself",
	"repository.errNoCacheSpace":  "it is about the state directory",
	"storage.describeRefusal":     "an admin has named the pool, and is told what the replica takes",
	"uploads.explain":             "a share is full, or the repeated command is refused with the size",
}

// TestEveryShortageOfSpaceNamesASize enumerates the refusals and waits for space in a pool. Each must lead to package
// capacity. The warnings have their own test in package health.
func TestEveryShortageOfSpaceNamesASize(t *testing.T) {
	callees, reporters := map[string][]string{}, map[string]bool{}

	eachProductFile(t, func(path string, file *ast.File) {
		if !strings.Contains(path, "appliance/") && !strings.Contains(path, "replication/controller/") {
			return
		}

		for name, declaration := range namedDeclarations(file) {
			qualified := file.Name.Name + "." + name
			callees[qualified] = append(callees[qualified], calledNames(declaration)...)

			if reportsShortage(declaration) && !strings.Contains(path, "appliance/health/") {
				reporters[qualified] = true
			}
		}
	})

	for _, name := range slices.Sorted(maps.Keys(reporters)) {
		sizer, isSizedElsewhere := sizedBy[name]
		if !isSizedElsewhere {
			sizer = name
		}

		if unsized[name] == "" && !reachesSizer(callees, sizer, 0) {
			t.Errorf("expected %s to get a size from package capacity, but %s does not ask it", name, sizer)
		}
	}

	for _, name := range slices.Concat(slices.Collect(maps.Keys(sizedBy)), slices.Collect(maps.Keys(unsized))) {
		if !reporters[name] {
			t.Errorf("expected %s to report a shortage, but it does not: take it off the list", name)
		}
	}
}

// reachesSizer tells whether a function asks package capacity, by itself or through functions that make hints.
func reachesSizer(callees map[string][]string, function string, depth int) bool {
	const maxDepth = 5

	for _, callee := range callees[function] {
		if slices.Contains(sizers, callee) {
			return true
		}

		makesHint := strings.HasSuffix(callee, "Hint") || callee == "diskFor" || callee == "adviceForSpace"
		if !makesHint || depth == maxDepth {
			continue
		}

		for other := range callees {
			if other != function && strings.HasSuffix(other, "."+callee) && reachesSizer(callees, other, depth+1) {
				return true
			}
		}
	}

	return false
}

// namedDeclarations returns the functions, variables and constants of a file.
func namedDeclarations(file *ast.File) map[string]ast.Node {
	all := map[string]ast.Node{}

	for _, d := range file.Decls {
		switch d := d.(type) {
		case *ast.FuncDecl:
			all[d.Name.Name] = d
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if value, isValue := spec.(*ast.ValueSpec); isValue {
					all[value.Names[0].Name] = value
				}
			}
		}
	}

	return all
}

func calledNames(declaration ast.Node) (names []string) {
	for n := range ast.Preorder(declaration) {
		call, isCall := n.(*ast.CallExpr)
		if !isCall {
			continue
		}

		switch callee := call.Fun.(type) {
		case *ast.Ident:
			names = append(names, callee.Name)
		case *ast.SelectorExpr:
			names = append(names, callee.Sel.Name)
		}
	}

	return names
}

func reportsShortage(declaration ast.Node) bool {
	for n := range ast.Preorder(declaration) {
		literal, isLiteral := n.(*ast.BasicLit)
		if isLiteral && literal.Kind == token.STRING && shortageText.MatchString(literal.Value) {
			return true
		}
	}

	return false
}
