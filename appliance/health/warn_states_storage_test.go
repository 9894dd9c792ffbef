package health

import (
	"fmt"
	"net/netip"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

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
		{"a slow disk", func(s *site) { s.Controller.SlowPools = []ids.Pool{s.pool(1).ID} }},
		{"worn disks", func(s *site) { s.wear(90, 120) }},
		{"disks that wear out together", func(s *site) { s.wear(75, 78); s.volume("vm1", InSync, InSync) }},
		{"overwritten disks", func(s *site) { s.pool(0).Repaired, s.pool(1).Overwritten = true, "a partition" }},
		{"thin pools that fill", func(s *site) { s.putOn(0, thinPool(0)); s.putOn(1, thinPool(10)) }},
		{"a degraded array and an unwatched thin pool", (*site).breakLayers},
		{"an inactive pool", (*site).deactivatePool},
		{"settings that endanger pools and a state", (*site).endangerPools},
		{"a pool in memory", func(s *site) { s.pool(0).Warning = "it is in memory" }},
		{"the only replica in memory", func(s *site) { s.volume("vm1", InSync); s.pool(0).IsInMemory = true }},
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
