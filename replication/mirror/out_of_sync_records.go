package mirror

import (
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// replicaRecord is what the mirror knows about the record of one replica. The record is a list that a node keeps on
// disk beside its replica. It names the volume's other replicas, says which of them are absent, and has an out-of-sync
// bitmap for each absent one, with the regions that it has missed (invariant 12). DESIGN.md, "Out-of-sync bitmaps",
// argues why the code below is right.
type replicaRecord struct {
	id        peer.ReplicaID      // the replica that keeps the record; others record it once its Birth is known
	entries   []peer.OtherReplica // the record, as its node has last confirmed it
	uncertain []peer.OtherReplica // entries of present replicas that were sent since then: they may be on record or not
	sending   bool                // a SetOthers command, which sends the record, is under way
}

// possibleEntries returns the entries that the node may have in its record, including those that it has not confirmed.
// If it is uncertain whether the node lists a replica as absent or as present, the entry "present" is returned. That is
// the safe assumption, because the node may have dropped its out-of-sync bitmap for the replica.
func (t *replicaRecord) possibleEntries() []peer.OtherReplica {
	if len(t.uncertain) == 0 {
		return t.entries
	}
	out := slices.Clone(t.uncertain)
	for _, e := range t.entries {
		if !slices.ContainsFunc(t.uncertain, func(o peer.OtherReplica) bool { return o.ID == e.ID }) {
			out = append(out, e)
		}
	}
	return out
}

// noteSent is called when the parameter list is sent to the node as its new record. The entries that call a replica
// present are kept in the field uncertain until the node has confirmed the record.
func (t *replicaRecord) noteSent(list []peer.OtherReplica) {
	for _, e := range list {
		if !e.Absent && !slices.Contains(t.uncertain, e) {
			t.uncertain = append(t.uncertain, e)
		}
	}
}

// rejoinEvidence is what a replica that has left the in-sync set must prove when it returns: its pool must have
// accepted the epoch in the field epoch, and the replica must have recorded a sequence number of at least seq.
// Otherwise its disk was reverted to a state from before it left, and it may lack more regions than the members'
// out-of-sync bitmaps say.
type rejoinEvidence struct {
	epoch       peer.Epoch
	seq         peer.Seq
	fromLastRun bool   // peer.OtherReplica.FromLastRun
	firstMissed uint32 // peer.OtherReplica.FirstMissed
}

var (
	errRecording = errors.New("the members have not recorded yet which replicas are absent")
	errChanged   = errors.New("mirror: a member left the in-sync set during the resync")
)

// noteReplica stores what a node has answered about its replica: the replica's Birth, and its record of the others.
func (c *Core) noteReplica(i int, a *peer.Response) {
	t := &c.slots[i].record
	t.id.Birth, t.entries = a.Birth, slices.Clone(a.Recorded)
	c.checkRecords = true
}

// notePlace stores in which pool the replica of a slot is.
func (c *Core) notePlace(i int, p catalog.Place) {
	c.slots[i].record.id = peer.ReplicaID{Node: p.Node, Pool: p.Pool}
	if !slices.Contains(c.places, p) {
		c.places = append(c.places, p)
	}
}

// isMember tells whether a node's replica is in the in-sync set.
func (c *Core) isMember(n ids.Node) bool {
	i := c.slotOf(n)
	return i >= 0 && c.members.has(i)
}

// findStaleRecords finds out whether some member's record says that an absent replica is present. Until that is
// corrected, no write is acknowledged and no write-intent bit is cleared. That member keeps no out-of-sync bitmap for
// the absent replica yet, so nothing would record which writes the replica misses.
func (c *Core) findStaleRecords() {
	c.recordsStale, c.checkRecords = false, true
	for i := range c.slots {
		if !c.members.has(i) {
			continue
		}
		for _, e := range c.slots[i].record.possibleEntries() {
			c.recordsStale = c.recordsStale || !e.Absent && !c.isMember(e.ID.Node)
		}
	}
}

// wantedRecord returns the list of the volume's other replicas that the replica in slot i should store: the other
// members as present, and at most peer.MaxAbsent replicas as absent.
func (c *Core) wantedRecord(i int) []peer.OtherReplica {
	if i == c.joiner {
		return c.wantedJoinerRecord()
	}
	t := &c.slots[i].record
	out := c.presentEntries(i, nil)
	absent := 0
	if c.rs != nil && c.rs.phase > readingIntents && !c.rs.id().Birth.IsZero() {
		out, absent = append(out, c.joinerEntry(t.possibleEntries())), 1
	}
	for _, e := range t.possibleEntries() {
		// Replicas are compared by pool. A machine that got a new identity keeps its pools, but its replicas count as
		// new ones. A replica that was relocated is on record under its former pool, with the same Birth.
		taken := slices.ContainsFunc(out, func(o peer.OtherReplica) bool {
			return o.ID.Pool == e.ID.Pool || o.ID.Birth == e.ID.Birth
		})
		if c.isMember(e.ID.Node) || taken || absent == peer.MaxAbsent || !c.isExpected(e.ID) {
			continue
		}
		absent++
		out = append(out, c.absentEntry(e))
	}
	return out
}

// isExpected tells whether an absent replica may come back with a claim to its out-of-sync bitmap. After a force, that
// includes a replica whose node has rejoined under a new identity.
func (c *Core) isExpected(id peer.ReplicaID) bool {
	wasForced := !c.p.Volume.Adopted.Lineage.IsZero()

	return slices.ContainsFunc(c.places, func(p catalog.Place) bool {
		return p.Pool == id.Pool && (p.Node == id.Node || wasForced)
	})
}

// presentEntries returns an entry for each member, except for the one in slot i, whose record this is for. If the
// parameter kept already has an entry for a member, that entry is used, even if it says that the member is absent.
func (c *Core) presentEntries(i int, kept []peer.OtherReplica) (out []peer.OtherReplica) {
	for j := range c.slots {
		id := c.slots[j].record.id
		if j == i || !c.members.has(j) || id.Birth.IsZero() {
			continue
		}
		e := peer.OtherReplica{ID: id}
		if k := slices.IndexFunc(kept, func(o peer.OtherReplica) bool { return o.ID == id }); k >= 0 {
			e = kept[k]
		}
		out = append(out, e)
	}
	return out
}

// absentEntry returns the entry of a replica that is not in the in-sync set. If the entry says that the replica is
// present, absentEntry changes it to absent, and adds the evidence that the replica must show when it returns: which
// epoch it has accepted, and which sequence number it has recorded.
func (c *Core) absentEntry(e peer.OtherReplica) peer.OtherReplica {
	if !e.Absent {
		at, ok := c.leaverEvidence[e.ID.Node]
		if !ok {
			at = c.earlierEvidence
			// Prefer the catalog's last epoch of the replica. Since the replica left, other mirrors may have opened and
			// ended without recording its absence, and the replica never accepted their epochs.
			if b, isBehind := c.p.Volume.StaleReplicaIn(e.ID.Pool); isBehind && b.Synced {
				at.epoch = peer.Epoch(b.Epoch)
			}
		}
		e.Absent, e.Epoch, e.Seq, e.FromLastRun = true, at.epoch, at.seq, at.fromLastRun
		e.FirstMissed = at.firstMissed
	}
	return e
}

// joinerEntry returns the entry for the joiner (the replica being resynced) that a member should have in its
// record. rec is what the member may have recorded. The member keeps its out-of-sync bitmap for the joiner on two
// conditions: the bitmap belongs to this very replica, and the joiner shows the evidence (epoch and sequence number)
// that is stored with the bitmap. Otherwise a new bitmap begins, with all regions, so that everything is copied.
func (c *Core) joinerEntry(rec []peer.OtherReplica) peer.OtherReplica {
	id := c.rs.id()
	for _, e := range rec {
		// A new identity could not report a revert during this epoch, so hasEvidence would miss it.
		if c.rs.rejoins && e.Absent && e.Epoch != c.p.Epoch {
			e.ID.Node = id.Node
		}

		if e.ID == id {
			// The evidence is checked only up to the resync phase "recording". After it, writes go to the joiner and
			// raise its sequence number, which then no longer proves what the joiner had before.
			if e = c.absentEntry(e); c.rs.phase > recording || c.rs.hasEvidence(e, c.p.Epoch) {
				return e
			}
		}
	}
	return peer.OtherReplica{ID: id, Absent: true, All: true}
}

// wantedJoinerRecord returns the record that the joiner should have. Before it gets any data, it must have out-of-sync
// bitmaps for all absent replicas. The bitmaps that it had before the resync are kept until it has joined.
func (c *Core) wantedJoinerRecord() []peer.OtherReplica {
	t := &c.slots[c.joiner].record
	if c.rs.phase == readingIntents || t.id.Birth.IsZero() || c.recordsStale {
		return t.entries
	}
	out := c.presentEntries(c.joiner, t.entries)
	for _, e := range c.slots[c.rs.relay].record.entries {
		if e.Absent && e.ID.Node != c.rs.node && !c.isMember(e.ID.Node) && len(out) < peer.MaxOthers {
			e.FirstMissed = 0 // it refers to the sequence numbers of the member
			for _, own := range t.entries {
				if own.Absent && own.ID == e.ID {
					e.Epoch, e.Seq = max(e.Epoch, own.Epoch), max(e.Seq, own.Seq)
					e.FromLastRun = e.FromLastRun && own.FromLastRun
				}
			}
			out = append(out, e)
		}
	}
	return limitAbsentEntries(out)
}

// limitAbsentEntries shortens a list until it has at most peer.MaxAbsent entries of absent replicas. It drops the first
// ones: these are about replicas that are members, and that only the joiner's old record calls absent.
func limitAbsentEntries(list []peer.OtherReplica) []peer.OtherReplica {
	n := 0
	for i, l := range slices.Backward(list) {
		if !l.Absent {
			continue
		}
		if n++; n > peer.MaxAbsent {
			list = slices.Delete(list, i, i+1)
		}
	}
	return list
}

// recordHas tells whether the stored record rec already satisfies the desired record want. Both must list the same
// replicas as present and as absent. No entry of want may demand a higher epoch or sequence number, or a new bitmap
// (All), or take back FromLastRun.
func recordHas(rec, want []peer.OtherReplica) bool {
	if len(rec) != len(want) {
		return false
	}
	for _, w := range want {
		if !slices.ContainsFunc(rec, func(r peer.OtherReplica) bool {
			return r.ID == w.ID && r.Absent == w.Absent && !w.All && w.Epoch <= r.Epoch && w.Seq <= r.Seq &&
				(w.FromLastRun || !r.FromLastRun)
		}) {
			return false
		}
	}
	return true
}

// pumpRecords sends SetOthers to each member, and to the replica being resynced, whose stored list of present and
// absent replicas is out of date or unconfirmed.
func (c *Core) pumpRecords() {
	if !c.checkRecords || !c.opened || c.now < c.recordRetryAt {
		return
	}
	c.checkRecords = false
	for i := range c.slots {
		s := &c.slots[i]
		if !c.membersAndJoiner().has(i) || !s.up || s.record.sending {
			continue
		}
		if want := c.wantedRecord(i); len(s.record.uncertain) > 0 || !recordHas(s.record.entries, want) {
			s.record.sending = true
			s.record.noteSent(want)
			c.send(i, forRecord, peer.SetOthers).Others = want
		}
	}
}

// recordsCurrent tells whether every member, and the replica being resynced, has confirmed that it stores the
// up-to-date list of present and absent replicas.
func (c *Core) recordsCurrent() bool {
	for i := range c.slots {
		t := &c.slots[i].record
		if c.membersAndJoiner().has(i) &&
			(t.sending || len(t.uncertain) > 0 || !recordHas(t.entries, c.wantedRecord(i))) {
			return false
		}
	}
	return true
}

// recordAnswered takes a node's answer to a SetOthers command, which has sent it a new record.
func (c *Core) recordAnswered(k *call, o outcome) {
	i := int(k.slot)
	s := &c.slots[i]
	if s.gone || !c.membersAndJoiner().has(i) {
		s.record.sending = false
		return
	}
	s.record.sending, c.checkRecords = false, true
	switch {
	case o == succeeded:
		was := s.record.entries
		s.record.uncertain = nil
		s.record.entries = slices.Clone(k.Others)
		for j := range s.record.entries {
			e := &s.record.entries[j]
			for _, w := range was {
				if w.ID == e.ID && w.Absent && e.Absent && !e.All {
					e.Epoch, e.Seq = max(e.Epoch, w.Epoch), max(e.Seq, w.Seq)
					e.FromLastRun = e.FromLastRun && w.FromLastRun
				}
			}
			e.All = false
		}
		if c.recordsStale {
			if c.findStaleRecords(); !c.recordsStale {
				c.evalWrites()
				c.rescan = true
			}
		}
	case o == sessionLost: // the record is sent again when the node is back
	case i == c.joiner:
		c.abortResync(k.Err)
	default:
		c.report(Notice{Code: MediumError, Node: s.node, Err: k.Err})
		c.failMember(i, peer.ErrMedium)
		c.recordRetryAt = c.now + c.t.Retry
	}
}

// nextRecordRetry returns when records are sent again, after a failure. It returns false if no retry is pending.
func (c *Core) nextRecordRetry() (time.Duration, bool) {
	return c.recordRetryAt, c.checkRecords && c.recordRetryAt > c.now
}
