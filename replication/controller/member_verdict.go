package controller

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// verdict classifies a replica as usable or not, based on its node's answer to the fence (invariants 8 and 14).
type verdict uint8

const (
	unfenced  verdict = iota // its pool is not fenced, so nothing is known about the replica
	good                     // it has everything that was acknowledged
	restarted                // it has every write that was flushed, but may lack later ones (invariant 10)
	stale                    // it may lack any write
	foreign                  // it is missing or corrupt, of another lineage, or has regions of another size
)

// assessReplica judges a replica on its own, without comparing it with the other members. The text says what is wrong
// with it.
func (f *fence) assessReplica(v *catalog.Volume, p catalog.Place) (verdict, peer.FencedReplica, string) {
	pl := f.fencedPool(p)
	if pl == nil {
		return unfenced, peer.FencedReplica{}, ""
	}
	rep, ok := pl.replicas[v.ID]
	last := v.EpochOf(p.Pool)
	_, isMisplaced := f.findMisplaced(v, p)
	switch {
	case isMisplaced:
		return foreign, peer.FencedReplica{}, "the replica is in another pool, as after a rollback to before a move"
	case !ok:
		return foreign, rep, "there is no replica in its pool"
	case rep.Foreign:
		return foreign, rep, "the replica is corrupt, or of another cluster"
	case !v.Owns(p.Pool, rep.Spec.Lineage):
		return foreign, rep, "the replica is of another lineage"
	case rep.Spec.Region != v.Region:
		return foreign, rep, "the replica has regions of another size"
	// The replica may be larger: replicas grow before the catalog has the new size. The part beyond the old size reads
	// as zeros.
	case rep.Spec.Size < v.Size && !mayBeSmaller(v, p):
		return stale, rep, "the replica has not the size that the volume has grown to"
	case last != 0 && slices.Contains(f.distrusted[p.Pool], last):
		return stale, rep, fmt.Sprintf("its pool was reverted under epoch %d, under which the volume was last served",
			last)
	// The check is skipped if the volume was last served under the present epoch. This leader has then served it, and
	// has already judged its members (DESIGN.md, "Previous").
	case last != 0 && last != f.epoch && !peer.ContainsEpoch(pl.Accepted, last):
		return stale, rep, fmt.Sprintf("its pool does not know epoch %d, under which the volume was last served",
			last)
	}
	return good, rep, ""
}

// mayBeSmaller tells whether a replica may legitimately be smaller than its volume: volume force has chosen the replica
// although it was too small, and the volume has not been served since. The replica is made larger before the volume is
// served.
func mayBeSmaller(v *catalog.Volume, p catalog.Place) bool {
	return v.Adopted.Short && v.Adopted.Pool == p.Pool && v.LastServed == 0
}

// maxMembers is the length of the arrays in memberVerdicts. It exceeds the size of any in-sync set.
const maxMembers = 8

// memberVerdicts is what was found about the in-sync members of a volume that has no mirror. The arrays have the same
// order as tv.InSync.
type memberVerdicts struct {
	tv       *catalog.Volume
	verdicts [maxMembers]verdict
	reasons  [maxMembers]string             // what is wrong with each member
	reps     [maxMembers]peer.FencedReplica // each replica as its node described it
	count    [foreign + 1]int               // how many members have each verdict
	durable  peer.Seq                       // the highest sequence number that all members are known to have had
}

// judgeMembers judges all in-sync members of a volume, at most maxMembers.
func (f *fence) judgeMembers(v *catalog.Volume, j *memberVerdicts) {
	*j = memberVerdicts{tv: v}
	var durable peer.Seq
	for i, p := range v.InSync {
		j.verdicts[i], j.reps[i], j.reasons[i] = f.assessReplica(v, p)
		if !f.knowsGeneration(p.Node, v.ID) {
			j.verdicts[i], j.reps[i], j.reasons[i] = unfenced, peer.FencedReplica{}, ""
		}
		if k := j.verdicts[i]; k == good || k == stale {
			durable = max(durable, knownDurable(v, &j.reps[i]))
		}
		if at, ok := f.findMisplaced(v, p); ok {
			if rep, _ := f.replicaAt(at, v.ID); !rep.Foreign && rep.Spec.Lineage == v.Lineage {
				durable = max(durable, rep.Durable)
			}
		}
	}
	j.durable = max(durable, peer.Seq(v.ProgressMark))
	for i, p := range v.InSync {
		if j.verdicts[i] == good && j.reps[i].Seq < durable {
			j.verdicts[i] = stale
			j.reasons[i] = fmt.Sprintf("it holds marks up to %d, and another member knows that all had %d",
				j.reps[i].Seq,
				durable)
		}
		if j.verdicts[i] == good && isBehindMark(v, p, j.reps[i]) {
			j.verdicts[i], j.reasons[i] = stale, describeBehindMark(v, j.reps[i])
		}
		if j.verdicts[i] == good && isRestarted(v, p.Pool, j.reps[i].Incarnation) {
			j.verdicts[i] = restarted
			j.reasons[i] = "it has another incarnation than it had: it may lack what it had in memory only"
		}
		j.count[j.verdicts[i]]++
	}
}

// knownDurable returns the highest write-intent sequence number that, according to a replica, all members had recorded.
// If the volume was forced to this replica, the result is capped at the highest number that the replica has recorded
// itself. The reason is that the replica may have been an unfinished copy, and what other members had before the force
// no longer matters.
func knownDurable(v *catalog.Volume, rep *peer.FencedReplica) peer.Seq {
	if rep.Spec.Lineage != v.Lineage {
		return min(rep.Durable, rep.Seq)
	}
	return rep.Durable
}

// isRestarted tells whether a member may have lost writes that it had only in memory. The catalog lists (in
// Volume.Volatile) the incarnation under which each member may acknowledge unflushed writes. The result is true if the
// member's present incarnation, the parameter now, is a different one, as after a restart of its node.
func isRestarted(v *catalog.Volume, p ids.Pool, now ids.ID) bool {
	for _, x := range v.Volatile {
		if x.Pool == p {
			return x.Incarnation != now
		}
	}
	return false
}

// countBad counts the members that have to leave the in-sync set. Members that have restarted leave only if there is a
// good member, which has the writes that they may lack.
func (j *memberVerdicts) countBad() int {
	n := j.count[stale] + j.count[foreign]
	if j.count[good] > 0 {
		n += j.count[restarted]
	}
	return n
}

// isBad tells whether member i is stale, foreign or restarted. Such a member must not be left as the only one in the
// in-sync set while another member may be good.
func (j *memberVerdicts) isBad(i int) bool {
	return j.verdicts[i] == stale || j.verdicts[i] == foreign || j.verdicts[i] == restarted
}

// judgedSet returns the in-sync set that was judged. It is called only if the volume can be served with all of its
// members.
func (j *memberVerdicts) judgedSet() judgedSet {
	s := judgedSet{version: j.tv.Version, lost: j.count[good] == 0}
	for i, p := range j.tv.InSync {
		s.members = append(s.members, Member{Place: p, Replica: j.reps[i]})
	}
	return s
}

// worstMember chooses the bad member to remove first: missing and foreign replicas before stale ones, and those before
// restarted ones. There must be a bad member.
func (j *memberVerdicts) worstMember() memberRemoval {
	kinds := map[verdict]event.Kind{foreign: event.MemberForeign, stale: event.MemberStale,
		restarted: event.MemberRestarted}
	for _, k := range []verdict{foreign, stale, restarted} {
		if i := slices.Index(j.verdicts[:len(j.tv.InSync)], k); i >= 0 {
			return memberRemoval{version: j.tv.Version, member: j.tv.InSync[i], why: j.reasons[i], kind: kinds[k]}
		}
	}
	panic("controller: no bad member to remove")
}

// lastFenceDeadline returns the latest fenceDeadline of the members that are not fenced.
func (f *fence) lastFenceDeadline(j *memberVerdicts) (until time.Duration) {
	for i, m := range j.tv.InSync {
		if j.verdicts[i] == unfenced {
			until = max(until, f.fenceDeadline(j.tv.ID, m.Node))
		}
	}
	return until
}

// describeUnfenced returns a text that names the nodes and pools that are not fenced.
func (f *fence) describeUnfenced(j *memberVerdicts) string {
	var names []string
	for i, m := range j.tv.InSync {
		if j.verdicts[i] != unfenced {
			continue
		}
		s := "node " + f.nodeName(m.Node)
		if n := f.nodes[m.Node]; n != nil && n.up {
			if n.pools[m.Pool] == nil {
				s = "pool " + m.Pool.String() + " of " + s
			} else {
				s = "old commands in pool " + m.Pool.String() + " of " + s
			}
		}
		names = append(names, s)
	}
	return strings.Join(names, ", ")
}

// describeBadMembers returns a text that says what is wrong with each bad member.
func (f *fence) describeBadMembers(j *memberVerdicts) string {
	var out []string
	for i, m := range j.tv.InSync {
		if j.isBad(i) {
			out = append(out, "node "+f.nodeName(m.Node)+": "+j.reasons[i])
		}
	}
	return strings.Join(out, "; ")
}

// UsableMember is for a mirror that reaches a member again after its session was lost. It returns the replica of v at
// place as its node described it in the newest session. It returns an ErrUnusable if there is no session, if the pool
// is busy or absent, or if the replica is foreign. If the pool was put back to an earlier state, the epoch has already
// ended for that reason.
func (c *Core) UsableMember(v catalog.Volume, place catalog.Place) (Member, error) {
	if !c.hasTakenOver() {
		return Member{}, fmt.Errorf("%w: %w", ErrUnusable, ErrNotLeading)
	}
	v.LastServed = 0 // the mirror itself judges by the sequence numbers whether the replica is stale
	k, rep, why := c.assessReplica(&v, place)
	switch k {
	case good:
		return Member{Place: place, Replica: rep}, nil
	case unfenced:
		why = "its node or pool is not fenced"
	}
	return Member{}, fmt.Errorf("%w: %s", ErrUnusable, why)
}
