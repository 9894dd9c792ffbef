package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// applyReplicas applies the catalog's rules for adding and removing replicas to the next state v.
func applyReplicas(v *catalog.View, p catalog.Body) error {
	reject := func(why catalog.RejectionReason, tv *catalog.Volume) error {
		r := &catalog.Rejection{Why: why, Epoch: v.Epoch}
		if tv != nil {
			r.Current = *tv
		}
		return r
	}
	at := func(epoch, version uint64, id ids.Volume) (*catalog.Volume, error) {
		tv := find(v, id)
		switch {
		case epoch != uint64(v.Epoch):
			return nil, reject(catalog.WrongEpoch, nil)
		case tv == nil:
			return nil, reject(catalog.NoSuchVolume, nil)
		case version != tv.Version:
			return nil, reject(catalog.WrongVersion, tv)
		}
		tv.Version++
		tv.Replicas, tv.Leaving, tv.Retired = slices.Clone(tv.Replicas), slices.Clone(tv.Leaving),
			slices.Clone(tv.Retired)
		return tv, nil
	}
	switch p := p.(type) {
	case catalog.AddReplica:
		tv, err := at(uint64(p.Epoch), p.Version, p.Volume)
		if err != nil {
			return err
		}
		if catalog.HasNode(tv.Replicas, p.Place.Node) || slices.Contains(tv.Retired, p.Place) {
			return catalog.ErrRejected
		}
		tv.Replicas = append(tv.Replicas, p.Place)
		if !p.Instead.IsZero() {
			tv.Leaving = append(tv.Leaving, catalog.LeavingReplica{Node: p.Instead, For: p.Place.Node, Why: p.Why})
		}
		if tv.Wanted > 0 {
			tv.Wanted = max(tv.Wanted, tv.StayingReplicas())
		}
	case catalog.RetireReplica:
		tv, err := at(uint64(p.Epoch), p.Version, p.Volume)
		if err != nil {
			return err
		}
		successor := slices.ContainsFunc(tv.Leaving, func(l catalog.LeavingReplica) bool { return l.For == p.Node })
		tv.Leaving = slices.DeleteFunc(tv.Leaving, func(l catalog.LeavingReplica) bool {
			return l.Node == p.Node || l.For == p.Node
		})
		tv.Leaving = append(tv.Leaving, catalog.LeavingReplica{Node: p.Node, Why: p.Why})
		if tv.Wanted > 0 && p.Why == catalog.WhyAsked && !successor {
			tv.Wanted = tv.StayingReplicas()
		}
		if !slices.ContainsFunc(tv.InSync, func(q catalog.Place) bool { return !tv.Leaves(q.Node) }) {
			return reject(catalog.LastMember, tv)
		}
	case catalog.DropReplica:
		tv, err := at(uint64(p.Epoch), p.Version, p.Volume)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(tv.Replicas, func(q catalog.Place) bool { return q.Node == p.Node })
		if i < 0 || catalog.HasNode(tv.InSync, p.Node) || !tv.Leaves(p.Node) {
			return catalog.ErrRejected
		}
		tv.Retired = append(tv.Retired, tv.Replicas[i])
		tv.Replicas = slices.Delete(tv.Replicas, i, i+1)
		tv.Leaving = slices.DeleteFunc(tv.Leaving, func(l catalog.LeavingReplica) bool { return l.Node == p.Node })
	case catalog.ResizeVolume:
		tv, err := at(uint64(p.Epoch), p.Version, p.Volume)
		if err != nil {
			return err
		}
		tv.Size = p.Size
	case catalog.ForgetReplica:
		tv := find(v, p.Volume)
		if tv == nil || p.Epoch != v.Epoch {
			return reject(catalog.WrongEpoch, nil)
		}
		tv.Retired = slices.DeleteFunc(slices.Clone(tv.Retired), func(q catalog.Place) bool { return q == p.Place })
	}
	return nil
}

// removeNode removes a node from the catalog, with everything that is listed for it.
func (w *world) removeNode(n string) {
	v, id := w.change(), nodeID(n)
	v.Nodes = slices.DeleteFunc(v.Nodes, func(x catalog.NodeView) bool { return x.ID == id })
	at := func(p catalog.Place) bool { return p.Node == id }
	v.Snapshots = maps.Clone(v.Snapshots)
	for vol, list := range v.Snapshots {
		list = slices.Clone(list)
		for i := range list {
			list[i].CompleteIn = slices.DeleteFunc(slices.Clone(list[i].CompleteIn), func(p ids.Pool) bool {
				return w.pool(catalog.Place{Node: id, Pool: p}) != nil
			})
		}
		v.Snapshots[vol] = list
	}
	for i := range v.Volumes {
		tv := &v.Volumes[i]
		tv.Replicas = slices.DeleteFunc(slices.Clone(tv.Replicas), at)
		tv.Retired = slices.DeleteFunc(slices.Clone(tv.Retired), at)
		tv.Leaving = slices.DeleteFunc(slices.Clone(tv.Leaving), func(l catalog.LeavingReplica) bool {
			return l.Node == id || l.For == id
		})
	}
	v.Trashed = slices.Clone(v.Trashed)
	for i := range v.Trashed {
		v.Trashed[i].Replicas = slices.DeleteFunc(slices.Clone(v.Trashed[i].Replicas), at)
	}
	w.view = v
}

// drain starts or stops the emptying of a node or of a pool.
func (w *world) drain(what string, on bool) {
	v := w.change()
	for i := range v.Nodes {
		n := &v.Nodes[i]
		var draining []ids.Pool
		for _, p := range n.Pools {
			is := slices.Contains(n.Draining, p)
			if name(n.ID) == what || name(p) == what {
				is = on
			}
			if is {
				draining = append(draining, p)
			}
		}
		n.Draining = draining
		if name(n.ID) == what {
			n.Leaves = on
		}
	}
	w.view = v
}

func showReplicas(p catalog.Body) string {
	switch p := p.(type) {
	case catalog.AddReplica:
		return fmt.Sprintf("AddReplica epoch %d %s@%d %s instead %q %s", p.Epoch, name(p.Volume), p.Version,
			name(p.Place.Pool), name(p.Instead), p.Why)
	case catalog.RetireReplica:
		return fmt.Sprintf("RetireReplica epoch %d %s@%d %s", p.Epoch, name(p.Volume), p.Version, name(p.Node))
	case catalog.DropReplica:
		return fmt.Sprintf("DropReplica epoch %d %s@%d %s", p.Epoch, name(p.Volume), p.Version, name(p.Node))
	case catalog.ResizeVolume:
		return fmt.Sprintf("ResizeVolume epoch %d %s@%d to %d", p.Epoch, name(p.Volume), p.Version, p.Size)
	case catalog.ForgetReplica:
		return fmt.Sprintf("ForgetReplica epoch %d %s %s", p.Epoch, name(p.Volume), name(p.Place.Pool))
	}
	return fmt.Sprintf("%T", p)
}
