package standby

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

const (
	// retryPause is the pause after a step has failed, and volumePause that after the copy of one volume has.
	retryPause  = 5 * time.Second
	volumePause = 30 * time.Second
	// watchEvery is how often a site that was promoted by force calls the former primary.
	watchEvery = time.Minute
	// shortCall is how long a call to the other site may take if something else waits for it.
	shortCall = 10 * time.Second
)

// loopState is what the loop remembers from one step to the next. A new leader does well without it.
type loopState struct {
	line     keptLine
	retryAt  time.Time
	askAt    time.Time // before it, the primary is not asked for a cut again
	watchAt  time.Time
	reportAt time.Time
	reported *api.SiteReport
	spent    map[ids.ID]time.Duration // how long each snapshot has been copied
	refused  []string                 // notes about the access that the present promotion could not add
}

func (m *Manager) registerLoops(r *subject.Registry) {
	r.AddLoops(m.Loops()...)
}

// Loops returns the loop that makes the runs, carries out promotions and watches a former primary, and that of the
// polls.
func (m *Manager) Loops() []base.Loop {
	leading := base.Leading(m.cfg.Requests.Cluster)

	return []base.Loop{
		{Name: "standby", Every: time.Second, Wake: m.wake, While: leading, Step: m.step, End: m.forget},
		{Name: "standby-poll", Every: pollEvery, While: leading, Step: m.poll, End: m.forgetPolls},
	}
}

// forget drops all that this node has learnt as the leader.
func (m *Manager) forget() {
	m.stopPreflight()
	m.loop.line.close()
	m.loop = loopState{}
	m.observe(func(o *observations) { *o = observations{} })
}

// restartStep interrupts the step of the loop, because the role or the settings of this site have changed.
func (m *Manager) restartStep() {
	m.mu.Lock()
	m.checks.newest.at = time.Time{}
	if m.observed.isRestarted = true; m.endStep != nil {
		m.endStep()
	}
	m.mu.Unlock()
	m.wakeLoop()
}

// wakeLoop makes the loop take its next step now.
func (m *Manager) wakeLoop() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// step does the work that is due. The catalog is read only after the step can be interrupted.
func (m *Manager) step(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	m.mu.Lock()
	isRestarted := m.observed.isRestarted
	if m.endStep = cancel; isRestarted {
		m.observed = observations{}
	}
	m.mu.Unlock()
	if isRestarted {
		m.loop.retryAt, m.loop.askAt, m.loop.reported = time.Time{}, time.Time{}, nil
	}
	if time.Now().Before(m.loop.retryAt) {
		return nil
	}
	saveErr := m.saveUnsaved(ctx)
	var err error
	switch st := m.state(); {
	case st.Pairing.MustHold():
		err = m.holdServedVolumes(ctx, st)
	case st.Pairing.Promotion != nil:
		err = m.promote(ctx, st)
	case m.activePreflight() != nil && st.Pairing.Primary != nil: // A run would change what is being checked.
	case st.Pairing.Primary != nil:
		err = m.run(ctx, st)
	case st.Pairing.Former != nil:
		m.watchFormer(ctx, *st.Pairing.Former)
	}
	if err = cmp.Or(saveErr, err, m.tidy(ctx)); ctx.Err() != nil {
		return nil
	}
	trouble := ""
	if err != nil {
		trouble, m.loop.retryAt = explain(err), time.Now().Add(retryPause)
	}
	m.observe(func(o *observations) { o.trouble = trouble })
	m.report(ctx)
	return err
}

// report lets the primary know the newest recovery points, if they have changed.
func (m *Manager) report(ctx context.Context) {
	st := m.state()
	if st.Pairing.Primary == nil || st.Pairing.Promotion != nil || time.Now().Before(m.loop.reportAt) {
		return
	}
	s := m.Summary(st)
	r := api.SiteReport{Kind: api.ReportState, Point: s.Point, Whole: s.WholePoint, Trouble: troubleOf(*s)}
	if o := m.loop.reported; o != nil && o.Point.Equal(r.Point) && o.Whole.Equal(r.Whole) && o.Trouble == r.Trouble {
		return
	}
	if _, err := m.callPeer(ctx, st.Pairing.Primary.Peer, r); err != nil {
		m.loop.reportAt = time.Now().Add(volumePause)
		return
	}
	m.loop.reported = &r
}

// watchFormer tells the former primary of the forced promotion, and finds out whether it still serves.
func (m *Manager) watchFormer(ctx context.Context, f catalog.FormerPrimary) {
	if time.Now().Before(m.loop.watchAt) || f.Peer.Token == "" {
		return
	}
	answer, err := m.callPeer(ctx, f.Peer, api.SiteReport{Kind: api.ReportPromoted})
	if ctx.Err() != nil {
		return
	}
	m.loop.watchAt = time.Now().Add(watchEvery)
	m.observe(func(o *observations) { o.formerAnswers = err == nil })
	if answer.Serving != f.Serving || answer.Switched {
		if m.propose(ctx, catalog.RecordFormerPrimary{Serving: answer.Serving, Standby: answer.Switched}) != nil {
			m.loop.watchAt = time.Time{}
		}
	}
}

// saveUnsaved makes the snapshots that standby volumes need after a restore of the catalog.
func (m *Manager) saveUnsaved(ctx context.Context) error {
	st := m.state()
	var due []ids.Volume
	for id, v := range st.Volumes {
		if v.Standby != nil && v.Standby.Unsaved && v.Hidden == nil && v.LastServed == st.Epoch {
			due = append(due, id)
		}
	}
	if len(due) == 0 {
		return nil
	}
	return m.cfg.Node.Snapshot(ctx, due, catalog.TakeSnapshot{Group: ids.New(), By: catalog.ByItself,
		Name: "after-catalog-restore-" + time.Now().UTC().Format(pointTime),
		Note: "the volume may have been promoted and used after the catalog was saved"})
}

// tidy deletes what nothing needs any more: recovery points whose snapshots have expired, empty standby volumes, and
// the file tree that a former leader was loading.
func (m *Manager) tidy(ctx context.Context) (err error) {
	st := m.state()
	var empty []ids.ID
	for _, point := range st.Pairing.Points {
		if !slices.ContainsFunc(point.Volumes, func(w catalog.PointVolume) bool {
			_, has := st.SnapshotByID(w.Volume, w.Snapshot)
			return has
		}) {
			empty = append(empty, point.ID)
		}
	}
	if len(empty) > 0 && st.Pairing.Promotion == nil {
		err = m.propose(ctx, catalog.DeletePoints{Points: empty})
	}
	for _, v := range st.StandbyVolumes() {
		// A volume that was this site's own may have exports and snapshots, so an admin deletes it.
		if v.Standby.OwnName == "" && len(st.SnapshotsOf(v.ID)) == 0 && !st.NeedsStandbyVolume(v) {
			err = cmp.Or(err, m.cfg.Node.PurgeVolume(ctx, v.ID))
		}
	}
	return cmp.Or(err, m.cfg.Trees.DropAbandoned(ctx))
}
