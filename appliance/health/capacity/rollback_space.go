package capacity

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file checks that the pools of a volume have enough space for its rollback to a snapshot. If a pool filled up
// during the rollback, the volume's hosts would wait until somebody frees space. So the check comes before the rollback
// begins.

// The undo log of a volume, which stores its copy-on-write data, is extended in steps (package undo). Each step is
// 1/logParts of the volume's size, but at most logStep bytes.
const (
	logStep  = 16 << 20
	logParts = 64
)

// SpaceForRollback returns the most space that a rollback can use in each pool of a volume. The parameter size is the
// volume's size, and the parameter differs is the number of bytes that the rollback rewrites.
//
// Each rewritten block costs one block of space. If the block was allocated, copy-on-write saves its old content for
// the snapshot that is taken just before the rollback. If it was a hole, nothing is saved, but the write allocates it.
// Another 1/32 is added for the index of the saved blocks.
func SpaceForRollback(differs, size int64) int64 {
	if differs == 0 {
		return 0
	}
	return differs + differs/32 + min(size/logParts, logStep)
}

// reserveAfterRollback returns how many bytes of a pool must still be free after a rollback. The parameter needs is the
// space that the rollback uses. The result is the pool's reserve for the writes of hosts, capped at that space. Without
// the cap, even a small volume could not be rolled back in a large pool that is almost full.
func reserveAfterRollback(p Pool, needs int64) int64 { return min(p.HostReserve(), needs) }

// tooFull checks whether the pools with an in-sync replica of v have space for a rollback. The parameter needs is the
// space that the rollback uses in each pool. It returns the pool with the largest shortfall, and that shortfall in
// bytes (0 if all pools have enough space).
func tooFull(v catalog.Volume, needs int64, space Cluster) (worst Pool, lacks int64) {
	for _, p := range space.Pools {
		free := space.Claims.Unclaimed(p.ID, p.Free)
		if l := needs + reserveAfterRollback(p, needs) - free; l > lacks && p.Has(v.InSync) {
			worst, lacks = p, l
		}
	}
	return worst, lacks
}

// RollbackFits tells whether the pools of a volume have space for a rollback that rewrites some bytes, and keeps the
// present state as a snapshot.
func (c Cluster) RollbackFits(v catalog.Volume, differs int64) bool {
	needs := SpaceForRollback(differs, v.Size)
	_, lacks := tooFull(v, needs, c)

	return needs == 0 || lacks == 0
}

// RollbackFills tells whether the rollback of a volume to snapshot x might fill a pool. The parameter differs is the
// number of bytes in which the volume and the snapshot differ. Pools whose free space is not known are ignored.
func (c Cluster) RollbackFills(v catalog.Volume, x catalog.Snapshot, differs int64) (s Shortage, fills bool) {
	needs := SpaceForRollback(differs, v.Size)
	p, lacks := tooFull(v, needs, c)
	if needs == 0 || lacks == 0 {
		return s, false
	}
	v.Rollback = &catalog.Rollback{To: x.ID} // keeps the advice from proposing to delete x
	return Shortage{Todo: c.withVolume(v).refusedRollbackAdvice(v, x, p, lacks),
		Text: fmt.Sprintf("%s is not rolled back to %s, because its hosts might "+
			"have to wait for space: what is overwritten is kept as a new snapshot, so this may need %s in pool %s "+
			"of node %s, where %s are free%s; another %s have to stay free there for what hosts write", v.Name, x.Name,
			humanize.FewBytes(needs), p.Path, c.nodeOf(p), humanize.FewBytes(p.Free), describeClaim(c.Claims[p.ID]),
			humanize.FewBytes(reserveAfterRollback(p, needs)))}, true
}

// refusedRollbackAdvice says what to do if the pool p lacks the space for a rollback. It begins with the rollback that
// needs no second copy of the data. During an attack it proposes no deletion, because any snapshot may still be needed.
func (c Cluster) refusedRollbackAdvice(v catalog.Volume, x catalog.Snapshot, p Pool, lacks int64) string {
	need := Need{v.ID, lacks}
	if x.ID.IsZero() { // Files from a backup have no snapshot.
		return c.Advice(p, need)
	}

	discard := fmt.Sprintf("Give up the present state and the newer snapshots, which needs hardly any space: pmsapp "+
		"snapshot rollback %s %s --discard-current", v.Name, x.Name)
	if len(c.State.OpenIncidents(catalog.UnusualRewrite)) > 0 {
		return discard + ". Or keep them, and add space first. " + c.ReliefFor(p, need).sentence()
	}

	return discard + ". Or keep them, and free space first. " + c.Advice(p, need)
}

// InPlaceShortage describes why a rollback that discards the present state does not fit: the pool of the replica on a
// node lacks some bytes. The parameter kept names the newer snapshots that stay.
func (c Cluster) InPlaceShortage(v catalog.Volume, x catalog.Snapshot, node ids.Node, lacks int64,
	kept []string) Shortage {
	s := Shortage{Todo: "Free that much there, or add a disk.",
		Text: fmt.Sprintf("%s is not rolled back to %s, and nothing was deleted: its pool on node %s needs %s more "+
			"free space", v.Name, x.Name, c.State.NodeName(node), humanize.FewBytes(lacks))}

	if len(kept) > 0 {
		s.Text += "; these newer snapshots keep their space, because they are locked or have clones: " +
			strings.Join(kept, ", ")
	}

	members := slices.DeleteFunc(slices.Clone(v.InSync), func(p catalog.Place) bool { return p.Node != node })
	if p, isKnown := Fullest(members, c.Pools); isKnown {
		v.Rollback = &catalog.Rollback{To: x.ID} // keeps the advice from proposing to delete x
		s.Todo = c.withVolume(v).Advice(p, Need{v.ID, lacks})
	}

	return s
}

// withVolume returns a copy of c in whose catalog v is added, or replaces the volume with the same id.
func (c Cluster) withVolume(v catalog.Volume) Cluster {
	then := *c.State
	then.Volumes = maps.Clone(then.Volumes)
	then.Volumes[v.ID] = v
	c.State = &then
	return c
}

// RollbackAdvice says in full sentences what an admin can do if the rollback of a volume waits for space. It returns ""
// if none of its pools has answered.
func (c Cluster) RollbackAdvice(v catalog.Volume) string {
	p, known := Fullest(v.InSync, c.Pools)
	if !known {
		return ""
	}
	text := fmt.Sprintf("%s is being rolled back to a snapshot, and continues when pool %s of node %s has space. %s",
		v.Name, p.Path,
		c.nodeOf(p), c.Advice(p, Need{v.ID, p.space().WorkingFree() - p.Free}))
	if end := c.endRollbackAdvice(v); end != "" {
		text += " Or " + end + "."
	}
	return text
}

// DescribeRollbackWait returns a clause that says in which pool a rollback waits for space, and how an admin can end
// the wait.
func (c Cluster) DescribeRollbackWait(v catalog.Volume) string {
	text := "waits for space"
	if p, known := Fullest(v.InSync, c.Pools); known {
		text += fmt.Sprintf(" in pool %s of node %s, where %s are free", p.Path, c.nodeOf(p), humanize.FewBytes(p.Free))
	}
	if end := c.endRollbackAdvice(v); end != "" {
		text += "; " + end
	}
	return text
}

// endRollbackAdvice says how an admin can undo a rollback that waits for space. It returns "" if the volume is already
// being rolled back to its content from before the first rollback.
func (c Cluster) endRollbackAdvice(v catalog.Volume) string {
	g := v.Rollback
	if g == nil || g.To == g.Before {
		return ""
	}
	x, err := c.State.SnapshotOf(v.ID, g.Before.String())
	if err != nil {
		return ""
	}
	return fmt.Sprintf("pmsapp snapshot rollback %s cancels the rollback, and returns %s to its earlier state",
		humanize.Arguments("", v.Name, x.Name), v.Name)
}
