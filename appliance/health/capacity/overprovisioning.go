package capacity

import (
	"maps"
	"math"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Provisioning has the over-provisioning limit and the provisioned size of each pool that responds. Other pools are not
// checked, because nothing can be written to them anyway.
type Provisioning struct {
	State *catalog.State
	Ratio float64                          // the maximum ratio of provisioned size to pool size; 0: no limit
	Pools []Pool                           // including the failed ones
	Have  map[ids.Pool]catalog.Provisioned // provisioned sizes; a deleted volume counts with its used space
}

// limit returns how many bytes a pool may provision.
func (p Provisioning) limit(q Pool) int64 {
	return int64(math.Floor(float64(q.ProvisioningSize()) * p.Ratio))
}

// WouldExceed tells whether pool q would exceed its over-provisioning limit if its provisioned size grew. The parameter
// more is that growth, in bytes.
func (p Provisioning) WouldExceed(q Pool, more int64) bool {
	return p.Ratio > 0 && q.Size > 0 && p.Have[q.ID].All+more > p.limit(q)
}

// Limits returns the provisioning limit of each pool, for the catalog to enforce. Deleted volumes should count with the
// space that they really use, which the catalog does not know. So each limit is adjusted by the difference between that
// usage and what the catalog counts for them ("Space" in internal/catalog/DESIGN.md).
func (p Provisioning) Limits() (out []catalog.ProvisionLimit) {
	if p.Ratio <= 0 {
		return nil
	}
	for _, q := range p.Pools {
		if q.Size <= 0 {
			continue
		}
		out = append(out, catalog.ProvisionLimit{Pool: q.ID, MaxBytes: p.limit(q) - p.Have[q.ID].Trash, Live: true})
	}
	return out
}

// Exceeded returns the first of the pools in places that would exceed its over-provisioning limit if its provisioned
// size grew. The parameter more is that growth, in bytes.
func (p Provisioning) Exceeded(places []catalog.Place, more int64) (q Pool, found bool) {
	for _, at := range places {
		for _, q := range p.Pools {
			if q.ID == at.Pool && p.WouldExceed(q, more) {
				return q, true
			}
		}
	}
	return q, false
}

// IsTooSmallFor tells whether the limit leaves too few nodes for the replicas of a new volume. A pool of unknown size
// may take it. If the parameter on lists nodes, only these are considered.
func (p Provisioning) IsTooSmallFor(v catalog.Volume, replicas int, on []ids.Node) bool {
	exceeded, fitting := map[ids.Node]bool{}, map[ids.Node]bool{}

	for _, n := range p.State.Nodes {
		for _, q := range n.Pools {
			_, wouldExceed := p.Exceeded([]catalog.Place{{Pool: q.ID}}, v.Size)

			switch {
			case n.Draining, q.Draining, !v.AllowsClass(p.State.ClassOf(q.ID)):
			case len(on) > 0 && !slices.Contains(on, n.ID):
			case wouldExceed:
				exceeded[n.ID] = true
			default:
				fitting[n.ID] = true
			}
		}
	}

	return len(exceeded) > 0 && len(fitting) < replicas
}

// LargestGrown returns the largest size to which volume v could grow without any of its pools exceeding the
// over-provisioning limit. The parameter limit caps the result.
func (p Provisioning) LargestGrown(v catalog.Volume, limit int64) int64 {
	for _, q := range p.Pools {
		if q.Has(v.Replicas) && q.Size > 0 {
			limit = min(limit, v.Size+p.limit(q)-p.Have[q.ID].All)
		}
	}
	return wholeUnits(limit)
}

// LargestNew returns the largest size that a new volume with the given number of replicas could have, without any pool
// exceeding the over-provisioning limit. The parameter limit caps the result. If the parameter on lists nodes, only
// their pools are considered.
func (p Provisioning) LargestNew(replicas int, on []ids.Node, limit int64) int64 {
	best := map[ids.Node]int64{} // how much the best pool of each node may still provision
	for _, q := range p.Pools {
		if takesReplicas(p.State.Nodes[q.Node], q) && !q.Failed && q.Free > 0 &&
			(len(on) == 0 || slices.Contains(on, q.Node)) {
			best[q.Node] = max(best[q.Node], p.limit(q)-p.Have[q.ID].All)
		}
	}
	if len(best) < replicas || replicas < 1 {
		return 0
	}
	return wholeUnits(min(slices.Sorted(maps.Values(best))[len(best)-replicas], limit))
}

// wholeUnits rounds a size down to a whole number of GiB or, if it is small, of MiB.
func wholeUnits(size int64) int64 {
	unit := int64(1 << 20)
	if size >= 10<<30 {
		unit = 1 << 30
	}
	return size / unit * unit
}
