package repository

import (
	"context"
	"errors"

	"github.com/kopia/kopia/repo/object"
)

// SaveUnchanged makes the backups of volumes that equal their bases, and returns them. The caller has found that
// nothing has changed. All share one session, because a session costs some dozens of requests. A job whose base is not
// proved (invariant 34) is left out, for WriteImage.
func (r *Repository) SaveUnchanged(ctx context.Context, jobs []ImageJob) (made []Backup, _ error) {
	err := r.writeBackup(ctx, func(ctx context.Context, s *session) error {
		packs, err := r.listPacks(ctx)
		if err != nil {
			return err
		}
		w := r.prover(packs)
		var all []stored
		for _, j := range jobs {
			base, image, err := r.equalBase(ctx, &w, j)
			if errors.Is(err, errNoBase) {
				continue
			} else if err != nil {
				return err
			}
			b := j.Backup
			b.Kind, b.Base, b.Content = KindImage, base.ID, base.Content
			root, err := s.putImageFolder(ctx, b, image)
			if err != nil {
				return err
			}
			made, all = append(made, b), append(all, stored{Backup: b, root: root, zeros: base.zeros})
		}
		if err := s.kopia.Flush(ctx); err != nil { // pieces and index come before the manifests (invariant 33)
			return err
		}
		checkpoints, err := r.Checkpoints(ctx)
		for i := 0; err == nil && i < len(made); i++ {
			made[i], err = s.putBackup(ctx, all[i], checkpoints)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return made, nil
}

var errNoBase = errors.New("the base cannot stand for the backup")

// equalBase returns the base of a job and its image, or errNoBase.
func (r *Repository) equalBase(ctx context.Context, w *walker, j ImageJob) (stored, object.ID, error) {
	base, err := r.loadBackup(ctx, j.Base)
	if err != nil && !errors.Is(err, ErrNoBackup) && !errors.Is(err, ErrNewer) {
		return base, object.EmptyID, err
	}
	image, bad := object.ParseID(base.Content)
	if err != nil || bad != nil || !base.isOf(j.Backup, KindImage) || base.Size != j.Backup.Size ||
		len(base.Unreadable) > 0 {
		return base, image, errNoBase
	}
	damage, err := w.backup(ctx, base)
	if damage != nil {
		err = errNoBase
	}
	return base, image, err
}
