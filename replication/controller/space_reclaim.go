package controller

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// poolReclaim frees space in one pool that is full, or almost full (invariant 28; DESIGN.md, "Reclaiming space").
// Snapshot points that nobody needs are deleted first. Next comes a scheduled snapshot of the volume that holds most.
// poolReclaim also remembers which queries have found nothing, from one search for space to the next.
type poolReclaim struct {
	place   catalog.Place
	writers []ids.Volume   // volumes whose mirrors make writes wait until they get a SpaceReclaimed
	search  *reclaimSearch // the search that is under way; nil: no space is needed

	// The field undecided is a snapshot whose deletion was proposed, but the outcome is unknown. No other snapshot is
	// chosen before the outcome is known, unless this one may not be deleted any more.
	undecided *catalog.Snapshot
	retry     backoff // the pause before that deletion is proposed again

	// The map clean says, for each volume, when its replica in this pool was last told to free the space of all its
	// deleted snapshot points.
	clean map[ids.Volume]time.Duration
	// The map useless caches the snapshots whose deletion would free nothing in this pool, as found since uselessSince.
	// Without it, replicas would be asked again and again about the snapshots of volumes that are never written to.
	useless      map[ids.ID]bool
	uselessSince time.Duration
	nothingUntil time.Duration // the last search found nothing to free; until then no new one begins
	// nothingForWriters says that hosts' writes were waiting during the last search that found nothing to free. If it
	// is false, the next write that has to wait starts a new search, even before nothingUntil. The reason is that hosts
	// may have filled the pool since that search, by overwriting data that snapshots now hold and that could be freed.
	nothingForWriters bool
	loggedUntil       time.Duration // until then no further event says which snapshots hold the space
}

const (
	// emptySearchAge is how long the leader remembers that nothing can be freed. Otherwise each write that fails would
	// cause a new search.
	emptySearchAge = 5 * time.Second
	// uselessResultAge is how long the leader remembers that the deletion of a snapshot would free nothing.
	uselessResultAge = time.Minute
	// noSpaceEventInterval is the minimum interval between the events that name the snapshots which occupy a full pool.
	noSpaceEventInterval = 10 * time.Minute
)

// spaceNeeded is called when a pool is full and a volume's writes wait, or when a pool is almost full.
func (s *snapshotManager) spaceNeeded(ev SpaceNeeded) {
	s.setClock(ev.Now)
	if s.epoch == 0 || !ev.Volume.IsZero() && ev.Epoch != s.epoch {
		return // the mirror belongs to a former epoch, and is about to end
	}
	p := catalog.Place{Node: ev.Node, Pool: ev.Pool}
	if tv := s.byID[ev.Volume]; tv != nil {
		p = placeOf(tv, ev.Node)
	}
	if p.Pool.IsZero() {
		s.answerWriters(&poolReclaim{place: catalog.Place{Node: ev.Node}, writers: []ids.Volume{ev.Volume}}, false)
		return
	}
	s.beginReclaim(p, ev.Volume, s.scopeForHosts(p, ev.Volume))
}

// beginReclaim begins to free space in a pool. The parameter writer is the volume whose writes wait for the space, or
// zero.
func (s *snapshotManager) beginReclaim(p catalog.Place, writer ids.Volume, scope reclaimScope) {
	s.recordReads()

	i := slices.IndexFunc(s.reclaims, func(m *poolReclaim) bool { return m.place == p })
	if i < 0 {
		i = len(s.reclaims)
		s.reclaims = append(s.reclaims, &poolReclaim{place: p, clean: map[ids.Volume]time.Duration{}})
	}
	m := s.reclaims[i]
	isNewWriter := !writer.IsZero() && !slices.Contains(m.writers, writer)
	if isNewWriter {
		m.writers = append(m.writers, writer)
	}
	if q := m.search; q != nil {
		q.scope = max(q.scope, scope)
		if isNewWriter {
			q.replicas, q.receiving = append(q.replicas, q.receiving...), nil
			q.isListed = false // More snapshots may be deleted for a write.
		}
		return
	}
	if m.useless == nil || s.now-m.uselessSince >= uselessResultAge {
		m.useless, m.uselessSince = map[ids.ID]bool{}, s.now
	}
	m.search = s.newSearch(m, scope)
}

// isClean tells whether a search for space may skip a replica. That requires that the replica has no snapshot points,
// or was recently told to free its deleted points and has deleted none since. Skipping matters because a pool may have
// a thousand volumes, and hosts' writes wait during the search.
func (s *snapshotManager) isClean(m *poolReclaim, v ids.Volume) bool {
	since, isClean := m.clean[v]
	isClean = isClean && s.now < since+uselessResultAge
	if i := s.inventories[replicaKey{v, m.place}]; i != nil {
		hadNothing := i.dropped < 0 && len(i.points) == 0
		isClean = i.isKnown() && i.isDone() && (hadNothing || isClean && i.dropped < since)
	}
	return isClean && !s.hasUnusedBase(v, m.place) && !s.hasLastState(v, m.place) &&
		!s.transfers[v].mayFill(m.place)
}

// reclaimForPoints begins to free space for snapshots that could not be made because a pool was full. It is not known
// which one, so each pool loses snapshots only if it is almost full.
func (s *snapshotManager) reclaimForPoints(points []catalog.SettledPoint) {
	for _, x := range points {
		if tv := s.byID[x.Volume]; tv != nil {
			for _, p := range tv.InSync {
				s.beginReclaim(p, ids.Volume{}, s.scopeForHosts(p, ids.Volume{}))
			}
		}
	}
}

// noteFreed is called when a replica has deleted a snapshot point. A running search for space in that pool counts this
// as freed space, so that the waiting writes are retried before it deletes a snapshot.
func (s *snapshotManager) noteFreed(p catalog.Place) {
	for _, m := range s.reclaims {
		if m.search != nil && m.place == p {
			m.search.freed = true
		}
	}
}

// mayDeleteForSpace tells whether a snapshot of tv may be deleted to free space. A snapshot that clones read may not,
// because deleting it would free nothing.
func (s *snapshotManager) mayDeleteForSpace(tv *catalog.Volume, x *catalog.Snapshot, now time.Time) bool {
	if s.isKeptForReader(x) {
		return false
	}

	return x.IsReclaimable(tv) && x.Export == nil && !x.IsLocked(now) && !s.cloneSources[x.ID]
}

// reclaimableOrigin returns the origin of a reclaimable snapshot, for the event log.
func reclaimableOrigin(x *catalog.Snapshot) event.Case {
	if x.By == catalog.ByItself {
		return event.BeforeRestore
	}

	return event.BySchedule
}

// volumesIn lists the volumes that have a replica at a place, those in the trash last.
func (s *snapshotManager) volumesIn(p catalog.Place) (out []*catalog.Volume) {
	for _, list := range [][]catalog.Volume{s.view.Volumes, s.view.Trashed} {
		for i := range list {
			if slices.Contains(list[i].Replicas, p) {
				out = append(out, &list[i])
			}
		}
	}
	return out
}

// volumeAt returns a volume that has a replica at a place. It may be in the trash.
func (s *snapshotManager) volumeAt(p catalog.Place, v ids.Volume) (*catalog.Volume, bool) {
	tv := s.byID[v]
	for i := 0; tv == nil && i < len(s.view.Trashed); i++ {
		if s.view.Trashed[i].ID == v {
			tv = &s.view.Trashed[i]
		}
	}

	return tv, tv != nil && slices.Contains(tv.Replicas, p)
}

// reclaimableBytes estimates how many bytes would become free in a pool if all snapshots were deleted that may be
// deleted for space.
func (s *snapshotManager) reclaimableBytes(p catalog.Place) (bytes int64) {
	now, last := s.clockNow(), int64(0)
	for _, tv := range s.volumesIn(p) {
		i := s.inventories[replicaKey{tv.ID, p}]
		if i == nil {
			continue
		}
		for _, point := range i.points {
			if x, isListed := snapshotIn(s.view, tv.ID, point.ID); isListed && s.mayDeleteForSpace(tv, &x, now) {
				if bytes += point.UndoBytes; s.isNewest(&x) {
					last += point.UndoBytes
				}
			}
		}
	}
	if reserve, _ := s.core.reserveOf(p.Pool); last < reserve {
		return bytes - last
	}
	return bytes
}

func (s *snapshotManager) answerWriters(m *poolReclaim, isMade bool) {
	for _, v := range m.writers {
		s.emit(SpaceReclaimed{Volume: v, Node: m.place.Node, Reclaimed: isMade})
	}
	m.writers = nil
}

// logNoSpace writes an event that names the snapshots which admins would have to delete to free space in a full pool.
func (s *snapshotManager) logNoSpace(m *poolReclaim) {
	if s.now < m.loggedUntil || len(m.writers) == 0 {
		return
	}
	a, now := event.Args{Case: event.BySnapshots}, s.clockNow()
	for _, tv := range s.volumesIn(m.place) {
		for _, x := range s.view.Snapshots[tv.ID] {
			isLocked := x.IsLocked(now)
			isRead := x.IsReclaimable(tv) && s.isKeptForReader(&x) // only its reader protects it
			if !slices.Contains(x.CompleteIn, m.place.Pool) ||
				x.IsReclaimable(tv) && !isLocked && !isRead && !s.cloneSources[x.ID] {
				continue
			}
			name := tv.Name + "/" + x.Name
			if s.cloneSources[x.ID] {
				a.Read = append(a.Read, name)
			}
			a.Snapshots = append(a.Snapshots, name)
			if a.Snapshot == "" && !isLocked && !isRead && !isNeeded(tv, x) && !s.cloneSources[x.ID] {
				a.Volume, a.Snapshot = tv.Name, x.Name // admins can delete this one
			}
		}
	}
	if len(a.Snapshots) == 0 {
		return
	}
	m.loggedUntil = s.now + noSpaceEventInterval
	s.logEvent(event.PoolFull, ids.Volume{}, m.place.Node, a)
}

// isNeeded tells whether a snapshot cannot be deleted now because a host reads it, or because the volume is being
// rolled back and needs this one.
func isNeeded(tv *catalog.Volume, x catalog.Snapshot) bool {
	g := tv.Rollback
	return x.Export != nil || g != nil && (g.To == x.ID || g.Before == x.ID)
}

// formatFewNames joins the first five names with commas, and adds "and N more" if there are others.
func formatFewNames(names []string) string {
	const most = 5
	if n := len(names); n > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), n-most)
	}
	return strings.Join(names, ", ")
}
