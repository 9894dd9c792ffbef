package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/ssa"
	"golang.org/x/tools/go/ssa/ssautil"
)

// lockless has the accesses that need no lock, by the reason for that. A write is named by its function, and a read
// by its field.
var lockless = map[string]string{
	"no other goroutine has the struct yet": `
		appliance/backup/repository:shareWriter.resume
		appliance/storage/pools:Pools.OpenAll appliance/storage/pools:Pools.UseMapper
		appliance/storage/pools:Pools.list.Pools appliance/storage/pools:Pools.list.placesErr
		cluster:Cluster.openCatalog cluster:Cluster.renewIdentity
		cluster:identity.Fresh cluster:identity.makeCA cluster:snapshotStore.readState cluster:store.appendToTail
		cluster:store.readJournal cluster:store.resume cluster:store.trees cluster:store.written
		internal/ioloop:Socket.setPolled nfs/memshare:Share.truncate nfs/memshare:Share.used nfs/share:extentPins.init
		nfs/share:spaceSignal.init nfs/share:preallocations.init nfs/share:fileTable.init plugin/csi/csitest:Host.Start
		plugin/csi/csitest:Host.mounts replication/diskqueue:New replication/initiator:Session.cmdSN
		replication/initiator:Session.expStatSN replication/initiator:Session.login
		replication/initiator:Session.start replication/replica:Session.former replication/replica:Store.Open
		replication/replica:Store.newServer replication/replica:poolMove.install replication/replica/readcache:New
		replication/replica:pool.open replication/replica:pool.pausedCopies replication/replica:pool.scan
		replication/replica:OfflineReplica.open replication/replica/checksum:Table.ReadLogOffline`,
	"the other goroutines are through with it": `
		appliance/backup/repository:checker.bad appliance/backup/repository:session.zeroChunks
		appliance/backup/repository:salvagedView.view replication/delegation:sessionPool.all replication/replica:allocationBitmap.source`,
	"it never changes after the reader has seen it set": `
		appliance/access/users:HashQueue.all appliance/monitor/metrics:Volumes.began cluster:identity.Former
		cluster:identity.Node internal/iscsitls:bufferedSocket.in target:session.cause target:session.runner
		replication/replica/checksum:checksumLog.host.Data replication/replica/checksum:checksumLog.host.Forbids
		replication/replica/checksum:checksumLog.host.Wants`,
	"the mutex of another struct guards it": `
		appliance/network/resume:Acceptor.beginMove appliance/network/resume:acceptedStream.waiting
		cluster:Cluster.savePeerAddresses cluster:identity.Peers replication/replica:Session.report.Highest
		target:memoryBudget.removeWaiter`,
	"it belongs to the one goroutine that sends, moves a stream or writes the log": `
		appliance/network/resume:Conn.tcp cluster:store.newest.all cluster:store.newest.first
		internal/iscsitls:bufferedSocket.send internal/iscsitls:bufferedSocket.tryOnce internal/iscsitls:bufferedSocket.trySend
		internal/iscsitls:bufferedSocket.unsent`,
	"the goroutine of a parallel append has taken the mutex over": `cluster:store.end cluster:store.journal`,
	"replica.use is held for it, also by another goroutine, or the replica is being opened": `
		replication/replica:replica.closeFiles replication/replica:replica.closeSums
		replication/replica:replica.data replication/replica:replica.incarnation replication/replica:replica.open
		replication/replica:replica.openSums replication/replica:replica.spec.Pool
		replication/replica:replica.spec.Region replication/replica:replica.spec.Size
		replication/replica:replica.spec.Source replication/replica:replica.spec.Source.Size
		replication/replica:replica.spec.Volume replication/replica:replica.sums
		replication/replica:replica.closeMissedFile replication/replica:replica.missedFile`,
}

// TestLocks: a field that is somewhere written under a mutex of its struct is always read and written under one. The
// race detector finds a forgotten lock only in the rare run in which two goroutines meet there.
func TestLocks(t *testing.T) {
	program, built := ssautil.Packages(productPackages(t), 0)
	program.Build()
	found := map[string]string{}
	for _, p := range built {
		for _, a := range unlockedIn(p) {
			id := strings.TrimPrefix(p.Pkg.Path(), module) + ":" + a.name()
			found[id] = fmt.Sprintf("%s: take the lock of %s", program.Fset.Position(a.at.Pos()), a.field)
		}
	}
	compareWithList(t, found, "lockless", lockless)
}

// TestUnlocked checks that TestLocks knows each of these ways.
func TestUnlocked(t *testing.T) {
	const head = `package x
		type Mutex struct{}; func (*Mutex) Lock() {}; func (*Mutex) Unlock() {}; func Go(f func()) { go f() }
		type T struct { mu Mutex; n int; m map[int]int; in struct{ a, b int } }
		func (x *T) Set() { x.mu.Lock(); defer x.mu.Unlock(); x.n, x.m[0], x.in.a = 1, 1, 1 }
		func (x *T) add() { x.n++ }
		func (x *T) with(f func()) { x.mu.Lock(); f(); x.mu.Unlock() }
		func (x *T) leave() { x.mu.Unlock() }
		func F(x *T, is bool) { x.mu.Lock(); x.add(); x.mu.Unlock(); `
	files := token.NewFileSet()
	for body, want := range map[string]string{
		`x.n = 2; x.mu.Lock(); x.mu.Unlock()`: "F",
		`x.m[1] = 2`:                          "F",
		`print(x.n)`:                          "T.n",
		`print(x.in.a)`:                       "T.in.a",
		`in := x.in; _ = &in`:                 "T.in",
		`x.add()`:                             "T.add",
		`if is { x.mu.Lock() }; x.n = 2`:      "F",
		`x.mu.Lock(); x.leave(); x.n = 2`:     "F",
		`x.mu.Lock(); for is { x.n = 2; x.mu.Unlock() }`:        "F",
		`x.mu.Lock(); go func() { x.n = 2 }()`:                  "F",
		`x.mu.Lock(); Go(x.add)`:                                "T.add",
		`x.with(x.add); x.with(func() { x.n = 2 })`:             "",
		`x.mu.Lock(); defer x.mu.Unlock(); func() { x.n++ }()`:  "",
		`x.mu.Lock(); if is { x.mu.Unlock(); return }; x.add()`: "",
		`print(x.in.b); y := new(T); y.n = 2`:                   "",
	} {
		file, err := parser.ParseFile(files, "", head+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		p, _, err := ssautil.BuildPackage(new(types.Config), files, types.NewPackage("x", ""), []*ast.File{file}, 0)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, a := range unlockedIn(p) {
			names = append(names, a.name())
		}
		if want == "" && len(names) > 0 || want != "" && !slices.Contains(names, want) {
			t.Errorf("%s: found %q, want %q", body, names, want)
		}
	}
}

// access is a read or a write of a field.
type access struct {
	at     ssa.Instruction
	field  string // such as "Type.field", or "Type.field.part"
	writes bool
	held   mutexes // those of the field's own struct
}

// name is how the list lockless names the access.
func (a access) name() string {
	if !a.writes {
		return a.field
	}
	f := a.at.Parent()
	for f.Parent() != nil {
		f = f.Parent()
	}
	if receiver := f.Signature.Recv(); receiver != nil {
		return typeName(receiver.Type()) + "." + f.Name()
	}
	return f.Name()
}

// typeName returns the name of a type, or of that to which it points.
func typeName(t types.Type) string {
	if pointer, ok := t.(*types.Pointer); ok {
		t = pointer.Elem()
	}
	if named, ok := t.(*types.Named); ok {
		return named.Obj().Name()
	}
	return "struct"
}

// unlockedIn returns the accesses that hold none of the mutexes under which their fields are written.
func unlockedIn(p *ssa.Package) []access {
	all := accessesIn(funcsIn(p))
	return slices.DeleteFunc(slices.Clone(all), func(a access) bool {
		var guards mutexes
		for _, w := range all {
			if w.writes && (strings.HasPrefix(w.field+".", a.field+".") || strings.HasPrefix(a.field, w.field+".")) {
				guards = guards.with(w.held)
			}
		}
		return len(guards) == 0 || len(a.held.common(guards)) > 0
	})
}

func funcsIn(p *ssa.Package) (all []*ssa.Function) {
	for _, member := range p.Members {
		switch member := member.(type) {
		case *ssa.Function:
			all = append(all, member)
		case *ssa.Type:
			if named, ok := member.Type().(*types.Named); ok {
				for method := range named.Methods() {
					all = append(all, p.Prog.FuncValue(method))
				}
			}
		}
	}
	for i := 0; i < len(all); i++ {
		all = append(all, all[i].AnonFuncs...)
	}
	slices.SortStableFunc(all, func(a, b *ssa.Function) int { return int(a.Pos() - b.Pos()) })
	return all
}

// accessesIn returns the accesses to all structs that have a mutex, unless the same function has made the struct.
func accessesIn(funcs []*ssa.Function) (all []access) {
	locks := newLocksets(funcs)
	for _, f := range funcs {
		for in := range instructions(f) {
			if a, ok := in.(*ssa.FieldAddr); ok && !isNew(a.X) && len(mutexesOf(a)) > 0 {
				eachUse(a, typeName(a.X.Type())+"."+fieldOf(a).Name(), func(use access) {
					use.held = locks.at(use.at).common(mutexesOf(a))
					all = append(all, use)
				})
			}
		}
	}
	return all
}

// isNew tells whether a pointer points to something that its function has made.
func isNew(v ssa.Value) bool {
	switch v := v.(type) {
	case *ssa.Alloc:
		return true
	case *ssa.FieldAddr:
		return isNew(v.X)
	case *ssa.UnOp: // It may read a variable that a closure shares.
		variable, isVariable := v.X.(*ssa.Alloc)
		return isVariable && slices.ContainsFunc(*variable.Referrers(), func(in ssa.Instruction) (isMade bool) {
			if store, ok := in.(*ssa.Store); ok && store.Addr == variable {
				_, isMade = store.Val.(*ssa.Alloc)
			}
			return isMade
		})
	}
	return false
}

// eachUse calls visit for each read and write of a field, and of its parts. It leaves out parts that have a mutex of
// their own.
func eachUse(address ssa.Value, field string, visit func(access)) {
	for _, in := range *address.Referrers() {
		switch in := in.(type) {
		case *ssa.Store:
			if in.Addr == address {
				visit(access{at: in, field: field, writes: true})
			}
		case *ssa.UnOp:
			updates := slices.ContainsFunc(*in.Referrers(), func(use ssa.Instruction) bool {
				update, ok := use.(*ssa.MapUpdate)
				return ok && update.Map == in
			})
			visit(access{at: in, field: field, writes: updates})
		case *ssa.FieldAddr:
			if len(mutexesOf(in)) == 0 {
				eachUse(in, field+"."+fieldOf(in).Name(), visit)
			}
		case *ssa.IndexAddr:
			eachUse(in, field, visit)
		}
	}
}
