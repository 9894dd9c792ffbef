package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file groups warnings by their root cause into problems, and puts the most urgent one first
// (docs/adr/one-cause.md).

// urgency orders problems. A higher one comes first.
type urgency uint8

const (
	urgencyQuota        urgency = iota // a quota does its job, so that is never the headline
	urgencyInfo                        // nothing is at risk
	urgencyBuiltInRisk                 // a permanent risk of the cluster's design, which must not hide new faults
	urgencyMaintenance                 // a node is in maintenance mode
	fault                              // something has broken
	urgencyCriticalKind                // the same, with a critical warning that may be outdated or concern no host
	urgencyTakeOver                    // hosts wait for a few seconds while a node takes over
	urgencyCritical                    // hosts will soon wait
	urgencyAttack                      // ransomware may be destroying data
	urgencyStopped                     // hosts wait, or their writes fail
)

func (u urgency) level() warning.Level {
	switch u {
	case urgencyInfo, urgencyMaintenance, urgencyTakeOver:
		return warning.Info
	case urgencyQuota, urgencyBuiltInRisk, fault, urgencyCriticalKind:
		return warning.Warn
	}
	return warning.Critical
}

func (f Facts) urgencyOf(w warning.Warning) urgency {
	switch a := w.Args.(type) {
	case nil:
		return fault
	case warning.Rewrite:
		if w.Kind == warning.UnusualRewrite.Kind && !f.Leader.IsZero() { // Nobody can roll back without a leader.
			return urgencyAttack
		}
	case warning.Election, warning.FloorWait:
		return urgencyStopped
	case warning.Suspension:
		if f.State.HasDemotedVolumes() {
			return urgencyStopped
		}
	case warning.HostsWithoutPath:
		if a.AfterFailover {
			return urgencyBuiltInRisk
		}
		return urgencyStopped
	case warning.Wait:
		if w.Brief.SelfHealing {
			return urgencyTakeOver
		}
		return urgencyStopped
	case warning.NFSGap:
		if f.servesSharesInstead() != "" {
			return urgencyStopped
		}
	case warning.FreeSpace:
		if p := f.poolAt(w.Subject); p.isFull() && len(f.volumesOn(p.Node, p.ID)) > 0 {
			return urgencyStopped
		} else if !f.isAlmostFull(p) {
			return fault
		}
	case warning.QuotaLevels:
		return urgencyQuota
	case warning.Voters:
		return urgencyBuiltInRisk
	case warning.Overdue:
		if _, is := f.nodeInMaintenance(); is {
			return urgencyMaintenance
		}
	case warning.Copies:
		if a.Cause == warning.CopyAlone {
			return urgencyBuiltInRisk
		}
	}
	return [...]urgency{warning.Info: urgencyInfo, warning.Warn: fault,
		warning.Critical: urgencyCritical}[w.Kind.Row().Level]
}

// A problemGroup collects the warnings that are shown as one problem: a root cause and its consequences.
type problemGroup struct {
	problem warning.Problem
	urgency urgency
	first   int               // the index of its first cause among the sorted warnings
	causes  []warning.Warning // the root causes; several if volumes or pools have the same fault
	members []warning.Warning // the causes and their consequences
}

// problems groups the current warnings and the risks (see Facts.risks) by their root cause, and returns one problem for
// each group, the most urgent first. It also sets the field Problem in each warning of the parameter present.
func (f Facts) problems(present []warning.Warning) (out []*warning.Problem) {
	isPresent := map[warning.ID]bool{}
	for _, w := range present {
		isPresent[w.ID] = true
	}
	all := slices.Concat(present, slices.DeleteFunc(f.risks(), func(w warning.Warning) bool { return isPresent[w.ID] }))
	slices.SortStableFunc(all, func(a, b warning.Warning) int { return b.Severity - a.Severity })
	warning.Sort(all)
	for i, w := range all {
		all[i].Brief = f.briefOf(w)
	}
	var groups []*problemGroup
	byCause, problemOf := map[warning.ID]*problemGroup{}, map[warning.ID]*warning.Problem{}
	for i, root := range f.rootCauses(all) {
		w, key := all[i], sameCause(all[root])
		g := byCause[key]
		if g == nil {
			g = &problemGroup{first: root}
			byCause[key], groups = g, append(groups, g)
		}
		if i == root {
			g.causes = append(g.causes, w)
		}
		g.members, g.urgency, problemOf[w.ID] = append(g.members, w), max(g.urgency, f.urgencyOf(w)), &g.problem
		if isPresent[w.ID] && isCritical(w) {
			g.urgency = max(g.urgency, urgencyCriticalKind)
		}
	}
	slices.SortFunc(groups, func(a, b *problemGroup) int {
		return cmp.Or(cmp.Compare(b.urgency, a.urgency), a.first-b.first)
	})
	for _, g := range groups {
		g.problem = f.describe(g)
		g.problem.IsMuted = g.isMuted(isPresent)
		out = append(out, &g.problem)
	}
	for i, w := range present {
		present[i].Problem = problemOf[w.ID]
	}
	return out
}

// sameCause returns the key by which root causes are grouped into one problem. Warnings that report the same fault for
// different volumes share a key. All full pools share a key, too, because pools that mirror each other fill at the same
// time. So do all misplaced pools, because nodes are usually set up alike, and all nodes that are missing in the same
// way.
func sameCause(w warning.Warning) warning.ID {
	group := warning.GroupOf(w)
	if group != "" {
		return warning.ID{Kind: w.Kind, Part: string(group)}
	}
	if w.Kind == warning.PoolPlace.Kind || w.Kind == warning.PoolLow.Kind && w.Args != nil {
		return warning.ID{Kind: w.Kind}
	}
	if _, isFull := w.Args.(warning.FreeSpace); isFull || w.Subject.Type == warning.OfVolume {
		return warning.ID{Kind: w.Kind, Part: w.Brief.Who + w.Brief.Summary}
	}
	return warning.ID{Kind: w.Kind, Subject: w.Subject, Part: w.Brief.Who + w.Brief.Summary}
}

// briefOf returns the Brief (summary and next step) of a warning. It replaces the warning's own Brief if the facts
// allow more specific advice, for example because the replica of a degraded volume is already being resynced.
func (f Facts) briefOf(w warning.Warning) warning.Brief {
	switch a := w.Args.(type) {
	case warning.Wait:
		v := f.volumeNamed(w.Subject.Name)
		if v.Restored && f.State.IsQuorumForced() && !w.Brief.SelfHealing {
			return f.briefAfterForcedQuorum(v)
		}
	case warning.NFSGap:
		if other := f.servesSharesInstead(); other != "" {
			return warning.NewBrief("leads, and does not serve shares", "Let "+other+" lead.", "pmsapp leader transfer",
				other).WithSubject("node " + f.NodeName(f.Leader)).WithGuide("hand-over")
		}
	case warning.JobFailure:
		if w.Kind == warning.RepositoryFails.Kind && a.Missing != nil && slices.Contains(f.OnOtherDisks, a.Repository) {
			return a.Missing.OnOtherDisk()
		}
	case warning.LateBackups:
		if a.Missing != nil && slices.Contains(f.OnOtherDisks, w.Subject.Name) {
			return a.Missing.OnOtherDisk()
		}
	case warning.Volumes:
		if name := backupstatus.PausedScheduleFor(f.State, a.First); w.Kind == warning.Unprotected.Kind && name != "" {
			return warning.NewBrief("is paused, so some volumes get no backups", "Resume it.", "pmsapp schedule resume",
				humanize.Arguments("", name)).WithSubject("schedule " + name).WithGuide("schedules/" + name)
		}
	case warning.Loss:
		if a.Kept > 0 {
			break
		}
		if a.MayBeOn == "" && f.hasKeptReplica(w.Subject.Name) {
			return warning.NewBrief(w.Brief.Summary, "A replaced replica may have that data. Extract it from there.",
				"pmsapp pool leftover list")
		}
		if a.MayBeOn == "" && f.hasOlderCopyOfLostBlocks(w.Subject.Name) {
			return warning.NewBrief(w.Brief.Summary, "A replica that is out of sync may have that data. Extract it.",
				"pmsapp status --all")
		}
	case warning.Rewrite:
		if w.Kind == warning.UnusualRewrite.Kind && f.volumeNamed(w.Subject.Name).Name == "" {
			return warning.NewBrief("was overwritten as by ransomware, and is in the trash",
				"If you need its data, restore it, and check its files.", "pmsapp volume restore", w.Subject.Name)
		}
	case warning.Copies:
		v := f.volumeNamed(w.Subject.Name)
		if a.Cause == warning.CopyBehind && f.isCatchingUp(v) {
			to := f.NodeName(v.Replicas[slices.IndexFunc(v.Replicas, Replica.isBeingResynced)].Node)
			return warning.Brief{Who: "node " + to, Summary: "is resyncing", SelfHealing: true,
				Do: keepRunning}
		}
		if silent, is := f.silentNodeOf(v); is && a.Cause == warning.CopyBehind {
			return warning.NewBrief("does not answer", "Check that it runs, and check its network and disks.",
				"pmsapp volume show", v.Name).WithSubject("node " + silent.Name)
		}
		node := f.keptReplicaInTheWay(w)
		if node != "" {
			return warning.NewBrief("is degraded until its replaced replica on "+node+" is deleted",
				"Extract the data that only this replica has. Only then delete it.", "pmsapp pool leftover delete",
				v.Name, "--node", node)
		}
		for _, n := range f.Nodes {
			if _, has := v.replicaOn(n.ID); n.Draining && !has && a.Cause == warning.CopyMissing && a.SpaceOn == "" {
				return warning.NewBrief("is degraded, because "+n.Name+" is drained",
					"Add a node, or cancel the drain.", "pmsapp node drain", n.Name, "--cancel")
			}
		}
	}
	return w.Brief
}

// describe builds the text and the next step of a problem.
func (f Facts) describe(g *problemGroup) warning.Problem {
	p := warning.Problem{Cause: g.causes[0], Level: g.urgency.level()}
	b, more := f.withDiskForCopies(g, p.Cause.Brief), f.describeResyncETA(g)
	switch a := p.Cause.Args.(type) {
	case warning.Election:
		p.Details = a.Recovery.Caveats()
	case warning.Drain:
		if b.SelfHealing && f.State.Resync.Paused {
			b = warning.NewBrief(b.Summary, "Resume the resyncs, so that this can go on.",
				"pmsapp resync resume").WithGuide("tasks")
		}
	case warning.FreeSpace, warning.FillLevel:
		b, more = f.describeFull(g, &p)
	case warning.Transfer, warning.StuckResync:
		b = f.withSpaceForCopies(g, b)
	case warning.DiskFault, warning.Absence:
		b = g.briefWithLastCopies(f.briefDuringReplacement(g, b))
	case warning.Copies:
		if len(g.causes) > 1 && a.Cause == warning.CopyAlone {
			b.Do, b.Command = "If their data matters, give each a second one.", "pmsapp volume replica raise"
		}
	case warning.Overdue:
		if g.urgency == urgencyStopped {
			b.Do, b.Command = "Start it again: it has the only good copy of some data.", "systemctl start pmsapp"
			b.SelfHealing = false
		}
	}
	switch others := len(g.causes) - 1; {
	case others == 0:
	case warning.GroupOf(p.Cause) != "":
		b = g.briefOfNodes(b)
	case p.Cause.Kind == warning.PoolPlace.Kind:
		more = sameGoesFor(others, "pool")
	case b.Who == "" && p.Cause.Subject.Type == warning.OfVolume:
		more = sameGoesFor(others, "volume")
	}
	for _, w := range g.members {
		if w.Kind == warning.VolumeWaits.Kind && p.Details == "" {
			if v := f.volumeNamed(w.Subject.Name); v.WaitsForSpace {
				p.Details = f.Space().RollbackAdvice(f.State.Volumes[v.ID])
			}
		}
	}
	p.Text = fitSentences(humanize.Capital(cmp.Or(b.Who, f.subjectName(p.Cause.Subject))+" "+b.Summary+"."), more)
	p.Do, p.Command, p.Guide, p.SelfHealing = b.Do, b.Command, b.Guide, b.SelfHealing
	return p
}

// sameGoesFor returns the sentence which says how many other volumes or pools have the same problem.
func sameGoesFor(others int, noun string) string {
	if others == 1 {
		return "The same goes for one other " + noun + "."
	}

	return fmt.Sprintf("The same goes for %d other %ss.", others, noun)
}

// silentNodeOf returns a node whose replica of v is unreachable, although the node counts as alive. That happens in the
// seconds after a crash, because a mirror loses its connection before gossip declares the node dead.
func (f Facts) silentNodeOf(v Volume) (Node, bool) {
	for _, r := range v.Replicas {
		p, n := f.On(r.Place)
		if r.State == Unreachable && n.State == Alive && !p.IsFailing() {
			return n, true
		}
	}

	return Node{}, false
}
