package replace

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/erasure/lastcopy"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps a removal from giving up a last copy without consent (internal/erasure/lastcopy/DESIGN.md).

// losses is what only the decommissioned node or pool has, and what an admin has said about it.
type losses struct {
	title    string // what messages call the node or the pool
	copies   []lastcopy.Copy
	accepted []string // the ids that this call names
}

func (s scope) forLastCopies() lastcopy.Scope { return lastcopy.Scope{Node: s.node.ID, Pool: s.pool} }

// lossesOf returns the losses of a scope. The parameter acceptLoss is the field of the call.
func lossesOf(now health.Facts, s scope, acceptLoss string) losses {
	return losses{title: now.PlaceTitle(s.forLastCopies()), copies: now.LastCopies(s.forLastCopies()),
		accepted: api.LossQuery{AcceptLoss: acceptLoss}.IDs()}
}

// outOfReach returns the last copies that the removal can only give up.
func (l losses) outOfReach() []lastcopy.Copy {
	return slices.DeleteFunc(lastcopy.AtStake(l.copies), func(c lastcopy.Copy) bool { return !c.IsAway })
}

// isGivenUp reports whether the scope has last copies of a volume, and an admin has accepted the loss of them all.
func (l losses) isGivenUp(st *catalog.State, v ids.Volume) (isGivenUp bool) {
	for _, c := range l.copies {
		if c.Volume == v {
			if isGivenUp = c.NeedsConsent() && c.IsAccepted(st, l.accepted); !isGivenUp {
				break
			}
		}
	}

	return isGivenUp
}

// check returns the refusal for those of the copies whose loss nobody has accepted. Its text includes the hint, because
// the status of a removal shows it.
func (l losses) check(st *catalog.State, copies []lastcopy.Copy) error {
	err := lastcopy.CheckConsent(st, l.title, copies, l.accepted)
	if err == nil {
		return nil
	}

	_, hint := fault.Of(err)

	return api.Errorf(api.ErrConflict, hint, "%v", err)
}

// checkConsent returns an error if the removal would give up a last copy without consent. Otherwise it tells the
// controller not to wait for these copies. The volumes in the trash that --yes purges need no further consent.
func (m *Manager) checkConsent(st *catalog.State, g decommission) error {
	purges := planTrash(st, g).purges
	copies := slices.DeleteFunc(g.losses.outOfReach(), func(c lastcopy.Copy) bool {
		return slices.ContainsFunc(purges, func(t catalog.TrashedVolume) bool {
			return t.Volume.ID == c.Volume && g.mayPurge(t)
		})
	})

	if err := g.losses.check(st, copies); err != nil {
		return err
	}

	for _, c := range copies {
		m.c.Controller.AcceptLoss(c.Volume, c.Place)
	}

	return nil
}

// recordConsent lets the later steps of a removal know the losses that this call accepts.
func (m *Manager) recordConsent(ctx context.Context, l losses) error {
	for _, c := range l.outOfReach() {
		if !slices.Contains(l.accepted, c.ID) {
			continue
		}

		if err := m.ensureRecord(ctx, c.Record()); err != nil {
			return err
		}
	}

	return nil
}

// checkClosing returns an error if an emptied pool still has a last copy whose loss nobody has accepted. It gathers
// the facts again, because nothing can be asked after this step.
func (m *Manager) checkClosing(ctx context.Context, g decommission) error {
	now := m.c.Node.Gather(ctx)

	return g.losses.check(now.State, now.LastCopies(g.forLastCopies()))
}

// keptObstacles says which replaced replicas keep a working pool from becoming empty.
func (l losses) keptObstacles() (why []string) {
	for _, c := range l.copies {
		if c.IsRetired && !c.IsAway && c.Kind == lastcopy.Blocks {
			why = append(why, lastcopy.Describe(l.title, []lastcopy.Copy{c})+", which pmsapp pool leftover delete "+
				"gives up")
		}
	}

	return why
}

// waitOrRefuse answers a step that was refused. If it only lacks consent, and the removal is under way, the client goes
// on waiting for what a restart or a failover has put out of reach.
func (g decommission) waitOrRefuse(now health.Facts, refusal error) (api.Emptying, error) {
	st := now.State
	_, isOrdered := st.RemovalOf(g.node.ID, g.pool)

	if !lacksConsent(refusal) || !isOrdered && !g.isDrained(st) {
		return api.Emptying{}, refusal
	}

	awaitsNode := g.isOffline && !g.pool.IsZero() // No pool is closed without its node.
	if !awaitsNode && g.losses.check(st, now.LastCopiesForGood(g.forLastCopies())) != nil {
		return api.Emptying{}, refusal
	}

	obstacle := refusal.Error()
	if !awaitsNode { // Nothing is lost for good, so nobody is advised to give anything up.
		obstacle = "it waits until a copy of " + lastcopy.List(g.losses.outOfReach()) + " is in reach again"
	}

	return api.Emptying{Left: len(volumesWhere(st, g.hasReplicaOf)), Obstacles: []string{obstacle}}, nil
}

func lacksConsent(err error) bool {
	reason, _ := fault.Facts(err)

	return reason == fault.LastCopy
}

// rebuildMeanwhile goes on making the new replicas of a replacement that waits for consent. It gives nothing up.
func (m *Manager) rebuildMeanwhile(ctx context.Context, r catalog.Removal, old scope) {
	var err error

	switch {
	case r.Pool.IsZero():
		_, err = m.replaceNode(ctx, api.NewRequest(), old.node, old.node.Name, api.ReplaceNode{By: r.By.String()},
			nil)
	case r.Replace:
		ask := poolReplaceRequest{old: old, by: newPoolName(old.node, r), recorded: true}

		s, now, failure := m.inspectReplacement(ctx, ask)
		if err = failure; err == nil && !s.needsPool() {
			m.fillNewPool(ctx, &api.Emptying{}, now.State, s)
		}
	}

	if err != nil {
		m.c.Log.Debug("a replacement that waits for consent could not go on copying", "node", old.node.Name, "err", err)
	}
}
