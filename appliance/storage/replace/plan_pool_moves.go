package replace

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file replaces a pool that works. Its replicas move to the new pool within their node, and each old replica stays
// until its copy is complete (docs/adr/pool-moves.md).

// movesFrom returns the moves by which the pool of a scope is being replaced.
func movesFrom(st *catalog.State, s scope) []catalog.PoolMove {
	return slices.DeleteFunc(slices.Clone(st.PoolMoves), func(m catalog.PoolMove) bool {
		return m.Why != catalog.WhyDrain || m.Cancelled || m.From != s.pool
	})
}

// cancelMoves returns the catalog commands that cancel the moves of replicas out of a pool that is being replaced.
func cancelMoves(st *catalog.State, s scope) (all []catalog.Body) {
	for _, m := range movesFrom(st, s) {
		all = append(all, catalog.CancelPoolMove{Volume: m.Volume, From: m.From})
	}
	return all
}

// followMoves sets g.withinNode if the catalog has pending moves that drain the pool into another pool of its node. The
// plans then leave the pool's replicas to these moves, and do not drop them or send them to other nodes.
func (g *decommission) followMoves(st *catalog.State) {
	for _, m := range movesFrom(st, g.scope) {
		g.withinNode, g.takesTrash = true, g.takesTrash || m.Volume.IsZero()
	}
}

// moveCommands returns the catalog commands that start the pool moves which are not pending yet, or have failed. A
// single move covers all replicas of the pool, unless the new pool has no space for the trash.
func (s poolReplacement) moveCommands(st *catalog.State) (all []catalog.Body) {
	if s.broken[s.pool] {
		return cancelMoves(st, s.scope)
	}
	if s.to.pool.IsZero() {
		return nil
	}
	var volumes []ids.Volume
	if !s.takesTrash {
		for _, v := range s.liveVolumes(st) {
			volumes = append(volumes, v.ID)
		}
	} else if len(s.allVolumes(st)) > 0 {
		volumes = []ids.Volume{{}}
	}
	moves := movesFrom(st, s.scope)
	for _, v := range volumes {
		if !slices.ContainsFunc(moves, func(m catalog.PoolMove) bool {
			return m.Volume == v && m.To == s.to.pool && m.IsWanted()
		}) {
			all = append(all, catalog.MoveToPool{Volume: v, From: s.pool, To: s.to.pool, Why: catalog.WhyDrain})
		}
	}
	return all
}

// addMoves adds to a response how far the moves are. It returns whether the old pool is still needed for one of them.
func (s poolReplacement) addMoves(out *api.Emptying, st *catalog.State) (isNeeded bool) {
	moves := movesFrom(st, s.scope)
	if len(moves) == 0 || s.broken[s.pool] {
		return false
	}
	out.BytesLeft += s.totalCopySize(s.allVolumes(st))
	for _, m := range moves {
		for _, x := range s.controllerStatus.PoolMoves {
			if x.Since == m.Since && x.Total > 0 {
				done := float64(s.totalCopySize(movingVolumes(st, x))) * float64(x.Done) / float64(x.Total)
				out.BytesLeft = max(out.BytesLeft-int64(done), 0)
			}
			if x.Since == m.Since && x.Waits != "" {
				out.Obstacles = append(out.Obstacles, x.Waits)
			}
		}
		if isNeeded = isNeeded || m.IsWanted(); m.Failed != "" {
			out.Obstacles = append(out.Obstacles, "a move to the new pool has failed: "+m.Failed+s.outgrownHint(st))
		}
	}
	if s.broken[s.to.pool] {
		out.Obstacles = append(out.Obstacles, "the new pool does not work")
	}
	return isNeeded
}

// movingVolumes returns the volumes that a move copies at present.
func movingVolumes(st *catalog.State, m controller.PoolMoveStatus) (all []catalog.Volume) {
	for _, id := range m.Volumes {
		if t, isTrashed := st.Trash[id]; isTrashed {
			all = append(all, t.Volume)
		} else if v, isListed := st.Volumes[id]; isListed {
			all = append(all, v)
		}
	}

	return all
}
