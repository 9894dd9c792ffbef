package health

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/internal/whatif"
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

// troubled is a state of a cluster.
type troubled struct {
	name   string
	change func(*site)
}

func (c troubled) facts() Facts {
	s := newSite()
	c.change(s)
	return s.facts()
}

// troubledStates returns states in which each rule finds each variant of its warning.
func troubledStates() []troubled {
	return slices.Concat(nodeStates(), networkStates(), poolStates(), volumeStates(), clusterStates(),
		lastingStates(), lastCopyStates(), roomStates(), hostRuleStates())
}

func nodeStates() []troubled {
	return []troubled{
		{"all is well", func(s *site) { s.volume("vm1", InSync, InSync) }},
		{"two storage nodes", func(s *site) { s.Nodes, s.Votes = s.Nodes[:2], 2 }},
		{"a storage node and a witness", func(s *site) { s.Nodes, s.Votes = slices.Delete(s.Nodes, 1, 2), 2 }},
		{"an election", func(s *site) { s.Leader = ids.Node{} }},
		{"no majority", func(s *site) {
			s.Leader, s.node(1).State, s.node(2).State = ids.Node{}, Dead, Dead
		}},
		{"alone after a start", func(s *site) {
			s.Leader, s.State.Cluster, s.Votes, s.PeerAddresses = ids.Node{}, ids.Cluster{}, 5, []string{"b:1", "w:1"}
			s.node(1).State, s.node(2).State, s.node(0).Pools = Dead, Dead, nil
		}},
		{"the last survivor", func(s *site) {
			s.Leader, s.node(1).State, s.node(2).State, s.PeerAddresses = ids.Node{}, Dead, Dead, []string{"b:1", "w:1"}
		}},
		{"a witness that is away for an hour", func(s *site) { s.witnessIsAway(time.Hour) }},
		{"a witness that is away for a day", func(s *site) { s.witnessIsAway(24 * time.Hour) }},
		{"no node can lead", func(s *site) {
			s.Leader, s.node(0).Machine.Full, s.node(1).Machine.Gone = ids.Node{}, true, true
		}},
		{"a restored catalog", func(s *site) {
			s.node(1).State, s.node(1).Release, s.node(1).Pools = NotJoined, "1.1.0", nil
			s.volume("vm1", NotKnown).Restored = true
		}},
		{"former nodes that are off", func(s *site) {
			s.node(1).State, s.node(2).State, s.Votes = NotJoined, NotJoined, 1
			s.Former = []lineage.FormerNodeStatus{{ID: s.node(1).ID, CanNotify: true}}
			s.volume("vm1", InSync, Unreachable)
		}},
		{"a superseded node", func(s *site) { s.formerNode(lineage.Superseded) }},
		{"a superseded node with writes", func(s *site) { s.formerNode(lineage.Superseded, "vm1") }},
		{"a former node that cannot be told", func(s *site) { s.formerNode(lineage.Unaware) }},
		{"a catalog that differs", func(s *site) {
			n := s.State.Nodes[s.node(1).ID]
			n.Name = s.node(1).Name
			s.State.Nodes[s.node(1).ID] = n

			w := warning.CatalogDiffers.About(warning.Node(n.Name), warning.None{})
			alarm := warning.MatchAlarms([]warning.Warning{w}, s.State)[0].Next
			s.State.Alarms = map[string]catalog.Alarm{alarm.Key(): alarm}
		}},
		{"this node is superseded", func(s *site) { s.isSuperseded() }},
		{"this node is superseded, and has writes", func(s *site) { s.isSuperseded("vm1", "vm2") }},
		{"the upgrade waits for a node", func(s *site) { s.FloorWait = &warning.FloorWait{Nodes: []string{"b"}} }},
		{"the upgrade waits for a leader", func(s *site) { s.FloorWait = &warning.FloorWait{} }},
		{"state directories", func(s *site) {
			s.node(0).Machine.Free = 400 << 20
			s.node(1).Machine.Fault, s.node(1).Machine.Since = "the disk fails: input/output error", s.Now
			s.node(2).Machine.Size, s.node(2).Machine.Free = 200<<20, 60<<20 // that is normal for a small disk
		}},
		{"a write to the catalog of the witness is stuck", func(s *site) {
			m := s.node(2).Machine
			m.Fault, m.Since, m.Stalled = "a write to the catalog has not completed", s.Now, true
		}},
		{"clocks that are close", func(s *site) { s.node(1).Machine.Ahead = 3 * time.Second }},
		{"clocks of three nodes", func(s *site) {
			s.node(0).Machine.Ahead, s.node(1).Machine.Ahead = time.Hour, -11*time.Second
		}},
		{"clocks of two nodes", func(s *site) { s.node(1).Machine.Ahead, s.node(2).Machine = -time.Hour, nil }},
		{"a node in maintenance is away", func(s *site) {
			s.State.Maintenance, s.node(1).State = s.node(1).ID, Dead
			s.volume("vm1", InSync, Unreachable)
		}},
		{"a resync fails after a maintenance", func(s *site) {
			s.State.Maintenance = s.node(1).ID
			s.volume("vm1", InSync, ResyncFailed)
			s.volume("vm2", InSync, Resyncing)
		}},
		{"another node dies during a maintenance", func(s *site) {
			s.State.Maintenance, s.node(1).State = s.node(2).ID, Dead
			s.volume("vm1", InSync, Unreachable)
		}},
		{"a forgotten maintenance", func(s *site) {
			s.State.Maintenance, s.State.Window = s.node(1).ID, catalog.MaintenanceWindow{Since: s.Now, Overdue: true}
		}},
		{"a node does not come back from its maintenance", func(s *site) {
			s.State.Maintenance, s.State.Window = s.node(1).ID, catalog.MaintenanceWindow{Since: s.Now, Overdue: true}
			s.node(1).State = Dead
			s.volume("vm1", InSync, Unreachable)
		}},
		{"a UPS", func(s *site) { s.node(1).Machine.UPS = []warning.UPSFault{{Summary: "the UPS u is on battery"}} }},
	}
}

func networkStates() []troubled {
	link := func(from, to, network, atFault string) MTUBlackHole {
		return MTUBlackHole{From: from, To: to, Network: network, Lost: 9000, Passes: 1500, AtFault: atFault}
	}
	return []troubled{
		{"narrow links", func(s *site) {
			s.MTUBlackHoles = []MTUBlackHole{link("a", "b", "replicas", ""), link("b", "a", "replicas", ""),
				link("w", "a", "hosts", "")}
		}},
		{"a link that is down", func(s *site) {
			s.DownLinks = []warning.LinkEnds{{From: "a", To: "b", FromAddress: "10.10.12.1", ToAddress: "10.10.12.2"}}
		}},
		{"two nodes are separated", func(s *site) {
			s.DownLinks = []warning.LinkEnds{
				{From: "a", To: "b", FromAddress: "192.0.2.1", ToAddress: "192.0.2.2", Separated: true,
					Bypassed: true},
				{From: "a", To: "c", FromAddress: "192.0.2.1", ToAddress: "192.0.2.3", Separated: true}}
		}},
		{"a witness is cut off, and a link drops UDP", func(s *site) {
			s.DownLinks = []warning.LinkEnds{
				{From: "a", To: "b", FromAddress: "192.0.2.1", ToAddress: "192.0.2.2", OnlyUDP: true},
				{From: "a", To: "c", FromAddress: "192.0.2.1", ToAddress: "192.0.2.3", Separated: true,
					ToWitness: true}}
		}},
		{"a narrow port", func(s *site) {
			s.MTUBlackHoles = []MTUBlackHole{link("a", "b", "cluster", "b"), link("b", "a", "cluster", "b"),
				link("w", "b", "cluster", "b")}
		}},
		{"faults of the virtual address", func(s *site) {
			*s.node(0).Virtual = VirtualView{Portal: "192.0.2.9:3260", Fault: "another host has it"}
			*s.node(1).Virtual = VirtualView{Portal: "192.0.2.9:3260", Outside: true,
				Fault: "it is outside the networks of its interface eth0"}
		}},
		{"a home address that another machine has", func(s *site) {
			s.HomeFaults = []warning.HomeFault{{Node: "b", Address: "192.0.2.52",
				Error: "the host with the hardware address 02:00:00:00:00:07 has it, too"}}
		}},
		{"virtual addresses that differ", func(s *site) { s.node(0).Virtual.Portal = "192.0.2.9:3260" }},
		{"no node has the virtual address", func(s *site) { s.Virtual, s.Unbound = "192.0.2.9:3260", true }},
		{"no NFS", func(s *site) { s.shares("", "") }},
		{"NFS on one node", func(s *site) { s.shares("192.0.2.1:2049", "") }},
		{"NFS with locks on one node", func(s *site) {
			s.shares("192.0.2.1:2049", "192.0.2.2:2049")
			s.Virtual, s.portmap = "v", s.node(0).Name
		}},
		{"backups of the catalog in a pool", func(s *site) { s.node(0).Machine.BackupsIn = "/srv/pool" }},
		{"NFS on two ports", func(s *site) { s.shares("192.0.2.1:2049", "192.0.2.2:2050"); s.Virtual = "v" }},
	}
}

func poolStates() []troubled {
	fills := func(p *Pool, free, days int64) { p.Free, p.Growth, p.DaysLeft = free<<30, new(int64(10<<30)), &days }
	return []troubled{
		{"no pool", func(s *site) { s.node(1).Pools = nil }},
		{"pools that are not open", func(s *site) {
			s.pool(0).State, s.pool(1).State, s.pool(1).Error = PoolAbsent, PoolFailed, "it is damaged"
		}},
		{"second pools without replicas", func(s *site) {
			for i, p := range []Pool{{State: PoolAbsent}, {State: PoolFailed, Error: "the disk hangs", Since: s.Now}} {
				p.ID, p.Node, p.Path = ids.Pool{9, byte(i)}, s.node(i).ID, "/q"
				s.node(i).Pools = append(s.node(i).Pools, p)
			}
		}},
		{"a second pool is absent, and one with a replica", func(s *site) {
			s.volume("vm1", InSync, InSync)
			s.pool(0).State = PoolAbsent
			s.node(0).Pools = append(s.node(0).Pools, Pool{ID: ids.Pool{9}, Node: s.node(0).ID, Path: "/q",
				State: PoolAbsent})
		}},
		{"a disk that hangs", func(s *site) {
			s.pool(0).State, s.pool(0).Error, s.pool(0).Since = PoolFailed, "the disk hangs", s.Now
			s.volume("vm1", InSync, InSync)
			s.volume("vm2", InSync)
		}},
		{"full pools", func(s *site) {
			fills(s.pool(0), 19, 1)
			s.pool(1).Path, s.pool(1).Free = "/mnt/disk 1", 5<<20
		}},
		{"pools that fill", func(s *site) { fills(s.pool(0), 100, 10); fills(s.pool(1), 25, 1) }},
		{"pools that fill slowly, or have much room", func(s *site) {
			fills(s.pool(0), 99, 99)
			fills(s.pool(1), 900, 3)
		}},
		{"a volume outside its class", func(s *site) {
			s.record(s.volume("vm1", InSync, InSync), func(c *catalog.Volume) { c.Class = "ssd" })
			s.pool(0).Class, s.pool(1).Class = "ssd", "hdd"
		}},
		{"a volume on its way to its class", func(s *site) {
			s.record(s.volume("vm1", InSync), func(c *catalog.Volume) { c.Class = "ssd" })
			s.pool(0).Class, s.pool(1).Class = "hdd", "ssd"
		}},
		{"a class that keeps a volume from a copy", func(s *site) {
			v := s.volume("vm1", InSync)
			v.Wanted = 2
			s.record(v, func(c *catalog.Volume) { c.Class, c.Wanted = "ssd", 2 })
			s.pool(0).Class, s.pool(1).Class = "ssd", "hdd"
		}},
		{"a path that is not used", func(s *site) {
			s.node(0).Machine = &Machine{Unused: []UnusedPath{{Path: "/dev/sdc", Why: "it is a copy of the pool /p"},
				{Path: "/p", Why: "another warning tells of it", Pool: s.pool(0).ID}}}
		}},
		{"failing disks", func(s *site) {
			s.node(0).Machine = &Machine{Disks: []Disk{
				{Name: "sda", Faults: []string{"it cannot read 8 of its sectors"}},
				{Name: "sdb", Model: "HD 4000", Serial: "Z1", Pools: []string{"/mnt/disk 1", "/p"},
					Faults: []string{"its own test says that it fails", "it has replaced 900 bad sectors"}}}}
		}},
		{"worn disks", func(s *site) { s.wear(90, 120) }},
		{"disks that wear out together", func(s *site) { s.wear(75, 78); s.volume("vm1", InSync, InSync) }},
		{"overwritten disks", func(s *site) { s.pool(0).Repaired, s.pool(1).Overwritten = true, "a partition" }},
		{"thin pools that fill", func(s *site) { s.putOn(0, thinPool(0)); s.putOn(1, thinPool(10)) }},
		{"a degraded array and an unwatched thin pool", (*site).breakLayers},
		{"an inactive pool", (*site).deactivatePool},
		{"settings that endanger pools and a state", (*site).endangerPools},
		{"a pool in memory", func(s *site) { s.pool(0).Warning = "it is in memory" }},
		{"a drain with room", func(s *site) { s.node(0).Draining = true; s.volume("vm1", InSync) }},
		{"a drain without room", func(s *site) {
			s.node(0).Draining = true
			s.volume("vm1", InSync, InSync)
			s.volume("vm2", InSync, InSync)
		}},
		{"a drained node and an empty pool", func(s *site) { s.node(0).Draining, s.pool(1).Draining = true, true }},
		{"removals that the leader finishes", func(s *site) {
			s.volume("vm1", InSync)
			gone := catalog.Place{Node: s.node(1).ID, Pool: ids.Pool{99}}
			s.State.Removals = []catalog.Removal{{Node: s.node(0).ID, By: s.node(1).ID},
				{Node: gone.Node, Pool: gone.Pool, Path: "/old", Replace: true}}
			s.RemovalObstacles = map[catalog.Place][]string{gone: {"/new does not work"}}
		}},
		{"an evacuation with volumes in the trash", func(s *site) {
			s.pool(0).Draining = true
			places := s.State.Volumes[s.volume("vm1", InSync, InSync).ID].Replicas
			for i := range byte(10) {
				s.State.Trash[ids.Volume{50 + i}] = catalog.TrashedVolume{
					Volume: catalog.Volume{Name: fmt.Sprint("old", i), Replicas: places}}
			}
		}},
	}
}

func volumeStates() []troubled {
	missed := func(s *site, name string, m controller.MissedStatus) {
		m.Node = s.node(1).ID
		s.Controller.Volumes = append(s.Controller.Volumes,
			controller.VolumeStatus{Volume: s.volume(name, InSync, InSync).ID, Missed: []controller.MissedStatus{m}})
	}
	chosen := func(s *site, v *Volume, n ids.Node) ids.Volume {
		s.record(v, func(c *catalog.Volume) { c.Server = n })
		return v.ID
	}
	return []troubled{
		{"a dead node with many volumes", func(s *site) {
			s.node(1).State = Dead
			for i := range 6 {
				s.volume(fmt.Sprint("vm", i), InSync, Unreachable)
			}
		}},
		{"missing replicas", func(s *site) {
			s.volume("moves", InSync, ResyncFailed).Wanted = 1
			s.Volumes[0].Replicas[0].Plan = Moves
			s.volume("one", InSync)
			s.volume("three", InSync, InSync).Wanted = 3
			s.volume("two", InSync).Wanted = 2
		}},
		{"snapshots that lack copies", func(s *site) {
			missed(s, "vm1", controller.MissedStatus{})
			missed(s, "vm2", controller.MissedStatus{WaitsForSpace: true})
			missed(s, "vm3", controller.MissedStatus{Err: "no answer in time"})
			s.State.Snapshots[s.volume("vm4", InSync, InSync).ID] = []catalog.Snapshot{{}}
			s.State.Snapshots[s.volume("vm5", InSync, InSync).ID] = []catalog.Snapshot{{Hidden: true}}
		}},
		{"volumes that wait", func(s *site) {
			s.volume("db", InSync, InSync).PauseReason = "no replica takes writes"
			for i := range 3 {
				v := s.volume(fmt.Sprint("vm", i), InSync, InSync)
				v.State, v.Reason = controller.Waits, "waits for node b"
			}
		}},
		{"hosts without a path", func(s *site) {
			b := catalog.Node{Name: "b", Portal: "192.0.2.2:3260"}
			s.WithoutPath = []HostsWithoutPath{{Volume: "vm1", Server: b, Hosts: []string{"h1"}},
				{Volume: "vm2", Server: b, Hosts: []string{"h1", "h2"}, Leads: true}}
		}},
		{"a host that ignores the virtual address", func(s *site) {
			s.Virtual = "192.0.2.9:3260"
			s.WithoutPath = []HostsWithoutPath{{Volume: "vm1", Server: catalog.Node{Name: "a"}, Hosts: []string{"h1"},
				Leads: true}}
		}},
		{"a share that is mounted at a follower", func(s *site) {
			s.WithoutPath = []HostsWithoutPath{{Volume: "office", Server: catalog.Node{Name: "a"},
				Hosts: []string{"192.0.2.77"}, Leads: true, MountedAt: "b"}}
		}},
		{"chosen servers", func(s *site) {
			s.Virtual, s.State.Upgraded = "192.0.2.9:3260", catalog.FollowingSince-1 // before relays
			chosen(s, s.volume("vm1", InSync), ids.Node{9})
			chosen(s, s.volume("vm2", InSync), s.node(1).ID)
			id := chosen(s, s.volume("vm3", InSync, InSync), s.node(1).ID)
			s.State.Exports[id] = catalog.Export{Volume: id}
			id = chosen(s, s.volume("vm4", InSync, InSync), s.node(1).ID)
			s.State.Maps = map[ids.Volume][]catalog.Mapping{id: {{Host: "h1"}}}
			chosen(s, s.volume("vm5", InSync, InSync), s.node(1).ID)
			id = chosen(s, s.volume("vm6", InSync, InSync), s.Leader)
			s.State.Exports[id] = catalog.Export{Volume: id}
		}},
		{"a chain of clones", func(s *site) {
			last := s.volume("c0", InSync).ID
			for i := range 6 {
				v := s.volume(fmt.Sprint("c", i+1), InSync)
				s.record(v, func(c *catalog.Volume) { c.Source = &catalog.CloneSource{Volume: last} })
				last = v.ID
			}
		}},
		{"a deleted source that works", func(s *site) { s.deletedSource() }},
		{"a deleted source that waits", func(s *site) {
			s.Controller.Volumes = []controller.VolumeStatus{{Volume: s.deletedSource(), State: controller.Waits,
				Reason: "its mirror ended"}}
		}},
		{"a deleted source on a dead node", func(s *site) { s.deletedSource(); s.node(1).State = Dead }},
		{"a deleted source without a disk", func(s *site) { s.deletedSource(); s.pool(1).State = PoolAbsent }},
		{"a deleted source without a leader", func(s *site) {
			s.deletedSource()
			s.node(1).State, s.Leader = Dead, ids.Node{}
		}},
		{"a resync keeps failing", func(s *site) {
			v := s.volume("vm1", InSync, ResyncFailed)
			s.Controller.Volumes = []controller.VolumeStatus{{Volume: v.ID, SyncProblems: []controller.SyncProblem{
				{Node: s.node(1).ID, Cause: controller.CauseDisk, Err: "the disk failed"}}}}
		}},
		{"leftovers", func(s *site) {
			s.State.Base = 5
			s.Controller.Leftovers = []controller.LeftoverStatus{{Node: s.Leader, Volume: ids.Volume{77}},
				{Node: s.Leader, Volume: ids.Volume{78}, Whole: true}}
			for i := range 4 {
				s.Controller.Leftovers = append(s.Controller.Leftovers,
					controller.LeftoverStatus{Node: s.node(1).ID, Volume: s.volume(fmt.Sprint("vm", i), InSync).ID})
			}
		}},
		{"names that differ in case", func(s *site) { s.TargetNameClashes = []TargetNameClash{{"VM1", "vm1"}} }},
		{"Windows hosts without a failover cluster", func(s *site) {
			hosts := []string{"iqn.1991-05.com.microsoft:hv1", "iqn.1991-05.com.microsoft:hv2"}
			s.node(0).Machine.WriteConflicts = map[string]warning.WriteConflict{
				s.volume("vm1", InSync, InSync).Name: {Writers: hosts}}
			s.node(1).Machine.WriteConflicts = map[string]warning.WriteConflict{
				s.volume("vm2", InSync, InSync).Name: {Writers: hosts[:1], Refused: hosts[1:]}}
		}},
		{"rescued writes", func(s *site) {
			a, b, c := ids.ID{15: 1}, ids.ID{15: 2}, ids.ID{15: 3}
			whole := []ids.Pool{s.pool(0).ID, s.pool(1).ID}
			s.State.Snapshots[s.volume("vm1", InSync, InSync).ID] = []catalog.Snapshot{
				{ID: a, Name: catalog.RescuedName(a), CompleteIn: whole}, {ID: b, Name: "rescued-by-anna",
					CompleteIn: whole},
				{ID: c, Name: catalog.RescuedName(c), CompleteIn: whole, Hidden: true}}
		}},
		{"a host has a former secret", func(s *site) {
			s.HostPaths = []whatif.Path{{Host: "esx1", Volume: s.volume("vm1", InSync, InSync).Name, Server: "a",
				Kind: byFloating, Nodes: []string{"a"}, Outdated: []string{"a"}}}
		}},
		{"a mapped LUN was rolled back", func(s *site) {
			v := s.State.Volumes[s.volume("vm1", InSync, InSync).ID]
			v.HostFence = catalog.HostFence{Index: 9, Initiators: []string{"iqn.a", "iqn.b"},
				Openers: []catalog.Opener{{Initiator: "iqn.b"}}}
			s.State.Volumes[v.ID] = v
			s.State.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", IQNs: []string{"iqn.a"}},
				"linux1": {Name: "linux1", IQNs: []string{"iqn.b"}}}
			s.State.Maps = map[ids.Volume][]catalog.Mapping{v.ID: {{Host: "esx1", LUN: 1}, {Host: "linux1", LUN: 1}}}
		}},
		{"nodes bar one path to a mapped LUN, and two hosts at a target", func(s *site) {
			mapped, own := s.volume("vm1", InSync, InSync).ID, s.volume("vm2", InSync, InSync).ID
			s.State.Hosts = map[string]catalog.Host{"linux1": {Name: "linux1", IQNs: []string{"iqn.b"}}}
			s.State.Maps = map[ids.Volume][]catalog.Mapping{mapped: {{Host: "linux1", LUN: 1}}}
			s.node(0).Machine.Barred = map[ids.Volume][]string{own: {"iqn.b"}}
			s.node(1).Machine.Barred = map[ids.Volume][]string{mapped: {"iqn.b"}, own: {"iqn.a", "iqn.b"}}
		}},
		{"root is squashed to root", func(s *site) {
			s.State.Shares = map[ids.Volume]catalog.ShareExport{s.volume("files", InSync, InSync).ID: {
				Rules: []catalog.ShareRule{
					{Clients: netip.MustParsePrefix("192.0.2.0/24"), Squash: catalog.SquashRoot},
					{Clients: netip.MustParsePrefix("192.0.2.7/32"), Squash: catalog.SquashRoot, AnonUID: 65534,
						AnonGID: 65534},
					{Clients: netip.MustParsePrefix("192.0.2.9/32"), Squash: catalog.SquashNone},
					{Clients: netip.MustParsePrefix("192.0.2.8/32"), Squash: catalog.SquashAll}}}}
		}},
	}
}

func clusterStates() []troubled {
	return []troubled{
		{"backups", func(s *site) {
			s.node(0).Machine.BackupError, s.node(1).Machine.Backup = "the disk is full", s.Now.Add(-100*time.Hour)
			s.UnencryptedBackupServer = "backup.example.com"
		}},
		{"findings on a machine", func(s *site) {
			s.node(1).Machine.Findings = warning.Findings{
				Firewall: []warning.Finding{{About: "host", Todo: "type this on that host", Command: "pvesh create",
					Summary: "the firewall of Proxmox is on, and closes inbound UDP to 7460"}},
				Machine: []warning.Finding{{About: "pools", Summary: "/dev/sdb: guest 100 has this disk"}}}
		}},
		{"loops that fail", func(s *site) { s.node(1).Machine.PanickedLoops = []string{"history", "schedules"} }},
		{"encrypted nodes that may stay locked", func(s *site) {
			s.State.DiskEncryption = catalog.DiskEncryption{Key: "key",
				NodeStatus: map[ids.Node]catalog.NodeEncryption{s.node(0).ID: {StateEncrypted: true}}}
			s.node(1).Machine.Locks = []warning.LockFault{{Problem: warning.ServerFails, About: "w",
				Summary: "refused"},
				{Problem: warning.HeaderFails, About: "/p"}}
		}},
		{"a former sheet, and a key server on a node", func(s *site) {
			s.State.DiskEncryption = catalog.DiskEncryption{Key: "key",
				NodeStatus: map[ids.Node]catalog.NodeEncryption{s.node(0).ID: {Stale: true}}}
			s.node(1).Machine.HasKeyServer = true
		}},
		{"a share that is low on space", func(s *site) { s.fillShare(s.volume("images", InSync, InSync), 90) }},
		{"a user near the quota", func(s *site) { s.fillQuota(s.volume("office", InSync, InSync), 95) }},
		{"a full share", func(s *site) { s.fillShare(s.volume("images", InSync, InSync), 100) }},
		{"a catalog that fills", func(s *site) { s.CatalogFilled = 0.806 }},
		{"resyncs that are held", func(s *site) {
			s.State.Resync = catalog.ResyncLimits{Paused: true,
				Limit: 50 << 20}
		}},
		{"an overdue scrub", func(s *site) { s.scrubDeadlines(-time.Hour, time.Hour) }},
		{"overdue scrubs", func(s *site) { s.scrubDeadlines(-time.Hour, -48*time.Hour, -time.Hour) }},
		{"an abandoned import beside one that runs", func(s *site) {
			for i, idle := range []time.Duration{2 * time.Hour, time.Minute} {
				v := s.State.Volumes[s.volume(fmt.Sprint("vm", i+1), InSync, InSync).ID]
				v.Restoring = &catalog.RestoreState{Offset: v.Size / 4,
					Import: &catalog.ImportState{Active: s.Now.Add(-idle)}}
				s.State.Volumes[v.ID] = v
			}
		}},
		{"restored volumes whose former cluster may run, one of them from a removed repository", func(s *site) {
			s.State.Repositories = map[ids.ID]catalog.Repository{{1}: {ID: ids.ID{1}, Unique: "u", ReadOnly: true,
				RepositorySettings: catalog.RepositorySettings{Name: "offsite"}}}
			for i, repository := range []string{"u", "removed"} {
				v := s.State.Volumes[s.volume(fmt.Sprint("vm", i+1), InSync, InSync).ID]
				v.Withheld = &catalog.WithheldAccess{Repository: repository}
				s.State.Volumes[v.ID] = v
			}
		}},
		{"two releases", func(s *site) { s.node(1).Release, s.node(2).Release = "1.1.0", "1.2.0+ab" }},
		{"an upgrade", func(s *site) { s.State.Upgraded = catalog.Version - 1 }},
		{"a failed update", func(s *site) {
			s.node(1).Machine.Updates = &Updates{Record: UpdateRecord{Run: "1",
				Failure: UpdateFailure{Node: "b", Reason: "dpkg: error processing package tzdata\nE: dpkg has failed"}}}
		}},
		{"a failed installation", func(s *site) {
			s.node(1).Machine.Updates = &Updates{InstallError: "E: dpkg has failed"}
		}},
		{"an unreadable source", func(s *site) {
			s.node(1).Machine.Updates = &Updates{Checked: s.Now.AddDate(0, 0, -20), CheckError: "E: Failed to fetch"}
		}},
		{"an expiring source key", func(s *site) {
			s.node(1).Machine.Updates = &Updates{OwnSource: true, KeyExpires: s.Now.AddDate(0, 0, 20)}
		}},
		{"an expired source key", func(s *site) {
			s.node(1).Machine.Updates = &Updates{DebianOnly: true, KeyExpires: s.Now.AddDate(0, 0, -1)}
		}},
		{"an old boot loader", func(s *site) { s.node(1).Machine.Updates = &Updates{HasOldBootLoader: true} }},
		{"an unconfirmed sheet for the catalog", func(s *site) {
			s.State.Upgraded, s.State.CatalogKey = catalog.Version, catalog.CatalogKey{Key: "key", Needed: true}
		}},
		{"secrets that a restore lacked", func(s *site) {
			lost := catalog.StandIn("abcdefghijk")
			s.State.Hosts = map[string]catalog.Host{"esx1": {Name: "esx1", CHAPUser: "esx1", CHAPSecret: lost,
				MutualUser: "pms", MutualSecret: lost}}
			s.State.Overrides.UPS = map[string]catalog.UPS{"a": {User: "nut", Password: catalog.Secret(lost)}}
		}},
		{"exposed keys", func(s *site) { s.State.Keys.Exposed = []string{"c"} }},
		{"exposed keys of a name that is in use", func(s *site) { s.State.Keys.Exposed = []string{"B", "c"} }},
		{"new keys", func(s *site) { s.State.Keys.Change = &catalog.KeyChange{} }},
		{"new keys that wait", func(s *site) {
			s.State.Keys.Change, s.KeysWaitFor = &catalog.KeyChange{}, []string{"a", "b", "w"}
		}},
	}
}
