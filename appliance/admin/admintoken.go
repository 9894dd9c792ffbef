package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// adminSince is the first version of the catalog's commands that knows catalog.SetAdmin.
const adminSince = 4

// SetAdmin implements api.Backend.
func (b *Backend) SetAdmin(ctx context.Context, request string, digest []byte) error {
	if err := mayWrite(b.Cluster.State(), adminSince, "another admin token"); err != nil {
		return err
	}
	if err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.SetAdmin{Digest: digest}}); err != nil {
		return err
	}
	b.EventLog.Add(event.Event{Kind: event.AdminTokenChanged})
	return nil
}
