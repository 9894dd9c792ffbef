package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/fullpool"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
)

// This file says who has filled a pool, and chooses the step that gains enough room.

// describeFull returns the Brief of the full pools, and a sentence to follow it. It sets the cause of the
// problem to that of the pool that needs a person most.
func (f Facts) describeFull(g *group, problem *warning.Problem) (b warning.Brief, more string) {
	var pools []Pool
	for _, w := range g.causes {
		pools = append(pools, f.poolAt(w.Subject))
	}
	isRelieved := func(p Pool) bool { return f.relief(p) != "" }
	if waiting := slices.DeleteFunc(slices.Clone(pools), isRelieved); len(waiting) > 0 {
		pools = waiting
	}
	p := slices.MinFunc(pools, func(a, b Pool) int { return cmp.Compare(a.Free>>22, b.Free>>22) })
	problem.Cause = g.causes[slices.IndexFunc(g.causes, func(w warning.Warning) bool {
		return w.Subject == f.subjectOf(p)
	})]
	if more = f.relief(p); more != "" {
		b = warning.Brief{Do: keepRunning, Mending: true}
	} else {
		var grown []ids.Volume
		more, grown = f.filler(p)
		b = f.roomStep(p, grown)
	}
	state := "almost full"
	if p.isFull() {
		state, pools = "full", slices.DeleteFunc(pools, func(p Pool) bool { return !p.isFull() })
	}
	if b.Says = "is " + state; len(pools) > 1 {
		b.Who, b.Says = fmt.Sprint(len(pools), " disks"), "are "+state
		if len(pools) == len(f.Pools()) {
			b.Who = "the disks"
		}
	}
	return b, more
}

// relief says how far the move is that makes room in a pool. It returns "" if none is under way.
func (f Facts) relief(p Pool) string {
	for _, m := range f.State.PoolMoves {
		for _, s := range f.Controller.PoolMoves {
			if m.From != p.ID || !m.IsWanted() || s.Since != m.Since || f.State.Resync.Paused {
				continue
			}
			if s.Seconds > 0 {
				return "Data is moving to another disk, which will take about " + roughly(s.Seconds) + "."
			}
			return "Data is moving to another disk."
		}
	}
	return ""
}

// filler says what has filled a pool. It names a guest only if that accounts for the pool's reserve at least. grown has
// the volumes of the guest, if it has grown lately.
func (f Facts) filler(p Pool) (text string, grown []ids.Volume) {
	type user struct {
		name    string
		volumes []ids.Volume
		uses    int64
		grown   fullpool.Bytes
	}
	var largest, fastest user
	users := map[string]user{}
	for _, v := range f.volumesOn(p.Node, p.ID) {
		name := cmp.Or(v.Owner, "volume "+v.Name)
		u, g := users[name], f.Grown[v.ID]
		t, _ := f.Used.At(v.ID, p.ID)
		u = user{say.Capital(clip(name, maxName)), append(u.volumes, v.ID), u.uses + t.Data + t.Kept,
			fullpool.Bytes{Data: u.grown.Data + g.Data, Kept: u.grown.Kept + g.Kept}}
		if users[name] = u; u.uses > largest.uses {
			largest = u
		}
		if u.grown.Sum() >= fastest.grown.Sum() {
			fastest = u
		}
	}
	reserve, others, trash := p.space().ForHosts(), f.otherFiles(p), f.Space().InTrash(p.space())
	switch g := fastest.grown; {
	case others > 0:
		return "Other files than volumes take " + say.Bytes(others) + ".", fastest.volumes
	case trash >= max(reserve, g.Sum()):
		return "Deleted volumes take " + say.Bytes(trash) + ".", nil
	case g.Sum() >= reserve && g.Kept > g.Data:
		return fastest.name + " has overwritten " + say.Bytes(g.Kept) + ", which snapshots keep.", fastest.volumes
	case g.Sum() >= reserve:
		return fastest.name + " has grown by " + say.Bytes(g.Sum()) + ".", fastest.volumes
	case largest.uses >= reserve:
		return largest.name + " takes the most: " + say.Bytes(largest.uses) + ".", nil
	}
	return "", nil
}

// otherFiles returns how much of a pool's file system is taken by something else than replicas, if that is most of it.
func (f Facts) otherFiles(p Pool) int64 {
	ours, known := f.Space().ByReplicas(p.space())
	if others := p.Size - p.Free - ours; known && others > p.Size/2 && !isDevice(p.Path) &&
		len(f.Controller.Leftovers) == 0 {
		return others
	}
	return 0
}

// roomStep returns the step that ends the shortage in a pool. It never proposes to delete a snapshot of
// a volume that has just grown, because that may be the way back from ransomware.
func (f Facts) roomStep(p Pool, grown []ids.Volume) warning.Brief {
	node := f.NodeName(p.Node)
	if f.State.Resync.Paused && slices.ContainsFunc(f.State.PoolMoves, func(m catalog.PoolMove) bool {
		return m.From == p.ID && m.IsWanted()
	}) {
		return warning.Brief{Do: "Resume the resyncs, so that data can move to another disk.",
			Command: "pmsapp resync resume", Guide: "tasks"}
	}
	if do, command := f.Space().BestDeletion(p.space(), grown); do != "" {
		return warning.Brief{Do: do, Command: command}
	}
	if f.otherFiles(p) > 0 {
		return warning.Brief{Do: "Delete files in that file system that are not pmsApp's, or move them away.",
			Command: "df -h " + say.Word(p.Path)}
	}
	v, next := f.inNextPool(p)
	if t, known := f.Used.At(v.ID, p.ID); v.Name != "" && (!known || t.Data+t.Kept >= p.space().Lacks()) {
		return warning.Briefly("", "Move "+f.called(warning.Volume(v.Name))+" to "+f.called(f.subjectOf(next))+".",
			"pmsapp volume replica move", v.Name, "--from", node, "--pool", say.Word(next.Path))
	}
	return warning.PoolFull.About(f.subjectOf(p), warning.FreeSpace{}).Brief
}
