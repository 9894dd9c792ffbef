package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file adapts the advice to a suspected attack by ransomware, which also fills pools.

// attackedVolumes returns the volumes that have the warning unusual-rewrite.
func (f Facts) attackedVolumes() (all []ids.Volume) {
	for _, x := range f.State.OpenIncidents(catalog.UnusualRewrite) {
		all = append(all, x.Volume)
	}

	return all
}

// holdsAttackedVolume tells whether a volume that may be under attack has a replica in a pool.
func (f Facts) holdsAttackedVolume(p Pool) bool {
	attacked := f.attackedVolumes()

	return slices.ContainsFunc(f.volumesOn(p.Node, p.ID), func(v Volume) bool {
		return slices.Contains(attacked, v.ID)
	})
}

// withRollbackThatFits returns a warning about an unusual rewrite with the kind of rollback that the pools have space
// for. It returns other warnings unchanged.
func (f Facts) withRollbackThatFits(w warning.Warning) warning.Warning {
	args, isRewrite := w.Args.(warning.Rewrite)
	if !isRewrite || w.Kind != warning.UnusualRewrite.Kind {
		return w
	}

	v := f.State.Volumes[f.volumeNamed(w.Subject.Name).ID]
	space := f.Space()
	space.Claims = space.ResyncClaims()
	args.NeedsDiscard = !space.RollbackFits(v, args.Bytes)

	return warning.UnusualRewrite.About(w.Subject, args)
}
