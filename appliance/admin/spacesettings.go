package admin

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// overSubscription returns how many times its size a pool may promise. 0 means that there is no limit.
func (b *Backend) overSubscription() float64 {
	if x := b.Cluster.State().Space.OverSubscription; x != nil {
		return *x
	}
	return b.Node.Tunables().Volumes.OverSubscription
}

// SpaceSettings implements api.Backend.
func (b *Backend) SpaceSettings(context.Context) (api.Space, error) {
	set := b.Cluster.State().Space
	out := api.Space{OverSubscription: b.overSubscription(), From: "file", Trash: api.TrashKeeps}
	if set.OverSubscription != nil {
		out.From = "cluster"
	}
	if set.TrashGivesWay {
		out.Trash = api.TrashGivesWay
	}
	return out, nil
}

// SetSpace implements api.Backend.
func (b *Backend) SetSpace(ctx context.Context, request string, s api.SetSpace) (api.Space, error) {
	change, err := changeOfSpace(s)
	if err != nil {
		return api.Space{}, err
	}
	if err := mayWrite(b.Cluster.State(), catalog.SpaceSince, "a setting for space"); err != nil {
		return api.Space{}, err
	}
	if err := b.propose(ctx, catalog.Command{Request: request, Body: change}); err != nil {
		return api.Space{}, err
	}
	return b.SpaceSettings(ctx)
}

// changeOfSpace makes a command of what an admin asks for.
func changeOfSpace(s api.SetSpace) (catalog.SetSpace, error) {
	change := catalog.SetSpace{OverSubscription: s.OverSubscription, FromFile: s.FromFile}
	switch s.Trash {
	case "":
	case api.TrashKeeps, api.TrashGivesWay:
		change.TrashGivesWay = new(s.Trash == api.TrashGivesWay)
	default:
		return change, api.Errorf(api.ErrInvalid.In("trash"), "", "trash: %.40q is neither %q nor %q", s.Trash,
			api.TrashKeeps,
			api.TrashGivesWay)
	}
	switch x := s.OverSubscription; {
	case x != nil && s.FromFile:
		return change, api.Errorf(api.ErrInvalid, "choose one of them", "over_subscription and from_file are both set")
	case x != nil && !catalog.ValidOverSubscription(*x):
		return change, api.Errorf(api.ErrInvalid.In("over_subscription"), "0 means that there is no limit",
			"over_subscription: %g is not from %g to %d", *x, catalog.MinOverSubscription, catalog.MaxOverSubscription)
	}
	return change, nil
}

// KeepVolume implements api.Backend.
func (b *Backend) KeepVolume(ctx context.Context, request, name string) (api.Volume, error) {
	v, err := b.volumeNamed(name)
	if err == nil && v.Scratch {
		err = b.propose(ctx, catalog.Command{Request: request, Body: catalog.KeepVolume{Volume: v.ID}})
	}
	return b.shown(v.ID, err)
}
