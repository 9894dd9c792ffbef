package lint

import (
	"go/types"
	"iter"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// mutexes is a set. A mutex is a field of a type: the set does not tell the values of that type apart.
type mutexes []*types.Var

func (m mutexes) with(other mutexes) mutexes { return append(m.without(other), other...) }

func (m mutexes) without(other mutexes) mutexes {
	return slices.DeleteFunc(slices.Clone(m), func(v *types.Var) bool { return slices.Contains(other, v) })
}

func (m mutexes) common(other mutexes) mutexes { return m.without(m.without(other)) }

// locking is what some code does to the set of mutexes that are held.
type locking struct {
	takes mutexes // on every way through it
	frees mutexes // on some way
}

func (a locking) then(b locking) locking {
	return locking{a.takes.without(b.frees).with(b.takes), a.frees.without(b.takes).with(b.frees.without(a.takes))}
}

func (a locking) or(b locking) locking {
	return locking{a.takes.common(b.takes), a.frees.with(b.frees)}
}

// locksets finds out which mutexes are held at each instruction of a package, whatever way leads there.
type locksets struct {
	before map[ssa.Instruction]locking // since the beginning of the instruction's function
	whole  map[*ssa.Function]locking
	entry  map[*ssa.Function]mutexes // those that all callers hold
}

func newLocksets(funcs []*ssa.Function) *locksets {
	l := &locksets{map[ssa.Instruction]locking{}, map[*ssa.Function]locking{}, map[*ssa.Function]mutexes{}}
	uses := map[*ssa.Function][]ssa.Instruction{}
	for _, f := range funcs {
		l.follow(f)
		for in := range instructions(f) {
			for _, used := range usedBy(in, funcs) {
				uses[used] = append(uses[used], in)
			}
		}
	}
	for isGrowing := true; isGrowing; {
		isGrowing = false
		for f, uses := range uses {
			held := l.atUse(f, uses[0])
			for _, in := range uses[1:] {
				if in.Parent() != f {
					held = held.common(l.atUse(f, in))
				}
			}
			if len(held) > len(l.entry[f]) {
				l.entry[f], isGrowing = held, true
			}
		}
	}
	return l
}

// usedBy returns the functions that an instruction names, or that it may call through an interface of its package.
func usedBy(in ssa.Instruction, funcs []*ssa.Function) (used []*ssa.Function) {
	if _, isMade := in.(*ssa.MakeClosure); isMade {
		return nil
	}
	for _, operand := range in.Operands(nil) {
		if f := funcOf(*operand); f != nil {
			used = append(used, f)
		}
	}
	if call, ok := in.(ssa.CallInstruction); ok && call.Common().IsInvoke() && !call.Common().Method.Exported() {
		face := call.Common().Value.Type().Underlying().(*types.Interface)
		for _, f := range funcs {
			if r := f.Signature.Recv(); r != nil && f.Name() == call.Common().Method.Name() &&
				types.Implements(r.Type(), face) {
				used = append(used, f)
			}
		}
	}
	return used
}

// at returns the mutexes that are held when an instruction begins.
func (l *locksets) at(in ssa.Instruction) mutexes {
	return l.entry[in.Parent()].without(l.before[in].frees).with(l.before[in].takes)
}

// atUse returns the mutexes with which f runs, if an instruction calls it or passes it to a call.
func (l *locksets) atUse(f *ssa.Function, in ssa.Instruction) mutexes {
	if store, ok := in.(*ssa.Store); ok {
		if _, isLocal := store.Addr.(*ssa.Alloc); isLocal { // A helper runs with the locks that it is declared with.
			return l.at(in)
		}
	}
	call, isCall := in.(ssa.CallInstruction)
	if _, isApart := in.(*ssa.Go); !isCall || isApart {
		return nil
	}
	held, callee := l.at(in), call.Common().StaticCallee()
	if callee == nil || original(callee) == f {
		return held
	}
	if slices.Contains([]string{"Go", "AfterFunc", "Later"}, callee.Name()) {
		return nil
	}
	params := original(callee).Params
	params = params[max(0, len(params)-len(call.Common().Args)):] // A method value has its receiver already.
	for i, param := range params {                                // The callee may take a lock before it calls f.
		if refs := *param.Referrers(); funcOf(call.Common().Args[i]) == f && len(refs) > 0 {
			held = held.with(l.before[refs[len(refs)-1]].takes)
		}
	}
	return held
}

// follow fills in before and whole for a function, and for those that it calls.
func (l *locksets) follow(f *ssa.Function) locking {
	if whole, isKnown := l.whole[f]; isKnown || len(f.Blocks) == 0 {
		return whole
	}
	l.whole[f] = locking{} // for recursive calls
	var deferred locking
	begins := map[*ssa.BasicBlock]locking{f.Blocks[0]: {}}
	for queue := f.Blocks[:1:1]; len(queue) > 0; queue = queue[1:] {
		now := begins[queue[0]]
		for _, in := range queue[0].Instrs {
			l.before[in] = now
			switch in := in.(type) {
			case *ssa.Call:
				now = now.then(l.ofCall(in.Common()))
			case *ssa.Defer:
				deferred.frees = deferred.frees.with(l.ofCall(in.Common()).frees)
			}
		}
		for _, next := range queue[0].Succs {
			was, isKnown := begins[next]
			if begins[next] = now; isKnown {
				begins[next] = was.or(now)
			}
			if is := begins[next]; !isKnown || len(is.takes) != len(was.takes) || len(is.frees) != len(was.frees) {
				queue = append(queue, next)
			}
		}
	}
	isFirst := true
	for in := range instructions(f) {
		if _, returns := in.(*ssa.Return); returns && in.Block() != f.Recover {
			its := l.before[in]
			its.takes = its.takes.without(deferred.frees)
			if !isFirst {
				its = its.or(l.whole[f])
			}
			l.whole[f], isFirst = its, false
		}
	}
	return l.whole[f]
}

func (l *locksets) ofCall(call *ssa.CallCommon) locking {
	callee := call.StaticCallee()
	if callee == nil {
		return locking{}
	}
	if len(call.Args) == 1 {
		receiver := call.Args[0]
		if read, ok := receiver.(*ssa.UnOp); ok { // The methods of a chanMutex take it by value.
			receiver = read.X
		}
		if field, ok := receiver.(*ssa.FieldAddr); ok && isMutex(fieldOf(field)) {
			if name := callee.Name(); name == "Unlock" || name == "RUnlock" {
				return locking{frees: mutexes{fieldOf(field)}}
			}
			return locking{takes: mutexes{fieldOf(field)}} // The check assumes that TryLock succeeds.
		}
	}
	return l.follow(original(callee))
}

func instructions(f *ssa.Function) iter.Seq[ssa.Instruction] {
	return func(yield func(ssa.Instruction) bool) {
		for _, b := range f.Blocks {
			for _, in := range b.Instrs {
				if !yield(in) {
					return
				}
			}
		}
	}
}

// funcOf returns the function of the source code that a value is, or nil.
func funcOf(v ssa.Value) *ssa.Function {
	switch v := v.(type) {
	case *ssa.MakeClosure:
		return funcOf(v.Fn)
	case *ssa.Function:
		return original(v)
	}
	return nil
}

// original returns the function as the source code declares it. Package ssa makes other functions for method values
// and for instances of generic functions.
func original(f *ssa.Function) *ssa.Function {
	if declared, ok := f.Object().(*types.Func); ok && f.Prog.FuncValue(declared.Origin()) != nil {
		return f.Prog.FuncValue(declared.Origin())
	}
	return f
}

func structOf(a *ssa.FieldAddr) *types.Struct {
	return a.X.Type().Underlying().(*types.Pointer).Elem().Underlying().(*types.Struct)
}

func fieldOf(a *ssa.FieldAddr) *types.Var { return structOf(a).Field(a.Field).Origin() }

// mutexesOf returns the mutexes of the struct that has a field.
func mutexesOf(a *ssa.FieldAddr) (own mutexes) {
	for v := range structOf(a).Fields() {
		if isMutex(v) {
			own = append(own, v.Origin())
		}
	}
	return own
}

func isMutex(v *types.Var) bool {
	named, ok := v.Type().(*types.Named)
	return ok && slices.Contains([]string{"Mutex", "RWMutex", "chanMutex", "ioMutex"}, named.Obj().Name())
}
