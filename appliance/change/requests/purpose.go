package requests

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif/rehearsal"
)

// This file has the contexts by which a handler says why it proposes a command.

// ErrRehearsed is returned in a rehearsal for a command that the catalog would accept.
var ErrRehearsed = rehearsal.ErrStopped

// Rehearsing returns the context of a dry run that accepts all harms. With it, Propose commits nothing, and returns
// either the catalog's refusal or ErrRehearsed. So a method that gets this context stops at its first catalog command.
func Rehearsing(ctx context.Context) context.Context {
	return rehearsal.Begin(api.AcceptingHarms(ctx))
}

// Restoring returns a context for calls that bring back what a site had. Checks of new access and of harms do not apply
// to them, so that no host is locked out after a disaster.
func Restoring(ctx context.Context) context.Context {
	return api.AmendCall(api.AcceptingHarms(ctx), func(c *api.ServerCall) { c.IsRestoring = true })
}

// IsRestoring tells whether ctx comes from Restoring.
func IsRestoring(ctx context.Context) bool { return api.ServerCallOf(ctx).IsRestoring }

// Deleting returns the context for the steps that end access only because its volume is deleted or given up. They
// are no revocations, so a restore gives that access again.
func Deleting(ctx context.Context) context.Context {
	return api.AmendCall(ctx, func(c *api.ServerCall) { c.IsDeleting = true })
}

// FoundAtNewNode returns the context for moving a repository to a node that has just found its last run.
func FoundAtNewNode(ctx context.Context, repository ids.ID) context.Context {
	return api.AmendCall(ctx, func(c *api.ServerCall) { c.FoundAtNewNode = repository })
}
