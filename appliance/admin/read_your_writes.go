package admin

import "context"

// CatchUp waits, with a timeout, until this node reflects all catalog changes that were committed before the call.
func (b *Backend) CatchUp(ctx context.Context) { b.Views.CatchUp(ctx) }

// Spread waits, with a timeout, until all storage nodes reflect this leader's present state of the catalog. It
// follows each change, so it also keeps the next status from reusing what the nodes have reported before.
func (b *Backend) Spread(ctx context.Context) {
	b.Views.Spread(ctx)
	b.reports.invalidate()
}
