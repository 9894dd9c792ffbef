package repository

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/kopia/kopia/repo/blob"
	"github.com/kopia/kopia/repo/maintenance"
	"github.com/kopia/kopia/snapshot/snapshotgc"
)

// movedAfter is how old a piece must be before a cleaning moves it out of a nearly empty pack. kopia also moves pieces
// that are marked as deleted, and begins their waiting time anew. That time is two full cleanings. With kopia's two
// hours, such pieces would be uploaded again every other week, and never dropped.
const movedAfter = 20 * 24 * time.Hour

// Clean runs kopia's maintenance with all its margins. A quick cleaning compacts indexes. A full one also finds the
// pieces that no backup names, and frees the space of those that earlier full cleanings have found. If a backup is
// damaged, it finds none, does the rest, and returns ErrDamaged.
func (r *Repository) Clean(ctx context.Context, full bool) error {
	mode := maintenance.ModeQuick
	if full {
		mode = maintenance.ModeFull
	}
	var damage error
	ran := false
	err := r.write(ctx, func(ctx context.Context, s *session) error {
		return maintenance.RunExclusive(ctx, s.kopia, mode, true,
			func(ctx context.Context, p maintenance.RunParameters) error {
				ran = true
				safety := maintenance.SafetyFull
				safety.RewriteMinAge = movedAfter
				if full {
					damage = r.damaged(ctx, snapshotgc.Run(ctx, s.kopia, true, safety, p.MaintenanceStartTime))
				}
				err := maintenance.Run(ctx, p, safety)
				if err != nil && ctx.Err() == nil {
					// kopia gives up if it cannot move a piece out of a nearly empty pack. Without moving any, it
					// gets to the steps that free space. A check finds that piece.
					safety.RewriteMinAge = math.MaxInt64
					err = r.damaged(ctx, maintenance.Run(ctx, p, safety))
				}
				if err != nil {
					return err
				}
				if err := r.store.mayChange(ctx, true); err != nil {
					return err
				}
				before := r.store.now().Add(-24 * time.Hour)
				return r.store.do(ctx, func(ctx context.Context) error { return r.store.place.tidy(ctx, before) })
			})
	})
	switch {
	case err != nil:
		return err
	case !ran:
		return errors.New("another process on this machine is cleaning the repository")
	case damage != nil:
		return fmt.Errorf("cleanings free no more space until the damaged backups are deleted: %w", damage)
	}
	return nil
}

// Usage lists the repository, and returns what it takes.
func (r *Repository) Usage(ctx context.Context) (u Usage, _ error) {
	err := r.store.ListBlobs(ctx, "", func(m blob.Metadata) error {
		u.Objects, u.Bytes = u.Objects+1, u.Bytes+m.Length
		return nil
	})
	return u, err
}
