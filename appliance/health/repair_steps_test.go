package health

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// repairStep is one moment of a repair, and what the status has to say then.
type repairStep struct {
	change   func(*site)
	shows    string // a part of the first problem and its next step; empty: there is no problem
	warnings string // all kinds, in their order
	mail     string // a part of the mails that the step causes; empty: there is neither a mail nor an event
}

// walkRepair checks the status, the events and the mails after each step of a repair. The volume vm1 of guest 101
// begins on a and b.
func walkRepair(t *testing.T, steps []repairStep) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.t, s.Now = t, time.Now()
		s.volume("vm1", InSync, InSync).Owner = "guest 101 (web)"
		box := newMailbox(t, s)
		for i, step := range steps {
			mails, logged := box.after(step.change)
			box.mu.Lock()
			step.checkStatus(t, i, s)
			alarms, wanted := len(s.State.Alarms), len(strings.Fields(step.warnings))
			if !s.Leading { // only a leader records alarms
				wanted = 0
			}
			box.mu.Unlock()
			text := ""
			for _, m := range mails {
				text += m.Title + "\n" + m.Text()
			}
			if !strings.Contains(text, step.mail) || (step.mail == "") != (text == "") ||
				(text == "") != (len(logged) == 0) || alarms != wanted {
				t.Errorf("step %d: %d alarms, the events %q; want a mail with %q:\n%s", i, alarms, logged, step.mail,
					text)
			}
		}
	})
}

func (step repairStep) checkStatus(t *testing.T, i int, s *site) {
	var kinds []string
	for _, w := range Warnings(s.facts()) {
		kinds = append(kinds, string(w.Kind))
	}
	h, first := s.judged(t, t.Name()), ""
	if len(h.Problems) > 0 {
		first = h.Problems[0].Text + " " + h.Problems[0].Todo()
	}
	if got := strings.Join(kinds, " "); got != step.warnings || !strings.Contains(first, step.shows) ||
		step.shows == "" && (first != "" || h.Safety != Safe) {
		t.Errorf("step %d: %q, %q, with the warnings %q; want %q and %q", i, first, h.Text, got, step.shows,
			step.warnings)
	}
	if step.warnings == "draining" && h.Safety != Safe {
		t.Errorf("step %d: planned work is shown as a risk: %s", i, h.Text)
	}
}

// apply commits real commands to the site's catalog.
func (s *site) apply(all ...catalog.Body) {
	s.t.Helper()
	for _, body := range all {
		entry, err := s.State.Encode(catalog.Command{Time: time.Now(), Body: body})
		if err == nil {
			s.State, _, err = catalog.Apply(s.State, s.State.Index+1, entry)
		}
		if err != nil {
			s.t.Errorf("%T: %v", body, err)
		}
	}
}

// serve lets a lead in epoch 1, and serve a volume.
func (s *site) serve(v *Volume) {
	s.apply(catalog.TakeOver{Node: s.Self, Epoch: 1}, catalog.RecordServed{Epoch: 1,
		Volumes: []catalog.VolumeVersion{{Volume: v.ID, Version: s.State.Volumes[v.ID].Version}}})
	v.State = controller.Serving
}

var (
	oldPlace   = catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}
	newPlace   = catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2, 1}}
	otherPlace = catalog.Place{Node: ids.Node{4}, Pool: ids.Pool{4}}
)

// addEmptyPool adds a pool to b, or a node c with a pool.
func (s *site) addEmptyPool(at catalog.Place) {
	p := Pool{ID: at.Pool, Node: at.Node, Path: "/new", Size: 1000 << 30, Free: 1000 << 30, State: PoolOK}
	if at == newPlace {
		s.node(1).Pools = append(s.node(1).Pools, p)
		return
	}
	n := *s.node(0)
	n.ID, n.Name, n.Pools = at.Node, "c", []Pool{p}
	s.Nodes, s.Votes = append(s.Nodes, n), s.Votes+1
}

// placeReplicas gives vm1 these replicas besides the one on a. The last one is the successor of one that moves.
func (s *site) placeReplicas(others ...Replica) {
	v := &s.Volumes[0]
	v.Replicas = append(v.Replicas[:1], others...)
	s.record(v, func(c *catalog.Volume) {
		c.Replicas, c.InSync, c.Leaving = nil, nil, nil
		for _, r := range v.Replicas {
			if c.Replicas = append(c.Replicas, r.Place); r.State == InSync {
				c.InSync = append(c.InSync, r.Place)
			}
			if r.Plan == Moves {
				c.Leaving = append(c.Leaving, catalog.LeavingReplica{Node: r.Node, For: others[len(others)-1].Node})
			} else if r.Plan == Leaves {
				c.Leaving = append(c.Leaving, catalog.LeavingReplica{Node: r.Node})
			}
		}
	})
}

// lacksSnapshot makes the replica of vm1 on a node lack a snapshot that a and the old pool have.
func (s *site) lacksSnapshot(n ids.Node) {
	v := &s.Volumes[0]
	v.Replicas[slices.IndexFunc(v.Replicas, func(r Replica) bool { return r.Node == n })].Missed = 1
	s.State.Snapshots[v.ID] = []catalog.Snapshot{{CompleteIn: []ids.Pool{s.pool(0).ID, oldPlace.Pool}}}
	s.Controller.Volumes = []controller.VolumeStatus{{Volume: v.ID, Missed: []controller.MissedStatus{{Node: n}}}}
}

func (s *site) orderPoolReplacement() {
	s.addEmptyPool(newPlace)
	s.pool(1).Draining = true
	s.State.Removals = []catalog.Removal{{Node: oldPlace.Node, Pool: oldPlace.Pool, Path: "/p", Replace: true,
		NewPath: "/new", NewPool: newPlace.Pool}}
}

func (s *site) endRemoval() {
	s.State.Removals, s.State.PoolMoves, s.Controller.Volumes = nil, nil, nil
}

func TestReplaceFailingDisk(t *testing.T) {
	const both = "disk-failing draining"
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.node(1).Machine.Disks = []Disk{{Name: "sdb", Pools: []string{"/p"}, Faults: []string{"it is old"}}}
		}, "pmsapp pool replace b /p NEW", "disk-failing", "Disk sdb of b is failing."},
		{func(s *site) {
			s.orderPoolReplacement()
			s.State.PoolMoves = []catalog.PoolMove{{From: oldPlace.Pool, To: newPlace.Pool, Why: catalog.WhyDrain}}
		}, "Disk sdb of b is being replaced. You need not", both, "Disk sdb of b is being replaced."},
		{func(s *site) { s.DrainProgress = map[catalog.Place]int{oldPlace: 63} }, "is being replaced: 63 %.", both, ""},
		{func(s *site) { s.State.Resync.Paused = true }, "pmsapp resync resume", both + " resync-held",
			"pmsapp resync resume"},
		{func(s *site) {
			s.State.Resync.Paused, s.State.PoolMoves[0].Failed = false, "no answer"
			s.RemovalObstacles = map[catalog.Place][]string{oldPlace: {"a move to the new pool has failed"}}
		}, "is being replaced, but that is held up", both, "is held up"},
		{func(s *site) {
			s.RemovalObstacles, s.State.PoolMoves, s.DrainProgress[oldPlace] = nil, nil, 100
			s.placeReplicas(Replica{Place: newPlace, State: InSync})
		}, "is being replaced: 99 %.", both, ""},
		{func(s *site) { s.node(1).Pools, s.node(1).Machine.Disks = s.node(1).Pools[1:], nil; s.endRemoval() }, "", "",
			"Disk sdb of b is removed from the cluster."},
	})
}

// TestReplaceDiskByClient: without a recorded removal, only the move shows that the replicas have a place.
func TestReplaceDiskByClient(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { s.pool(1).Draining = true }, "cannot be emptied", "draining",
			"Add a disk of at least 150 GiB to b."},
		{func(s *site) {
			s.addEmptyPool(newPlace)
			s.State.PoolMoves = []catalog.PoolMove{{Volume: s.Volumes[0].ID, From: oldPlace.Pool, To: newPlace.Pool}}
		}, "is being emptied. You need not", "draining", ""},
	})
}

func TestReplaceDeadDisk(t *testing.T) {
	const replaced, degraded = "Pool /p of b is being replaced", "replica-missing draining"
	var fresh []Pool
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.pool(1).State, s.pool(1).Error, s.pool(1).Since = PoolFailed, "the disk fails", s.Now
			s.placeReplicas(Replica{Place: oldPlace, State: Unreachable})
		}, "pmsapp pool replace b /p NEW", "pool-failed replica-missing",
			"Path of the disk: /p\nNext step: Replace the disk.\n    pmsapp pool replace b /p NEW\n    NEW stands for"},
		{func(s *site) {
			s.orderPoolReplacement()
			s.placeReplicas(Replica{Place: oldPlace, State: Unreachable, Plan: Leaves})
		}, "has failed, and is being replaced. You need not", "pool-failed " + degraded, "You need not do anything."},
		{func(s *site) { fresh, s.node(1).Pools = s.node(1).Pools[1:], nil; s.placeReplicas() },
			replaced, "no-pool " + degraded, "Still open: " + replaced},
		{func(s *site) { s.node(1).Pools = fresh }, replaced + ". You need not", degraded,
			"Node b has a disk for volumes."},
		{func(s *site) {
			s.DrainProgress = map[catalog.Place]int{oldPlace: 40}
			s.placeReplicas(Replica{Place: newPlace, State: Resyncing, Done: 4, Total: 10, Seconds: 600})
		}, replaced + ": 40 %. The copies will take about 10 minutes.", degraded, ""},
		{func(s *site) {
			s.placeReplicas(Replica{Place: newPlace, State: InSync})
			s.lacksSnapshot(newPlace.Node)
		},
			replaced, "snapshot-copies draining", "is no longer degraded"},
		{func(s *site) { s.placeReplicas(Replica{Place: newPlace, State: InSync}); s.endRemoval() }, "", "",
			"nothing stops"},
	})
}

// TestMoveToOtherNode walks through all repairs that move a working replica to another node.
func TestMoveToOtherNode(t *testing.T) {
	for name, c := range map[string]struct {
		begin           func(*site)
		shows, warnings string
	}{
		"node replace": {func(s *site) {
			s.State.Removals = []catalog.Removal{{Node: oldPlace.Node, By: otherPlace.Node}}
		}, "Node b is being replaced", "draining"},
		"node drain": {func(s *site) { s.node(1).Draining = true }, "Node b is being emptied", "draining"},
		"pool remove": {func(s *site) {
			s.pool(1).Draining, s.State.Removals = true, []catalog.Removal{{Node: oldPlace.Node, Pool: oldPlace.Pool}}
		}, "Pool /p of b is being removed", "draining"},
		"class": {func(s *site) {
			s.record(&s.Volumes[0], func(c *catalog.Volume) { c.Class = "ssd" })
			s.pool(0).Class, s.pool(1).Class, s.pool(3).Class = "ssd", "hdd", "ssd"
		}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			old := Replica{Place: oldPlace, State: InSync, Plan: Moves}
			successor := func(state ReplicaState) func(*site) {
				return func(s *site) { s.placeReplicas(old, Replica{Place: otherPlace, State: state}) }
			}
			walkRepair(t, []repairStep{
				{func(s *site) { s.addEmptyPool(otherPlace); c.begin(s) }, c.shows, c.warnings, c.shows},
				{successor(Stale), c.shows, c.warnings, ""},
				{successor(Queued), c.shows, c.warnings, ""},
				{successor(ResyncFailed), cmp.Or(c.shows, "Guest 101"), strings.TrimSpace("replica-missing " +
					c.warnings), "guest 101"},
				{successor(Resyncing), c.shows, c.warnings, "resolved: "},
				{func(s *site) { successor(InSync)(s); s.lacksSnapshot(otherPlace.Node) }, c.shows, c.warnings, ""},
				{func(s *site) {
					s.Controller.Volumes = nil
					s.placeReplicas(Replica{Place: oldPlace, Plan: Leaves}, Replica{Place: otherPlace, State: InSync})
				}, c.shows, c.warnings, ""},
			})
		})
	}
}

func TestAddDiskToLowPool(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { s.pool(0).Free, s.pool(1).Free = 80<<30, 70<<30 },
			"The disks are low on space. Add a disk to each node that lacks space, first one of at least 1.5 TiB to b",
			"pool-low pool-low", "When the disk is full"},
		{func(s *site) { s.pool(0).Free = 500 << 30 }, "Pool /p of b is 93 % full. Add a disk of at least 1.5 TiB to b",
			"pool-low", "Still open: Pool /p of b is 93 % full."},
		{func(s *site) { s.addEmptyPool(newPlace); s.takes(500, 0, 0) },
			"Move vm1 to another disk of b: pmsapp pool rebalance", "pool-low", ""},
		{func(s *site) {
			s.State.PoolMoves = []catalog.PoolMove{{Volume: s.Volumes[0].ID, From: oldPlace.Pool, Since: 7}}
			s.Controller.PoolMoves = []controller.PoolMoveStatus{{Since: 7, Seconds: 300}}
		}, "Data is moving to another disk, which will take about 5 minutes. Wait", "pool-low", ""},
		{func(s *site) {
			s.placeReplicas(Replica{Place: newPlace, State: InSync})
			s.pool(1).Free, s.State.PoolMoves = 180<<30, nil
		}, "", "", "resolved: pool /p of b has more free space again"},
	})
}

func TestFreeSpaceInFullPool(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { s.pool(0).Free, s.pool(1).Free = 0, 0; s.takes(100, 1, 300) }, "pmsapp volume purge old",
			"pool-full pool-full",
			"Effect on guests: Hosts can write nothing new to guest 101 (web)."},
		{func(s *site) { s.pool(0).Free, s.pool(1).Free = 300<<30, 300<<30; clear(s.State.Trash) }, "", "",
			"is no longer almost full"},
	})
}
