package requests

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
)

// refuseEffects is the part of RefuseHarms that holds for every caller.
func (p Proposer) refuseEffects(ctx context.Context, command catalog.Body, before, after *catalog.State) error {
	if !slices.ContainsFunc(api.HarmKinds(), func(kind api.HarmKind) bool { return !api.Accepts(ctx, kind) }) {
		return nil
	}

	var all []api.Harm
	if p.Harms != nil {
		all = p.Harms(ctx, before, after)
	}

	return api.RefuseHarms(ctx, append(all, HarmsOf(p.reductions(ctx, command, before, after))...)...)
}

// Protection returns the model by which changes of a state are judged.
func (p Proposer) Protection(ctx context.Context, st *catalog.State) whatif.Protection {
	if p.Facts == nil {
		return whatif.Protection{State: st, Facts: whatif.NoFacts{}}
	}

	return whatif.Protection{State: st, Facts: p.Facts(ctx)}
}

// reductions returns what a command deletes of the backups, and how the state after it protects less.
func (p Proposer) reductions(ctx context.Context, command catalog.Body,
	before, after *catalog.State) []whatif.Reduction {
	deletions := whatif.Deletions(before, before.BackupReductions(command))

	protection := p.Protection(ctx, before)
	protection.FoundAtNewNode, _ = ctx.Value(foundAtNewNodeKey{}).(ids.ID)

	return append(deletions, protection.Reductions(after)...)
}

type foundAtNewNodeKey struct{}

// FoundAtNewNode returns the context for moving a repository to a node that has just found its last run.
func FoundAtNewNode(ctx context.Context, repository ids.ID) context.Context {
	return context.WithValue(ctx, foundAtNewNodeKey{}, repository)
}
