package volumes

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Nearly every command needs these four functions of package requests, so they have short names here.

func (b *Backend) propose(ctx context.Context, c catalog.Command) error {
	return b.Requests.Propose(ctx, c)
}

func (b *Backend) applied(ctx context.Context, request string) (bool, error) {
	return b.Requests.Applied(ctx, request)
}

func step(request, part string) string { return requests.Step(request, part) }
