package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// inSteps has all calls of the back end that change the cluster by several steps, by the reason why one that is refused
// has changed nothing.
var inSteps = map[string]string{
	"it checks its whole plan, and commits it by requests.Proposer.Commit (appliance/storage/replace/DESIGN.md)": `
		replace.RemovePool replace.ReplaceNode replace.ReplacePool`,
	"it checks all steps before the first one": `admin.CreateClone admin.CreateVolume
		admin.DeleteShare admin.DeleteVolume admin.EndVolume admin.CreateCloneVolume admin.ExportSnapshot
		admin.CreateWithSettings
		storage.Rebalance`,
	"it takes only one of its steps, or repeats one that was refused": `admin.Export
		admin.MapLUN admin.MapLUNSameNumber admin.UnmapLUN
		admin.RemoveGroupMember admin.SetGroupMember admin.SetHostAddresses
		admin.SetHostLogin admin.UnexportShare
		admin.RestoreGuestDisk admin.AcknowledgeWarning storage.MoveToPool storage.Scrub`,
	"it checks the settings and the exports before it makes the volume; if a host is gone at the end, the error says " +
		"that the volume is complete": "admin.BeginImport admin.FinishImport admin.ExportImported",
	"only its first step can be refused; the others tidy up, or follow from it": `accounts.ChangePassword
		accounts.Enrol accounts.Unenrol
		accounts.EndSessions accounts.Login accounts.RemoveUser admin.FlattenVolume nodes.RemoveNode
		storage.SetPoolClass storage.SetVolumeClass schedules.RunSchedule`,
	"each step is for a volume of its own, and the answer lists those that were left": "admin.ForceAll",
	"what comes before the step that can be refused is only a record, or is undone": `admin.RestoreSnapshot
		admin.RestoreSnapshotFiles admin.RestoreBackupFiles admin.RestoreVolume nodes.RejoinNode
		admin.ForceVolume schedules.CreateSchedule schedules.SetSchedule`,
}

// TestRefusedCalls: a call that is refused has changed nothing. That needs no thought if the call has one step. All
// others have to be in inSteps.
func TestRefusedCalls(t *testing.T) {
	var known, found []string
	for _, names := range inSteps {
		known = append(known, strings.Fields(names)...)
	}
	for _, dir := range []string{"access/accounts", "admin", "hosts/leaderaffinity", "monitor", "nodes",
		"storage", "storage/replace", "schedules"} {
		name, all := filepath.Base(dir), methodsOf(t, "../../appliance/"+dir)
		for method, f := range all {
			if isCall(f) && steps(all, []string{method}) > 1 {
				found = append(found, name+"."+method)
			}
		}
	}
	slices.Sort(found)
	for _, name := range found {
		if !slices.Contains(known, name) {
			t.Errorf("%s changes the cluster by several steps: why can it not be refused after the first?", name)
		}
	}
	for _, name := range known {
		if !slices.Contains(found, name) {
			t.Errorf("%s has one step at most: take it out of inSteps", name)
		}
	}
}

// callReceivers has the names of the types whose methods carry out calls.
var callReceivers = []string{"Backend", "Manager", "Mover", "FromBackups", "guestRestore"}

// methodsOf returns the methods of a package's callReceivers, by their names.
func methodsOf(t *testing.T, dir string) map[string]*ast.FuncDecl {
	all := map[string]*ast.FuncDecl{}
	files, _ := filepath.Glob(dir + "/*.go")
	if len(files) == 0 {
		t.Fatal(dir, "has no Go files")
	}
	if filepath.Base(dir) == "admin" { // its calls go on in the packages below it
		below, _ := filepath.Glob(dir + "/*/*.go")
		volumes, _ := filepath.Glob(dir + "/../volumes/*.go") // Their calls have steps in those packages.
		uploads, _ := filepath.Glob(dir + "/../uploads/*.go")
		extensions, _ := filepath.Glob(dir + "/../extensions/*.go")
		files = slices.Concat(files, below, uploads, extensions, volumes)
	}
	for _, path := range files {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			f, ok := d.(*ast.FuncDecl)
			if !ok || f.Recv == nil || len(f.Recv.List[0].Names) == 0 || strings.HasSuffix(path, "_test.go") {
				continue
			}
			if slices.Contains(callReceivers, strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")) {
				all[f.Name.Name] = f
			}
		}
	}
	return all
}

// isCall tells whether a method carries out a call that changes something: it is exported, and gets a request id.
func isCall(f *ast.FuncDecl) bool {
	params := f.Type.Params.List
	return f.Name.IsExported() && len(params) > 1 && len(params[1].Names) > 0 && lastName(params[1].Type) == "string" &&
		slices.Contains([]string{"request", "_"}, params[1].Names[0].Name)
}

// steps counts the places at which the last method of path, or one that it calls, proposes a command or has the
// controller change something. A place in a loop counts twice.
func steps(all map[string]*ast.FuncDecl, path []string) (n int) {
	f := all[path[len(path)-1]]
	var loopEnd token.Pos
	ast.Inspect(f.Body, func(node ast.Node) bool {
		if loop, ok := node.(*ast.RangeStmt); ok {
			loopEnd = max(loopEnd, loop.End())
		}
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return true
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		here, name, of := 0, method.Sel.Name, lastName(method.X)
		isInAll := of == f.Recv.List[0].Names[0].Name ||
			slices.Contains([]string{"Volumes", "LUNs", "Shares", "Files", "Creator", "volumes"}, of)
		switch {
		case name == "Propose" || name == "Commit" || name == "RecordRestore" || of == "Controller" && changes(name):
			here = 1
		case isInAll && all[name] != nil && !slices.Contains(path, name):
			here = steps(all, append(slices.Clone(path), name))
		}
		if n += here; call.Pos() < loopEnd {
			n += here
		}
		return true
	})
	return n
}

// changes tells whether a method of the controller changes the catalog.
func changes(name string) bool {
	if name == "ForceCandidates" { // It only lists replicas.
		return false
	}
	return name == "Snapshot" || slices.ContainsFunc([]string{"Add", "Clone", "Create", "Delete", "Drop", "Flatten",
		"Force", "Remove", "Resize"}, func(verb string) bool { return strings.HasPrefix(name, verb) })
}
