package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strings"
	"testing"
)

// uncontained has all places in appliance that start a goroutine or a ticker by themselves, by the reason for that. A
// place is a folder with all below it, a file, or one declaration in a file.
var uncontained = map[string]string{
	"it is the loop itself": `base/runner.go change/memcluster/node.go:Run`,
	"it serves hosts, so a node in which it panics has to end": `hosts/shares/ hosts/targets/ mirror_open.go
		hosts/serving/ leader.go base/clustertime/time.go:Start`,
	"it holds addresses that must move to another node if it stops": `hosts/vip/ hosts/homeaddress/`,
	"it carries or watches the traffic between nodes": `network/rpcforward/ network/resume/
		network/routes/ network/linkwatch/`,
	"it opens and closes the pools, which hold the replicas": `storage/pools/`,
	"it starts the node and its servers, or ends them": `run.go serve.go shutdown.go portal_group.go admin_adapter.go
		force_new_cluster.go:Restart nodes/drill.go:Drill sockets.go`,
	"it runs in a command, or before the machine is a node": `cli/ setup/ nodes/drill/ api/client_watchdog.go
		storage/smart/smartctl.go:runSmartctl`,
	"it runs in the child process for backups": `backup/repository/`,
	"it only drops some pointers":              `admin/catalogcheck/held_state.go:hold`,
	"it only waits for a process, or ends it": `backup/jobs/process/process.go:Start
		backup/jobs/child/client.go:watch backup/guestfiles/sandbox.go:startSandbox
		backup/jobs/image_reader_query.go:query`,
	"its goroutines use package panicguard": `admin/filerestore/tracker.go:restoreTracker
		backup/jobs/imagecopy/copy.go:copyUntilCommit`,
	"it is a ticker within a call, or within base.Go": `monitor/io_trace.go:runTrace
		monitor/notify/notifier.go:deliverTo`,
}

// TestGoroutines: a panic in a goroutine ends the node, unless something contains it (appliance/base/DESIGN.md). So
// each place that starts one by other means than package panicguard or base has to be in uncontained.
func TestGoroutines(t *testing.T) {
	isUsed := map[string]bool{}
	for _, places := range uncontained {
		for place := range strings.FieldsSeq(places) {
			isUsed[place] = false
		}
	}
	eachProductFile(t, func(name string, file *ast.File) {
		name, isOfAppliance := strings.CutPrefix(name, "appliance/")
		if !isOfAppliance {
			return
		}
		for _, declaration := range starting(file) {
			places := []string{name + ":" + declaration, name}
			for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
				places = append(places, dir+"/")
			}
			if i := slices.IndexFunc(places, func(p string) bool { _, is := isUsed[p]; return is }); i >= 0 {
				isUsed[places[i]] = true
			} else {
				t.Errorf("appliance/%s starts a goroutine or a ticker: use base.Loop, base.Go, panicguard.Group, "+
					"panicguard.Go or panicguard.RunDetached, or say in uncontained why not", places[0])
			}
		}
	})
	for place, is := range isUsed {
		if !is {
			t.Errorf("appliance/%s starts no goroutine: take it out of uncontained", place)
		}
	}
}

// starting returns the declarations of a file that have a go statement, a group of goroutines, a function on a timer,
// or a ticker.
func starting(file *ast.File) (names []string) {
	starts := []string{"sync.WaitGroup", "errgroup.Group", "errgroup.WithContext", "time.AfterFunc", "time.NewTicker",
		"time.Tick"}
	for _, d := range file.Decls {
		name := ""
		for n := range ast.Preorder(d) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				name = n.Name.Name
			case *ast.TypeSpec:
				if _, inFunction := d.(*ast.FuncDecl); !inFunction {
					name = n.Name.Name
				}
			case *ast.GoStmt:
				names = append(names, name)
			case *ast.SelectorExpr:
				if from, ok := n.X.(*ast.Ident); ok && slices.Contains(starts, from.Name+"."+n.Sel.Name) {
					names = append(names, name)
				}
			}
		}
	}
	return slices.Compact(names)
}

func TestGoroutinesBite(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "", `package p
		type a struct{ work sync.WaitGroup }
		func b() { go c(); go c() }
		func c() { time.AfterFunc(1, b) }
		func d() { for range time.Tick(1) {} }
		func contained() { var work panicguard.Group; work.Go(b) }`, 0)
	if got := starting(file); err != nil || !slices.Equal(got, []string{"a", "b", "c", "d"}) {
		t.Error(got, err)
	}
}
