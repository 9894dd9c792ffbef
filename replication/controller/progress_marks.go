package controller

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file records in the catalog how far the members of each volume have come, so that a reverted disk is noticed
// without the other members (invariant 14; DESIGN.md, "Progress marks").

const (
	// progressInterval is how often the marks are recorded while hosts write. A revert that takes back only the writes
	// of this time before a power cut may go unnoticed.
	progressInterval = 10 * time.Second
	// pausePerMark lengthens that interval if many volumes are busy, to bound what the Raft log gets.
	pausePerMark = 100 * time.Millisecond
)

// ProgressQuery lists the volumes that have an open mirror, with the present versions of their in-sync sets. The caller
// sets each Seq to the mirror.Status.Durable of that very mirror, and passes the result to NewProgress.
func (c *Core) ProgressQuery() catalog.RecordProgress {
	if !c.hasTakenOver() || !c.view.MayMarkProgress {
		return catalog.RecordProgress{}
	}

	query := catalog.RecordProgress{Epoch: c.current.epoch}
	for _, v := range c.current.list {
		if v.hasMirror() && v.stage != opening {
			query.Volumes = append(query.Volumes, catalog.VolumeProgress{Volume: v.id, Version: c.byID[v.id].Version})
		}
	}

	return query
}

// NewProgress leaves those volumes in an answered ProgressQuery whose marks it would raise. If none is left, there is
// nothing to propose.
func (c *Core) NewProgress(answered catalog.RecordProgress) catalog.RecordProgress {
	answered.Volumes = slices.DeleteFunc(answered.Volumes, func(w catalog.VolumeProgress) bool {
		tv := c.byID[w.Volume]
		return tv == nil || tv.ProgressMarkAfter(w) == tv.ProgressMark
	})

	return answered
}

// hasCurrentReport tells whether no mirror can have written to the replica at a fenced place since its node has
// described it. An older report has a lower number than the replica, and must not be compared with a mark.
func (c *Core) hasCurrentReport(tv *catalog.Volume, p catalog.Place) bool {
	v := c.current.vols[tv.ID]

	return v.stage == idle && c.current.knowsGeneration(p.Node, tv.ID) &&
		c.current.nodes[p.Node].lastAnswered >= v.restored
}

// isBehindMark tells whether a replica lacks a sequence number that the catalog knows it to have had. The report must
// be current.
func isBehindMark(v *catalog.Volume, p catalog.Place, rep peer.FencedReplica) bool {
	return uint64(rep.Seq) < v.ProgressMarkOf(p.Pool)
}

// describeBehindMark says what is wrong with a member that is behind its volume's mark.
func describeBehindMark(v *catalog.Volume, rep peer.FencedReplica) string {
	return fmt.Sprintf("its disk was put back to an earlier state: its writes end at number %d, and had reached %d",
		rep.Seq, v.ProgressMark)
}

// keepProgress records the marks regularly, until the controller ends.
func (r *Controller) keepProgress() {
	for pause := progressInterval; await.Sleep(r.ctx, pause); {
		marks := r.recordProgress(r.cfg.CallTimeout)
		pause = max(progressInterval, time.Duration(marks)*pausePerMark)
	}
}

// SaveProgress records the marks of all volumes at once, for a leader that stops. They cover the last writes only if
// the mirrors are drained.
func (r *Controller) SaveProgress(within time.Duration) { r.recordProgress(within) }

// recordProgress proposes the marks that have risen, and returns how many these are. If the proposal is lost, the next
// call finds them again.
func (r *Controller) recordProgress(within time.Duration) int {
	r.mu.Lock()
	b := r.core.ProgressQuery()
	mirrors := make([]Mirror, len(b.Volumes))
	for i, w := range b.Volumes {
		if h := r.mirrors[w.Volume]; h != nil { // Core hears of no mirror's end once the controller is closed.
			mirrors[i] = h.m
		}
	}
	r.mu.Unlock()

	for i, m := range mirrors {
		if m != nil {
			b.Volumes[i].Seq = uint64(m.Status().Durable)
		}
	}

	r.mu.Lock()
	b = r.core.NewProgress(b)
	r.mu.Unlock()

	if len(b.Volumes) == 0 {
		return 0
	}

	ctx, cancel := context.WithTimeout(r.ctx, within)
	defer cancel()

	if _, err := r.d.Catalog.Propose(ctx, b); err != nil {
		r.log.Debug("the progress of the volumes may not be recorded", "error", err)
	}

	return len(b.Volumes)
}
