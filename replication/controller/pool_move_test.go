package controller

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// moveWorld runs Core with the real catalog and one node with two pools, from a seed. Everything that Core begins ends
// in any order, except for proposals. Each copy of a replica is a count of the writes that it has. The volumes are a
// parent, its clone, a clone in the trash, and one that has nothing to do with them.
type moveWorld struct {
	rnd    *rand.Rand
	st     *catalog.State
	core   *Core
	now    time.Duration
	faults bool
	broken error

	todo      []func()  // what is under way
	proposals []Propose // in the order of the log

	session    uint64 // the attempt of the open session; 0: there is none
	accepted   map[ids.Pool][]peer.EpochRange
	copies     map[replicaKey]int
	superseded map[replicaKey]bool
	copying    bool
	damaged    ids.Pool   // the replicas in this pool are reported as corrupt
	badSector  bool       // each copy fails with a disk error
	tooLarge   ids.Volume // each copy of this volume fails for lack of space

	open    map[ids.Volume]bool // the volumes with a mirror
	written map[ids.Volume]int
}

func newMoveWorld(seed uint64) *moveWorld {
	from, to := place("a.1"), place("a.2")
	w := &moveWorld{rnd: rand.New(rand.NewPCG(seed, 1)), st: catalog.Empty(), copies: map[replicaKey]int{},
		superseded: map[replicaKey]bool{}, open: map[ids.Volume]bool{}, written: map[ids.Volume]int{}, faults: true,
		accepted: map[ids.Pool][]peer.EpochRange{from.Pool: {{Lo: 1, Hi: 1}}}}
	w.st.Upgraded, w.st.Epoch = catalog.Version, 1
	w.st.Nodes = map[ids.Node]catalog.Node{from.Node: {ID: from.Node, Name: "a", Version: catalog.Version,
		Pools: []catalog.Pool{{ID: from.Pool}, {ID: to.Pool}}}}
	w.st.Volumes, w.st.Trash = map[ids.Volume]catalog.Volume{}, map[ids.Volume]catalog.TrashedVolume{}
	for _, n := range []string{"parent", "clone", "trashed", "other"} {
		v := catalog.Volume{ID: volumeID(n), Name: n, Lineage: lineageID("L"), Size: mib, Region: mib, Version: 1,
			LastServed: 1, Replicas: []catalog.Place{from}, InSync: []catalog.Place{from}}
		if n == "clone" || n == "trashed" {
			v.Source = &catalog.CloneSource{Volume: volumeID("parent"), Snapshot: ids.ID{1}, Size: mib}
		}
		if w.copies[replicaKey{v.ID, from}] = 0; n == "trashed" {
			w.st.Trash[v.ID] = catalog.TrashedVolume{Volume: v, Since: 1}
		} else {
			w.st.Volumes[v.ID] = v
		}
	}
	w.lead()
	return w
}

func (w *moveWorld) fail(format string, a ...any) {
	if w.broken == nil {
		w.broken = fmt.Errorf(format, a...)
	}
}

func (w *moveWorld) sometimes(oneIn int) bool { return w.faults && w.rnd.IntN(oneIn) == 0 }

func (w *moveWorld) apply(b catalog.Body) (r catalog.Result, err error) {
	entry, err := catalog.Encode(catalog.Command{Body: b})
	if err == nil {
		w.st, r, err = catalog.Apply(w.st, w.st.Index+1, entry)
	}
	return r, err
}

// lead begins a new leadership. What the former leader has proposed may still be applied before its take-over.
func (w *moveWorld) lead() {
	view := w.st.View()
	for _, p := range w.proposals[:w.rnd.IntN(len(w.proposals)+1)] {
		w.apply(p.P)
	}
	w.todo, w.proposals, w.session = nil, nil, 0
	clear(w.open)
	w.core = NewCore(Default(), nodeID("a"))
	w.step(Leading{View: view})
}

func (w *moveWorld) step(ev Event) {
	for _, e := range w.core.Step(w.now, ev) {
		if p, ok := e.(Propose); ok {
			w.proposals = append(w.proposals, p)
		} else if f := w.begin(e); f != nil {
			w.todo = append(w.todo, f)
		}
	}
}

// begin returns the rest of an effect, or nil.
func (w *moveWorld) begin(effect Effect) func() {
	epoch, session := w.st.Epoch, w.session
	switch e := effect.(type) {
	case OpenSession:
		return func() {
			w.session = e.Attempt
			w.step(SessionOpened{Attempt: e.Attempt, Fenced: w.fenced(e.Epoch)})
		}
	case Poll:
		return func() { // the answer may be overtaken
			f := w.fenced(epoch)
			w.todo = append(w.todo, func() { w.step(Polled{Attempt: e.Attempt, Fenced: f}) })
		}
	case Command:
		return func() {
			ev := CommandDone{ID: e.ID, Err: peer.ErrLost, Now: time.Unix(1e9, 0)}
			if session == w.session && session != 0 {
				ev.Answer.MoveState.Ready, ev.Err = true, w.execute(e.C)
			}
			w.todo = append(w.todo, func() { w.step(ev) })
		}
	case OpenMirror:
		w.open[e.Volume.ID] = true
		return func() { w.step(MirrorOpened{Volume: e.Volume.ID, Epoch: epoch}) }
	case DrainMirror:
		return func() { w.step(MirrorDrained{Volume: e.Volume, Epoch: epoch}) }
	case CloseMirror:
		return func() {
			delete(w.open, e.Volume)
			w.step(MirrorClosed{Volume: e.Volume, Epoch: epoch})
		}
	}
	return nil
}

func (w *moveWorld) fenced(e peer.Epoch) (f peer.FenceReport) {
	for _, p := range []catalog.Place{place("a.1"), place("a.2")} {
		fp := peer.FencedPool{Pool: p.Pool, Accepted: w.accepted[p.Pool]}
		if n := len(fp.Accepted); n > 0 {
			fp.Previous = fp.Accepted[n-1].Hi
		}
		w.accepted[p.Pool] = peer.AddEpoch(fp.Accepted, e)
		for _, v := range w.volumes() {
			if _, isThere := w.copies[replicaKey{v.ID, p}]; isThere {
				fp.Replicas = append(fp.Replicas, peer.FencedReplica{Seq: 1, Spec: specOf(&v, p),
					Foreign: p.Pool == w.damaged})
			}
		}
		f.Pools = append(f.Pools, fp)
	}
	return f
}

func (w *moveWorld) volumes() []catalog.Volume {
	view := w.st.View()
	return slices.Concat(view.Volumes, view.Trashed)
}

func keyIn(v ids.Volume, p ids.Pool) replicaKey {
	return replicaKey{v, catalog.Place{Node: nodeID("a"), Pool: p}}
}

// execute carries out a command as a node does.
func (w *moveWorld) execute(c peer.Command) error {
	switch c.Kind {
	case peer.BeginMove:
		w.copying = len(c.Move.Volumes) > 0
	case peer.ReadMove, peer.SealMove:
		if !w.copying {
			return peer.ErrNoReplica
		}
		if w.badSector {
			return peer.ErrMedium
		}
		if slices.Contains(c.Move.Volumes, w.tooLarge) {
			return peer.ErrNoSpace
		}
		if c.Kind == peer.SealMove {
			return w.seal(c.Move)
		}
	case peer.Supersede:
		for _, v := range c.Move.Volumes {
			if _, isThere := w.copies[keyIn(v, c.Move.To)]; !isThere || w.superseded[keyIn(v, c.Move.To)] {
				return peer.ErrNoReplica
			}
		}
		for _, v := range c.Move.Volumes {
			_, w.superseded[keyIn(v, c.Move.From)] = w.copies[keyIn(v, c.Move.From)]
		}
	case peer.Delete:
		delete(w.copies, keyIn(c.Volume, c.Spec.Pool))
		delete(w.superseded, keyIn(c.Volume, c.Spec.Pool))
	case peer.DetachSource:
		return peer.ErrInvalid
	}
	return nil
}

func (w *moveWorld) seal(m *peer.Move) error {
	for _, v := range m.Volumes {
		if w.open[v] {
			w.fail("%s is sealed while it is served", name(v))
		}
		_, isThere := w.copies[keyIn(v, m.From)]
		if _, isTaken := w.copies[keyIn(v, m.To)]; isTaken || !isThere || w.sometimes(20) {
			return peer.ErrBusy
		}
	}
	w.copying = false
	for _, v := range m.Volumes {
		if w.sometimes(10) {
			w.restart()
			return peer.ErrLost
		}
		w.copies[keyIn(v, m.To)] = w.copies[keyIn(v, m.From)]
	}
	return nil
}

// restart restarts the process of the node.
func (w *moveWorld) restart() {
	clear(w.superseded)
	attempt := w.session
	w.session, w.copying = 0, false
	w.todo = append(w.todo, func() { w.step(SessionLost{Attempt: attempt, Err: peer.ErrLost}) })
}

// write writes to each open volume, if the node has exactly one copy that counts. Then it checks that the catalog's
// replica of each volume has all writes.
func (w *moveWorld) write() {
	for _, v := range w.volumes() {
		counting := slices.DeleteFunc(slices.Collect(maps.Keys(w.copies)), func(k replicaKey) bool {
			return k.volume != v.ID || w.superseded[k]
		})
		if w.open[v.ID] && w.session != 0 && len(counting) == 1 {
			w.copies[counting[0]]++
			w.written[v.ID]++
		}
		key := replicaKey{v.ID, v.InSync[0]}
		if has, isThere := w.copies[key]; !isThere || has != w.written[v.ID] || w.superseded[key] {
			w.fail("%s has %d writes, and its copies are %v", v.Name, w.written[v.ID], w.copies)
		}
	}
}

// decide ends the oldest proposal. If its outcome is unknown, it may be applied later, but before the next one.
func (w *moveWorld) decide() {
	p := w.proposals[0]
	if _, isTakeOver := p.P.(catalog.TakeOver); p.ID != 0 && !isTakeOver && w.sometimes(4) {
		if w.proposals[0].ID = 0; w.sometimes(2) {
			w.proposals = w.proposals[1:]
		}
		w.step(Decided{ID: p.ID, Err: catalog.ErrUnknown})
		return
	}
	w.proposals = w.proposals[1:]
	r, err := w.apply(p.P)
	if p.ID != 0 {
		w.step(Decided{ID: p.ID, Outcome: r, Err: err, View: w.st.View()})
	}
	w.todo = append(w.todo, func() { w.step(ViewChanged{View: w.st.View()}) })
}

// admin asks for a move, or cancels one.
func (w *moveWorld) admin() {
	v := []ids.Volume{{}, volumeID("clone"), volumeID("other")}[w.rnd.IntN(3)]
	pools := []ids.Pool{poolID("a.1"), poolID("a.2")}
	i := w.rnd.IntN(2)
	var b catalog.Body = catalog.MoveToPool{Volume: v, From: pools[i], To: pools[1-i], Why: catalog.WhyAsked}
	goesBack := func(m catalog.PoolMove) bool { return m.From != pools[i] }
	if w.sometimes(3) || slices.ContainsFunc(w.st.PoolMoves, goesBack) {
		b = catalog.CancelPoolMove{Volume: v, From: pools[i]}
	}
	w.proposals = append(w.proposals, Propose{P: b})
}

// run does so many steps, or fewer if done says so.
func (w *moveWorld) run(steps int, done func() bool) {
	for i := 0; i < steps && w.broken == nil && !done(); i++ {
		switch {
		case w.sometimes(150):
			w.lead()
		case w.sometimes(200):
			w.restart()
		case w.sometimes(20):
			w.admin()
		case len(w.proposals) > 0 && (len(w.todo) == 0 || w.rnd.IntN(4) == 0):
			w.decide()
		case len(w.todo) > 0 && !w.sometimes(10):
			k := w.rnd.IntN(len(w.todo))
			f := w.todo[k]
			w.todo = slices.Delete(w.todo, k, k+1)
			f()
		default:
			if next, ok := w.core.Next(); ok && len(w.todo) == 0 {
				w.now = max(w.now, next)
			} else {
				w.now += 100 * time.Millisecond
			}
			w.step(Tick{})
		}
		w.write()
	}
}

// TestPoolMoves: the replica that the catalog lists always has every write, whatever happens during moves. When the
// faults have ended, everything arrives, is served, and has one copy; and the volume in the trash can be restored
// although its new pool does not know the epoch under which it was served.
func TestPoolMoves(t *testing.T) {
	seeds, switches := uint64(60), uint64(0)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		w := newMoveWorld(seed)
		w.run(600, func() bool { return false })
		w.faults = false
		switches += w.st.Volumes[volumeID("clone")].Version - 1
		isQuiet := func() bool {
			return len(w.st.PoolMoves)+len(w.todo)+len(w.proposals) == 0 && len(w.open) == len(w.st.Volumes)
		}
		w.run(1000, func() bool { return len(w.proposals) == 0 })
		for _, m := range w.st.PoolMoves {
			w.apply(catalog.CancelPoolMove{Volume: m.Volume, From: m.From})
		}
		all := catalog.MoveToPool{From: poolID("a.1"), To: poolID("a.2"), Why: catalog.WhyDrain}
		for _, b := range []catalog.Body{all, catalog.RestoreVolume{Volume: volumeID("trashed"), Since: 1}} {
			if _, err := w.apply(b); err != nil {
				t.Fatal(err)
			}
			w.step(ViewChanged{View: w.st.View()})
			w.run(3000, isQuiet)
		}
		isLeft := slices.ContainsFunc(w.volumes(), func(v catalog.Volume) bool { return v.HasReplicaIn(poolID("a.1")) })
		if w.broken != nil || !isQuiet() || isLeft || len(w.copies) != 4 {
			t.Fatalf("seed %d: %v\nmoves %+v\ncopies %v\n%+v", seed, w.broken, w.st.PoolMoves, w.copies,
				w.core.Status())
		}
	}
	if switches < seeds/2 {
		t.Errorf("only %d moves have ended among the faults", switches)
	}
}

// TestDamagedAfterSwitch: if the only replica turns out to be corrupt right after its move, the old copy stays.
func TestDamagedAfterSwitch(t *testing.T) {
	w, v := newMoveWorld(1), volumeID("other")
	from, to := poolID("a.1"), poolID("a.2")
	w.faults = false
	w.proposals = append(w.proposals, Propose{P: catalog.MoveToPool{Volume: v, From: from, To: to,
		Why: catalog.WhyAsked}})
	hasSwitched := func() bool { return w.st.Volumes[v].InSync[0].Pool == to }
	w.run(3000, hasSwitched)
	w.damaged = to
	clear(w.superseded)
	w.lead()
	w.run(500, func() bool { return false })
	if _, stays := w.copies[keyIn(v, from)]; !hasSwitched() || !stays || w.superseded[keyIn(v, from)] {
		t.Errorf("switched: %v; the copies are %v", hasSwitched(), w.copies)
	}
}

func TestMoveFromBadSectorWaitsForScrubAndThenEnds(t *testing.T) {
	w, v := newMoveWorld(1), volumeID("other")
	move := Propose{P: catalog.MoveToPool{Volume: v, From: poolID("a.1"), To: poolID("a.2"), Why: catalog.WhyDrain}}
	w.faults, w.badSector = false, true
	w.run(3000, func() bool { return len(w.open) == len(w.st.Volumes) && len(w.todo) == 0 })

	w.proposals = append(w.proposals, move)
	w.run(3000, func() bool { return len(w.st.PoolMoves) == 1 && !w.st.PoolMoves[0].IsWanted() })
	cursor := w.st.Volumes[v].Cursors.Scrub
	if cursor == nil || cursor.Report.Request == "" {
		t.Fatalf("expected the failed move to request a scrub, got the cursor %+v", cursor)
	}

	w.lead()
	w.run(3000, func() bool { return len(w.open) == len(w.st.Volumes) && len(w.todo) == 0 })
	w.copying = false
	w.proposals = append(w.proposals, move)
	w.run(1000, func() bool { return w.copying })
	if w.copying {
		t.Fatal("expected the next move to wait for the scrub, also under another leader, but it copies")
	}

	w.badSector = false
	w.proposals = append(w.proposals, Propose{P: catalog.EndScrub{Epoch: w.st.Epoch, Volume: v,
		Began: cursor.Report.Began}})
	hasMoved := func() bool { return w.st.Volumes[v].InSync[0].Pool == poolID("a.2") }
	w.run(3000, hasMoved)
	if !hasMoved() {
		t.Errorf("expected the replica to move after the scrub, got the moves %+v", w.st.PoolMoves)
	}
}

func TestFamilyThatCannotMoveHoldsUpNoOther(t *testing.T) {
	from, to := poolID("a.1"), poolID("a.2")
	rollBack := func(w *moveWorld, id ids.Volume) {
		v, next := w.st.Volumes[id], *w.st
		v.Rollback, next.Volumes = &catalog.Rollback{To: ids.ID{7}}, maps.Clone(w.st.Volumes)
		next.Volumes[id], w.st = v, &next
		w.apply(catalog.CancelPoolMove{From: to}) // Any command gives the view a new index.
		w.step(ViewChanged{View: w.st.View()})
	}
	troubles := map[string]func(w *moveWorld, stuck ids.Volume, begin func()){
		"it cannot switch": func(w *moveWorld, stuck ids.Volume, begin func()) {
			rollBack(w, stuck)
			begin()
		},
		"it is blocked during its copy": func(w *moveWorld, stuck ids.Volume, begin func()) {
			begin()
			rollBack(w, stuck)
		},
		"it does not fit": func(w *moveWorld, stuck ids.Volume, begin func()) {
			w.tooLarge = stuck
			begin()
		},
	}

	for trouble, cause := range troubles {
		for _, isWholePool := range []bool{true, false} {
			w := newMoveWorld(1)
			w.faults = false
			w.run(3000, func() bool { return len(w.open) == len(w.st.Volumes) && len(w.todo) == 0 })

			stuck, other := volumeID("parent"), volumeID("other")
			if w.st.View().Families(from)[0][0].ID == other {
				stuck, other = other, stuck
			}

			request := func() { // A replacement repeats the moves that have failed.
				for _, v := range []ids.Volume{stuck, other} {
					move := catalog.MoveToPool{Volume: v, From: from, To: to, Why: catalog.WhyDrain}
					if isWholePool {
						move.Volume = ids.Volume{}
					}
					w.apply(move)
				}
				w.step(ViewChanged{View: w.st.View()})
			}
			hasMoved := func() bool { return w.st.Volumes[other].InSync[0].Pool == to }

			cause(w, stuck, request)
			for range 5 {
				w.run(2000, hasMoved)
				request()
			}

			if !hasMoved() || w.broken != nil || w.st.Volumes[stuck].InSync[0].Pool != from {
				t.Errorf("%s, whole pool: %t: expected only the other family to move, got %v and the moves %+v",
					trouble, isWholePool, w.broken, w.core.Status().PoolMoves)
			}
		}
	}
}
