package admin

import "context"

// CatchUp waits, with a timeout, until this node reflects all catalog changes that were committed before the call.
func (b *Backend) CatchUp(ctx context.Context) { b.Views.CatchUp(ctx) }

// Spread waits, with a timeout, until all storage nodes reflect this leader's present state of the catalog.
func (b *Backend) Spread(ctx context.Context) { b.Views.Spread(ctx) }

// handleAwaitIndex answers another node as soon as this node has applied the catalog up to a Raft log index, and has
// updated the state that it derives from the catalog (package views).
func (b *Backend) handleAwaitIndex(ctx context.Context, index uint64) (struct{}, error) {
	return struct{}{}, b.Views.AwaitIndex(ctx, index)
}

// handleNewestIndex answers another node with the Raft log index of the catalog's newest state. It returns an error if
// this node does not lead.
func (b *Backend) handleNewestIndex(ctx context.Context) (uint64, error) { return b.Views.Index(ctx) }
