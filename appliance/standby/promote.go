package standby

import (
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

// promote carries out the stages of a promotion, as far as that is possible now. Each stage can be repeated.
func (m *Manager) promote(ctx context.Context, st *catalog.State) (err error) {
	for epoch := st.Epoch; st.Pairing.Promotion != nil && st.Epoch == epoch && err == nil; {
		g := *st.Pairing.Promotion
		switch g.Stage {
		case catalog.PromotionPulling:
			err = m.pullLastCut(ctx, st, g)
		case catalog.PromotionSwitching:
			err = m.askForSwitch(ctx, st, g)
		case catalog.PromotionRollingBack:
			err = m.serveVolumes(ctx, st, g)
		default:
			err = m.finishPromotion(ctx, st, g)
		}
		if st = m.state(); st.Pairing.Promotion != nil && st.Pairing.Promotion.Stage == g.Stage {
			break
		}
	}
	return err
}

// pullLastCut makes a run, and prepares the switch if that has brought a whole point from after the demotion.
func (m *Manager) pullLastCut(ctx context.Context, st *catalog.State, g catalog.Promotion) error {
	line, err := m.lineTo(st.Pairing.Primary.Peer)
	if err != nil {
		return err
	}
	demotion, err := m.fetchCut(ctx, st, line)
	if err != nil {
		return err
	}
	if demotion.IsZero() {
		return m.giveUp(ctx, st, g, explain(errNotDemoted))
	}
	if err := m.run(ctx, st); err != nil {
		return err
	}
	now := m.state()
	point, _ := now.Pairing.NewestWhole()
	if cut := now.Pairing.Cut; cut != nil && point.Cut == cut.ID {
		return m.propose(ctx, catalog.PrepareSwitch{Epoch: st.Epoch, Promotion: g.ID, Point: point.ID})
	}
	if len(copiesToBegin(now)) > 0 { // the run has finished an earlier cut
		return nil
	}
	return fault.Because(errNotWhole, "the primary's last state has not arrived whole%s", m.firstObstacle(now))
}

var errNotWhole = fault.New(fault.Conflict, "the primary's last state has not arrived whole",
	"the promotion keeps trying; pmsapp standby demote --cancel at the primary ends it")

// askForSwitch asks the primary to become the standby. Until it has answered, neither site may serve.
func (m *Manager) askForSwitch(ctx context.Context, st *catalog.State, g catalog.Promotion) error {
	cut := st.Pairing.Cut
	answer, err := m.callPeer(ctx, st.Pairing.Primary.Peer, api.SiteReport{Kind: api.ReportSwitch,
		Demotion: cut.Demotion, Cut: cut.ID, Addresses: g.Addresses, Token: string(g.Token)})
	switch {
	case err != nil:
		return err
	case answer.Switched:
		return m.propose(ctx, catalog.CompleteSwitch{Epoch: st.Epoch, Promotion: g.ID})
	case answer.Refused == "":
		return badStream("no answer to the switch")
	}
	return m.giveUp(ctx, st, g, explain(fault.Because(catalog.ErrSwitch, "%s", answer.Refused)))
}

func (m *Manager) giveUp(ctx context.Context, st *catalog.State, g catalog.Promotion, why string) error {
	err := m.propose(ctx, catalog.EndPromotion{Epoch: st.Epoch, Promotion: g.ID, Failure: why})
	if err == nil {
		m.cfg.Event(event.Event{Kind: event.SitePromoted, Args: event.Args{Case: event.Failed, Error: why}})
	}
	return err
}

// restoreVolume makes a standby volume what it was at the snapshot x of a recovery point.
func (m *Manager) restoreVolume(ctx context.Context, st *catalog.State, g catalog.Promotion, x catalog.Snapshot) error {
	v := st.Volumes[x.Volume]
	if v.Share { // An earlier attempt has done it. Its open share has changed only what no file uses.
		return nil
	}
	dev, err := m.openVolume(ctx, st.Epoch, v)
	if err == nil {
		err = m.rollBackForPromotion(ctx, x, dev)
	}
	if err == nil && v.Standby.Share {
		err = m.cfg.Trees.MakeShare(ctx, v, x, g.ID)
	}
	return err
}

var (
	errPointLost = fault.New(fault.Conflict, "the recovery point cannot be read",
		"choose another one: pmsapp standby promote --force --point NAME")
	errNoSpace = fault.New(fault.Conflict, "a pool is full",
		"add that space, or delete the newer points: pmsapp standby promote --force --point "+
			"NAME --drop-newer; a pinned one of this site's own data goes only by pmsapp standby delete")
)

func isLost(err error) bool {
	return errors.Is(err, snapshot.ErrLost) || errors.Is(err, block.ErrMedium) || errors.Is(err, catalog.ErrBadCut)
}

// errRollbackFull says that a pool has no space for a volume's rollback, and what gives it that space.
func (m *Manager) errRollbackFull(ctx context.Context, job volumeJob) error {
	places := job.st.Volumes[job.snapshot.Volume].InSync

	return fault.Because(errNoSpace, "a pool is too full to roll %s back to this recovery point: %s", job.name,
		m.cfg.Node.SpaceHint(ctx, places, job.bytes))
}

func explainRollback(volume string, err error) error {
	switch {
	case err == nil:
		return nil
	case isLost(err):
		return fault.Because(errPointLost, "%s cannot be read at this recovery point: %v", volume, err)
	}
	return fmt.Errorf("%s: %w", volume, err)
}
