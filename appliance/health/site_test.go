package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// site is a cluster that a test changes. It begins with the storage nodes a and b, which have a pool each, and the
// witness w. Node a leads, and nothing is wrong.
type site struct {
	Facts
	portmap string     // the node that has a portmapper
	t       *testing.T // of the walk through a repair, if there is one
}

func newSite() *site {
	s := &site{Now: time.Date(2026, 12, 20, 1, 2, 3, 0, time.UTC), State: catalog.Empty(),
		Self: ids.Node{1}, Leader: ids.Node{1}, Leading: true, Votes: 3}
	s.State.Cluster, s.State.Leader, s.State.Upgraded = ids.Cluster{1}, s.Leader, catalog.Version
	s.State.Snapshots, s.State.Trash = map[ids.Volume][]catalog.Snapshot{}, map[ids.Volume]catalog.TrashedVolume{}
	for i, name := range []string{"a", "b", "w"} {
		n := Node{ID: ids.Node{byte(i + 1)}, Name: name, Role: Witness, State: Alive, Votes: true, Release: "1.2.0",
			Machine: &Machine{State: "/s", Size: 10 << 30, Free: 5 << 30, Clock: s.Now}}
		if name != "w" {
			n.Role, n.NFS, n.Virtual = Storage, "192.0.2.1:2049", &VirtualView{}
			n.Pools = []Pool{{ID: ids.Pool(n.ID), Node: n.ID, Path: "/p", Size: 1000 << 30, Free: 500 << 30,
				State: PoolOK}}
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func (s *site) node(i int) *Node { return &s.Nodes[i] }
func (s *site) pool(i int) *Pool { return &s.Nodes[i].Pools[0] }

// volume adds a volume that is served. Its replicas are in these states, on a and then on b.
func (s *site) volume(name string, states ...ReplicaState) *Volume {
	v := Volume{ID: ids.Volume{byte(len(s.State.Volumes) + 1)}, Name: name, Size: 100 << 30, Wanted: len(states),
		State: controller.Serving}
	c := catalog.Volume{ID: v.ID, Name: name, Size: v.Size, Wanted: v.Wanted}
	for i, state := range states {
		p := catalog.Place{Node: s.node(i).ID, Pool: s.pool(i).ID}
		v.Replicas, c.Replicas = append(v.Replicas, Replica{Place: p, State: state}), append(c.Replicas, p)
		if state == InSync {
			c.InSync = append(c.InSync, p)
		}
	}
	s.Volumes, s.State.Volumes[v.ID] = append(s.Volumes, v), c
	return &s.Volumes[len(s.Volumes)-1]
}

// scrubDeadlines adds volumes that were never scrubbed, and whose scrubs have to end after these times.
func (s *site) scrubDeadlines(after ...time.Duration) {
	for i, d := range after {
		v := s.State.Volumes[s.volume(fmt.Sprint("vm", i+1), InSync, InSync).ID]
		v.ScrubDeadline = s.Now.Add(d)
		s.State.Volumes[v.ID] = v
	}
}

// witnessIsAway makes the witness dead, with an alarm of some age.
func (s *site) witnessIsAway(d time.Duration) {
	s.node(2).State, s.node(2).Machine = Dead, nil
	a := warning.MatchAlarms(nodesOffline(s.Facts), s.State)[0].Next
	a.Since = s.Now.Add(-d)
	s.State.Alarms = map[string]catalog.Alarm{a.Key(): a}
}

// formerNode makes b a node of the former lineage that runs.
func (s *site) formerNode(is lineage.Presence, diverged ...string) {
	b := s.node(1)
	b.State, b.Machine = NotJoined, nil
	s.Former = []lineage.FormerNodeStatus{{ID: b.ID, Name: b.Name, Presence: is,
		CanNotify: is != lineage.Unaware, Diverged: diverged}}
	s.volume("vm1", InSync, Unreachable)
}

// isSuperseded makes a, which answers, a node that b has superseded.
func (s *site) isSuperseded(diverged ...string) {
	s.Leader, s.Leading, s.node(1).State = ids.Node{}, false, Dead
	s.Superseded = &Supersession{Name: s.node(0).Name, By: lineage.Origin{Node: s.node(1).Name, Time: s.Now},
		Diverged: diverged}
}

// record changes the catalog's record of a volume.
func (s *site) record(v *Volume, change func(*catalog.Volume)) {
	c := s.State.Volumes[v.ID]
	change(&c)
	s.State.Volumes[v.ID] = c
}

// deletedSource adds a deleted volume on b, and a clone of it.
func (s *site) deletedSource() ids.Volume {
	id := ids.Volume{99}
	s.record(s.volume("web", InSync, InSync), func(c *catalog.Volume) { c.Source = &catalog.CloneSource{Volume: id} })
	s.State.Volumes[id] = catalog.Volume{ID: id, Name: "gold", Hidden: &catalog.HiddenVolume{},
		InSync: []catalog.Place{{Node: s.node(1).ID, Pool: s.pool(1).ID}}}
	return id
}

// shares exports a share. nfs has the addresses at which a and b listen.
func (s *site) shares(nfs ...string) {
	s.State.Shares = map[ids.Volume]catalog.ShareExport{{1}: {}}
	s.node(0).NFS, s.node(1).NFS = nfs[0], nfs[1]
}

// facts enters the nodes in the catalog, and returns the facts.
func (s *site) facts() Facts {
	for _, n := range s.Nodes {
		c := catalog.Node{ID: n.ID, Name: n.Name, Witness: n.Role == Witness, NFS: n.NFS, Version: catalog.Version,
			Draining: n.Draining, API: fmt.Sprintf("192.0.2.%d:7443", n.ID[0]), Room: n.Room}
		if n.Name == s.portmap {
			c.Portmap = "192.0.2.1:111"
		}
		for _, p := range n.Pools {
			c.Pools = append(c.Pools, catalog.Pool{ID: p.ID, Path: p.Path, Draining: p.Draining})
		}
		s.State.Nodes[n.ID] = c
	}
	return s.Facts
}
