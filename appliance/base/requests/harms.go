package requests

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests/reductions"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// RefuseHarms returns an error if a command would do harm that the call of ctx has not accepted. Propose calls it for
// every command. A method that locks hosts out before it proposes its command must also call it before the lockout.
func (p Proposer) RefuseHarms(ctx context.Context, command catalog.Body) error {
	if !slices.ContainsFunc(api.HarmKinds(), func(kind api.HarmKind) bool { return !api.Accepts(ctx, kind) }) {
		return nil
	}

	before := p.Cluster.State()
	after, err := before.After(time.Now(), command)
	if err != nil {
		return nil // The catalog is going to refuse the command, and says why.
	}

	var all []api.Harm
	if p.Harms != nil {
		all = p.Harms(ctx, before, after)
	}

	return api.RefuseHarms(ctx, append(all, reductions.Harms(reductions.Of(command, before, after))...)...)
}
