package sim

import (
	"bytes"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file checks that no diverged replica is overwritten before its rescue (invariant 47). It compares the blocks of
// the replicas with the acknowledged writes, and does not rely on the write-intent bitmaps.

// Forcing runs must find these planted faults.
const (
	BreakDiverged PlantedFault = "14: a replica with writes that a force has left behind is reset like any other"
	BreakOlder    PlantedFault = "14: a replica counts as diverged although it is only older than the adopted one"
)

// Statistics of this file.
const (
	statDiverged = "replicas with lost writes that were overwritten after their rescue"
	statOlder    = "replicas of a former lineage that needed no rescue"
)

// divergedState identifies the content of a replica that nobody writes to any more.
type divergedState struct {
	birth ids.ID
	seq   peer.Seq
}

// needsForcingRun tells whether a planted fault shows only in forcing runs.
func (b PlantedFault) needsForcingRun() bool {
	return b == BreakDiverged || b == BreakOlder || b == BreakRejoinBitmaps
}

// makeForcingRun changes the plan into that of a forcing run. Every third one also loses all catalogs.
func (p *plan) makeForcingRun() {
	p.forcing, p.restores = true, p.c.seed%3 == 0
	p.forces, p.copies[0], p.faultDuration, p.stretch = !p.restores, 2, 20*time.Second, 1
	p.memory, p.togglesDurability, p.clones, p.revertsMembers = false, false, false, false
	p.removes = p.removes && !p.restores
}

// provokeDivergence stops a member of a volume, and starts it again when it stops another one. Then the volume may wait
// for a replica that alone has some writes. By chance this order hardly ever occurs.
func (c *Cluster) provokeDivergence() {
	if !c.plan.forcing {
		return
	}
	c.after(time.Second, 3*time.Second, func() {
		v := c.committedVolume(c.w.Rand.Intn(len(c.volIDs)))
		if v == nil || len(v.InSync) < 2 {
			c.provokeDivergence()
			return
		}
		pair := [2]*node{}
		for i, k := 0, c.w.Rand.Intn(len(v.InSync)); i < len(pair); i++ {
			host, _ := c.nodes[0].hostOf(v.InSync[(k+i)%len(v.InSync)].Node)
			pair[i] = c.nodes[host]
		}
		turn := func(off, on *node) {
			if off != nil && off.proc.Alive() && !off.isLongPaused && !c.isProtected(off.host) {
				off.stop(c.w.Rand.Chance(0.5))
			}
			if on != nil && !on.proc.Alive() {
				on.start()
			}
		}
		turn(pair[0], nil)
		c.after(4*time.Second, 4*time.Second, func() {
			turn(pair[1], pair[0])
			c.after(7*time.Second, 7*time.Second, func() {
				turn(nil, pair[1])
				c.provokeDivergence()
			})
		})
	})
}

// copyAdopted returns a copy of the replica to which a volume was just forced, or nil if nothing will be rescued.
func (c *Cluster) copyAdopted(vol int, v *catalog.Volume) *simReplica {
	r := c.replicaAt(v.InSync[0], vol)
	if r == nil || v.Adopted.NextIntentSeq == 0 {
		return nil
	}
	only := simPool{replicas: map[ids.Volume]*simReplica{v.ID: r}}
	adopted := only.clone(c.volIDs).replicas[v.ID]
	adopted.fencedSeq = r.fencedSeq

	return adopted
}

// lostWrite returns an acknowledged write that r has, and that the adopted replica lacks, or nil.
func (c *Cluster) lostWrite(vol int, r, a *simReplica) *op {
	valueOf := func(r *simReplica, b int) (value uint32) {
		if off := int64(b) * blockSize; off < r.spec.Size {
			value, _ = readBlock(r.acknowledgedBytes(off, blockSize), b)
		}
		return value
	}
	for _, o := range c.history.ops {
		if o.vol != vol || o.ret == 0 || o.kind != opWrite && o.kind != opSwap {
			continue
		}
		if o.call < c.rollbacks.abortedAt[vol] { // An admin has wanted to undo it, and a restored catalog may not know.
			continue
		}
		for b := o.block; b < o.block+o.n; b++ {
			if got := valueOf(a, b); got != o.id && valueOf(r, b) == o.id && !c.isLaterValue(o, b, got) {
				return o
			}
		}
	}
	return nil
}

// noteDivergedRescue is called as long as the catalog records that the replica in a pool was rescued after a force.
func (c *Cluster) noteDivergedRescue(vol int, v *catalog.Volume, p ids.Pool) {
	r, f := c.replicaAt(catalog.Place{Pool: p}, vol), c.forces[vol]
	if r == nil || v.Foreign || v.Owns(p, r.spec.Lineage) || c.rescued[divergedState{r.outOfSync.Birth, r.seq}] {
		return
	}
	c.rescued[divergedState{r.outOfSync.Birth, r.seq}] = true
	if c.takeDiscard(replicaKey{p, vol}) {
		return
	}
	if slices.ContainsFunc(c.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.pools, func(q *simPool) bool { return q.id == p && q.revertedAt != 0 })
	}) {
		return // the rescue may have been that of another state
	}
	content := r.contentAt(&simPoint{Size: r.spec.Size})
	if !slices.ContainsFunc(c.committed.view.Snapshots[v.ID], func(x catalog.Snapshot) bool {
		data, err := c.snapshotAt(&x, p)
		return err == nil && bytes.Equal(data, content)
	}) {
		c.fail("invariant 47: no snapshot of volume %d has the content of the replica that was rescued", vol)
	}
	// The leader judges by the report of its fence, and cannot know what a server has written to the replica since.
	if a := f.adopted; a != nil && v.Adopted.NextIntentSeq > 1 && r.spec.Lineage == v.Adopted.Previous &&
		!v.Adopted.Unrelated && r.seq < min(a.durable, a.seq, a.fencedSeq) &&
		slices.Contains(r.inSyncRecord().Pools(), v.Adopted.Pool) {
		c.fail("invariant 47: a false alarm: the replica of volume %d in pool %.4s is only older", vol, p)
	}
}

// checkDiverged checks that a command does not change or delete a replica with lost writes before it was rescued. The
// check for all snapshots ensures that another replica has the rescue's snapshot by then (invariant 27).
func (c *Cluster) checkDiverged(p *simPool, cmd *peer.Command) {
	vol := c.volIndex(cmd.Volume)
	r, v, f := p.replicas[cmd.Volume], c.committedVolume(vol), c.forces[vol]
	isOverwritten := cmd.Kind.ChangesData() || cmd.Kind == peer.Reset || cmd.Kind == peer.Delete ||
		cmd.Kind == peer.SetLineage
	if !isOverwritten || r == nil || v == nil || v.Foreign ||
		f == nil || f.adopted == nil || v.Owns(p.id, r.spec.Lineage) || p.epoch() <= f.epoch {
		return // a pool that no leader of the new lineage has fenced may still get writes of the former one
	}
	isRescued, a := c.rescued[divergedState{r.outOfSync.Birth, r.seq}], f.adopted
	switch o := c.lostWrite(vol, r, a); {
	case o == nil && !isRescued:
		c.stats[statOlder]++
	case o == nil:
	case isRescued:
		c.stats[statDiverged]++
	default:
		c.fail("invariant 47: the replica of volume %d in pool %.4s has %v, which the adopted one lacks, and is "+
			"overwritten (marks up to %d, next mark %d)", vol, p.id, o, r.seq, v.Adopted.NextIntentSeq)
	}
}

// growForRescue is an admin who makes a volume as large as a diverged replica, when the leader asks for it.
func (c *Cluster) growForRescue(e controller.LogEvent) {
	if e.Kind != event.VolumeStale || e.Args.Case != event.NotRescued {
		return
	}
	vol := c.volIndex(e.Volume)
	var again func()
	again = func() {
		v, l, size := c.committedVolume(vol), c.leader(), int64(0)
		for _, n := range c.nodes {
			for _, p := range n.pools {
				if r := p.replicas[e.Volume]; r != nil {
					size = max(size, r.spec.Size)
				}
			}
		}
		if v == nil || size <= v.Size {
			return
		}
		if l != nil {
			l.controller.adminRequest(func(err error) { c.trace(l.host, "volume %d grows for a rescue: %v", vol, err) },
				func(id uint64) controller.Event {
					return controller.ResizeVolume{Request: id, Volume: v.ID, Size: size}
				})
		}
		c.w.After(time.Second, again)
	}
	c.w.After(time.Second, again)
}

// breakAdoptions may change which write-intent sequence numbers a controller takes for those of diverged replicas.
func (c *Cluster) breakAdoptions(v *catalog.View) *catalog.View {
	if c.planted != BreakDiverged && c.planted != BreakOlder {
		return v
	}
	w := *v
	w.Volumes = slices.Clone(v.Volumes)
	for i := range w.Volumes {
		if a := &w.Volumes[i].Adopted; a.NextIntentSeq != 0 {
			a.NextIntentSeq = map[PlantedFault]uint64{BreakDiverged: 1 << 40, BreakOlder: 1}[c.planted]
		}
	}
	return &w
}

// breakInSync returns the record that a replica reports. With BreakDiverged it reports none.
func (c *Cluster) breakInSync(r *simReplica) peer.InSyncRecord {
	if c.isPlanted(BreakDiverged) {
		return peer.InSyncRecord{}
	}

	return r.inSyncRecord()
}
