package volumes

import (
	"cmp"
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file applies the limits of operators and plugins to the snapshots that they take or lock. Package schedules has
// the rules.

// takeForCaller takes snapshots on behalf of the caller of an API call. All calls of this package take theirs here. A
// snapshot without a name is named after the present time.
func (b *Backend) takeForCaller(ctx context.Context, volumes []ids.Volume,
	template catalog.TakeSnapshot) ([]catalog.Snapshot, error) {
	release, err := b.Schedules.AdmitSnapshots(ctx, volumes)
	if err != nil {
		return nil, err
	}
	defer release()

	if !template.LockedUntil.IsZero() {
		var next []catalog.Snapshot
		for _, id := range volumes {
			next = append(next, catalog.Snapshot{Volume: id})
		}

		if err := b.Schedules.MayLock(ctx, next); err != nil {
			return nil, err
		}
	}

	isNameChosen := template.Name == "" || template.By == catalog.ByItself
	template.Name = cmp.Or(template.Name, time.Now().UTC().Format(time.RFC3339))

	return b.Controller.Snapshot(ctx,
		controller.Snapshot{Volumes: volumes, Template: template, IsNameChosen: isNameChosen})
}

// admitLock returns an error if the caller may not lock an existing snapshot, or lock it for longer. Otherwise the
// caller must call release after its commit.
func (b *Backend) admitLock(ctx context.Context, x catalog.Snapshot) (release func(), err error) {
	if err := b.Schedules.MayLock(ctx, []catalog.Snapshot{x}); err != nil {
		return nil, err
	}

	// Nobody can take a locked snapshot back, so it counts like a new one, also if a schedule has made it.
	if x.LockedUntil.IsZero() || x.Unlocked {
		return b.Schedules.AdmitSnapshots(ctx, []ids.Volume{x.Volume})
	}

	return func() {}, nil
}
