package volumes

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
)

// CreateShare creates an NFS share with its settings, and sets the owner and mode of its top folder if the request
// names them.
func (b *Backend) CreateShare(ctx context.Context, request string, w api.NewVolume) (api.Share, error) {
	share, err := b.createShare(ctx, request, w)
	if err == nil {
		share.Remark = b.remarkOnNew(ctx, share.Volume)
	}

	return share, err
}

func (b *Backend) createShare(ctx context.Context, request string, w api.NewVolume) (api.Share, error) {
	w.Logical = filetree.Block
	if w.Export != nil || len(w.Hosts) > 0 {
		return api.Share{}, api.Errorf(api.ErrInvalid, "pmsapp share export "+w.Name+" follows",
			"a share has rules for its clients, no export and no hosts")
	}
	if _, _, _, err := w.ShareOwner.Parse(); err != nil {
		return api.Share{}, err
	}
	values := settings.ForNew(w)
	if err := b.checkSettingsAndExports(ctx, catalog.Volume{Name: w.Name, Share: true}, w, values); err != nil {
		return api.Share{}, err
	}
	v, err := b.CreateUnexported(ctx, request, w, catalog.Volume{Share: true})
	if err != nil {
		return api.Share{}, err
	}
	if w.ShareOwner == (api.ShareOwner{}) {
		b.Shares.AwaitShareOpen(ctx, v.Name)
		return b.Shares.Share(ctx, v.Name)
	}
	s, err := b.Shares.SetShareOwner(ctx, step(request, "owner"), v.Name, w.ShareOwner)
	if errors.Is(err, api.ErrConflict) && b.Cluster.IsLeader() {
		err = api.Errorf(api.ErrConflict, "when it is open, pmsapp share set "+v.Name+" takes --owner and --mode",
			"share %s was created, but it is not open, so it lacks its owner and mode", v.Name)
	}
	return s, err
}
