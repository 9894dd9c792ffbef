package controller

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file decides whose snapshots pay for space (docs/adr/space.md).

// SnapshotUsage is what the snapshots in one pool take.
type SnapshotUsage struct {
	Reserve int64 // how many bytes of the pool are reserved for hosts; 0: the node has not answered
	Free    int64
	Bytes   map[ids.ID]int64 // by snapshot: what was overwritten between it and the next one
}

type (
	// MeasureSnapshots asks what the snapshots of some volumes take in a pool. The answer is a SnapshotsMeasured.
	MeasureSnapshots struct {
		Epoch   peer.Epoch
		Place   catalog.Place
		Volumes []ids.Volume
	}
	// SnapshotsMeasured is the answer to MeasureSnapshots.
	SnapshotsMeasured struct {
		MeasureSnapshots
		Usage SnapshotUsage
	}
)

func (e MeasureSnapshots) carryOut(r *Controller) {
	r.wg.Go(func() { r.step(SnapshotsMeasured{e, r.d.MeasureSnapshots(r.ctx, e.Place, e.Volumes)}) })
}

func (ev SnapshotsMeasured) apply(c *Core) {
	for _, m := range c.snapshots.reclaims {
		if m.search != nil && m.place == ev.Place && ev.Epoch == c.snapshots.epoch {
			m.search.state, m.search.usage = searchNext, ev.Usage
		}
	}
}

// measureSnapshots asks for the figures that holderOrder needs, unless no snapshot may be deleted anyway.
func (s *snapshotManager) measureSnapshots(m *poolReclaim) {
	m.search.isMeasured = true
	if len(s.reclaimCandidates(m)) == 0 {
		return
	}

	e := MeasureSnapshots{Epoch: s.epoch, Place: m.place}
	for _, tv := range s.volumesIn(m.place) {
		if len(s.view.Snapshots[tv.ID]) > 0 {
			e.Volumes = append(e.Volumes, tv.ID)
		}
	}

	m.search.state = searchBusy
	s.emit(e)
}

// holder is a volume with snapshots in a full pool. Its figures are bytes of that pool.
type holder struct {
	volume      *catalog.Volume
	candidates  []*catalog.Snapshot // those that may be deleted for space, the oldest first
	all         int64               // what all its snapshots take
	reclaimable int64               // what the candidates take
	surge       int64               // what its newest snapshot takes, if that is at least the reserve
}

// holdersOf returns the volumes of a pool in the order in which they pay. First come those that have taken more than
// the reserve since their last snapshot, and then those whose snapshots hold most.
func (s *snapshotManager) holdersOf(m *poolReclaim) (holders []holder) {
	usage, now := m.search.usage, s.clockNow()
	for _, tv := range s.volumesIn(m.place) {
		h, list := holder{volume: tv}, s.view.Snapshots[tv.ID]
		for k := range list {
			x := &list[k]
			bytes := usage.Bytes[x.ID]
			h.all += bytes

			if s.mayDeleteForSpace(tv, x, now) {
				h.candidates = append(h.candidates, x)
				h.reclaimable += bytes
			}
			if k == len(list)-1 && bytes >= usage.Reserve {
				h.surge = bytes
			}
		}

		holders = append(holders, h)
	}

	slices.SortStableFunc(holders, func(a, b holder) int {
		return cmp.Or(cmp.Compare(b.surge, a.surge), cmp.Compare(b.reclaimable, a.reclaimable))
	})

	return holders
}

// holderOrder lists the snapshots that a search tries, volume by volume. The volumes at the end are spared as far as
// all of them together would not restore the reserve. Their newest snapshots are listed all the same, because
// reclaimNewestIfUseful judges those of all volumes together.
func (s *snapshotManager) holderOrder(m *poolReclaim) []*catalog.Snapshot {
	q, holders := m.search, s.holdersOf(m)

	var rest int64
	var large []ids.Volume
	for _, h := range holders {
		rest += h.reclaimable
		if h.all >= q.usage.Reserve {
			large = append(large, h.volume.ID)
		}
	}

	var first, paying, last []*catalog.Snapshot
	for _, h := range holders {
		// A volume pays for its own writes, unless the snapshots of another one have filled the pool.
		id := h.volume.ID
		paysForItself := slices.Contains(m.writers, id) && (len(large) == 0 || slices.Contains(large, id))
		pays := rest >= q.usage.Reserve || paysForItself || q.scope == scopeAll || s.byID[id] == nil
		rest -= h.reclaimable

		for _, x := range h.candidates {
			switch {
			case x.By == catalog.ByStandby: // A standby can do without its base.
				first = append(first, x)
			case pays && (!m.useless[x.ID] || s.blocksSpace(q.usage, h.volume, x)):
				paying = append(paying, x)
			case pays || s.isNewest(x):
				last = append(last, x)
			}
		}
	}

	return slices.Concat(first, paying, last)
}

// blocksSpace tells whether x is the oldest snapshot of a volume, and is followed only by reclaimable ones up to where
// they hold the pool's reserve. Its deletion may free nothing, but they cannot be freed while it needs their data.
func (s *snapshotManager) blocksSpace(usage SnapshotUsage, tv *catalog.Volume, x *catalog.Snapshot) bool {
	list := s.view.Snapshots[tv.ID]
	_, isInPool := usage.Bytes[x.ID]
	if !isInPool || usage.Free >= usage.Reserve || len(list) == 0 || list[0].ID != x.ID {
		return false
	}

	var held int64
	for k := 0; k < len(list) && s.mayDeleteForSpace(tv, &list[k], s.clockNow()); k++ {
		held += usage.Bytes[list[k].ID]
	}

	return held >= usage.Reserve && !s.isNewest(x)
}
