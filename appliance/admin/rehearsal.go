package admin

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests"
)

// Rehearse implements api.Backend. It runs the methods that would change the settings, up to their commands. So only
// methods belong here that change nothing before they propose their command.
func (b *Backend) Rehearse(ctx context.Context, r api.Rehearsal) error {
	_, isHost := b.Cluster.State().Hosts[r.Host]
	if _, err := b.volumeNamed(r.Volume); err != nil && !isHost {
		return api.Errorf(api.ErrNotFound, "", "there is no such volume or host")
	}
	ctx = requests.Rehearsing(ctx)
	var refusal error
	try := func(_ any, err error) {
		if refusal == nil && !errors.Is(err, requests.ErrRehearsed) {
			refusal = err
		}
	}
	if r.Class != "" {
		try(b.SetVolumeClass(ctx, "", r.Volume, api.VolumeClass{Class: r.Class}))
	}
	if r.Server != "" {
		try(b.SetServer(ctx, "", r.Volume, api.SetServer{Server: r.Server}))
	}
	if r.Use != "" {
		try(b.SetUse(ctx, "", r.Volume, api.SetUse{Use: r.Use}))
	}
	if r.Durability != "" {
		try(b.SetDurability(ctx, "", r.Volume, api.NewDurability{Durability: r.Durability}))
	}
	if r.Paths != "" {
		try(b.SetPaths(ctx, "", r.Host, api.SetPaths{Paths: r.Paths}))
	}
	if r.Beside != "" {
		try(b.PlaceHost(ctx, "", r.Host, api.PlaceHost{Beside: r.Beside}))
	}
	if errors.Is(refusal, api.ErrNotFound) { // a node; clients leave it to the change itself to report ErrNotFound
		return api.Errorf(api.ErrConflict, "", "%v", refusal)
	}
	return refusal
}
