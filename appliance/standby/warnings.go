package standby

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/schedule"
)

// minBehind is the least age of the newest whole recovery point at which both sites warn.
const minBehind = 30 * time.Minute

func (m *Manager) registerTasks(r *subject.Registry) {
	r.AddTasks(m.Tasks)
	r.AddOutcome(api.TaskPromotion, promotionOutcome)
	r.AddOutcome(api.TaskStandbyCopy, copyOutcome)
}

func promotionOutcome(st *catalog.State, _ task.Ref) task.Task {
	outcome := st.Pairing.Outcome
	if outcome != nil && outcome.Failure != "" {
		return task.Fails(outcome.Failure)
	}

	return task.Of(outcome != nil, false)
}

// copyKey returns the key of the next copy. It names the newest whole recovery point, which is thus no evidence for it.
func copyKey(st *catalog.State) string {
	newest := catalog.RecoveryPoint{Made: time.Unix(0, 0)}
	for _, p := range st.Pairing.Points {
		if p.Whole && p.Made.After(newest.Made) {
			newest = p
		}
	}

	return task.Key(api.TaskStandbyCopy, newest.Made.UnixNano())
}

// copyOutcome says that a copy is done when it has made a whole recovery point.
func copyOutcome(st *catalog.State, t task.Ref) task.Task {
	former, err := strconv.ParseInt(t.Part(0), 10, 64)
	if err != nil {
		return task.Fails("its id does not tell it from other copies; pmsapp standby show shows the recovery point")
	}

	isNew := func(p catalog.RecoveryPoint) bool { return p.Whole && p.Made.UnixNano() > former }

	return task.Of(slices.ContainsFunc(st.Pairing.Points, isNew), st.Pairing.Primary != nil)
}

// Warnings returns the warnings about the pair of sites.
func (m *Manager) Warnings(st *catalog.State, now time.Time) (all []warning.Warning) {
	s := m.describe(st)
	if s.TwoPrimaries {
		all = append(all, warning.TwoPrimaries.About(warning.Cluster(), warning.OtherPrimary{Site: s.Peer,
			Promoted: s.Former != api.PeerServing}))
	}
	switch s.Role {
	case api.SiteDemoted, api.SiteUnconfirmed, api.SitePromoting:
		all = append(all, warning.SiteSuspended.About(warning.Cluster(), warning.Suspension{Role: s.Role,
			Trouble: s.Trouble}))
	case api.SitePrimary, api.SiteStandby:
		if blocking := failoverObstacles(s.Obstacles); len(blocking) > 0 {
			all = append(all, warning.FailoverBlocked.About(warning.Cluster(), warning.FailoverObstacles{
				Obstacles: joinObstacles(blocking)}))
		}
		if isBehind(&st.Pairing, s, now) {
			all = append(all, warning.StandbyBehind.About(warning.Cluster(), warning.RecoveryLag{Site: s.Peer,
				Here: s.Role == api.SiteStandby, Point: s.WholePoint, Trouble: troubleOf(s)}))
		}
	}
	return all
}

// isBehind reports whether the newest whole recovery point is older than three intervals. The first copy may take days,
// so until then it only reports a standby that is in trouble, or has stopped asking for cuts.
func isBehind(p *catalog.Pairing, s api.Standby, now time.Time) bool {
	var paired, active time.Time
	switch g := p.Invitation; {
	case p.Primary != nil:
		paired, active = p.Primary.Since, cmp.Or(p.Cut, &catalog.SiteCut{}).Asked
	case g.IsClaimed() && !g.Report.Promoted:
		paired, active = g.Made, g.CutTime
	default:
		return false
	}
	limit := max(3*time.Duration(s.EverySeconds)*time.Second, minBehind)
	if !s.WholePoint.IsZero() {
		return schedule.Age(s.WholePoint, now) > limit
	}
	return schedule.Age(paired, now) > limit && troubleOf(s) != "" ||
		schedule.Age(cmp.Or(active, paired), now) > limit+lateAfter
}

// Tasks is the task.Source of a standby site.
func (m *Manager) Tasks(st *catalog.State) (all []task.Task) {
	var o observations
	m.observe(func(now *observations) { o = *now })
	state := task.Running
	if o.trouble != "" {
		state = task.Waiting
	}
	if g := st.Pairing.Promotion; g != nil {
		all = append(all, task.Task{ID: api.TaskPromotion, Kind: api.TaskPromotion, Title: "promotion of this site",
			State: state, Why: o.trouble})
	}
	members, cuts := slices.Concat(groupsOf(st)...), map[ids.ID]bool{}
	for _, w := range members {
		if c := w.copy(); c.Stage == catalog.CopyRunning {
			cuts[c.Of.Cut] = true
		}
	}
	if len(cuts) == 0 || st.Pairing.Primary == nil {
		return all
	}
	// Only a copy into an empty volume has a known size.
	var done, total int64
	for _, w := range members {
		if c := w.copy(); cuts[c.Of.Cut] && c.Base.IsZero() && (c.IsComplete() || len(st.Snapshots[w.local.ID]) == 0) {
			if total += w.Used; c.IsComplete() {
				done += w.Used
			} else {
				done += min(c.Received, w.Used)
			}
		}
	}
	t := task.Task{ID: copyKey(st), Kind: api.TaskStandbyCopy, State: state, Why: o.trouble,
		Title: "copy from site " + st.Pairing.Primary.Peer.Name}
	if total > 0 {
		t.Title, t.Progress = "first "+t.Title, task.Estimate(done, total, o.received, time.Since(o.since))
	}
	return append(all, t)
}
