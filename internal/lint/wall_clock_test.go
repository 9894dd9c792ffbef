package lint

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// wallClockReaders has the functions in which a node's own clock may meet the catalog, by the reason why a wrong clock
// does no lasting harm there.
var wallClockReaders = map[string]string{
	"it dates a record or a name, on which nothing is decided": `
		cluster.ForceNewCluster cluster.appendForceQuorum cluster.bootstrap cluster.beginLineage
		accounts.RecordNow auditlog.add auditlog.submitSummaries standby.saveVolumes
		notify.SendTest monitor.TestReceiver nodes.SetTunables volumes.takeForCaller
		volumes.TakeSafetySnapshot outages.recordOutage schedules.takeSnapshots catalogbackup.tryServer
		catalogcheck.record auditlog.Submission filerestore.recordEnd`,
	"it dates the record of a task, on which no work depends; a date in the future only delays the result": `
		monitor.commit`,
	"it dates the commands that bring no time of their own": `
		cluster.Propose memcluster.apply`,
	"it only measures a duration within the process, by the monotonic reading": `
		accounts.checkAppCode accounts.checkRecoveryCode replace.recordRemoval
		standby.newRound standby.serveVolumes homeaddress.HandleHeartbeat homeaddress.placeAddress
		homeaddress.commitWishes homeaddress.collectState notify.updateAlarms notify.step schedules.showSchedule
		schedules.awaitFreezes schedules.freezeNow schedules.Loops schedules.runSchedules schedules.Warnings
		storage.note storage.UsageAndGrowth notify.ExpectChange`,
	"a countdown ends it, too": `
		cluster.announceIdentityCommands nodes.NewToken nodes.rekeyLoop
		standby.ClaimInvitation maintenance.markOverdue
		cli.isLiveRestartLock cluster.handleJoinProbe`,
	"the catalog has the last word on locks, and does not go by this time": `
		controller.PoolAlmostFull standby.heldVolumes storage.Candidates volumes.rollBackDiscarding volumes.mayDelete
		volumes.MayPurgeVolume`,
	"it times repeated work, which a recorded date in the future does not delay": `
		controller.startSnapshotScrub site.executeStep standby.verify
		leaderaffinity.whereToLead leaderaffinity.moveToVerdict storage.superviseScrubs`,
	"it only decides what people are shown": `
		backup.summarizeRepository standby.preparePromotion nodes.KeysWaitFor pools.updateRepairs storage.spaceOf
		admin.MuteWarning admin.Facts admin.showVolume admin.acknowledgeRepairs nodes.joinTasks
		admin.warnings admin.acknowledgeReductions`,
	"it makes a change of keys wait for a machine that joins, and an admin can end that machine's token": `
		cluster.distributeKeys`,
}

// A date that is stored, or compared with a stored one, must come from package clustertime, whose DESIGN.md says why.
func TestOnlyClusterTimeDatesTheCatalog(t *testing.T) {
	var found []string
	for _, p := range productPackages(t) {
		found = append(found, wallClockUses(p)...)
	}

	var known []string
	for _, functions := range wallClockReaders {
		known = append(known, strings.Fields(functions)...)
	}

	for _, function := range found {
		if !slices.Contains(known, function) {
			t.Errorf("%s uses the wall clock with the catalog: want clustertime.Time, a catalog.Countdown, or a "+
				"reason in wallClockReaders", function)
		}
	}
	for _, function := range known {
		if !slices.Contains(found, function) {
			t.Errorf("%s does not use the wall clock with the catalog: take it out of wallClockReaders", function)
		}
	}
}

// wallClockUses returns the functions of a package in which the wall clock meets the catalog, as package.function.
func wallClockUses(p *packages.Package) (functions []string) {
	for _, file := range p.Syntax {
		for _, declaration := range file.Decls {
			function, isFunction := declaration.(*ast.FuncDecl)
			if !isFunction {
				continue
			}

			flow := wallClockFlow{info: p.TypesInfo, variables: map[types.Object]bool{}}
			if flow.meetsCatalogIn(function) {
				functions = append(functions, filepath.Base(p.PkgPath)+"."+function.Name.Name)
			}
		}
	}

	return functions
}

// wallClockFlow follows the results of time.Now through one function.
type wallClockFlow struct {
	info      *types.Info
	variables map[types.Object]bool // those that were assigned such a result
}

// meetsCatalogIn tells whether a call, a literal or an assignment has both the wall clock and a value of the catalog.
func (f wallClockFlow) meetsCatalogIn(function *ast.FuncDecl) bool {
	for node := range ast.Preorder(function) {
		operands := f.operandsOf(node)
		if slices.ContainsFunc(operands, f.isWallClock) && slices.ContainsFunc(operands, f.isOfCatalog) {
			return true
		}

		assignment, isAssignment := node.(*ast.AssignStmt)
		if !isAssignment || len(assignment.Lhs) != len(assignment.Rhs) {
			continue
		}

		for i, left := range assignment.Lhs {
			name, isVariable := left.(*ast.Ident)
			switch {
			case !f.isWallClock(assignment.Rhs[i]):
			case isVariable:
				f.variables[f.info.ObjectOf(name)] = true
			case f.isOfCatalog(left):
				return true
			}
		}
	}

	return false
}

// operandsOf returns what meets in a call or a literal. A dry run stores nothing, and so has no operands.
func (f wallClockFlow) operandsOf(node ast.Node) []ast.Expr {
	switch node := node.(type) {
	case *ast.CallExpr:
		operands := append([]ast.Expr{node.Fun}, node.Args...)
		method, isSelector := node.Fun.(*ast.SelectorExpr)
		if !isSelector {
			return operands
		}

		name := f.fullName(method)
		if strings.HasSuffix(name, "catalog.State).DryRun") || strings.HasSuffix(name, "catalog.State).After") {
			return nil
		}

		return append(operands, method.X)
	case *ast.CompositeLit:
		operands := []ast.Expr{node}
		for _, element := range node.Elts {
			if field, isKeyed := element.(*ast.KeyValueExpr); isKeyed {
				element = field.Value
			}
			operands = append(operands, element)
		}

		return operands
	}

	return nil
}

func (f wallClockFlow) fullName(selector *ast.SelectorExpr) string {
	function, isFunction := f.info.ObjectOf(selector.Sel).(*types.Func)
	if !isFunction {
		return ""
	}

	return function.FullName()
}

// isWallClock tells whether an expression reads the wall clock, or is derived from it by methods of time.Time.
func (f wallClockFlow) isWallClock(expression ast.Expr) bool {
	switch e := expression.(type) {
	case *ast.Ident:
		return f.variables[f.info.ObjectOf(e)]
	case *ast.CallExpr:
		return f.info.TypeOf(e).String() != "time.Duration" && f.isWallClock(e.Fun)
	case *ast.SelectorExpr:
		name := f.fullName(e)
		isMethod := strings.HasPrefix(name, "(time.Time).")

		return name == "time.Now" || name == "time.Since" || name == "time.Until" || isMethod && f.isWallClock(e.X)
	}

	return false
}

// isOfCatalog tells whether an expression is a value, a field or a function of the packages that store dates.
func (f wallClockFlow) isOfCatalog(expression ast.Expr) bool {
	storesDates := func(name string) bool {
		return strings.Contains(name, module+"internal/catalog.") || strings.Contains(name, module+"internal/schedule.")
	}

	switch e := expression.(type) {
	case *ast.SelectorExpr:
		object := f.info.ObjectOf(e.Sel)
		if object.Pkg() != nil && storesDates(object.Pkg().Path()+".") {
			return true
		}
		if strings.HasPrefix(f.fullName(e), "(time.Time).") {
			return f.isOfCatalog(e.X)
		}
	case *ast.CallExpr:
		if f.isOfCatalog(e.Fun) {
			return true
		}
	}

	of := f.info.TypeOf(expression)
	if of == nil {
		return false
	}
	_, isFunction := of.(*types.Signature)

	return !isFunction && storesDates(of.String())
}
