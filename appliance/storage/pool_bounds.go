package storage

import (
	"context"
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// SetPoolBounds changes the size or the reserve of a pool of this node.
func (m *Manager) SetPoolBounds(_ context.Context, _ string, b api.SetPoolBounds) (api.Pool, error) {
	st := m.cfg.Cluster.State()
	if err := requests.MayWrite(st, catalog.PoolBoundsSince, "a size or a reserve for a pool"); err != nil {
		return api.Pool{}, err
	}

	isNegative := func(bytes *int64) bool { return bytes != nil && *bytes < 0 }
	if b.Pool == "" || (b.Size == nil && b.Reserve == nil) || isNegative(b.Size) || isNegative(b.Reserve) {
		return api.Pool{}, api.Errorf(api.ErrInvalid, "", "name a pool, and a size or a reserve of 0 bytes or more")
	}

	id, err := replace.PoolOf(st.Nodes[m.cfg.Cluster.Self()], b.Pool)
	if err != nil {
		return api.Pool{}, err
	}

	err = m.cfg.Pools.SetBounds(id, b.Size, b.Reserve)
	if errors.Is(err, replica.ErrBounds) {
		return api.Pool{}, api.Errorf(api.ErrConflict, "", "%v", err)
	}

	for _, p := range m.OwnPools() {
		if p.ID == id.String() {
			return p, err
		}
	}

	return api.Pool{}, api.Errorf(api.ErrConflict, "", "the pool was removed meanwhile")
}
