package requests

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// effect is what a command would do to a state of the catalog. Applying a command copies the maps that it changes, so
// all checks of a proposal share one effect.
type effect struct {
	before, after *catalog.State
	err           error // the catalog would refuse the command, and after is of no use
	// reductions returns what the command deletes of the backups, and how the state after it protects less.
	reductions func() []whatif.Reduction
}

// effectOf applies commands to a copy of the present state. If at is zero, they are applied now.
func (p Proposer) effectOf(ctx context.Context, at time.Time, commands ...catalog.Body) effect {
	before := p.Cluster.State()
	after, err := before.After(cmp.Or(at, time.Now()), commands...)

	reductions := sync.OnceValue(func() []whatif.Reduction {
		deletions := whatif.Deletions(before, before.BackupReductions(catalog.Batch(commands)))

		protection := p.Protection(ctx, before)
		protection.FoundAtNewNode = api.ServerCallOf(ctx).FoundAtNewNode

		return append(deletions, protection.Reductions(after)...)
	})

	return effect{before: before, after: after, err: err, reductions: reductions}
}

// Protection returns the model by which changes of a state are judged.
func (p Proposer) Protection(ctx context.Context, st *catalog.State) whatif.Protection {
	if p.Facts == nil {
		return whatif.Protection{State: st, Facts: whatif.NoFacts{}}
	}

	return whatif.Protection{State: st, Facts: p.Facts(ctx)}
}

// RefuseHarms returns an error if a command would do harm that the call of ctx has not accepted. Propose does the same
// for every command. A method that locks hosts out before it proposes its command must call it before the lockout. So
// this is where a rehearsal ends: it gets the catalog's refusal, or else ErrRehearsed.
func (p Proposer) RefuseHarms(ctx context.Context, command catalog.Body) error {
	return p.refuseEffect(ctx, p.effectOf(ctx, time.Time{}, command))
}

func (p Proposer) refuseEffect(ctx context.Context, e effect) error {
	if e.err != nil {
		if rehearsal.IsOn(ctx) {
			return e.err
		}

		return nil // The catalog is going to refuse the command, and says why.
	}

	var all []api.Harm
	if !api.AcceptsAll(ctx) {
		if p.Harms != nil {
			all = p.Harms(ctx, e.before, e.after)
		}

		all = append(all, HarmsOf(e.reductions())...)
	}

	if _, isStep := api.FileStepOf(ctx); isStep {
		if err := harms.RefuseLossOfLastAdmin(e.before, e.after); err != nil {
			return err
		}

		all = append(all, harms.OfFileStep(e.before, e.after)...)
	}

	if err := api.RefuseHarms(ctx, all...); err != nil {
		return err
	}

	return rehearsal.Stop(ctx)
}

// withRevocations adds the record of the access that a caller's command removes. What plugins remove is in no file.
func withRevocations(ctx context.Context, c catalog.Command, e effect) catalog.Command {
	if api.CallerOf(ctx).IsPlugin() || e.before.MayWrite(catalog.RevocationsSince) != nil {
		return c
	}

	revocations, isAny := grants.Compare(e.before, e.after).Revocations()
	record := catalog.RecordRevocations{Revocations: revocations}
	if api.ServerCallOf(ctx).IsDeleting {
		// This access was in force to the end, so an earlier revocation of it is void, too.
		record.AreLifted = true
		isAny = isAny && e.before.MayWrite(catalog.LiftedRevocationsSince) == nil
	}

	if isAny {
		c.Body = followedBy(c.Body, record)
	}

	return c
}
