package standby

import (
	"cmp"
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
// started, it waits at most 5 s for a call of the standby. If that was promoted, it demotes the paired volumes. If no
// call comes, the catalog records that the question is still open.
func (m *Manager) AskAtStart(ctx context.Context) error {
	st, began := m.state(), time.Now()
	if !st.Pairing.AsksAtStart() || m.cfg.Node.IsSiteRunning(ctx) {
		return nil
	}

	isPromoted := func() bool {
		g := m.state().Pairing.Invitation
		return g != nil && g.Report.Promoted
	}
	hasPolled := false
	await.Within(ctx, answerWait-time.Since(began), func() bool {
		m.withChecks(func(c *peerChecks) { hasPolled = !c.polledAt.Before(began) })
		return hasPolled || isPromoted()
	})

	if !isPromoted() {
		if hasPolled || m.state().MayWrite(catalog.LateContactSince) != nil {
			return nil
		}

		return m.propose(ctx, catalog.AwaitContact{})
	}

	if err := m.propose(ctx, catalog.SetStandby{AskAtStart: new(true)}); err != nil {
		return err
	}

	return m.propose(ctx, catalog.HoldPairedVolumes{Epoch: st.Epoch})
}

// noteContact is called after each report of the standby was recorded. The first one after a cold start answers the
// question of that start.
func (m *Manager) noteContact(ctx context.Context) error {
	switch p := &m.state().Pairing; {
	case p.AwaitsContact():
		return m.proposeForPeer(ctx, catalog.AwaitContact{Heard: true})
	case p.MustHold():
		m.wakeLoop()
	}

	return nil
}

// holdServedVolumes demotes the paired volumes of a site that has served since its cold start. If the I/O of some
// volume does not end, it holds the others one by one, and the next step tries that volume again.
func (m *Manager) holdServedVolumes(ctx context.Context, st *catalog.State) error {
	hold := func(volumes ...catalog.Volume) error {
		return m.cfg.Node.WithoutHosts(ctx, volumes, func(served []catalog.ServedVolume) error {
			// The hosts stay locked out until the outcome is known, even if the step is interrupted.
			return m.propose(context.WithoutCancel(ctx), catalog.HoldServedVolumes{Epoch: st.Epoch, Volumes: served})
		})
	}

	volumes := st.UnheldVolumes()
	err := hold(volumes...)
	if err == nil || len(volumes) < 2 {
		return err
	}

	var failures []error
	for _, v := range volumes {
		if ctx.Err() == nil && m.state().Pairing.MustHold() {
			failures = append(failures, hold(v))
		}
	}

	return cmp.Or(failures...)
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
