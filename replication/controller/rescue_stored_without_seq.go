package controller

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// absence is the in-memory substitute for the fields NextIntentSeq and Ahead of a replica's catalog.StaleReplica. The
// catalog lacks these fields if the volume was served before the upgrade to catalog.AheadSince was finished. An absence
// is known only to this leader (DESIGN.md, "A replica that is ahead").
type absence struct {
	nextSeq    uint64 // 0: a resync has begun, which brings the replica newer numbers
	isReported bool   // admins were told of a second replica that cannot be rescued
	isGivenUp  bool   // the replica is ahead, and admins were told that no snapshot is kept
	isExamined bool   // it was in reach when it was removed, so its snapshots were checked

	hasNoBetterBlocks bool // it leaves, and cannot have what the members cannot read
}

// noteAbsences is called when a volume begins to be served with the members in the parameter set. For each out-of-sync
// replica that has no NextIntentSeq in the catalog, it remembers the members' next write-intent sequence number in
// memory.
func (s *snapshotManager) noteAbsences(tv *catalog.Volume, set judgedSet) {
	next := set.nextSeq()
	for _, p := range tv.Replicas {
		key := replicaKey{tv.ID, p}
		b, isBehind := tv.StaleReplicaIn(p.Pool)
		if a := s.absences[key]; !isBehind {
			delete(s.absences, key)
		} else if b.NextIntentSeq == 0 && (a.nextSeq == 0 || next < a.nextSeq) {
			a.nextSeq = next
			s.absences[key] = a
		}
	}
}

// forgetNextSeq is called when a resync of the replica at p begins. It clears absence.nextSeq: the resync gives the
// replica newer write-intent sequence numbers, which would otherwise make it seem ahead.
func (s *snapshotManager) forgetNextSeq(tv *catalog.Volume, p catalog.Place) {
	key := replicaKey{tv.ID, p}
	if a, ok := s.absences[key]; ok {
		a.nextSeq = 0
		s.absences[key] = a
	}
}

// nextSeqOf returns the first write-intent sequence number that the members did not have when the volume was served
// without the replica at p, or 0.
func (s *snapshotManager) nextSeqOf(tv *catalog.Volume, p catalog.Place) uint64 {
	b, _ := tv.StaleReplicaIn(p.Pool)
	if own := s.absences[replicaKey{tv.ID, p}].nextSeq; own != 0 && (b.NextIntentSeq == 0 || own < b.NextIntentSeq) {
		return own
	}
	return b.NextIntentSeq
}

// isRescued tells whether the replica at p is ahead, and nothing has to wait for its rescue any more. Every leader can
// recognize a finished rescue by its snapshot, because nothing else makes the catalog list the last state of an
// out-of-sync replica.
func (s *snapshotManager) isRescued(tv *catalog.Volume, p catalog.Place) bool {
	b, _ := tv.StaleReplicaIn(p.Pool)
	_, isListed := snapshotIn(s.view, tv.ID, lastState(tv, p))
	return b.Ahead || isListed || s.absences[replicaKey{tv.ID, p}].isGivenUp
}

// giveUpRescue abandons the rescue of the replica at p, and tells admins that no snapshot keeps its writes. The
// decision is recorded only in this leader's memory, not in the catalog.
func (s *snapshotManager) giveUpRescue(tv *catalog.Volume, p catalog.Place) {
	s.absences[replicaKey{tv.ID, p}] = absence{isGivenUp: true}
	s.emit(LogEvent{s.lostWritesEvent(tv, p, event.Args{})})
	s.core.resyncsDue(tv.ID)
	s.core.placesDue(tv.ID)
	s.wakeAt(s.now)
}
