package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file finds the replica that should leave a pool, and the pool to which it should go.

// moveLimits says which of the possible moves are worth making.
type moveLimits struct {
	reason      string // as Move.Reason
	maxFill     int64  // of the new pools, in percent
	maySlowDown bool   // a replica may move from a fast disk to a slow one, for which each write then waits

	// minRoomsGained is the least Move.RoomsGained. It is -1 if replicas may come together in one room, and 1 if the
	// moves are made to spread them.
	minRoomsGained int
}

// candidate is a replica that might leave its pool: alone for another node, or with its family for another pool.
type candidate struct {
	Move
	isReluctant bool // others should move first
}

// nextMove returns the smallest possible move that frees what is lacking, or else the largest one. It removes the
// candidates that it has tried.
func (p *planner) nextMove(left *[]candidate, g moveLimits, lacks int64) (Move, bool) {
	order := func(c *candidate) (rank int, distance int64) {
		if c.Frees < lacks {
			rank++
		}
		if c.isReluctant {
			rank += 2
		}

		return rank, max(c.Frees-lacks, lacks-c.Frees)
	}

	for range min(len(*left), maxCandidates) {
		best := 0
		for i := range *left {
			rank, distance := order(&(*left)[i])
			bestRank, bestDistance := order(&(*left)[best])
			if cmp.Or(rank-bestRank, cmp.Compare(distance, bestDistance)) < 0 {
				best = i
			}
		}

		tried := (*left)[best].Move
		*left = slices.Delete(*left, best, best+1)

		if m, isFound := p.bestTarget(tried, g); isFound {
			return m, true
		}
	}

	return Move{}, false
}

// candidates returns the replicas of a pool that may move, and for which some pool may have space. The volume
// `stays` is not among them. Of their field To, only the node is set, and only for a move within the node.
func (p *planner) candidates(from PoolSpace, g moveLimits, stays ids.Volume) (all []candidate) {
	space := map[bool]int64{} // the most that a pool can take, by whether it is on the same node
	for _, to := range p.today {
		space[to.Node == from.Node] = max(space[to.Node == from.Node], p.spaceIn(to.Pool, from, g))
	}

	offer := func(v *catalog.Volume, n ids.Node) {
		m, why := p.measure(Move{Volume: v.ID, From: from.place(), To: catalog.Place{Node: n}})
		if why != "" || m.Frees == 0 || m.Frees > space[m.IsWithinNode()] || p.sourceObstacle(m) != "" ||
			slices.ContainsFunc(m.volumes, func(moving *catalog.Volume) bool { return moving.ID == stays }) {
			return
		}

		// A guest should keep the replica beside it, and a volume should not wait for two copies at once.
		isReluctant := !m.IsWithinNode() && (v.PreferredServer() == from.Node || len(p.volumes[v.ID].Leaving) > 0)
		all = append(all, candidate{m, isReluctant})
	}

	isListed := func(v *catalog.Volume) bool { return !p.isDeleted(v) }
	for _, list := range [][]catalog.Volume{p.whole.Volumes, p.whole.Trashed} {
		for i := range list {
			v := &list[i]
			family := p.family(from.Pool, v.ID)

			// An admin's command cannot name a deleted volume, but the leader's own move can.
			if len(family) == 0 || !isListed(v) && g.reason != catalog.WhyFull {
				continue
			}

			if family[max(slices.IndexFunc(family, isListed), 0)] == v {
				offer(v, from.Node)
			}
			offer(v, ids.Node{})
		}
	}

	return all
}

// spaceIn returns how many bytes a move may put into a pool. The pool `from` has its figures of today.
func (p *planner) spaceIn(pool ids.Pool, from PoolSpace, g moveLimits) int64 {
	to := p.later(pool)

	switch {
	case g.reason == catalog.WhyClass: // A class that an admin has named binds.
		return to.Free
	case to.Size <= 0, to.sharesSpaceWith(from), to.Discouraged && !from.Discouraged,
		to.isSlow() && !from.isSlow() && !g.maySlowDown,
		g.reason == catalog.WhyFull && (to.Node != from.Node || to.Class != from.Class):
		return 0
	}

	maxFill := g.maxFill
	if from.IsCrowded() && g.reason != ReasonRoom {
		maxFill = min(maxFill, poolspace.PercentFull(from.Size, from.Free)-minGain)
	}

	return to.Free - max(to.FreeAt(maxFill), to.WorkingFree())
}

// bestTarget completes a candidate with the best of the pools that pass the check.
func (p *planner) bestTarget(c Move, g moveLimits) (Move, bool) {
	from, possible := p.today[p.index(c.From.Pool)], map[ids.Pool]Move{}

	var options []option
	for _, to := range p.today {
		space := p.spaceIn(to.Pool, from, g)
		if (to.Node == from.Node) != c.IsWithinNode() || c.Frees > space {
			continue
		}

		m := Move{Volume: c.Volume, From: c.From, To: to.place(), Reason: g.reason,
			SlowsDown: to.isSlow() && !from.isSlow()}
		if p.roomsGained(m) < g.minRoomsGained || m.Reason == ReasonRoom && to.IsCrowded() {
			continue
		}

		m, o := p.check(m)
		isWhole := len(m.volumes) >= len(c.volumes) // A part of a family leaves the shared data behind.
		if o.obstacle == "" && p.sourceObstacle(m) == "" && m.Takes <= space && isWhole &&
			!(m.isAutomatic() && p.hasFailed(m)) {
			o.isSource = m.Reason == ReasonRoom && slices.Contains(p.poolsOfParent(m.volumes[0]), to.Pool)
			possible[to.Pool], options = m, append(options, o)
		}
	}

	chosen, isFound := best(options, nil)

	return possible[chosen.Pool], isFound
}
