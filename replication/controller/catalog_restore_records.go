package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A catalog that was restored from a backup does not say which replica of a volume is the newest. But each replica
// stores a record of which other replicas were in sync with it. The leader queries these records, so that it can tell
// the admin who chooses a replica for volume force which writes that replica may lack. "After a restore" in DESIGN.md
// says why the conclusions are right.

// replicaRecord is what one replica has recorded about the sync state of the other replicas of its volume. It is used
// only after a restore of the catalog.
type replicaRecord struct {
	place catalog.Place // of the replica

	// The newest query. The replica is asked again in each new session of its node, and when the number of
	// replicas that the node has of the volume has changed.
	query   uint64        // the id of the command that asks; 0: it was answered
	until   time.Duration // until then volume force waits for the answer
	attempt uint64        // the session in which the replica was asked
	among   int           // how many replicas of the volume the node had then

	// The newest answer.
	birth  ids.ID              // a random id that the replica got when it was made; zero: it has never answered
	others []peer.OtherReplica // the replicas that it has on record, and whether each was absent
}

// recordTimeout is how long volume force waits for the answer of a replica.
const recordTimeout = 2 * time.Second

// queryRecords runs after a restore of the catalog. It asks each replica of a volume which other replicas it has
// recorded as in sync. A replica is asked once in each session of its node.
func (c *Core) queryRecords(tv *catalog.Volume, v *vol) {
	all := c.placesOf(tv)
	// If a pool has moved to another node, its replica is asked there, and must count only once.
	v.records = slices.DeleteFunc(v.records, func(r *replicaRecord) bool {
		return slices.ContainsFunc(all, func(p catalog.Place) bool {
			return p.Pool == r.place.Pool && p.Node != r.place.Node
		})
	})
	for _, p := range all {
		if kind, _, _ := c.assessRestoredReplica(tv, p); kind != good {
			continue
		}
		among := 0
		for _, q := range all {
			if q.Node == p.Node && c.current.hasReplica(q, tv.ID) {
				among++
			}
		}
		r := v.recordOf(p)
		if r == nil {
			r = &replicaRecord{place: p}
			v.records = append(v.records, r)
		}
		if at := c.current.nodes[p.Node].attempt; r.attempt != at || r.among != among {
			r.attempt, r.among, r.until = at, among, c.now+recordTimeout
			r.query = c.send(p, peer.Command{Kind: peer.ReadIntents, Volume: v.id}, r.storeAnswer)
		}
	}
}

// storeAnswer stores the replica's answer to the newest query. If the query has failed, an earlier answer remains
// valid.
func (r *replicaRecord) storeAnswer(ev CommandDone) {
	if r.query != ev.ID {
		return
	}
	r.query = 0
	if ev.Err == nil {
		r.birth, r.others = ev.Answer.Birth, ev.Answer.Recorded
	}
}

// hasAnswered tells whether the replica has ever answered.
func (r *replicaRecord) hasAnswered() bool { return !r.birth.IsZero() }

// disputes tells whether the record r denies that the replica o was in sync: r either lists o as absent, or does not
// list it at all. This is evidence against o, because an in-sync replica lists all other members as in sync. When a
// member becomes absent, the remaining members record its absence before the first write that it misses is acknowledged
// (invariant 12).
func (r *replicaRecord) disputes(o *replicaRecord) bool {
	return !slices.ContainsFunc(r.others, func(x peer.OtherReplica) bool { return !x.Absent && x.ID.Birth == o.birth })
}

// recordOf returns the record of the replica at a place, or nil if it was not asked.
func (s *serviceState) recordOf(p catalog.Place) *replicaRecord {
	i := slices.IndexFunc(s.records, func(r *replicaRecord) bool { return r.place == p })
	if i < 0 {
		return nil
	}
	return s.records[i]
}

// awaitsRecords tells whether volume force has to wait because a replica has not answered yet.
func (s *serviceState) awaitsRecords(now time.Duration) bool {
	return slices.ContainsFunc(s.records, func(r *replicaRecord) bool { return r.query != 0 && now < r.until })
}

// lacksWrites tells whether the replica with the record r lacks writes that another replica has. It returns true if the
// other replica's record denies that r was in sync, while r lists the other replica as in sync.
func (s *serviceState) lacksWrites(r *replicaRecord) bool {
	return slices.ContainsFunc(s.records, func(o *replicaRecord) bool {
		return o.hasAnswered() && o != r && o.disputes(r) && !r.disputes(o)
	})
}

// recordVerdict says how up to date one replica is after a restore of the catalog. It is derived from what all replicas
// have recorded about each other's sync state.
type recordVerdict struct {
	lacks      bool            // it lacks writes that another replica has
	disputedBy []catalog.Place // replicas that deny that it was in sync, unless their own record is outdated
	inSyncWith []catalog.Place // replicas that were in sync with it to the end
	// missing lists the replicas that this replica has recorded as in sync, but that were not found. Only their records
	// could tell whether this replica was a member of their in-sync set, or an unfinished copy.
	missing []catalog.Place
	absent  []catalog.Place // replicas that this one has recorded as not in sync, whether or not they were found
}

// recordVerdictOf returns the conclusion about the replica at a place. It is empty if that replica has not answered.
func (s *serviceState) recordVerdictOf(p catalog.Place) (out recordVerdict) {
	me := s.recordOf(p)
	if me == nil || !me.hasAnswered() {
		return out
	}
	out.lacks = s.lacksWrites(me)
	for _, o := range s.records {
		switch {
		case o == me || !o.hasAnswered():
		case o.disputes(me) && !(me.disputes(o) && s.lacksWrites(o)):
			out.disputedBy = append(out.disputedBy, o.place)
		case !o.disputes(me) && !me.disputes(o):
			out.inSyncWith = append(out.inSyncWith, o.place)
		}
	}
	for _, o := range me.others {
		isFound := slices.ContainsFunc(s.records, func(r *replicaRecord) bool {
			return r.birth == o.ID.Birth || !r.hasAnswered() && r.place.Pool == o.ID.Pool
		})
		at := catalog.Place{Node: o.ID.Node, Pool: o.ID.Pool}
		if o.Absent {
			out.absent = append(out.absent, at)
		} else if !isFound {
			out.missing = append(out.missing, at)
		}
	}
	return out
}
