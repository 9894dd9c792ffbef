package health

import (
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file walks through the repairs of a volume whose only in-sync replica is lost.

// loseOnlyCopy lets vm1 be exported, and miss writes on a. Then b dies, and a leads in epoch 2.
func (s *site) loseOnlyCopy() {
	v := &s.Volumes[0]
	s.record(v, func(c *catalog.Volume) { c.Lineage = ids.Lineage{1} })
	s.serve(v)
	s.apply(catalog.SetExport{Epoch: 1, Export: catalog.Export{Volume: v.ID,
		Initiators: []string{"iqn.2026-01.x:pve1"}}},
		catalog.RemoveMember{Epoch: 1, Volume: v.ID, Node: s.Self, Reason: "it was offline"},
		catalog.TakeOver{Node: s.Self, Epoch: 2})
	s.node(1).State, s.pool(1).State = Dead, PoolUnknown
	v.State, v.Reason, v.Replicas[0].State = controller.Waits, "it waits for b", Stale
}

func onlyCopyIsLost() repairStep {
	return repairStep{(*site).loseOnlyCopy, "systemctl start pmsapp", "node-away replica-missing volume-waits",
		"Effect on guests: I/O is paused: guest 101 (web) is unavailable."}
}

func TestForceOlderReplica(t *testing.T) {
	walkRepair(t, []repairStep{
		onlyCopyIsLost(),
		{func(s *site) {
			v := &s.Volumes[0]
			c := s.State.Volumes[v.ID]
			s.apply(catalog.ForceVolume{Epoch: 2, Volume: v.ID, Version: c.Version, Place: v.Replicas[0].Place,
				From: c.Lineage, Lineage: ids.Lineage{2}})
			v.State, v.Reason, v.Replicas[0].State, v.Replicas[1].State = controller.Serving, "", InSync, Unreachable
		}, "Node b is offline.", "node-away replica-missing", "Guest 101 (web) can read and write again."},
		{(*site).secondNodeResyncs, "Node b is resyncing.", "replica-missing", "Node b is online again."},
		{(*site).isInSync, "", "", "is no longer degraded"},
	})
}

// TestWithdrawAndDelete: a volume that is given up is not reported as recovered.
func TestWithdrawAndDelete(t *testing.T) {
	walkRepair(t, []repairStep{
		onlyCopyIsLost(),
		{func(s *site) { s.apply(catalog.Withdraw{Epoch: 2, Volume: s.Volumes[0].ID}) }, "Node b is offline.",
			"node-away replica-missing volume-waits", ""},
		{func(s *site) {
			v := s.State.Volumes[s.Volumes[0].ID]
			s.apply(catalog.DeleteVolume{Epoch: 2, Volume: v.ID, Version: v.Version})
			s.Volumes = nil
		}, "Node b is offline.", "node-away", "is deleted or renamed"},
		{func(s *site) { s.node(1).State, s.pool(1).State = Alive, PoolOK }, "", "", "Node b is online again."},
	})
}

func TestForceAllVolumes(t *testing.T) {
	walkRepair(t, []repairStep{
		{func(s *site) {
			v := &s.Volumes[0]
			s.State.Ancestors = []catalog.Ancestor{{}}
			v.State, v.Restored, v.ReplicasAgree = controller.NeedsForce, true, true
			v.Replicas[0].State, v.Replicas[1].State = NotKnown, NotKnown
		}, "pmsapp volume force --all", "volume-waits", "since the quorum was forced"},
		{func(s *site) {
			v := &s.Volumes[0]
			v.State, v.Restored, v.ReplicasAgree = controller.Serving, false, false
			v.Replicas[0].State, v.Replicas[1].State = InSync, InSync
		}, "", "", "can read and write again"},
	})
}
