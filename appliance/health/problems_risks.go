package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// risks returns conditions that reduce safety, but for which there may be no warning: they are planned (a maintenance),
// intended by the admin (a single replica), or have only just appeared (a suspect node). They have the type Warning so
// that each can be the cause of a Problem, but they raise no alarm.
func (f Facts) risks() (all []warning.Warning) {
	add := func(w warning.Warning, b warning.Brief) {
		w.Brief = b
		all = append(all, w)
	}
	if f.Leader.IsZero() || f.FloorWait != nil {
		return nil
	}
	excused, isPlanned := f.nodeInMaintenance()
	if isPlanned {
		add(warning.Maintenance.About(warning.Node(excused.Name), warning.Overdue{Since: f.State.Window.Since}),
			f.maintenanceBrief(excused))
	}
	for _, n := range f.Nodes {
		if (n.State == Suspect || (n.State == Alive && n.IsSilent)) && !f.State.InMaintenanceWindow(n.ID) {
			all = append(all, silenceOf(n))
		}
	}
	advise := f.advisor()
	for _, p := range f.lowPools() {
		all = append(all, warning.PoolFull.About(f.subjectOf(p), warning.FreeSpace{Free: p.Free, Relief: advise(p)}))
	}
	stopped, _, changing := f.describeUnavailable()
	for _, v := range f.Volumes {
		it, wait := warning.Volume(v.Name), warning.Wait{Cause: warning.NotServed, Reason: v.Reason}
		switch {
		case slices.Contains(changing, v.Name):
			add(warning.VolumeWaits.About(it, wait), warning.Brief{Summary: "will be available in a few seconds",
				Do: "If it takes longer, look up what it waits for.", Command: "pmsapp volume show " + v.Name,
				SelfHealing: true})
		case slices.Contains(stopped, v.Name):
			all = append(all, warning.VolumeWaits.About(it, wait))
		case len(v.Replicas) == 1 && f.StorageNodes() > 1 && !v.Restored:
			all = append(all, warning.ReplicaMissing.About(it, warning.Copies{Cause: warning.CopyAlone, InSync: 1,
				Of: 1}))
		}
	}
	all = append(all, f.pathRisks()...)
	switch few := warning.TwoVoters.About(warning.Cluster(), warning.Voters{StorageNodes: f.StorageNodes()}); {
	case len(f.Volumes) == 0 || isPlanned:
	case f.StorageNodes() < 2 && f.State.Pairing.Primary != nil: // One machine is the usual standby site.
	case f.StorageNodes() < 2:
		all = append(all, few)
	case f.Votes == 1 && !f.awaitsFormer():
		add(few, warning.NewBrief("has only one node that votes",
			"Keep the other nodes running: they get their votes when they have caught up."))
	}
	for i, w := range all {
		all[i].Text = f.subjectName(w.Subject) + " " + w.Brief.Summary
	}
	return all
}

// silenceOf returns the risk of a node that is not dead, but does not answer. One that gossip still hears is not called
// offline: it may just be starting, and the leader reuses the result of its query for a moment.
func silenceOf(n Node) warning.Warning {
	w := warning.NodeOffline.About(warning.Node(n.Name), warning.Absence{UnreachableAt: n.UnreachableAt})
	if n.State == Alive && n.UnreachableAt == "" {
		w.Brief = warning.NewBrief("does not answer", "If this lasts, check that it runs, and read its log.",
			"journalctl -u pmsapp -e")
	}

	return w
}

// unknownPools returns a problem if a running node has not reported the state of its pools, and otherwise nil. Without
// this problem the headline would report a healthy cluster, although one of these pools may be full or dead.
func (f Facts) unknownPools() *warning.Problem {
	for _, p := range f.Pools() {
		n, _ := f.Node(p.Node)
		if p.State != PoolUnknown || n.State != Alive || f.State.InMaintenanceWindow(n.ID) {
			continue
		}
		out := &warning.Problem{Cause: warning.NodeOffline.About(warning.Node(n.Name), warning.Absence{}),
			Level: warning.Warn, Text: fitSentences("The state of the disks of " + n.Name + " is not known."),
			Do: "If this lasts for more than a minute, read the log of that node.", Command: "journalctl -u pmsapp -e"}
		if !f.Leading {
			out.Do, out.Command = "Only the leader knows it, and this answer is from another node.", "pmsapp status"
		}
		out.Cause.Text = out.Text
		return out
	}
	return nil
}
