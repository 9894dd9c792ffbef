package settings

import (
	"context"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Schedules keeps callers below the role admin from taking the snapshots that schedules and backups need.
type Schedules interface {
	// AdmitVolume returns an error if the caller may not bring a volume, as it will be, into the schedules.
	AdmitVolume(ctx context.Context, v catalog.Volume) (release func(), err error)
}

// admitLabels asks the schedules if the commands remove the label that keeps a volume out of backups.
func (c *Calls) admitLabels(ctx context.Context, v catalog.Volume, commands []catalog.Body) (func(), error) {
	changed := v
	for _, command := range commands {
		set, isSet := command.(catalog.SetLabels)
		if isSet && set.Labels != nil {
			changed.Labels = set.Labels
		}
	}

	if !v.NeedsNoBackup() || changed.NeedsNoBackup() {
		return func() {}, nil
	}

	return c.Schedules.AdmitVolume(ctx, changed)
}
