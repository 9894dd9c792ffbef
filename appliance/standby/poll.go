package standby

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// pollEvery is how often a standby polls its primary. It has to be well below answerWait.
const pollEvery = 2 * time.Second

// pollState is what the loop of polls remembers. It is a loop of its own, because a run may take hours.
type pollState struct {
	line         keptLine
	hasAnnounced bool // the former primary has heard of the promotion
}

// poll asks the primary whether it wants a check, and makes one then, or when it is due for this site's own status.
// After a failover it calls the former primary until that has heard of it.
func (m *Manager) poll(ctx context.Context) error {
	st := m.state()
	if f := st.Pairing.Former; f != nil && f.Peer.Token != "" {
		m.polls.hasAnnounced = m.polls.hasAnnounced || m.announcePromotion(ctx, f.Peer)
	} else {
		m.polls.hasAnnounced = false
	}

	if st.Pairing.Primary == nil || st.Pairing.Promotion != nil {
		m.withChecks(func(c *peerChecks) { c.isPrimaryTooOld = false })
		return nil
	}

	if m.isCheckDue() {
		m.check(ctx, st, api.WantedCheck{})
	}

	peer := st.Pairing.Primary.Peer
	answer, err := m.callOn(ctx, &m.polls.line, peer, api.SiteReport{Kind: api.ReportAsk})
	if err != nil {
		return nil // The runs report a broken line.
	}

	m.withChecks(func(c *peerChecks) { c.isPrimaryTooOld = !answer.TakesChecks && !answer.Switched })
	if answer.Check == nil {
		return nil
	}

	report := api.SiteReport{Kind: api.ReportCheck, Check: answer.Check.ID,
		Obstacles: m.check(ctx, m.state(), *answer.Check)}
	_, err = m.callOn(ctx, &m.polls.line, peer, report)

	return err
}

func (m *Manager) check(ctx context.Context, st *catalog.State, wanted api.WantedCheck) []api.SiteObstacle {
	obstacles := m.findObstacles(ctx, st, wanted)
	m.recordCheck(wanted.ID, obstacles)

	return obstacles
}

// checkPrimaryRelease returns an error if the latest poll has shown a primary with a release before 0.4.0. Later
// releases do not say which one they are. A promotion is never refused.
func (m *Manager) checkPrimaryRelease(st *catalog.State) (err error) {
	m.withChecks(func(c *peerChecks) {
		if c.isPrimaryTooOld && st.Pairing.Promotion == nil {
			err = api.Errorf(api.ErrConflict, "upgrade that site; the recovery points here can still be promoted",
				"the release of the primary %s is too old for this standby", st.Pairing.Primary.Peer.Name)
		}
	})

	return err
}

func (m *Manager) isCheckDue() (isDue bool) {
	m.withChecks(func(c *peerChecks) { isDue = c.newest.isDue() })
	return isDue
}

// forgetPolls drops what this node has learnt from polls as the leader.
func (m *Manager) forgetPolls() {
	m.polls.line.close()
	m.polls = pollState{}
	m.withChecks(func(c *peerChecks) { c.newest, c.isPrimaryTooOld = takeoverCheck{}, false })
}
