package health

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
)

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
