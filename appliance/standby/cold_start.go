package standby

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file keeps a primary that returns from a long power cut from serving beside its promoted standby (DESIGN.md,
// invariant 4).

// announceWait ends a call to a former primary that does not answer. TCP would try ever more rarely, and miss the
// seconds in which that site waits.
const announceWait = 3 * time.Second

// AskAtStart is called by the first leader after a start of this node, before its take-over. If the whole site has just
// started, it waits at most 5 s for a call of the standby. If that was promoted, it demotes the paired volumes.
func (m *Manager) AskAtStart(ctx context.Context) error {
	st, began := m.state(), time.Now()
	if !st.Pairing.AsksAtStart() || m.cfg.Node.IsSiteRunning(ctx) {
		return nil
	}

	isPromoted := func() bool {
		g := m.state().Pairing.Invitation
		return g != nil && g.Report.Promoted
	}
	await.Within(ctx, answerWait-time.Since(began), func() bool {
		hasPolled := false
		m.withChecks(func(c *peerChecks) { hasPolled = !c.polledAt.Before(began) })
		return hasPolled || isPromoted()
	})

	if !isPromoted() {
		return nil
	}

	if err := m.propose(ctx, catalog.SetStandby{AskAtStart: new(true)}); err != nil {
		return err
	}

	return m.propose(ctx, catalog.HoldPairedVolumes{Epoch: st.Epoch})
}

// checkAskAtStart refuses a call that wants a primary to start without asking its standby.
func checkAskAtStart(asks *bool) error {
	if asks == nil || *asks {
		return nil
	}

	return api.Errorf(api.ErrInvalid.In("ask_at_start"), "leave that setting out",
		"a primary always asks its standby after a cold start, or each guest could run at both sites")
}

// announcePromotion calls all nodes of the former primary at once, and reports whether that site has answered.
func (m *Manager) announcePromotion(ctx context.Context, former catalog.PeerSite) bool {
	ctx, cancel := context.WithTimeout(ctx, announceWait)
	defer cancel()

	var hasAnswered atomic.Bool
	_ = inParallel(len(former.Addresses), former.Addresses, func(address string) error { // The next poll tries again.
		line, err := m.cfg.Dial([]string{address}, string(former.Token))
		if err != nil {
			return err
		}
		defer line.Close()

		_, err = line.Report(ctx, api.SiteReport{Kind: api.ReportPromoted})
		if err == nil || errors.Is(err, api.ErrToken) {
			hasAnswered.Store(true)
		}

		return nil
	})

	return hasAnswered.Load()
}
