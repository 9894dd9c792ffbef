package health

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// classesLacking finds the volumes that lie outside their class, or lack a replica because of it, while too few nodes
// have room for them in that class. It does not report a volume that is on its way there.
func classesLacking(f Facts) (out []warning.Warning) {
	if !f.Leading { // only the leader knows the free space
		return nil
	}
	for _, v := range f.State.VolumesByName() {
		if v.Class == "" {
			continue
		}
		lack := warning.ClassLack{Class: v.Class, Wanted: cmp.Or(v.Wanted, v.Staying()), Nodes: f.nodesFor(v)}
		if lack.Nodes >= lack.Wanted {
			continue
		}
		anywhere := v
		anywhere.Class = ""
		working := slices.DeleteFunc(slices.Clone(v.Replicas), func(r catalog.Place) bool {
			p, _ := f.On(r)
			return !p.Works()
		})
		lack.Short = len(working) < lack.Wanted && f.nodesFor(anywhere) > max(lack.Nodes, len(working))
		if lack.Short || len(f.State.Misplaced(v)) > 0 {
			out = append(out, warning.VolumeClass.About(warning.Volume(v.Name), lack))
		}
	}
	return out
}

// nodesFor counts the nodes on which a volume has a replica in its class, or room for one. A pool whose node does not
// answer counts as having room. A replica that moves within its node needs what it uses, and a new one the whole size.
func (f Facts) nodesFor(v catalog.Volume) (count int) {
	for _, n := range f.Nodes {
		need := v.Size
		if used, kept := f.Used.Of(v); used != nil && catalog.HasNode(v.Replicas, n.ID) {
			need = *used + *cmp.Or(kept, new(int64))
		}
		if slices.ContainsFunc(n.Pools, func(p Pool) bool {
			hasRoom := p.State == PoolUnknown || p.Free-p.space().ForHosts() >= need
			takes := hasRoom && !p.Draining && !n.Draining
			return p.Works() && v.Admits(p.Class) && (takes || p.space().Has(v.Replicas))
		}) {
			count++
		}
	}
	return count
}
