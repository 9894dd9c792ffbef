package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// highWatermark is the fill level, in percent, from which on replicas leave a pool without anybody asking.
const highWatermark = 80

// Upkeep is the goal of the moves that the leader begins by itself. The plan has at most one move within each node, and
// one between nodes.
type Upkeep struct {
	Idle []ids.Node // the nodes that may begin a move between their pools
	// Settled has those of them whose free space can be trusted. A pool frees space in the background after a move.
	Settled []ids.Node
}

func (g Upkeep) plan(p *planner) {
	for _, n := range g.Idle {
		if !slices.Contains(g.Settled, n) || !p.relieveNode(n) {
			p.moveIntoClass(func(_ *catalog.Volume, from catalog.Place) (ids.Node, bool) { return n, from.Node == n })
		}
	}

	if slices.ContainsFunc(p.whole.Volumes, func(v catalog.Volume) bool { return len(v.Leaving) > 0 }) {
		return
	}

	// A replica changes nodes only if its own has no pool of the class.
	p.moveIntoClass(func(v *catalog.Volume, from catalog.Place) (ids.Node, bool) {
		hasClass := func(pool catalog.Pool) bool { return p.View.ClassOf(pool.ID) == v.Class }
		isInSync := len(v.InSync) == len(v.Replicas)

		return ids.Node{}, isInSync && !slices.ContainsFunc(p.State.Nodes[from.Node].Pools, hasClass)
	})
}

// relieveNode adds the move of one family out of the fullest pool of a node that has reached highWatermark, to an
// emptier pool of the same node and class. It returns whether there is one.
func (p *planner) relieveNode(n ids.Node) bool {
	full := slices.DeleteFunc(slices.Clone(p.today), func(s PoolSpace) bool {
		return s.Node != n || !s.isFilledTo(highWatermark)
	})
	slices.SortStableFunc(full, func(a, b PoolSpace) int {
		return cmp.Compare(poolspace.PercentFull(b.Size, b.Free), poolspace.PercentFull(a.Size, a.Free))
	})

	for _, from := range full {
		limits := moveLimits{reason: catalog.WhyFull, maxFill: emergencyFill}
		isTiny := func(c candidate) bool { return c.Frees < min(from.Size/100, 1<<30) }
		left := slices.DeleteFunc(p.candidates(from, limits, ids.Volume{}), isTiny)

		if m, isFound := p.nextMove(&left, limits, from.FreeAt(ComfortableFill)-from.Free); isFound {
			p.add(m)
			return true
		}
	}

	return false
}

// moveIntoClass adds the move of one replica that lies outside its volume's class. The function where says whether a
// replica may move, and names its own node if it is to stay there.
func (p *planner) moveIntoClass(where func(*catalog.Volume, catalog.Place) (ids.Node, bool)) {
	for i := range p.whole.Volumes {
		v := &p.whole.Volumes[i]
		if v.Class == "" || v.Foreign || v.Hidden != nil {
			continue
		}

		for _, from := range p.State.ReplicasOutsideClass(*v) {
			n, mayMove := where(v, from)
			if !mayMove || p.index(from.Pool) < 0 {
				continue
			}

			m := Move{Volume: v.ID, From: from, To: catalog.Place{Node: n}}
			if m, isFound := p.bestTarget(m, moveLimits{reason: catalog.WhyClass, minRoomsGained: -1}); isFound {
				p.add(m)
				return
			}
		}
	}
}

// hasFailed tells whether the catalog records a failed move of one of the volumes between the pools of a move.
func (p *planner) hasFailed(m Move) bool {
	return slices.ContainsFunc(p.State.PoolMoves, func(old catalog.PoolMove) bool {
		return old.Failed != "" && old.From == m.From.Pool && old.To == m.To.Pool &&
			slices.ContainsFunc(m.volumes, func(v *catalog.Volume) bool { return v.ID == old.Volume })
	})
}

// UpkeepSources returns the pools that a replica may have to leave for the goal Upkeep, as far as the catalog and the
// free space tell. Only their volumes need to be measured. In most clusters there are none.
func (c Cluster) UpkeepSources() (sources []ids.Pool) {
	misplaced := map[ids.Pool][]catalog.Volume{}
	for _, v := range c.State.Volumes {
		for _, r := range c.State.ReplicasOutsideClass(v) {
			misplaced[r.Pool] = append(misplaced[r.Pool], v)
		}
	}

	for _, from := range c.Pools {
		if slices.ContainsFunc(c.Pools, func(to PoolSpace) bool {
			class, isSibling := c.View.ClassOf(to.Pool), to.Node == from.Node && to.Pool != from.Pool
			if class == c.View.ClassOf(from.Pool) {
				return isSibling && from.isFilledTo(highWatermark) && !to.isFilledTo(emergencyFill)
			}

			return slices.ContainsFunc(misplaced[from.Pool], func(v catalog.Volume) bool {
				return v.Class == class && (isSibling || !catalog.HasNode(v.Replicas, to.Node))
			})
		}) {
			sources = append(sources, from.Pool)
		}
	}

	return sources
}
