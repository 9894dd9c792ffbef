package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// TestScansAreLinear: with five times the volumes, each of these stories visits about five times as many volumes. It
// would be twenty-five times if each event led to a full scan. After each story, nothing is left for a full scan.
func TestScansAreLinear(t *testing.T) {
	few, many := visitsOfStories(t, 30), visitsOfStories(t, 150)
	for story, n := range many {
		if t.Logf("%s: %d and %d visits", story, few[story], n); n > 8*few[story] {
			t.Errorf("%s: the cost is not linear", story)
		}
	}
}

// visitsOfStories returns how many volumes the scans visit in each story.
func visitsOfStories(t *testing.T, volumes int) map[string]int {
	w, visits := newSiteWorld(t, volumes), map[string]int{}
	b := place("b.1")
	story := func(name string, members, snapshots int, begin func()) {
		before := w.core.visits
		begin()
		w.settle()
		visits[name] = w.core.visits - before
		for _, v := range w.st.Volumes {
			list := w.st.Snapshots[v.ID]
			if w.core.current.vols[v.ID].stage != open || len(v.InSync) != members || len(list) != snapshots ||
				snapshots > 0 && len(list[snapshots-1].CompleteIn) < members {
				t.Fatalf("after %s: %+v with the snapshots %+v", name, v, list)
			}
		}
		w.core.recheckAll()
		if effects := w.core.Step(w.now, Tick{}); len(effects) > 0 {
			t.Fatalf("after %s, a full scan has the effects %+v", name, effects)
		}
	}
	story("a take-over", 2, 0, func() { w.step(Leading{View: w.st.View()}) })
	story("a snapshot of all", 2, 1, func() { w.snapshotAll("first") })
	story("a node leaves", 1, 1, func() {
		w.isDown = true
		w.step(SessionLost{Attempt: w.core.current.nodes[b.Node].attempt, Err: peer.ErrLost})
		for _, v := range w.st.VolumesByName() {
			w.later(func() { w.changeMember(v.ID, b.Node, false) })
		}
	})
	story("a snapshot without it", 1, 2, func() { w.snapshotAll("missed") })
	story("it returns", 2, 2, func() {
		w.isDown = false
		w.step(Alive{Node: b.Node})
	})
	story("it is drained", 2, 2, func() { w.commit(catalog.SetDrain{Node: b.Node, On: true}) })
	for _, v := range w.st.Volumes {
		if v.Replicas[1] != place("c.1") || len(v.Replicas)+len(v.Retired) != 2 {
			t.Fatalf("the drain has left %+v", v)
		}
	}
	return visits
}

// siteWorld runs Core with the real catalog and the nodes a, b and c. All that Core begins succeeds, in order.
type siteWorld struct {
	t      *testing.T
	st     *catalog.State
	core   *Core
	now    time.Duration
	todo   []func()
	isDown bool // node b
	points map[replicaKey][]peer.SnapshotPoint

	holdsResyncs bool          // resyncs stay in held, and do not end
	held         []StartResync // in the order of their beginning
	active       int           // how many active regions each replica has
}

func newSiteWorld(t *testing.T, volumes int) *siteWorld {
	w := &siteWorld{t: t, st: catalog.Empty(), core: NewCore(Default(), nodeID("a")),
		points: map[replicaKey][]peer.SnapshotPoint{}}
	places := []catalog.Place{place("a.1"), place("b.1")}
	w.st.Upgraded, w.st.Epoch = catalog.Version, 1
	w.st.Nodes, w.st.Volumes = map[ids.Node]catalog.Node{}, map[ids.Volume]catalog.Volume{}
	for _, p := range append(places, place("c.1")) {
		w.st.Nodes[p.Node] = catalog.Node{ID: p.Node, Name: name(p.Node), Version: catalog.Version,
			Pools: []catalog.Pool{{ID: p.Pool}}}
	}
	for i := range volumes {
		n := fmt.Sprint("v", i)
		w.st.Volumes[volumeID(n)] = catalog.Volume{ID: volumeID(n), Name: n, Lineage: lineageID("L"), Size: mib,
			Region: mib, Version: 1, Wanted: 2, LastServed: 1, Replicas: places, InSync: places}
	}
	return w
}

func (w *siteWorld) later(f func()) { w.todo = append(w.todo, f) }

func (w *siteWorld) step(ev Event) {
	for _, e := range w.core.Step(w.now, ev) {
		w.later(func() { w.carryOut(e) })
	}
}

// settle lets everything end, each thing after 0.1 ms. It returns when nothing has happened for three seconds, apart
// from attempts to reach node b.
func (w *siteWorld) settle() {
	for index, changed := w.st.Index, w.now; len(w.todo) > 0 || w.now < changed+3*time.Second; {
		if w.now += 100 * time.Microsecond; len(w.todo) > 0 {
			f := w.todo[0]
			w.todo = w.todo[1:]
			f()
		}
		if at, ok := w.core.Next(); ok && at <= w.now {
			w.step(Tick{})
		}
		if w.st.Index != index {
			index, changed = w.st.Index, w.now
		}
		if w.now > time.Minute {
			w.t.Fatal("Core does not come to rest")
		}
	}
}

// commit applies a command, and tells Core of the new view.
func (w *siteWorld) commit(b catalog.Body) (r catalog.Result, view *catalog.View) {
	entry, err := catalog.Encode(catalog.Command{Body: b, Time: time.Unix(1e9, 0).Add(w.now)})
	if err == nil {
		w.st, r, err = catalog.Apply(w.st, w.st.Index+1, entry)
	}
	if err != nil {
		w.t.Fatalf("%+v: %v", b, err)
	}
	view = w.st.View()
	w.step(ViewChanged{View: view})
	return r, view
}

// changeMember does what a mirror does when a member joins or leaves.
func (w *siteWorld) changeMember(v ids.Volume, n ids.Node, joins bool) {
	if version := w.st.Volumes[v].Version; joins {
		w.commit(catalog.AddMember{Epoch: w.st.Epoch, Volume: v, Version: version, Node: n})
	} else {
		w.commit(catalog.RemoveMember{Epoch: w.st.Epoch, Volume: v, Version: version, Node: n})
	}
	w.step(MemberChanged{Volume: v, Node: n, Epoch: w.st.Epoch, Member: joins})
}

func (w *siteWorld) snapshotAll(name string) {
	ev := Snapshot{Request: 1, Now: time.Unix(1e9, 0),
		Template: catalog.TakeSnapshot{Group: ids.ID(volumeID(name)), Name: name, By: catalog.ByPerson}}
	for _, v := range w.st.VolumesByName() {
		ev.Volumes = append(ev.Volumes, v.ID)
	}
	w.step(ev)
}

func (w *siteWorld) carryOut(effect Effect) {
	epoch := w.st.Epoch
	switch e := effect.(type) {
	case Propose:
		r, view := w.commit(e.P)
		w.step(Decided{ID: e.ID, Outcome: r, View: view})
	case OpenSession:
		if w.isDown && e.Node == nodeID("b") {
			w.step(SessionFailed{Attempt: e.Attempt, Err: errDown})
			return
		}
		p := place(name(e.Node) + ".1")
		pool := peer.FencedPool{Pool: p.Pool, Previous: epoch, Accepted: []peer.EpochRange{{Lo: 1, Hi: epoch}}}
		for _, v := range w.st.VolumesByName() {
			if slices.Contains(v.Replicas, p) {
				pool.Replicas = append(pool.Replicas, peer.FencedReplica{Spec: specOf(&v, p), Active: w.active})
			}
		}
		w.step(SessionOpened{Attempt: e.Attempt, Fenced: peer.FenceReport{Pools: []peer.FencedPool{pool}}})
	case QuerySpace:
		w.step(SpaceReported{Space: []Space{{Node: nodeID("c"), Pool: poolID("c.1"), Free: 1 << 40}}})
	case RetireMember:
		if hasPlaceOn(w.st.Volumes[e.Volume].InSync, e.Node) {
			w.changeMember(e.Volume, e.Node, false)
		}
	case OpenMirror:
		w.step(MirrorOpened{Volume: e.Volume.ID, Epoch: epoch})
	case StartResync:
		if w.holdsResyncs {
			w.held = append(w.held, e)
			return
		}
		w.changeMember(e.Volume, e.Member.Place.Node, true)
		w.step(ResyncEnded{Volume: e.Volume, Node: e.Member.Place.Node, Epoch: epoch})
	case Command:
		w.step(CommandDone{ID: e.ID, Answer: peer.Response{Points: w.execute(e.Node, e.C)}})
	case StepSnapshotPoint:
		members := w.st.Volumes[e.Volume].InSync
		for _, p := range members {
			if e.Request.Step == mirror.PointBegin {
				w.execute(p.Node, peer.Command{Kind: peer.BeginSnapshot, Volume: e.Volume,
					Point: peer.SnapshotPoint{ID: e.Request.ID}})
			}
		}
		w.step(PointStepDone{Volume: e.Volume, Epoch: epoch,
			Report: mirror.PointReport{ID: e.Request.ID, Step: e.Request.Step, Settled: poolsOf(members)}})
	case TransferSnapshot:
		w.execute(e.To, peer.Command{Kind: peer.BeginSnapshot, Volume: e.Snapshot.Volume,
			Point: peer.SnapshotPoint{ID: e.Snapshot.ID}})
		w.step(SnapshotTransferred{Volume: e.Snapshot.Volume, Epoch: epoch})
	}
}

// execute carries out a command about snapshot points, and returns those that the replica has then.
func (w *siteWorld) execute(n ids.Node, c peer.Command) []peer.SnapshotPoint {
	key := replicaKey{c.Volume, place(name(n) + ".1")}
	if c.Kind == peer.BeginSnapshot || c.Kind == peer.LabelSnapshot || c.Kind == peer.DropSnapshot {
		w.points[key] = slices.DeleteFunc(w.points[key], func(x peer.SnapshotPoint) bool { return x.ID == c.Point.ID })
		if c.Point.Complete = true; c.Kind != peer.DropSnapshot {
			w.points[key] = append(w.points[key], c.Point)
		}
	}
	return slices.Clone(w.points[key])
}

// TestWaitQueue: volumes keep their order while they wait, and leave the queue when a visit does not find them waiting.
func TestWaitQueue(t *testing.T) {
	var p scanSchedule
	for i := range 6 {
		p.wait(ids.Node{}, ids.Volume{byte(i)})
	}
	q := p.queues[ids.Node{}]
	q.first()
	for _, i := range []byte{3, 7, 1} {
		p.wait(ids.Node{}, ids.Volume{i})
	}
	for _, want := range [][]ids.Volume{{{1}, {3}, {4}, {5}}, {{7}}, nil} {
		if got := q.first(); !slices.Equal(got, want) {
			t.Fatalf("%v, not %v", got, want)
		}
	}
	if len(q.order)+len(q.isWaiting) > 0 {
		t.Errorf("%+v is left", q)
	}
}
