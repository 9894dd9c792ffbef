package schedules

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file lets the runs of a schedule wait for the freezes of their guests (DESIGN.md, "Freezing guests").

// manualPollInterval is how often a run that a person waits for looks at its freezes.
const manualPollInterval = 200 * time.Millisecond

// awaitFreezes returns d with the snapshots of its frozen guests. The result isReady is false while the run has to wait
// for hosts. The parameter now is the cluster time. A catch-up snapshot freezes no guest.
func (m *Manager) awaitFreezes(ctx context.Context, d dueSnapshot, now time.Time) (_ dueSnapshot, isReady bool) {
	if !d.schedule.Freeze || d.at.Equal(d.schedule.Done) {
		return d, true
	}
	guests := func() []guest {
		st := m.Cluster.State()
		return slices.DeleteFunc(d.guestsToFreeze(st), func(g guest) bool {
			return !slices.ContainsFunc(g.volumes, func(v ids.Volume) bool {
				return !st.IsBackupInProgress(d.schedule,
					v)
			})
		})
	}
	// The end depends on the scheduled time, so that changes of the leader cannot postpone it.
	left := d.at.Add(min(maxRound, time.Duration(d.schedule.Times.Every)*time.Second/2)).Sub(now)
	at := time.Now()
	r := m.rounds.await(d.groupID(), d.schedule.ID, guests, at, at.Add(left))
	if r.isNews {
		m.recordFreezes(ctx, m.failuresOf(ctx, d.schedule, r.freezes))
	}
	return d.withFrozen(m.Cluster.State(), r.freezes), r.isOver
}

// freezeNow has the guests of a schedule frozen for a run that a person has asked for, and waits for the hosts. The
// notes name the guests that could not be frozen.
func (m *Manager) freezeNow(ctx context.Context, x catalog.Schedule, run ids.ID) (_ []freeze, notes []string, _ error) {
	if !x.Freeze {
		return nil, nil, nil
	}
	guests := func() []guest {
		st, d := m.Cluster.State(), dueSnapshot{schedule: x}
		d.volumes, _, _ = snapshotable(st, x, m.volumeStates())
		return d.guestsToFreeze(st)
	}
	for base.Leads(m.Cluster) {
		at := time.Now()
		r := m.rounds.await(run, x.ID, guests, at, at.Add(maxManualRound))
		if r.isOver {
			failures := m.failuresOf(ctx, x, r.freezes)
			for _, f := range r.freezes {
				if why := failures[f.record]; why != "" {
					notes = append(notes, fmt.Sprintf("Guest %s was not frozen: %s.", f.id, why))
				}
				if f.stage < confirmed { // This run is shorter than a scheduled one, so that proves nothing.
					delete(failures, f.record)
				}
			}
			if r.isNews {
				m.recordFreezes(ctx, failures)
			}
			return r.freezes, notes, nil
		}
		if !await.Sleep(ctx, manualPollInterval) {
			return nil, nil, ctx.Err()
		}
	}
	return nil, nil, controller.ErrNotLeading
}

// failuresOf returns why each freeze has failed, by the volume with the guest's record. The reason is empty if it has
// not failed. A guest that no host has answered for counts as switched off if its disks have not changed.
func (m *Manager) failuresOf(ctx context.Context, x catalog.Schedule, freezes []freeze) map[ids.Volume]string {
	var unanswered []ids.Volume
	for _, f := range freezes {
		if f.stage == offered {
			unanswered = append(unanswered, f.volumes...)
		}
	}
	changed, out := m.changedVolumes(ctx, x, unanswered), map[ids.Volume]string{}
	for _, f := range freezes {
		switch out[f.record] = f.why; {
		case f.stage == begun || f.stage == taken:
			out[f.record] = "its host has begun the freeze, but has not finished it in time"
		case f.stage == offered && slices.ContainsFunc(f.volumes,
			func(v ids.Volume) bool { return slices.Contains(changed, v) }):
			out[f.record] = "its host has not answered in time; it needs pvestatd and a current pmsapp-proxmox"
		}
	}
	return out
}

// recordFreezes counts the failed freezes in the catalog, and ends the counts of the other guests. The run does not
// depend on that, so an error is only logged.
func (m *Manager) recordFreezes(ctx context.Context, failures map[ids.Volume]string) {
	st, news := m.Cluster.State(), map[ids.Volume]string{}
	for v, why := range failures {
		if g := st.Volumes[v].Guest; g != nil && (why != "" || g.FreezeFailures.Count > 0) {
			news[v] = why
		}
	}
	if len(news) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, pruneTimeout)
	defer cancel()
	if _, err := m.Cluster.Propose(ctx, catalog.Command{Body: catalog.RecordFreezes{Outcomes: news}}); err != nil {
		m.Log.Info("the outcomes of freezes could not be recorded", "err", err)
	}
}
