package standby

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The primary cannot call its standby. So it asks for a check in its answer to the standby's next poll.

const (
	// checkEvery is how often the standby checks whether it could take over.
	checkEvery = time.Minute
	// answerWait is how long the primary waits for a poll of the standby, and for the call that follows from it.
	answerWait = 5 * time.Second
	// pointTimeSlack is how much earlier than its snapshots a point may be dated by a standby whose clock is behind.
	pointTimeSlack = time.Minute

	maxObstacles = 16
)

// takeoverCheck is the newest check of the standby, as the leader of either site knows it.
type takeoverCheck struct {
	at        time.Time
	id        ids.ID // of the request that it answers
	obstacles []api.SiteObstacle
}

// isDue reports whether the next check is due. An admin who removes an obstacle is to see that soon.
func (c takeoverCheck) isDue() bool {
	age := time.Since(c.at)
	return age >= checkEvery || len(c.obstacles) > 0 && age >= shortCall
}

// peerChecks is what the leader knows about checks. Manager.mu guards it.
type peerChecks struct {
	polledAt time.Time // when the standby has last called as a standby
	newest   takeoverCheck
	wanted   *api.WantedCheck // a demotion waits for it

	isPrimaryTooOld bool // see checkPrimaryRelease
}

func (m *Manager) withChecks(f func(*peerChecks)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(&m.checks)
}

// recordCheck keeps the result of a check, whose texts the other site may have chosen.
func (m *Manager) recordCheck(id ids.ID, obstacles []api.SiteObstacle) {
	check := takeoverCheck{at: time.Now(), id: id}
	for _, o := range obstacles[:min(len(obstacles), maxObstacles)] {
		check.obstacles = append(check.obstacles, api.SiteObstacle{Kind: site.PlainText(o.Kind, 40),
			Text: boundAdvice(o.Text)})
	}

	m.withChecks(func(c *peerChecks) { c.newest = check })
}

// recentObstacles returns the obstacles of the newest check, unless that is outdated.
func (m *Manager) recentObstacles() (all []api.SiteObstacle) {
	m.withChecks(func(c *peerChecks) {
		if time.Since(c.newest.at) < 3*checkEvery {
			all = c.newest.obstacles
		}
	})

	return all
}

// wantedCheck returns the check for which this primary asks now, or nil.
func (m *Manager) wantedCheck() (wanted *api.WantedCheck) {
	m.withChecks(func(c *peerChecks) {
		switch {
		case c.wanted != nil && c.wanted.ID != c.newest.id:
			wanted = c.wanted
		case c.newest.isDue():
			wanted = &api.WantedCheck{}
		}
	})

	return wanted
}

// askStandby has the standby check whether it could take these volumes over. The caller holds Manager.changing.
func (m *Manager) askStandby(ctx context.Context, st *catalog.State, paired []catalog.Volume) (
	obstacles []api.SiteObstacle, hasAnswered bool) {
	wanted := &api.WantedCheck{ID: ids.New(), Volumes: m.describeChanges(ctx, st, paired)}

	m.withChecks(func(c *peerChecks) { c.wanted = wanted })
	defer m.withChecks(func(c *peerChecks) { c.wanted = nil })

	await.Within(ctx, answerWait, func() bool {
		m.withChecks(func(c *peerChecks) {
			if c.newest.id == wanted.ID {
				obstacles, hasAnswered = c.newest.obstacles, true
			}
		})
		return hasAnswered
	})

	return obstacles, hasAnswered
}

// describeChanges says of each volume how much the standby still has to copy.
func (m *Manager) describeChanges(ctx context.Context, st *catalog.State, paired []catalog.Volume) []api.CutVolume {
	ctx, cancel := context.WithTimeout(ctx, shortCall)
	defer cancel()

	all, indexes := make([]api.CutVolume, len(paired)), make([]int, len(paired))
	for i, v := range paired {
		all[i], indexes[i] = api.CutVolume{ID: v.ID, Name: v.Name}, i
		if used, isKnown := m.cfg.Node.Used(v); isKnown {
			all[i].Used = used
		}
	}

	_ = inParallel(m.workers, indexes, func(i int) error { // It returns no error.
		all[i].Changed = m.changedSinceCopy(ctx, st, paired[i])
		return nil
	})

	return all
}

// changedSinceCopy counts the bytes that were written since the standby's newest whole point. The standby may have to
// finish a later snapshot first, so what was written since each of these counts once more. Without the snapshot of
// that point, which a full pool may have given up, all of the volume's data may differ.
func (m *Manager) changedSinceCopy(ctx context.Context, st *catalog.State, v catalog.Volume) (bytes int64) {
	copied := st.Pairing.Invitation.Report.Whole
	hasBase := false

	for _, x := range st.SnapshotsOf(v.ID) {
		isOfSwitch := x.ID == v.RestoredFrom && !copied.IsZero()
		if x.Time.Before(copied) || x.By != catalog.ByStandby && !isOfSwitch {
			continue
		}

		hasBase = hasBase || isOfSwitch || x.Time.Sub(copied) <= pointTimeSlack

		differing, err := m.differingBytes(ctx, x, x.Size)
		if err != nil {
			differing = max(differing, m.cfg.Node.SnapshotBytes(x))
		}
		bytes += differing
	}

	if !hasBase {
		used, _ := m.cfg.Node.Used(v)
		bytes += used
	}

	return bytes
}

// errObstacles refuses a demotion if the standby could not complete the move. Waiting hosts do not count: they are
// forgotten after two minutes, which an admin may spend between the demotion and the promotion.
func errObstacles(obstacles []api.SiteObstacle) error {
	lasting := slices.DeleteFunc(slices.Clone(obstacles), func(o api.SiteObstacle) bool {
		return o.Kind == api.ObstacleWaitingHosts
	})
	if len(lasting) == 0 {
		return nil
	}

	return api.Errorf(api.ErrConflict, "remove that first; --force demotes this site nevertheless",
		"the standby cannot take over: %s", boundAdvice(joinObstacles(lasting)))
}

func joinObstacles(all []api.SiteObstacle) string {
	var texts []string
	for _, o := range all {
		texts = append(texts, o.Text)
	}

	return strings.Join(texts, "; and ")
}

// failoverObstacles leaves out what concerns only a planned move, or has a warning of its own.
func failoverObstacles(all []api.SiteObstacle) []api.SiteObstacle {
	kinds := []string{api.ObstacleNameTaken, api.ObstacleUnavailable, api.ObstacleWaitingHosts}
	return slices.DeleteFunc(slices.Clone(all), func(o api.SiteObstacle) bool {
		return !slices.Contains(kinds, o.Kind)
	})
}
