package program

import (
	"context"
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
)

// CreateVolume creates a volume with RetryOnConflict.
func CreateVolume(ctx context.Context, c *local.Cluster, v api.NewVolume) (made api.Volume, err error) {
	err = RetryOnConflict(ctx, func(ctx context.Context) (err error) {
		made, err = c.Client().CreateVolume(ctx, v)
		return err
	})
	if err != nil || made.Missing() == 0 {
		return made, err
	}

	// On a busy machine a node may have been out of reach just then.
	err = local.Wait(ctx, "the missing replicas", local.Timeout, func(ctx context.Context) (_ bool, err error) {
		made, err = c.Client().Volume(ctx, v.Name)
		isBehind := func(r api.Replica) bool { return r.State != api.ReplicaInSync }

		return err == nil && made.Missing() == 0 && !slices.ContainsFunc(made.Replicas, isBehind), err
	})

	return made, err
}

// RetryOnConflict repeats a request as long as it is refused as a conflict. On a busy machine the leader may lose its
// connection to a node for a moment. Then it finds no place for a replica there, or does not serve a volume.
func RetryOnConflict(ctx context.Context, ask func(context.Context) error) error {
	var refused error // an error that is not a conflict
	err := local.Wait(ctx, "the cluster to do it", local.Timeout, func(ctx context.Context) (bool, error) {
		err := ask(ctx)
		if err != nil && !errors.Is(err, api.ErrConflict) {
			refused = err
		}
		return err == nil || refused != nil, err
	})
	return errors.Join(refused, err)
}
