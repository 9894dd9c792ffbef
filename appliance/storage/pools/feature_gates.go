package pools

import "github.com/pmsapp/pmsapp/internal/catalog"

// SetCatalog gives the pools access to the catalog, which is opened after them.
func (p *Pools) SetCatalog(state func() *catalog.State) { p.state.Store(&state) }

// MayWrite reports whether the pools may write the formats of a catalog version. They may once the cluster has finished
// its upgrade to that version, and never before the catalog is open.
func (p *Pools) MayWrite(version int) bool {
	state := p.state.Load()
	return state != nil && (*state)().MayWrite(version) == nil
}
