package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// In a marking run the leader records progress marks (invariant 14). No sound replica may ever be behind the mark, and
// at the end a reverted member must be stale although no other member can be asked.

// These planted faults violate the rules about progress marks.
const (
	BreakProgressUnrecorded PlantedFault = "14: the catalog does not record how far the members have come"
	BreakProgressEarly      PlantedFault = "14: a progress mark names a number that is not durable on all members yet"
)

// Statistics of this file.
const (
	statMarked         = "progress marks that were proposed"
	statMarkedRemotely = "progress marks of volumes that another node served"
	statMarkedInMemory = "progress marks of memory volumes"
	statMarkedForced   = "progress marks of volumes that were forced"
	statMarkedRestored = "progress marks in a restored catalog"
	statMarkedMoving   = "progress marks of volumes whose replicas moved"
	statCaughtByMark   = "reverted members that only the progress mark gave away"
)

// longestMarkPause is far shorter than the product's interval, so that marks meet all faults.
const longestMarkPause = 600 * time.Millisecond

func (b PlantedFault) needsMarkingRun() bool {
	return b == BreakProgressUnrecorded || b == BreakProgressEarly
}

// startProgressMarks has each node that believes to lead record marks, again and again.
func (c *Cluster) startProgressMarks() {
	if !c.marksProgress || c.isPlanted(BreakProgressUnrecorded) {
		return
	}

	c.w.After(c.w.Rand.Between(10*time.Millisecond, longestMarkPause), func() {
		for _, n := range c.nodes {
			if n.controller != nil && n.proc.Running() {
				n.controller.recordProgress()
			}
		}

		c.startProgressMarks()
	})
}

// recordProgress takes the steps of the controller's own shell, with time for faults between them.
func (r *controllerShell) recordProgress() {
	c, b := r.n.c, r.core.ProgressQuery()
	if len(b.Volumes) == 0 {
		return
	}

	var mirrors []*mirrorShell
	for _, w := range b.Volumes {
		mirrors = append(mirrors, r.mirrors[w.Volume])
	}

	r.afterPause(func() {
		for i, m := range mirrors {
			b.Volumes[i].Seq = c.progressOf(m)
		}

		b = r.core.NewProgress(b)
		if len(b.Volumes) > 0 {
			c.countMarks(b)
			r.afterPause(func() { r.n.propose(b, func(catalog.Result, error) {}) })
		}
	})
}

// afterPause runs fn soon, or sometimes only after other changes of the catalog have had time to overtake it.
func (r *controllerShell) afterPause(fn func()) {
	longest := 20 * time.Millisecond
	if r.n.c.w.Rand.Chance(0.2) {
		longest = time.Second
	}

	r.n.proc.After(r.n.c.w.Rand.Between(0, longest), fn)
}

// progressOf returns the number that a mirror reports for the mark of its volume.
func (c *Cluster) progressOf(m *mirrorShell) uint64 {
	seq := m.core.Status().Durable
	if !c.isPlanted(BreakProgressEarly) {
		return uint64(seq)
	}

	for _, p := range m.params.Volume.InSync {
		if r := c.replicaAt(p, m.vol); r != nil {
			seq = max(seq, r.seq)
		}
	}

	return uint64(seq)
}

func (c *Cluster) countMarks(b catalog.RecordProgress) {
	for _, w := range b.Volumes {
		v := c.committedVolume(c.volIndex(w.Volume))
		if v == nil {
			continue
		}

		for stat, applies := range map[string]bool{statMarked: true, statMarkedRemotely: !v.ServedBy.IsZero(),
			statMarkedInMemory: v.Memory, statMarkedForced: !v.Adopted.Pool.IsZero(),
			statMarkedRestored: c.committed.view.Base != 0, statMarkedMoving: len(v.Leaving) > 0} {
			if applies {
				c.stats[stat]++
			}
		}
	}
}

// checkProgressMarks is called after each committed command. It checks that no leader could take a sound replica for
// stale because of a mark, whenever it might judge that replica.
func (c *Cluster) checkProgressMarks() {
	for vol := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil || v.Foreign {
			continue
		}

		for _, p := range v.Replicas {
			r := c.replicaAt(p, vol)
			if r != nil && uint64(r.seq) < v.ProgressMark && c.mustReachMark(v, vol, p) {
				c.fail("invariant 14: a false alarm: volume %d has the progress mark %d, and its sound replica on %s "+
					"has only %d", vol, v.ProgressMark, c.nameOf(p.Node), r.seq)
			}
		}
	}
}

// mustReachMark tells whether a replica is a member or eligible, and has lost nothing by a revert.
func (c *Cluster) mustReachMark(v *catalog.Volume, vol int, p catalog.Place) bool {
	if isMemberPool(v, p.Pool) {
		return !c.isRevertedMember(p.Pool, vol)
	}

	left, _ := v.StaleReplicaIn(p.Pool)
	wasReverted := slices.ContainsFunc(c.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.pools, func(q *simPool) bool { return q.id == p.Pool && q.revertedAt != 0 })
	})

	return left.Eligible && !wasReverted
}

// revertBehindMark is a last fault, when everything is in sync and quiet. A host writes, all nodes lose power, and one
// member goes back to before the write. The other members stay off for a while. noteServed fails if the volume is
// served with the reverted member.
func (c *Cluster) revertBehindMark() error {
	v := c.committedVolume(0)
	if !c.marksProgress || c.committed.state.Upgraded < catalog.ProgressMarksSince || len(v.InSync) < 2 {
		return nil
	}

	c.w.RunUntil(c.w.Now()+2*time.Second, c.never)
	host, _ := c.nodes[0].hostOf(v.InSync[c.w.Rand.Intn(len(v.InSync))].Node)
	pool := c.nodes[host].pools[0]
	was := pool.clone(c.volIDs).replicas[v.ID]

	if err := c.issueWrite(0); err != nil {
		return err
	}
	if err := c.runUntil("a write is answered, and all is clean", 120*time.Second, c.isSettled); err != nil {
		return err
	}
	c.w.RunUntil(c.w.Now()+15*time.Second, func() bool { return c.committedVolume(0).ProgressMark > uint64(was.seq) })

	v = c.committedVolume(0)
	if !isMemberPool(v, pool.id) || len(v.InSync) < 2 || pool.replicas[v.ID].seq == was.seq {
		return nil
	}

	for _, n := range c.nodes {
		n.stop(true)
	}
	c.trace(host, "pool: volume 0 goes back from number %d to %d", pool.replicas[v.ID].seq, was.seq)
	pool.replicas[v.ID], pool.revertedAt = was, c.history.tick()
	c.revertedMembers[replicaKey{pool.id, 0}] = c.w.Now()

	var late []*node
	for _, n := range c.nodes {
		if n.host != host && catalog.HasNode(v.InSync, n.id()) {
			late = append(late, n)
		} else {
			n.start()
		}
	}

	if c.w.RunUntil(c.w.Now()+15*time.Second, func() bool { return !isMemberPool(c.committedVolume(0), pool.id) }) {
		c.stats[statCaughtByMark]++
	}
	for _, n := range late {
		n.start()
	}

	return c.runUntil("all is in sync after a revert to before the progress mark", 120*time.Second, c.isSettled)
}
