package health

import (
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// scene builds the Facts of a test. Nodes are named by letters, and their pools are /1, /2 and so on.
type scene struct{ Facts }

// sceneOf returns a healthy cluster in which a leads. The names from w on are witnesses. Each storage node has one
// pool of 1 TiB, of which a half is free.
func sceneOf(names string) *scene {
	s := &scene{Facts{Now: time.Date(2026, 12, 20, 1, 2, 3, 0, time.UTC), Self: nodeOf("a"), Leader: nodeOf("a"),
		Leading: true}}
	for name := range strings.FieldsSeq(names) {
		s.Nodes = append(s.Nodes, Node{ID: nodeOf(name), Name: name, State: Alive, Votes: true, Role: Witness})
		s.Votes++
		if name < "w" {
			s.node(name, func(n *Node) { n.Role, n.Virtual = Storage, &VirtualView{} }).addPool(name, 1<<39)
		}
	}
	s.State = catalog.Empty()
	return s
}

func nodeOf(name string) ids.Node { return ids.Node{name[0]} }

// firstPool returns the place of the pool /1 of a node.
func firstPool(name string) catalog.Place {
	return catalog.Place{Node: nodeOf(name), Pool: ids.Pool{name[0], '1'}}
}

// node changes some nodes.
func (s *scene) node(names string, change func(*Node)) *scene {
	for i, n := range s.Nodes {
		if slices.Contains(strings.Fields(names), n.Name) {
			change(&s.Nodes[i])
		}
	}
	return s
}

func (s *scene) addPool(name string, free int64) *scene {
	return s.node(name, func(n *Node) {
		number := byte('1' + len(n.Pools))
		n.Pools = append(n.Pools, Pool{ID: ids.Pool{name[0], number}, Node: n.ID, Path: "/" + string(number),
			State: PoolOK, Size: 1 << 40, Free: free})
	})
}

func (s *scene) are(names string, state NodeState) *scene {
	return s.node(names, func(n *Node) {
		if n.State = state; state != Dead {
			return
		}
		n.Virtual = nil
		for i := range n.Pools {
			n.Pools[i].State, n.Pools[i].Size, n.Pools[i].Free = PoolUnknown, -1, -1
		}
	})
}

func (s *scene) free(names string, bytes int64) *scene {
	return s.node(names, func(n *Node) { n.Pools[0].Free = bytes })
}

func (s *scene) diskFails(names string) *scene {
	return s.node(names, func(n *Node) {
		n.Pools[0].State, n.Pools[0].Error, n.Pools[0].Since = PoolFailed, "the disk fails", s.Now
	})
}

func (s *scene) stateFull(names string) *scene {
	return s.node(names, func(n *Node) { n.Machine = &Machine{State: "/s", Full: true} })
}

// virtual gives all storage nodes the same virtual address.
func (s *scene) virtual() *scene {
	s.Virtual, s.Bound = "192.0.2.10:3260", true
	return s.node("a b c d e", func(n *Node) { n.Virtual = &VirtualView{Portal: s.Virtual} })
}

// share exports a share, which only some nodes serve.
func (s *scene) share(servers string) *scene {
	s.State.Shares = map[ids.Volume]catalog.ShareExport{{'s'}: {}}
	return s.node(servers, func(n *Node) { n.NFS = "192.0.2.1:2049" })
}

// volume adds a served volume of 1 GiB with in-sync replicas in the first pools of some nodes.
func (s *scene) volume(name, nodes string) *scene {
	v := Volume{ID: ids.Volume{byte(len(s.Volumes) + 1)}, Name: name, Size: 1 << 30, State: controller.Serving}
	for n := range strings.FieldsSeq(nodes) {
		v.Replicas = append(v.Replicas, Replica{Place: firstPool(n), State: InSync})
		v.Wanted++
	}
	s.Volumes = append(s.Volumes, v)
	return s
}

// that applies a change to the volume that was added last.
func (s *scene) that(change func(*Volume)) *scene {
	change(&s.Volumes[len(s.Volumes)-1])
	return s
}

// second gives the second replica of the volume that was added last another state.
func (s *scene) second(state ReplicaState) *scene {
	return s.that(func(v *Volume) { v.Replicas[1].State = state })
}

func (s *scene) with(change func(*Facts)) *scene {
	change(&s.Facts)
	return s
}

// facts completes the catalog with the nodes and the volumes.
func (s *scene) facts() Facts {
	for _, n := range s.Nodes {
		c := catalog.Node{ID: n.ID, Name: n.Name, Witness: n.Role == Witness, NFS: n.NFS, Draining: n.Draining}
		for _, p := range n.Pools {
			c.Pools = append(c.Pools, catalog.Pool{ID: p.ID, Path: p.Path, Draining: p.Draining})
		}
		s.State.Nodes[n.ID] = c
	}
	for _, v := range s.Volumes {
		c := s.State.Volumes[v.ID]
		c.ID, c.Name, c.Size, c.Wanted, c.Replicas, c.InSync = v.ID, v.Name, v.Size, v.Wanted, nil, nil
		for _, r := range v.Replicas {
			if c.Replicas = append(c.Replicas, r.Place); r.State == InSync {
				c.InSync = append(c.InSync, r.Place)
			}
		}
		s.State.Volumes[v.ID] = c
	}
	return s.Facts
}

// situation is a state of a cluster that testdata/sentences.txt has the sentences of.
type situation struct {
	name string
	*scene
}

func situations() []situation {
	usual := func() *scene { return sceneOf("a b w").volume("x", "a b") }
	three := func() *scene { return sceneOf("a b c") }
	five := func() *scene { return sceneOf("a b c d w").volume("x", "a b") }
	lacks := func(v *Volume) { v.Wanted++ }
	is := func(state controller.State) func(*Volume) { return func(v *Volume) { v.State = state } }
	withoutPath := func(leads bool) func(*Facts) {
		return func(f *Facts) {
			f.WithoutPath = []HostsWithoutPath{{Volume: "x", Server: catalog.Node{Name: "b", Portal: "192.0.2.2:3260"},
				Hosts: []string{"pve1"}, Leads: leads}}
		}
	}
	trash := func(f *Facts) {
		f.State.Trash = map[ids.Volume]catalog.TrashedVolume{{99}: {Volume: catalog.Volume{ID: ids.Volume{99},
			Name: "old",
			Size: 20 << 30, Replicas: []catalog.Place{firstPool("b")}}}}
	}
	takesOnB := func(f *Facts) {
		f.Used = capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{
			nodeOf("b"): {{Volume: f.Volumes[0].ID, Pool: firstPool("b").Pool, Data: 600 << 30}}})
	}
	return []situation{
		{"no leader", usual().are("b w", Dead).with(func(f *Facts) { f.Leader, f.Leading = ids.Node{}, false })},
		{"no data", sceneOf("a b w")},
		{"two replicas", usual()},
		{"three replicas", three().volume("x", "a b c")},
		{"one replica by choice", usual().volume("y", "a")},
		{"two nodes alone have something", usual().volume("y", "a").volume("z", "b")},
		{"a copy is being made", usual().second(Resyncing)},
		{"a copy is queued, and copies are paused", usual().second(Queued).with(func(f *Facts) {
			f.State.Resync.Paused = true
		})},
		{"many volumes are stale", usual().second(Stale).volume("y1", "a").volume("y2", "a").volume("y3", "a")},
		{"a node is suspected", five().are("b", Suspect)},
		{"the witness is dead", usual().are("w", Dead)},
		{"a storage node is dead", usual().second(Unreachable).are("b", Dead)},
		{"a dead node is in the set while nobody writes", five().are("b", Dead)},
		{"the only replica is on a dead node", usual().volume("y", "b").are("b", Dead)},
		{"one node", sceneOf("a").volume("x", "a")},
		{"two voters", sceneOf("a b").volume("x", "a b")},
		{"one storage node and a witness", sceneOf("a w").volume("x", "a")},
		{"one storage node and two witnesses", sceneOf("a w x").volume("x", "a")},
		{"a copy is missing, and a node has room", three().volume("x", "a").that(lacks)},
		{"a copy is missing, and no node has room", three().volume("x", "a").that(lacks).free("b c", 1<<29)},
		{"a copy is missing, and a node is being drained", sceneOf("a b w").volume("x", "a").that(lacks).
			node("b", func(n *Node) { n.Draining = true })},
		{"a pool is full", usual().free("b", 0)},
		{"a pool is full, with a deleted volume", usual().free("b", 0).with(trash)},
		{"a pool is full, and another node has room", three().volume("x", "a b").free("b", 0).addPool("c", 1<<40).
			with(takesOnB)},
		{"all pools are full, and one has an only copy", usual().volume("y", "a").free("a b", 0)},
		{"a pool without replicas is full", three().volume("x", "a b").free("c", 0)},
		{"only what copies leave to hosts is free", usual().free("b", 1<<40/40)},
		{"copies still have room", usual().free("b", 1<<40/19)},
		{"a disk has failed", usual().diskFails("b")},
		{"one of three disks has failed", three().volume("x", "a b c").diskFails("b")},
		{"a disk without replicas has failed", three().volume("x", "a b").diskFails("c")},
		{"the only disk has failed", usual().volume("y", "b").diskFails("b")},
		{"a node takes over", usual().that(is(controller.TakingOver))},
		{"another node leads", usual().that(is(controller.NotLeading)).with(func(f *Facts) {
			f.Self, f.Leading = nodeOf("b"), false
		})},
		{"one volume is not served, and one is held", usual().that(is(controller.Waits)).volume("y", "a b").
			that(func(v *Volume) { v.State, v.PauseReason = controller.Holding, "it waits" })},
		{"a state directory is full", usual().stateFull("b")},
		{"one of five state directories is full", five().stateFull("d")},
		{"snapshots lack copies", usual().that(func(v *Volume) { v.Replicas[1].Missed = 2 })},
		{"another node is to serve a volume", five().that(func(v *Volume) { v.Server = nodeOf("b") })},
		{"a host has no session with the server", usual().virtual().with(withoutPath(false))},
		{"a host has no session with the leader", usual().virtual().with(withoutPath(true))},
		{"the same, without a virtual address", usual().with(withoutPath(true))},
		{"the leader serves no shares", usual().share("b")},
		{"the next leader serves no shares", usual().share("a")},
		{"one of the next leaders serves no shares", five().share("a b c")},
		{"a node has another virtual address", five().virtual().node("b", func(n *Node) { n.Virtual.Portal = "" })},
		{"a node cannot take the virtual address", five().virtual().node("b", func(n *Node) {
			n.Virtual.Fault = "no such network"
		})},
		{"the leader has a fault with the virtual address", five().virtual().node("a", func(n *Node) {
			n.Virtual.Fault = "no such network"
		})},
		{"a node takes the virtual address all the same", five().virtual().node("b", func(n *Node) {
			n.Virtual.Fault, n.Virtual.Outside = "it is outside the networks of its interface eth0", true
		})},
	}
}
