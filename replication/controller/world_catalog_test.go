package controller

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// apply is the state machine of the catalog.
func (w *world) apply(p catalog.Body) (catalog.Result, error) {
	switch p := p.(type) {
	case catalog.CreateVolume:
		return catalog.Result{}, w.create(p.Epoch, p.Volume)
	case catalog.DeleteVolume:
		return catalog.Result{}, w.delete(p.Epoch, p.Volume, p.Version)
	case catalog.RemoveIdleUnfenced:
		return w.apply(p.Removal)
	case catalog.RemoveIdleMember:
		return w.apply(p.Removal)
	case catalog.SetReadSnapshots:
		w.view = w.change()
		w.view.ReadSnapshots = p.Snapshots
		return catalog.Result{Index: w.view.Index}, nil
	case catalog.Batch:
		return w.applyBatch(p)
	}
	v := w.change()
	out := catalog.Result{Index: v.Index}
	epoch := v.Epoch
	switch p := p.(type) {
	case catalog.TakeOver:
		if p.Epoch <= v.Epoch {
			return out, &catalog.Rejection{Why: catalog.WrongEpoch, Epoch: v.Epoch}
		}
		v.Epoch, v.Leader, epoch = p.Epoch, p.Node, p.Epoch
	case catalog.RemoveUnfenced:
		epoch = p.Epoch
		out.Left = applyRemoveUnfenced(v, p)
	case catalog.RecordServed:
		epoch = p.Epoch
		out.Left = applyServed(v, p)
	case catalog.RemoveMember:
		epoch = p.Epoch
		tv := find(v, p.Volume)
		switch {
		case p.Epoch != v.Epoch:
		case tv == nil:
			return out, &catalog.Rejection{Why: catalog.NoSuchVolume, Epoch: v.Epoch}
		case tv.Version != p.Version:
			return out, &catalog.Rejection{Why: catalog.WrongVersion, Epoch: v.Epoch, Current: *tv}
		case len(tv.InSync) == 1:
			return out, &catalog.Rejection{Why: catalog.LastMember, Epoch: v.Epoch, Current: *tv}
		default:
			tv.InSync = slices.DeleteFunc(tv.InSync, func(m catalog.Place) bool { return m.Node == p.Node })
			tv.Version++
			out.Version, out.InSync = tv.Version, tv.InSync
		}
	case catalog.AddMember:
		epoch = p.Epoch
		tv := find(v, p.Volume)
		if p.Epoch == v.Epoch && (tv == nil || tv.Version != p.Version) {
			return out, &catalog.Rejection{Why: catalog.WrongVersion, Epoch: v.Epoch}
		}
		for _, m := range tv.Replicas {
			if m.Node == p.Node && p.Epoch == v.Epoch {
				tv.InSync = append(tv.InSync, m)
				tv.Version++
				out.Version, out.InSync = tv.Version, tv.InSync
			}
		}
	case catalog.ForceVolume:
		epoch = p.Epoch
		if err := applyForce(v, p); err != nil {
			return out, err
		}
	case catalog.BeginCopy:
		epoch = p.Epoch
		if tv := find(v, p.Volume); tv != nil {
			tv.StaleReplicas = slices.Clone(tv.StaleReplicas)
			for i := range tv.StaleReplicas {
				tv.StaleReplicas[i].Copying = tv.StaleReplicas[i].Copying || tv.StaleReplicas[i].Pool == p.Pool
				if p.Rejoins && tv.StaleReplicas[i].Pool == p.Pool {
					tv.StaleReplicas[i].Rejoins = true
				}
			}
		}
	case catalog.EndSource:
		epoch = p.Epoch
		if tv := find(v, p.Volume); tv == nil || tv.Version != p.Version {
			return out, &catalog.Rejection{Why: catalog.WrongVersion, Epoch: v.Epoch}
		} else {
			tv.Source = nil
			tv.Version++
		}
	case catalog.AddReplica, catalog.RetireReplica, catalog.DropReplica, catalog.ForgetReplica, catalog.ResizeVolume:
		if err := applyReplicas(v, p); err != nil {
			return out, err
		}
	}
	switch p := p.(type) {
	case catalog.ForgetReplica:
		if err := applySnapshots(v, catalog.SetCompleteSnapshots{Volume: p.Volume, Pool: p.Place.Pool}); err != nil {
			return out, err
		}
	case catalog.TakeSnapshot, catalog.DropSnapshot, catalog.SetCompleteSnapshots, catalog.AddFoundSnapshot:
		if err := applySnapshots(v, p); err != nil {
			return out, err
		}
	}
	if err := w.applyAhead(v, p); err != nil {
		return out, err
	}
	if epoch != v.Epoch {
		return out, &catalog.Rejection{Why: catalog.WrongEpoch, Epoch: v.Epoch}
	}
	for i := range v.Volumes {
		w.follow(&v.Volumes[i])
	}
	w.view = v
	return out, nil
}

func applyForce(v *catalog.View, p catalog.ForceVolume) error {
	tv := find(v, p.Volume)
	if p.Epoch == v.Epoch && (tv == nil || tv.Version != p.Version) {
		return &catalog.Rejection{Why: catalog.WrongVersion, Epoch: v.Epoch}
	}
	if !p.Listed.IsZero() {
		relocate(v, p.Volume, p.Listed, p.Place.Pool)
	}
	if b, ok := tv.StaleReplicaIn(p.Place.Pool); ok && !b.Complete() && !p.Incomplete && !tv.Foreign {
		return catalog.ErrRejected
	}
	tv.Adopted = catalog.Adoption{Pool: p.Place.Pool, Lineage: p.From, Short: p.Short, NextIntentSeq: p.NextIntentSeq,
		Previous: tv.Lineage}
	tv.Lineage = p.Lineage
	if tv.Foreign { // as catalog.ForceVolume has it
		before := tv.Replicas
		tv.Foreign, tv.Size, tv.Replicas, tv.Retired = false, max(tv.Size, p.Size), []catalog.Place{p.Place}, nil
		for _, q := range p.Others {
			if q.Node != p.Place.Node && !catalog.HasNode(before, q.Node) {
				before = append(slices.Clip(before), q)
				tv.Leaving = append(slices.Clip(tv.Leaving), catalog.LeavingReplica{Node: q.Node,
					Why: catalog.WhyAsked})
			} else {
				tv.Retired = append(tv.Retired, q)
			}
		}
		for _, q := range before {
			if q.Node == p.Place.Node && q != p.Place {
				tv.Retired = append(tv.Retired, q)
			} else if q != p.Place {
				tv.Replicas = append(tv.Replicas, q)
			}
		}
	}
	tv.InSync, tv.LastServed, tv.StaleReplicas = []catalog.Place{p.Place}, 0, nil
	tv.Version++
	return nil
}

// applyRemoveUnfenced returns the volumes whose sets stay as they are, because no fenced member would remain.
func applyRemoveUnfenced(v *catalog.View, p catalog.RemoveUnfenced) (left []ids.Volume) {
	for i := range v.Volumes {
		tv := &v.Volumes[i]
		kept := slices.DeleteFunc(slices.Clone(tv.InSync), func(m catalog.Place) bool {
			return slices.Contains(p.Remove, m.Pool)
		})
		fenced := slices.ContainsFunc(kept, func(m catalog.Place) bool { return slices.Contains(p.Fenced, m.Pool) })
		switch {
		case len(kept) == len(tv.InSync):
		case !fenced:
			left = append(left, tv.ID)
		default:
			tv.InSync = kept
			tv.Version++
		}
	}
	return left
}

// applyServed returns the volumes whose sets have changed since they were judged.
func applyServed(v *catalog.View, p catalog.RecordServed) (left []ids.Volume) {
	for _, vv := range p.Volumes {
		if tv := find(v, vv.Volume); tv != nil && tv.Version == vv.Version {
			tv.LastServed, tv.ServedBy, tv.ServedOn = p.Epoch, vv.Server, cmp.Or(vv.Server, v.Leader)
			if vv.Lost {
				tv.Losses, tv.Volatile = tv.Losses+1, nil
			}
		} else {
			left = append(left, vv.Volume)
		}
	}
	return left
}

// follow updates what the catalog knows about replicas that are not in the in-sync set.
func (w *world) follow(tv *catalog.Volume) {
	var out []catalog.StaleReplica
	for _, p := range tv.Replicas {
		b, known := tv.StaleReplicaIn(p.Pool)
		old := find(w.view, tv.ID)
		switch {
		case slices.Contains(tv.InSync, p):
			continue
		case !known:
			b = catalog.StaleReplica{Pool: p.Pool}
			if b.Synced = old != nil && old.Lineage == tv.Lineage && slices.Contains(old.InSync, p); b.Synced {
				b.Epoch = tv.LastServed
			}
		}
		out = append(out, b)
	}
	for _, p := range tv.Retired {
		if b, _ := tv.StaleReplicaIn(p.Pool); b.NextIntentSeq != 0 || b.Ahead && tv.Adopted.NextIntentSeq != 0 {
			out = append(out, b)
		}
	}
	tv.StaleReplicas = out
}

func (w *world) create(e peer.Epoch, tv catalog.Volume) error {
	if e != w.view.Epoch {
		return &catalog.Rejection{Why: catalog.WrongEpoch, Epoch: w.view.Epoch}
	}
	if find(w.view, tv.ID) != nil {
		return nil
	}
	if slices.Contains(w.view.Trash, tv.ID) || slices.Contains(w.view.Deleted, tv.ID) {
		return catalog.ErrNoVolume
	}
	for _, x := range w.view.Volumes {
		if x.Name == tv.Name {
			return &catalog.Rejection{Why: catalog.NoSuchVolume, Epoch: w.view.Epoch}
		}
	}
	v := w.change()
	if tv.Version = 1; tv.Source != nil {
		x, isListed := snapshotIn(v, tv.Source.Volume, tv.Source.Snapshot)
		if !isListed || x.Hidden {
			return catalog.ErrNoSnapshot
		}
	}
	v.Volumes = append(v.Volumes, tv)
	w.view = v
	return nil
}

func (w *world) delete(e peer.Epoch, id ids.Volume, version uint64) error {
	if e != w.view.Epoch {
		return &catalog.Rejection{Why: catalog.WrongEpoch, Epoch: w.view.Epoch}
	}
	v := w.change()
	if tv := find(v, id); tv != nil && tv.Hidden != nil && (!tv.Hidden.Purged || v.HasClones(id)) {
		return nil
	} else if tv != nil && tv.Version != version {
		return &catalog.Rejection{Why: catalog.WrongVersion, Epoch: w.view.Epoch, Current: *tv}
	} else if tv != nil && v.HasClones(id) {
		tv.Hidden = &catalog.HiddenVolume{Purged: !w.keeps}
		w.view = v
		return nil
	} else if tv != nil && w.keeps {
		w.trash = append(w.trash, *tv)
		v.Trash, v.Trashed = append(v.Trash, id), slices.Clone(w.trash)
	} else if tv != nil {
		v.Deleted = append(v.Deleted, id)
	}
	v.Volumes = slices.DeleteFunc(v.Volumes, func(x catalog.Volume) bool { return x.ID == id })
	w.view = v
	return nil
}

// untrash restores a volume from the trash, or purges it.
func (w *world) untrash(id ids.Volume, restore bool) {
	v := w.change()
	if tv := find(v, id); restore && tv != nil {
		tv.Hidden = nil
		tv.Version++
		w.view = v
		return
	}
	i := slices.IndexFunc(w.trash, func(x catalog.Volume) bool { return x.ID == id })
	if tv := w.trash[i]; restore {
		tv.Version++
		v.Volumes = append(v.Volumes, tv)
	} else {
		v.Deleted = append(v.Deleted, id)
	}
	w.trash = slices.Delete(w.trash, i, i+1)
	v.Trashed = slices.Clone(w.trash)
	v.Trash = slices.DeleteFunc(v.Trash, func(x ids.Volume) bool { return x == id })
	w.view = v
}

func find(v *catalog.View, id ids.Volume) *catalog.Volume {
	for i := range v.Volumes {
		if v.Volumes[i].ID == id {
			return &v.Volumes[i]
		}
	}
	return nil
}

// applyBatch applies all commands, or none.
func (w *world) applyBatch(batch catalog.Batch) (out catalog.Result, err error) {
	before := w.view
	for _, command := range batch {
		out, err = w.apply(command)
		if err != nil {
			w.view = before
			break
		}
	}

	return out, err
}
