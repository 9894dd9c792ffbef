package volumes

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// EndVolume ends all exports of a volume, and deletes it. If the volume cannot be deleted, it keeps its exports.
// The request ids of its steps are derived from that of the call, so a retry resumes after the steps that are done.
func (b *Backend) EndVolume(ctx context.Context, request, name string, purge bool) error {
	st := b.Cluster.State()
	if requests.WasDeletedAndRestored(st, request, name) { // the call is repeated, and has deleted the volume before
		return nil
	}
	id, again := requests.RecordedID(st, request, name)
	if !again {
		v, err := b.VolumeNamed(name)
		if err != nil {
			return err
		}
		id = ids.ID(v.ID)
	}
	if v, there := st.Volumes[ids.Volume(id)]; there {
		if err := mayDelete(st, v, b.Node.Tunables().Volumes.TrashKeep, purge); err != nil {
			return err
		}
	}

	if err := b.Requests.Judge(ctx, requests.Plan{Withdrawn: ids.Volume(id)}); err != nil {
		return err
	}

	if err := b.Requests.RecordName(ctx, request, name, id); err != nil { // recording it again changes nothing
		return err
	}
	volume := id.String()
	exports := b.exportEvents(ids.Volume(id))
	ctx = requests.Deleting(ctx)
	if _, exported := st.Exports[ids.Volume(id)]; exported {
		if err := b.LUNs.Unexport(ctx, step(request, "unexport"), volume); err != nil {
			return err
		}
	}
	for _, m := range st.Maps[ids.Volume(id)] {
		if err := b.LUNs.UnmapLUN(ctx, step(request, "unmap "+m.Host), volume, m.Host); err != nil {
			return err
		}
	}
	if _, shared := st.Shares[ids.Volume(id)]; shared {
		if err := b.Shares.UnexportShare(ctx, step(request, "unexport"), volume, ""); err != nil {
			return err
		}
	}
	if err := b.DeleteVolume(ctx, request, name, purge); err != nil || purge {
		return err
	}
	if t, kept := b.Cluster.State().InTrash(ids.Volume(id)); !kept || isPurged(t) { // it was a scratch volume
		return nil
	}
	for _, e := range exports {
		b.EventLog.Add(e)
	}
	return nil
}
