package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file finds out what has filled a pool, and chooses the action by which an admin can free enough space.

// describeFull returns the Brief for a group of full pools, and one more sentence for the headline. It sets
// problem.Cause to the warning of the fullest pool. In that choice it skips the pools from which a replica is already
// being moved away, unless that applies to all of them.
func (f Facts) describeFull(g *problemGroup, problem *warning.Problem) (b warning.Brief, more string) {
	var pools []Pool
	for _, w := range g.causes {
		pools = append(pools, f.poolAt(w.Subject))
	}
	isRelieved := func(p Pool) bool { return f.describeRebalance(p) != "" }
	if waiting := slices.DeleteFunc(slices.Clone(pools), isRelieved); len(waiting) > 0 {
		pools = waiting
	}
	causeOf := func(p Pool) warning.Warning {
		return g.causes[slices.IndexFunc(g.causes, func(w warning.Warning) bool { return w.Subject == f.subjectOf(p) })]
	}
	// Moves come first, because they cost nothing, and the disks that other pools need may depend on them. Free space
	// is compared in units of 4 MiB, so that the advice does not flap between mirrored pools that are about equally
	// full.
	p := slices.MinFunc(pools, func(a, b Pool) int {
		return cmp.Or(min(reliefOf(causeOf(b)).Moves, 1)-min(reliefOf(causeOf(a)).Moves, 1),
			cmp.Compare(a.Free>>22, b.Free>>22))
	})
	problem.Cause = causeOf(p)
	relief := reliefOf(problem.Cause)
	level, isOnlyLow := problem.Cause.Args.(warning.FillLevel)
	if more = f.describeRebalance(p); more != "" {
		b = warning.Brief{Do: keepRunning, SelfHealing: true}
	} else {
		b, more = f.freeSpaceStep(p, relief, isOnlyLow), f.describeFiller(p)
	}
	size := capacity.Relief{Bytes: relief.DiskSize}.Size()
	isElsewhere := func(o Pool) bool { return o.Node != p.Node }
	if b.Guide == "add-disk" && relief.Volume == "" && slices.ContainsFunc(pools, isElsewhere) {
		b.Do = "Add a disk to each node that lacks space, first one of at least " + size + " to " +
			f.NodeName(p.Node) + "."
	}
	if b.Guide == "add-disk" && slices.ContainsFunc(pools, f.holdsAttackedVolume) {
		const rollback = "If the attack is real, a rollback frees space."
		b.Do = firstFitting(rollback+" If not: "+relief.Do,
			rollback+" If not, add a disk of at least "+size+" to "+f.NodeName(p.Node)+".", rollback)
	}
	if b.Command == relief.Command && relief.Moves > 0 && len(pools) > 1 {
		b.Do, _ = f.Space().PlannedMoves().Step()
	}
	state := "almost full"
	if isOnlyLow && len(pools) == 1 {
		state = fmt.Sprintf("%d %% full", level.Percent)
	} else if isOnlyLow {
		state = "low on space"
	} else if p.isFull() {
		state, pools = "full", slices.DeleteFunc(pools, func(p Pool) bool { return !p.isFull() })
	}
	if b.Summary = "is " + state; len(pools) > 1 {
		b.Who, b.Summary = fmt.Sprint(len(pools), " disks"), "are "+state
		if len(pools) == len(f.Pools()) {
			b.Who = "the disks"
		}
	}
	return b, more
}

// describeRebalance reports the progress of the replica move that frees space in a pool. It returns "" if none is under
// way.
func (f Facts) describeRebalance(p Pool) string {
	for _, m := range f.State.PoolMoves {
		for _, s := range f.Controller.PoolMoves {
			if m.From != p.ID || !m.IsWanted() || s.Since != m.Since || f.State.Resync.Paused {
				continue
			}
			if s.Seconds > 0 {
				return "Data is moving to another disk, which will take about " + formatETA(s.Seconds) + "."
			}
			return "Data is moving to another disk."
		}
	}
	if f.isMovingToOtherNode(p) && !f.State.Resync.Paused && f.Space().MovesUnderWayRelieve(p.space()) {
		return "Data is moving to another node."
	}
	return ""
}

// isMovingToOtherNode tells whether a replica is on its way from a pool to another node, and its copy has not failed.
func (f Facts) isMovingToOtherNode(p Pool) bool {
	return slices.ContainsFunc(f.volumesOn(p.Node, p.ID), func(v Volume) bool {
		record := f.State.Volumes[v.ID]
		leaving, isLeaving := record.LeaveOf(p.Node)
		successor, hasSuccessor := v.replicaOn(leaving.For)

		return isLeaving && hasSuccessor && successor.State != ResyncFailed && successor.State != Unreachable
	})
}

// DescribeOtherFiles says how much of a pool's disk is taken by files that are not pmsApp's. It returns "" unless they
// fill most of it.
func (f Facts) DescribeOtherFiles(p Pool) string {
	others := f.otherFiles(p)
	if others == 0 {
		return ""
	}

	return "Other files on that disk take " + humanize.Bytes(others) + "."
}

// otherFiles also counts the files that the automatic size of a pool leaves out.
func (f Facts) otherFiles(p Pool) int64 {
	space := p.space()
	space.Size = space.ProvisioningSize()

	return f.Space().OtherFiles(space)
}

// describeFiller says what has filled a pool. It names a guest only if the guest uses at least as much space as the
// pool reserves for the writes of hosts (HostReserve).
func (f Facts) describeFiller(p Pool) string {
	type user struct {
		name  string
		uses  int64
		grown capacity.Bytes
	}
	var largest, fastest user
	users := map[string]user{}
	for _, v := range f.volumesOn(p.Node, p.ID) {
		name := cmp.Or(v.Owner, "volume "+v.Name)
		u, g := users[name], f.Grown[v.ID]
		t, _ := f.Used.At(v.ID, p.ID)
		u = user{humanize.Capital(truncateMiddle(name, maxName)), u.uses + t.Data + t.Undo,
			capacity.Bytes{Data: u.grown.Data + g.Data, Kept: u.grown.Kept + g.Kept}}
		if users[name] = u; u.uses > largest.uses {
			largest = u
		}
		if u.grown.Sum() >= fastest.grown.Sum() {
			fastest = u
		}
	}
	reserve := p.space().HostReserve()
	others, trash := f.DescribeOtherFiles(p), f.Space().FreedByPurge(p.space())
	switch g := fastest.grown; {
	case others != "":
		return others
	case trash >= max(reserve, g.Sum()):
		return "Deleted volumes take " + humanize.Bytes(trash) + "."
	case g.Sum() >= reserve && g.Kept > g.Data:
		return fastest.name + " has overwritten " + humanize.Bytes(g.Kept) + ", which snapshots keep."
	case g.Sum() >= reserve && g.Kept > g.Data/10:
		return fastest.name + " and its snapshots have grown by " + humanize.Bytes(g.Sum()) + "."
	case g.Sum() >= reserve:
		return fastest.name + " has grown by " + humanize.Bytes(g.Sum()) + "."
	case largest.uses >= reserve:
		return largest.name + " takes the most: " + humanize.Bytes(largest.uses) + "."
	}
	return ""
}

// volumesGrownIn returns the volumes in pool p of each guest whose space usage there has grown a lot lately: by at
// least half of the pool's reserve for the writes of hosts (HostReserve).
func (f Facts) volumesGrownIn(p Pool) (all []ids.Volume) {
	volumes, byGuest := f.volumesOn(p.Node, p.ID), map[string]int64{}
	for _, v := range volumes {
		byGuest[cmp.Or(v.Owner, v.Name)] += f.Grown[v.ID].Sum()
	}
	for _, v := range volumes {
		if byGuest[cmp.Or(v.Owner, v.Name)] >= p.space().HostReserve()/2 {
			all = append(all, v.ID)
		}
	}
	return all
}

// freeSpaceStep returns the action by which an admin can end the lack of space in a pool. It never proposes to delete a
// snapshot of a guest whose space usage has just grown, or that may be under attack: the snapshot may contain the only
// data that ransomware has left intact. If the pool is low on space but not yet almost full (isOnlyLow), it proposes no
// deletion at all, because there is still time to add a disk.
func (f Facts) freeSpaceStep(p Pool, relief warning.Relief, isOnlyLow bool) warning.Brief {
	isMovingOut := func(m catalog.PoolMove) bool { return m.From == p.ID && m.IsWanted() }
	if f.State.Resync.Paused && (slices.ContainsFunc(f.State.PoolMoves, isMovingOut) || f.isMovingToOtherNode(p)) {
		return warning.Brief{Do: "Resume the resyncs, so that data can move to another disk.",
			Command: "pmsapp resync resume", Guide: "tasks"}
	}
	spared := append(f.volumesGrownIn(p), f.attackedVolumes()...)
	if do, command := f.Space().BestDeletion(p.space(), spared); do != "" && !isOnlyLow {
		return warning.Brief{Do: do, Command: command}
	}
	if f.otherFiles(p) > 0 {
		return warning.Brief{Do: "Delete files in that file system that are not pmsApp's, or move them away.",
			Command: "df -h " + humanize.Word(p.Path)}
	}
	return relief.Brief("")
}
