package health

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/lineage"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file walks through the repairs of nodes, of the cluster and of repositories. repair_steps_test.go has those of
// disks.

func (s *site) secondNodeDies() {
	s.node(1).State, s.pool(1).State = Dead, PoolUnknown
	s.placeReplicas(Replica{Place: oldPlace, State: Unreachable})
}

func (s *site) secondNodeResyncs() {
	s.node(1).State, s.pool(1).State = Alive, PoolOK
	s.placeReplicas(Replica{Place: oldPlace, State: Resyncing})
}

func (s *site) isInSync() { s.placeReplicas(Replica{Place: oldPlace, State: InSync}) }

func TestStartDeadNode(t *testing.T) {
	walkRepair(t, []repairStep{
		{(*site).secondNodeDies, "systemctl start pmsapp", "node-away replica-missing",
			"Effect on guests: Guests on other hosts keep running."},
		{(*site).secondNodeResyncs, "Node b is resyncing. Wait", "replica-missing", "Still open: Node b is resyncing."},
		{(*site).isInSync, "", "", "resolved: guest 101 (web) is no longer degraded"},
	})
}

func TestReplaceDeadNode(t *testing.T) {
	walkRepair(t, []repairStep{
		{(*site).secondNodeDies, "Node b is offline.", "node-away replica-missing", "It concerns: guest 101 (web)"},
		{func(s *site) {
			s.addEmptyPool(otherPlace)
			s.State.Removals = []catalog.Removal{{Node: oldPlace.Node, By: otherPlace.Node}}
			s.placeReplicas(Replica{Place: oldPlace, State: Unreachable, Plan: Moves},
				Replica{Place: otherPlace, State: Resyncing})
		}, "Node b is offline, and is being replaced. You need not", "node-away replica-missing draining",
			"Next step: You need not do anything."},
		{func(s *site) {
			s.Nodes, s.Votes = append(s.Nodes[:1], s.Nodes[2:]...), 3
			delete(s.State.Nodes, oldPlace.Node)
			s.placeReplicas(Replica{Place: otherPlace, State: InSync})
			s.endRemoval()
			s.State.Keys.Exposed = []string{"b"}
		}, "pmsapp cluster rekey", "keys", "Node b is removed from the cluster."},
		{func(s *site) { s.State.Keys.Change = &catalog.KeyChange{} }, "is changing its keys. You need not", "keys",
			""},
		{func(s *site) { s.State.Keys.Change, s.State.Keys.Exposed = nil, nil }, "", "", "All nodes have new keys."},
	})
}

func TestAddWitness(t *testing.T) {
	var witness Node
	walkRepair(t, []repairStep{
		{func(s *site) { witness, s.Nodes, s.Votes = *s.node(2), s.Nodes[:2], 2 }, "pmsapp node token --witness",
			"two-voters", "If either node fails"},
		{func(s *site) { s.Nodes, s.Votes = append(s.Nodes, witness), 3 }, "", "",
			"If any one dies now, nothing stops."},
	})
}

func TestEndMaintenance(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { s.State.Maintenance = s.node(1).ID; s.secondNodeDies() }, "is in maintenance", "", ""},
		{func(s *site) { s.secondNodeResyncs(); s.isInSync(); s.State.Window.Overdue = true },
			"pmsapp node maintenance b --end", "maintenance", "for longer than expected"},
		{func(s *site) { s.State.Maintenance, s.State.Window = ids.Node{}, catalog.MaintenanceWindow{} }, "", "",
			"is no longer overdue"},
	})
}

func TestHandOverForShares(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { s.shares("", "192.0.2.2:2049") }, "pmsapp leader transfer b", "shares-address",
			"Effect on guests: Clients cannot reach any share"},
		{func(s *site) { s.Self, s.Leader = s.node(1).ID, s.node(1).ID }, "pmsapp share enable", "shares-address", ""},
		{func(s *site) { s.shares("192.0.2.1:2049", "192.0.2.2:2049") }, "", "", "NFS settings is fixed"},
	})
}

func TestFinishUpgrade(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) { s.node(1).Release = "1.1.0" }, "Install the newest one", "releases", "New features wait"},
		{func(s *site) { s.node(1).Release, s.State.Upgraded = "1.2.0", catalog.Version-1 },
			"pmsapp cluster upgrade finish", "upgrade", "All nodes run the same release."},
		{func(s *site) { s.State.Upgraded = catalog.Version }, "", "", "No upgrade waits"},
	})
}

func TestRejoinAfterForcedQuorum(t *testing.T) {
	former := func(is lineage.Presence) func(*site) {
		return func(s *site) {
			s.secondNodeDies()
			s.node(1).State = NotJoined
			s.Former = []lineage.FormerNodeStatus{{ID: s.node(1).ID, Name: "b",
				Presence: is, CanNotify: true}}
		}
	}
	var off lineage.Presence
	walkRepair(t, []repairStep{
		{former(off), "Start it where it reaches this node", "node-away replica-missing", "has not joined"},
		{former(lineage.Superseded), "Let it rejoin: pmsapp node rejoin b", "superseded node-away replica-missing",
			"Node b is superseded."},
		{func(s *site) { s.Former = nil; s.secondNodeResyncs() }, "is resyncing", "replica-missing",
			"Node b is online again."},
		{(*site).isInSync, "", "", "is no longer degraded"},
	})
}

func TestBringBackOnlyCopy(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.placeReplicas(Replica{Place: oldPlace, State: Stale})
			s.pool(0).State, s.Volumes[0].State = PoolAbsent, controller.Waits
			s.volume("vm2", Stale, InSync).Replicas[0].Plan = Leaves
		}, "Bring this disk back", "pool-failed replica-missing replica-missing volume-waits",
			"guest 101 (web) is unavailable. The others keep running."},
		{func(s *site) {
			s.pool(0).State, s.Volumes[0].State, s.Volumes = PoolOK, controller.Serving, s.Volumes[:1]
			s.secondNodeResyncs()
		}, "is resyncing", "replica-missing", "Guest 101 (web) can read and write again."},
		{(*site).isInSync, "", "", "is no longer degraded"},
	})
}

// TestNewBackupDisk: the advice for a missing backup disk also leads to an end if the admin mounts a new, empty disk.
func TestNewBackupDisk(t *testing.T) {
	old, fresh := ids.ID{1}, ids.ID{3}
	repository := func(s *site, id ids.ID, name string, isConfirmed bool, failures ...catalog.JobFailure) {
		s.State.Repositories[id] = catalog.Repository{ID: id, Added: s.Now, Failures: failures,
			Name: name, Node: "b", Address: "/mnt/usb",
			Confirmed: isConfirmed}
	}
	schedule := func(s *site, to ids.ID) {
		s.State.Schedules = map[ids.ID]catalog.Schedule{{2}: {Name: "nightly", Volumes: []string{"*"}, BackupTo: to}}
	}
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.State.Repositories = map[ids.ID]catalog.Repository{}
			repository(s, old, "usb", true, catalog.JobFailure{Job: catalog.JobBackup, Cause: catalog.CauseNotThere})
			schedule(s, old)
		}, "Plug its disk into b, and mount it.", "repository", "It concerns: guest 101 (web)"},
		{func(s *site) { s.OnOtherDisks = []string{"usb"} }, "pmsapp repository add NAME /mnt/usb --node b",
			"repository", ""},
		{func(s *site) {
			repository(s, fresh, "usb2", false)
			schedule(s, fresh)
			delete(s.State.Repositories, old)
		}, "pmsapp repository confirm usb2", "repository-sheet", "Repository usb is removed from the cluster."},
		{func(s *site) { repository(s, fresh, "usb2", true) }, "", "", "is confirmed"},
	})
}

// TestRollingRestart: the restart of one host after the other raises no alarm.
func TestRollingRestart(t *testing.T) {
	maintain := func(i int, on bool) func(*site) {
		return func(s *site) { s.apply(catalog.SetMaintenance{Node: s.node(i).ID, On: on}) }
	}
	const ofB = "pmsapp node maintenance b --end"
	walkRepair(t, []repairStep{
		{maintain(1, true), ofB, "", ""},
		{(*site).secondNodeDies, ofB, "", ""},
		{(*site).secondNodeResyncs, ofB, "", ""},
		{func(s *site) { s.isInSync(); maintain(1, false)(s) }, "", "", ""},
		{func(s *site) { maintain(0, true)(s); s.Self, s.Leader = s.node(1).ID, s.node(1).ID },
			"pmsapp node maintenance a --end", "", ""},
		{maintain(0, false), "", "", ""},
	})
}

// TestMeetAtNewAddresses: without a leader there is no mail, so the status has to lead to the command.
func TestMeetAtNewAddresses(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.Leader, s.Leading, s.PeerAddresses = ids.Node{}, false, []string{"192.0.2.2:7460", "192.0.2.3:7460"}
			s.node(1).State, s.node(2).State, s.Volumes[0].State = Dead, Dead, controller.NotLeading
			if text := Warnings(s.facts())[0].Text; !strings.Contains(text, "pmsapp cluster rediscover ADDRESS") {
				s.t.Errorf("the first warning does not lead to the command: %s", text)
			}
		}, "Nodes b and w are offline.", "no-leader node-away node-away", ""},
		{func(s *site) { s.node(1).State = Alive }, "have not elected a leader", "no-leader node-away", ""},
		{func(s *site) { s.Leader, s.Leading, s.PeerAddresses = s.Self, true, nil; s.serve(&s.Volumes[0]) },
			"w is offline.", "node-away", "a witness stores no data"},
		{func(s *site) { s.node(2).State = Alive }, "", "", "w is online again."},
	})
}

func TestRenewCertificate(t *testing.T) {
	const day = 24 * time.Hour
	endsIn := func(d time.Duration) func(*site) { return func(s *site) { s.CertificateEnd = s.Now.Add(d) } }
	walkRepair(t, []repairStep{
		{endsIn(14*day + time.Second), "", "", ""},
		{endsIn(14 * day), "The uploaded certificate expires on 2000-01-15. Upload a renewed one", "machine",
			"Effect on guests: This does not stop guests."},
		{endsIn(-day), "The uploaded certificate expired on 1999-12-31.", "machine", ""},
		{endsIn(90 * day), "", "", "is corrected"},
	})
}

func TestConfirmCatalogSheet(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) {
			s.State.Upgraded, s.State.CatalogKey = catalog.Version, catalog.CatalogKey{Key: "key", Needed: true}
		}, "pmsapp catalog sheet", "catalog-sheet", "recovery sheet"},
		{func(s *site) { s.State.CatalogKey.Confirmed = true }, "", "", "needs no confirmation any more"},
	})
}
