package volumes

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func (b *Backend) registerVolumeScratch(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.KeepVolumeEndpoint,
			func(ctx context.Context, in api.Input[api.None, api.None]) (api.Volume, error) {
				return b.KeepVolume(ctx, in.Request, in.Name)
			}),
	)
}

// KeepVolume turns a scratch volume into an ordinary one, which goes to the trash when it is deleted.
func (b *Backend) KeepVolume(ctx context.Context, request, name string) (api.Volume, error) {
	v, err := b.VolumeNamed(name)
	if err != nil || !v.Scratch {
		return b.showOrError(v.ID, err)
	}

	v.Scratch = false // Schedules with backups cover it from now on.
	release, err := b.Schedules.AdmitVolume(ctx, v)
	if err != nil {
		return api.Volume{}, err
	}
	defer release()

	err = b.propose(ctx, catalog.Command{Request: request, Body: catalog.KeepVolume{Volume: v.ID}})

	return b.showOrError(v.ID, err)
}
