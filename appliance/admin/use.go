package admin

import (
	"cmp"
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// SetUse implements api.Backend.
func (b *Backend) SetUse(ctx context.Context, request, name string, w api.SetUse) (api.Volume, error) {
	v, err := b.volumeNamed(name)
	switch {
	case err != nil:
		return api.Volume{}, err
	case w.Use != api.UseShared && w.Use != api.UseExclusive:
		return api.Volume{}, api.Errorf(api.ErrInvalid.In("use"), "", "use: %q is neither shared nor exclusive", w.Use)
	case v.Share:
		return api.Volume{}, api.Errorf(api.ErrConflict.In("use"), "", "%s is a share, which is always shared", v.Name)
	}
	if err := mayWrite(b.Cluster.State(), catalog.FollowingSince, "an exclusive volume"); err != nil {
		return api.Volume{}, err
	}
	return b.shown(v.ID, b.propose(ctx, catalog.Command{Request: request,
		Body: catalog.SetUse{Volume: v.ID, Use: catalog.Use(w.Use)}}))
}

// useOf returns api.Volume.Use.
func useOf(st *catalog.State, v catalog.Volume) string {
	if v.Share || !st.Relays() {
		return ""
	}
	return cmp.Or(string(v.Use), api.UseUnknown)
}
