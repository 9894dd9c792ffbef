package requests

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/harms"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/grants"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// RefuseHarms returns an error if a command would do harm that the call of ctx has not accepted. Propose calls it for
// every command. A method that locks hosts out before it proposes its command must also call it before the lockout. So
// this is where a rehearsal ends: it gets the catalog's refusal, or else ErrRehearsed.
func (p Proposer) RefuseHarms(ctx context.Context, command catalog.Body) error {
	before := p.Cluster.State()
	after, err := before.After(time.Now(), command)
	if err != nil {
		if rehearsal.IsOn(ctx) {
			return err
		}

		return nil // The catalog is going to refuse the command, and says why.
	}

	if err := p.refuseFileStep(ctx, command, before, after); err != nil {
		return err
	}

	if err := p.refuseEffects(ctx, command, before, after); err != nil {
		return err
	}

	return rehearsal.Stop(ctx)
}

// refuseFileStep applies the rules that hold only for a step of a site's file.
func (p Proposer) refuseFileStep(ctx context.Context, command catalog.Body, before, after *catalog.State) error {
	if _, isStep := api.FileStepOf(ctx); !isStep {
		return nil
	}

	if err := harms.RefuseLossOfLastAdmin(before, after); err != nil {
		return err
	}

	// The refusal also names the other harms, such as the hosts that are connected.
	ofStep := harms.OfFileStep(before, after)
	if err := api.RefuseHarms(ctx, ofStep...); err == nil {
		return nil
	}

	return api.RefuseHarms(ctx, append(api.HarmsIn(p.refuseEffects(ctx, command, before, after)), ofStep...)...)
}

// withRevocations adds the record of the access that a caller's command removes. What plugins remove is in no file.
func (p Proposer) withRevocations(ctx context.Context, c catalog.Command) catalog.Command {
	before, who := p.Cluster.State(), api.CallerOf(ctx)
	if who.Name == "" || who.IsPlugin() || before.MayWrite(catalog.RevocationsSince) != nil {
		return c
	}

	after, err := before.After(time.Now(), c.Body)
	if err != nil {
		return c // The catalog is going to refuse it.
	}

	revocations, isAny := grants.Compare(before, after).Revocations()
	record := catalog.RecordRevocations{Revocations: revocations}
	if ctx.Value(deletingKey{}) != nil {
		// This access was in force to the end, so an earlier revocation of it is void, too.
		record.AreLifted = true
		isAny = isAny && before.MayWrite(catalog.LiftedRevocationsSince) == nil
	}

	if isAny {
		c.Body = followedBy(c.Body, record)
	}

	return c
}

type deletingKey struct{}

// Deleting returns the context for the steps that end access only because its volume is deleted or given up. They
// are no revocations, so a restore gives that access again.
func Deleting(ctx context.Context) context.Context {
	return context.WithValue(ctx, deletingKey{}, true)
}
