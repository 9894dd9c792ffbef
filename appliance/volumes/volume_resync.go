package volumes

import (
	"context"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (b *Backend) registerVolumeResync(r *subject.Registry) {
	r.AddCalls(api.Bind(api.ResyncEndpoint, b.Resync))
}

// Resync restarts the resync of each replica of a volume that is not in sync, or only of the replica on the named node.
func (b *Backend) Resync(ctx context.Context, _, name string, r api.Resync) error {
	v, err := b.VolumeNamed(name)
	if err != nil {
		return err
	}
	var only ids.Node
	if r.Node != "" {
		m, err := b.NodeNamed(r.Node)
		if err != nil {
			return err
		}
		only = m.ID
	}
	held, begun := false, 0
	for _, p := range v.Replicas {
		if !only.IsZero() && p.Node != only {
			continue
		}
		held = true
		if slices.Contains(v.InSync, p) {
			continue
		}
		if err := b.Controller.RestartResync(ctx, v.ID, p.Node); err != nil {
			return err
		}
		api.NoteTask(ctx, task.OfNodeCopy(v, p.Node))
		begun++
	}
	switch {
	case !held:
		return api.Errorf(api.ErrNotFound, "pmsapp volume show "+v.Name+" shows where they are",
			"%s has no replica of %s", r.Node, v.Name)
	case begun == 0:
		return api.Errorf(api.ErrConflict, "", "there is nothing to resync: in sync already")
	}
	return nil
}
