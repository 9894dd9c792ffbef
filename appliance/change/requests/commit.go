package requests

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// Commit atomically commits several catalog commands for one API call. If the catalog refuses one of them, none takes
// effect. Without a command it records only the request id, so that a repetition does not act on a later state.
func (p Proposer) Commit(ctx context.Context, request string, commands ...catalog.Body) error {
	if again, err := p.Applied(ctx, request); again || err != nil {
		return err
	}
	st := p.Cluster.State()
	if err := MayLose(ctx, st, st.BackupReductions(catalog.Batch(commands))...); err != nil {
		return err
	}

	if !rehearsal.IsOn(ctx) { // Otherwise Propose is itself a dry run.
		if err := st.DryRun(time.Now(), commands...); err != nil {
			return err
		}
	}

	switch len(commands) {
	case 0:
		return p.Propose(ctx, catalog.Command{Request: request, Body: catalog.AddEvents{}})
	case 1:
		return p.Propose(ctx, catalog.Command{Request: request, Body: commands[0]})
	}
	return p.Propose(ctx, catalog.Command{Request: request, Body: catalog.Batch(commands)})
}

// ErrRehearsed is returned in a rehearsal for a command that the catalog would accept.
var ErrRehearsed = rehearsal.ErrStopped

// Rehearsing returns the context of a dry run that accepts all harms. With it, Propose commits nothing, and returns
// either the catalog's refusal or ErrRehearsed. So a method that gets this context stops at its first catalog command.
func Rehearsing(ctx context.Context) context.Context {
	return rehearsal.Begin(api.AcceptingHarms(ctx))
}

type restoringKey struct{}

// Restoring returns a context for calls that bring back what a site had. Checks of new access and of harms do not apply
// to them, so that no host is locked out after a disaster.
func Restoring(ctx context.Context) context.Context {
	return context.WithValue(api.AcceptingHarms(ctx), restoringKey{}, true)
}

// IsRestoring tells whether ctx comes from Restoring.
func IsRestoring(ctx context.Context) bool { return ctx.Value(restoringKey{}) != nil }
