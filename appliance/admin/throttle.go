package admin

import (
	"context"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Throttle implements api.Backend.
func (b *Backend) Throttle(context.Context) (api.Throttle, error) {
	s := b.Budget.State()
	return api.Throttle{Paused: s.Settings.Paused, Limit: s.Settings.Limit, Floor: s.Settings.Floor, Rate: s.Rate,
		GuestP99: s.GuestP99.Seconds(), MostP99: s.Settings.GuestP99.Seconds()}, nil
}

// SetThrottle implements api.Backend.
func (b *Backend) SetThrottle(ctx context.Context, request string, w api.SetThrottle) (api.Throttle, error) {
	to := b.Cluster.State().Resync
	if w.Paused != nil {
		to.Paused = *w.Paused
	}
	if w.Limit != nil {
		to.Limit = *w.Limit
	}
	if to.Limit < 0 || to.Limit > catalog.MaxResync {
		return api.Throttle{}, api.Errorf(api.ErrInvalid.In("limit"), "", "limit: %d is not 0 to %d bytes in a second",
			to.Limit,
			int64(catalog.MaxResync))
	}
	if err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.SetResync{Resync: to}}); err != nil {
		return api.Throttle{}, err
	}
	return b.Throttle(ctx)
}

// copyWarnings warns that resyncs are paused or limited, which an admin may have forgotten.
func copyWarnings(st *catalog.State) (out []string) {
	if st.Resync.Paused {
		out = append(out, "resyncs and scrubs are paused: pmsapp resync resume")
	}
	if l := st.Resync.Limit; l > 0 {
		out = append(out, fmt.Sprintf("resyncs and scrubs are limited to %d MiB in a second: pmsapp resync limit 0",
			l>>20))
	}
	return out
}
