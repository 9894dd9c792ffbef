package site

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file chooses the ids of restored volumes, by which hosts know a disk (docs/adr/trial-restores.md).

// IDFor returns the id that a restored volume has in this cluster, or will get. That is the old id unless the cluster
// has deleted the volume with that id. In that case a new id is derived from the old one, so that a repeated restore
// finds its volume.
func IDFor(st *catalog.State, old ids.Volume) ids.Volume {
	for id := old; ; id = catalog.DerivedID(st.Cluster, id) {
		v, exists := st.Volumes[id]
		if (exists && v.Hidden == nil) || st.IsFreeID(id) {
			return id
		}
	}
}

// Origin says where the backup of a volume comes from.
type Origin struct {
	Repository ids.ID
	IsForeign  bool // another cluster has made it
}

// IsTrial tells whether volumes of this origin get new ids.
func (o Origin) IsTrial(st *catalog.State) bool {
	return o.IsForeign && st.Repositories[o.Repository].RestoreMode == catalog.RestoreTrial
}

// IDFor is the function IDFor for a volume of this origin. Every restore that may keep an id asks it. The result
// isForeign says that another cluster has a volume with that id.
func (o Origin) IDFor(st *catalog.State, old ids.Volume) (id ids.Volume, isForeign bool) {
	if o.IsTrial(st) {
		return IDFor(st, catalog.DerivedID(st.Cluster, old)), false
	}

	id = IDFor(st, old)

	return id, o.IsForeign && id == old
}

// NeedsConfirmation tells whether hosts must wait for volumes of this origin that keep their ids.
func (o Origin) NeedsConfirmation(st *catalog.State) bool {
	return o.IsForeign && st.Repositories[o.Repository].RestoreMode == ""
}

// ModeAdvice tells an admin how to go on with volumes that have kept the ids of another cluster.
func ModeAdvice(repository string) string {
	return "If it is off for good, run: pmsapp repository set " + humanize.Word(repository) +
		" --former-cluster-off. For a trial, delete the restored volumes, and restore them with --trial"
}

// idOf returns the id that a volume of the old site has here, or will get.
func (p *planner) idOf(v Volume) ids.Volume {
	id, _ := p.IDFor(p.st, v.ID)
	if _, exists := p.st.Volumes[id]; exists || p.IsForeign {
		return id
	}

	// A deleted volume that was restored by itself may have any id.
	namesake, _ := p.st.VolumeNamed(v.Name)
	if slices.Contains(namesake.Predecessors(), v.ID) {
		return namesake.ID
	}

	return id
}
