package replace

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// always is a decommission.mayRetire that has nothing against any replica.
func always(ids.Volume) error { return nil }

// TestPlanEvacuation: a replica moves if another node has space for it. Otherwise it stays, or goes if an admin allows
// that or its pool does not work. Nothing is done if a volume would lose its last good replica.
func TestPlanEvacuation(t *testing.T) {
	node := func(n byte) ids.Node { return ids.Node{15: n} }
	pool := func(n byte) ids.Pool { return ids.Pool{15: n} }
	at := func(n byte) catalog.Place { return catalog.Place{Node: node(n), Pool: pool(n)} }
	id := ids.Volume{15: 1}
	free := func(n byte, bytes int64) controller.Space {
		return controller.Space{Node: node(n), Pool: pool(n), Free: bytes}
	}
	freeSpace := []controller.Space{free(1, 1<<40), free(2, 1<<40), free(3, 1<<40)}
	little := []controller.Space{free(1, 0), free(2, 0), free(3, 1)}
	another := func(st *catalog.State) {
		n := st.Nodes[node(1)]
		n.Pools = append(n.Pools, catalog.Pool{ID: pool(9), Path: "/q"})
		st.Nodes[n.ID] = n
	}
	beside := []controller.Space{free(1, 0), free(2, 0), {Node: node(1), Pool: pool(9), Free: 1 << 40}}
	for _, c := range []struct {
		what     string
		change   func(*catalog.State, *catalog.Volume)
		space    []controller.Space
		by       byte
		broken   byte // the number of the pool that does not work; 0: none
		off      bool // the node is dead
		yes      bool
		left     int
		drops    bool
		stays    bool
		fewer    bool
		again    bool // a new replica is made in another pool of the node
		waits    []string
		wantText string // part of the error; empty: there is none
	}{
		{what: "it moves", space: freeSpace, left: 1},
		{what: "no other has room: it stays until one has", space: little, left: 1, stays: true},
		{what: "it may go all the same", space: little, yes: true, left: 1, drops: true},
		{what: "it may go, and the other one's disk has failed", space: little, broken: 2, yes: true,
			wantText: "only the replica of v on a can be reached now"},
		{what: "its pool does not work: it is of no use", space: little, broken: 1, left: 1, drops: true},
		{what: "its node is off, and may come back", space: little[1:], broken: 1, off: true, left: 1, stays: true},
		{what: "its node is off, and it may go", space: little[1:], broken: 1, off: true, yes: true, left: 1,
			drops: true},
		{what: "nobody has said how its pool is", space: little[1:], left: 1, stays: true},
		{what: "its node has another pool, two others are good", change: func(st *catalog.State, v *catalog.Volume) {
			another(st)
			v.Replicas, v.Wanted = append(v.Replicas, at(3)), 3
			v.InSync = v.Replicas
		}, space: append(beside, free(3, 0)), left: 1, fewer: true, again: true},
		{what: "its node has another pool, and only one other is good", change: func(st *catalog.State,
			v *catalog.Volume) {
			another(st)
			v.Wanted = 2
		}, space: append(beside, free(3, 0)), left: 1, stays: true, again: true},
		{what: "the same, and it may go", change: func(st *catalog.State, v *catalog.Volume) {
			another(st)
			v.Wanted = 2
		}, space: append(beside, free(3, 0)), yes: true, left: 1, drops: true, again: true},
		{what: "the one that has room is away", space: freeSpace[:1], left: 1, waits: []string{"c"}},
		{what: "the only good one", change: func(_ *catalog.State, v *catalog.Volume) { v.InSync = v.InSync[:1] },
			space: []controller.Space{free(3, 1)}, wantText: "the last good replica of v"},
		{what: "a node takes it, whatever is free", change: func(_ *catalog.State, v *catalog.Volume) {
			v.InSync = v.InSync[:1]
		}, space: []controller.Space{free(3, 1)}, by: 3, left: 1},
		{what: "the other is to leave", change: func(_ *catalog.State, v *catalog.Volume) {
			v.Leaving = []catalog.LeavingReplica{{Node: node(2)}}
		}, space: []controller.Space{free(3, 1)}, wantText: "the last good replica of v"},
		{what: "it leaves already", change: func(_ *catalog.State, v *catalog.Volume) {
			v.Leaving = []catalog.LeavingReplica{{Node: node(1), For: node(2)}}
		}, left: 1},
		{what: "its data is left", change: func(_ *catalog.State, v *catalog.Volume) {
			v.Replicas, v.InSync, v.Retired = v.Replicas[1:], v.InSync[1:], []catalog.Place{at(1)}
		}, left: 1},
		{what: "a backup's", change: func(_ *catalog.State, v *catalog.Volume) { v.Foreign = true }, space: freeSpace,
			wantText: "v waits for volume force"},
		{what: "in the trash", change: func(st *catalog.State, v *catalog.Volume) {
			x := *v
			x.ID, x.Name = ids.Volume{15: 2}, "old"
			st.Trash = map[ids.Volume]catalog.TrashedVolume{x.ID: {Volume: x}}
		}, space: freeSpace, left: 2},
		{what: "it has nothing", change: func(_ *catalog.State, v *catalog.Volume) {
			v.Replicas, v.InSync = v.Replicas[1:], v.InSync[1:]
		}},
	} {
		st := catalog.Empty()
		for i, name := range []string{"a", "b", "c"} {
			n := byte(i + 1)
			st.Nodes[node(n)] = catalog.Node{ID: node(n), Name: name, Pools: []catalog.Pool{{ID: pool(n), Path: "/p"}}}
		}
		v := catalog.Volume{ID: id, Name: "v", Size: 1 << 30, Replicas: []catalog.Place{at(1), at(2)},
			InSync: []catalog.Place{at(1), at(2)}}
		if c.change != nil {
			c.change(st, &v)
		}
		st.Volumes[id] = v
		var by ids.Node
		if c.by != 0 {
			by = node(c.by)
		}
		g := decommission{scope: scope{st.Nodes[node(1)], pool(1)}, mayRetire: always, by: by, space: c.space,
			broken: map[ids.Pool]bool{pool(c.broken): true}, isOffline: c.off, dropNow: c.yes, autoReplaces: true}
		plan, err := planEvacuation(st, g)
		if (err == nil) != (c.wantText == "") || err != nil && (!errors.Is(err, api.ErrConflict) ||
			!strings.Contains(err.Error(), c.wantText)) {
			t.Errorf("%s: %v", c.what, err)
		}
		if err == nil && (plan.left+plan.dying != c.left || (len(plan.drops) == 1) != c.drops ||
			(len(plan.stays) == 1) != c.stays || (len(plan.fewer) == 1) != c.fewer ||
			!slices.Equal(plan.waits, c.waits)) {
			t.Errorf("%s: %+v", c.what, plan)
		}
		if out := plan.toAPI(health.Facts{State: st}, g); (len(out.OtherPool) == 1) != c.again {
			t.Errorf("%s: %+v", c.what, out)
		}
	}
}

// TestLastReplicaHint: if the other replica of a volume is on a node that is off, the advice is to start that node,
// and not to delete the volume.
func TestLastReplicaHint(t *testing.T) {
	at := func(n byte) catalog.Place { return catalog.Place{Node: ids.Node{n}, Pool: ids.Pool{n}} }
	st := catalog.Empty()
	for n, name := range map[byte]string{1: "a", 2: "b"} {
		st.Nodes[ids.Node{n}] = catalog.Node{ID: ids.Node{n}, Name: name, Pools: []catalog.Pool{{ID: ids.Pool{n}}}}
	}
	for _, c := range []struct {
		replicas []catalog.Place
		off      bool
		hint     string
	}{
		{[]catalog.Place{at(1), at(2)}, true, "start b first"},
		{[]catalog.Place{at(1), at(2)}, false, "wait until the replica on b is in sync"},
		{[]catalog.Place{at(1)}, false, "give b a disk of at least 1.5 GiB"},
	} {
		v := catalog.Volume{ID: ids.Volume{1}, Name: "v", Size: 1 << 30, Replicas: c.replicas, InSync: c.replicas[:1]}
		st.Volumes[v.ID] = v
		_, err := planEvacuation(st, decommission{node: st.Nodes[ids.Node{1}],
			broken: map[ids.Pool]bool{{2}: c.off}, space: []controller.Space{{Node: ids.Node{2}, Pool: ids.Pool{2}}}})
		var refused *api.Error
		if !errors.As(err, &refused) || !strings.HasPrefix(refused.Hint, c.hint) ||
			len(c.replicas) > 1 && strings.Contains(refused.Hint, "delete") {
			t.Errorf("%+v: %+v", c, refused)
		}
	}
}

// TestDeletes: a node deletes what is left in a pool that works, and the removal waits for that. It does not wait for
// a pool whose disk has failed.
func TestDeletes(t *testing.T) {
	pool := ids.Pool{1}
	reported := func(state string) []api.Pool { return []api.Pool{{ID: pool.String(), State: state}} }
	for _, c := range []struct {
		what          string
		pools         []api.Pool
		answers, will bool
	}{
		{what: "it works", pools: reported("ok"), answers: true, will: true},
		{what: "its disk fails", pools: reported("the disk fails"), answers: true},
		{what: "it is not there", answers: true},
		{what: "its node is slow", will: true},
	} {
		if will := willDeleteRemains(pool, c.pools, c.answers); will != c.will {
			t.Errorf("%s: %v", c.what, will)
		}
	}
}

// TestWaitsForDisk: the answer names the volumes whose only copy cannot be read: the removal waits for its disk.
func TestWaitsForDisk(t *testing.T) {
	a, pool, other := ids.Node{1}, ids.Pool{1}, ids.Pool{2}
	replica := func(p ids.Pool) []health.Replica {
		return []health.Replica{{Node: a, Pool: p, State: health.InSync}}
	}
	now := health.Facts{Nodes: []health.Node{{ID: a, Name: "a", State: health.Alive, Votes: true, Pools: []health.Pool{
		{ID: pool, State: health.PoolFailed}, {ID: other, State: health.PoolFailed}}}},
		Volumes: []health.Volume{{Name: "v", Replicas: replica(pool)}, {Name: "w", Replicas: replica(other)}}}
	now.State = catalog.Empty()
	out := evacuation{left: 1}.toAPI(now, decommission{scope: scope{catalog.Node{ID: a}, pool}})
	if !slices.Equal(out.Unreadable, []string{"v"}) {
		t.Errorf("%+v", out)
	}
}

// TestNoMoveToAnotherCopy: the controller puts no replica on a node that has a copy of another lineage. So no command
// that empties a node expects that.
func TestNoMoveToAnotherCopy(t *testing.T) {
	at := func(n byte) catalog.Place { return catalog.Place{Node: ids.Node{n}, Pool: ids.Pool{n}} }
	st := catalog.Empty()
	for n, name := range map[byte]string{1: "a", 2: "b", 3: "c"} {
		st.Nodes[ids.Node{n}] = catalog.Node{ID: ids.Node{n}, Name: name, Pools: []catalog.Pool{{ID: ids.Pool{n}}}}
	}
	both := []catalog.Place{at(1), at(2)}
	v := catalog.Volume{ID: ids.Volume{1}, Lineage: ids.Lineage{1}, Name: "v", Size: 1, Replicas: both, InSync: both}
	st.Volumes[v.ID] = v
	c := st.Nodes[ids.Node{3}]
	g := decommission{node: st.Nodes[ids.Node{1}],
		space: []controller.Space{{Node: c.ID, Pool: ids.Pool{3}, Free: 9}}}
	for _, has := range []bool{false, true} {
		if has {
			g.controllerStatus.Leftovers = []controller.LeftoverStatus{{Node: c.ID, Volume: v.ID, Whole: true}}
		}
		plan, _ := planEvacuation(st, g)
		_, drain := mayLeave(st, g)
		replace := g.checkCanTake(st, scope{node: c}, []catalog.Volume{v}, "")
		if (len(plan.stays) > 0) != has || (drain != nil) != has || (replace != nil) != has {
			t.Errorf("c has another copy: %t; %+v, %v, %v", has, plan, drain, replace)
		}
	}
}

// TestMayLeave: a node is not drained if one of its replicas could never leave it, and the error says why.
func TestMayLeave(t *testing.T) {
	node := func(n byte) ids.Node { return ids.Node{15: n} }
	pool := func(n byte) ids.Pool { return ids.Pool{15: n} }
	at := func(n byte) catalog.Place { return catalog.Place{Node: node(n), Pool: pool(n)} }
	make4 := func() *catalog.State {
		st := catalog.Empty()
		for i, name := range []string{"", "a", "b", "c", "w"} {
			if i > 0 {
				x := catalog.Node{ID: node(byte(i)), Name: name, Witness: name == "w"}
				if !x.Witness {
					x.Pools = []catalog.Pool{{ID: pool(byte(i)), Path: "/p"}}
				}
				st.Nodes[x.ID] = x
			}
		}
		id := ids.Volume{15: 1}
		st.Volumes[id] = catalog.Volume{ID: id, Name: "v", Size: 1 << 30, Replicas: []catalog.Place{at(1), at(2)}}
		return st
	}
	free := func(n byte, bytes int64) controller.Space {
		return controller.Space{Node: node(n), Pool: pool(n), Free: bytes}
	}
	for _, c := range []struct {
		what     string
		change   func(*catalog.State)
		drain    byte
		space    []controller.Space
		waits    []string
		wantText string // part of the error; empty: there is none
	}{
		{"there is room", nil, 1, []controller.Space{free(2, 1), free(3, 1<<30)}, nil, ""},
		{"it has nothing", nil, 3, nil, nil, ""},
		{"no room", nil, 1, []controller.Space{free(2, 1<<40), free(3, 1<<29)}, nil,
			"no other node has 1.0 GiB free for its replica of v"},
		{"the hint has the size and the node", nil, 1, []controller.Space{free(2, 1<<40), free(3, 1<<29)}, nil,
			"give c a disk of at least 1.5 GiB: pmsapp pool add PATH --node c"},
		{"the one that might take it is away", nil, 1, []controller.Space{free(2, 1<<40)}, []string{"c"}, ""},
		{"all have a replica", func(st *catalog.State) {
			delete(st.Nodes, node(3))
		}, 1, []controller.Space{free(2, 1<<40)},
			nil, "has one, or is being drained"},
		{"the other is drained", func(st *catalog.State) {
			x := st.Nodes[node(3)]
			x.Draining = true
			st.Nodes[x.ID] = x
		}, 1, []controller.Space{free(2, 1<<40), free(3, 1<<40)}, nil, "has one, or is being drained"},
	} {
		st := make4()
		if c.change != nil {
			c.change(st)
		}
		waits, err := mayLeave(st, decommission{node: st.Nodes[node(c.drain)], space: c.space})
		if (err == nil) != (c.wantText == "") || err != nil && (!errors.Is(err, api.ErrConflict) ||
			!strings.Contains(err.Error(), c.wantText)) || !slices.Equal(waits, c.waits) {
			t.Errorf("%s: %v, %v", c.what, waits, err)
		}
	}
}
