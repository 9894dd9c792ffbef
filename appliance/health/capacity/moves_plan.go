package capacity

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file plans the moves of `pool rebalance`. DESIGN.md argues why they help, and why they cannot loop.

// These are the values of Move.Reason.
const (
	ReasonSpace = "space" // the pool is filling up
	ReasonRoom  = "room"  // the replica is in one room with another one
)

// These are fill levels, in percent.
const (
	crowdedFill     = 75 // from here on, replicas leave a pool; the first warning about space may begin
	comfortableFill = 70 // down to here, they leave it
	emergencyFill   = 90 // a pool may get this full if guests would stop
	minGain         = 10 // the new pool stays this much emptier than the old

	// quietFill is the highest level at which no pool counts as low on space.
	quietFill = poolspace.LowPercent - poolspace.Hysteresis - 1
)

// These bound the work of planning, which each status does while a pool is short of space.
const (
	MaxMoves      = 128 // in a plan
	maxCandidates = 64  // replicas that are tried for one move
)

// goal is what the moves out of a pool should achieve.
type goal struct {
	free      func(Pool) int64 // the bytes that should be free
	maxFill   int64            // of the new pools
	isPartial bool             // moves that fall short are worth making

	maySlowDown bool // a replica may move from a fast disk to a slow one, for which each write then waits

	// minRoomsGained is the least Move.RoomsGained. It is -1 if replicas may come together in one room, and 1 if the
	// moves are made to spread them.
	minRoomsGained int
}

func (g goal) reason() string {
	if g.minRoomsGained > 0 {
		return ReasonRoom
	}

	return ReasonSpace
}

// freeAt returns how many bytes of a pool are free at a fill level.
func (p Pool) freeAt(percent int64) int64 { return p.Size - p.Size/100*percent }

// workingFree is the free space with which guests can go on for a while.
func (p Pool) workingFree() int64 { return max(p.HostReserve(), fullBelow) + p.HostReserve()/2 }

// IsCrowded tells whether a pool is so full that `pool rebalance` moves replicas out of it.
func (p Pool) IsCrowded() bool { return p.Size > 0 && p.Free >= 0 && p.Free <= p.freeAt(crowdedFill) }

// PlanMoves returns the moves that `pool rebalance` makes. Each reason for moves adds its own to one projection, the
// most urgent first, so that later ones get only the space that is left.
func (c Cluster) PlanMoves() []Move { return c.plan().moves }

func (c Cluster) plan() *Projection {
	p := c.spacePlan()
	p.planForRooms()

	return p
}

// spacePlan returns the first step of the plan, which is all that the advice for a full pool can count on.
func (c Cluster) spacePlan() *Projection {
	p := c.Project()
	p.planForSpace()

	return p
}

// planForSpace relieves the crowded pools. A write needs space in all replicas, so each pool reaches one goal before
// any pool uses up space for the next.
func (p *Projection) planForSpace() {
	crowded := slices.DeleteFunc(slices.Clone(p.c.Pools), func(q Pool) bool {
		return !q.IsCrowded() || !p.pool(q.ID).IsCrowded()
	})
	slices.SortFunc(crowded, func(a, b Pool) int { return slices.Compare(a.ID[:], b.ID[:]) })

	quiet := func(q Pool) int64 { return q.freeAt(quietFill) }
	comfortable := func(q Pool) int64 { return q.freeAt(comfortableFill) }

	for _, g := range []goal{
		{free: Pool.workingFree, maxFill: quietFill},
		{free: Pool.workingFree, maxFill: emergencyFill},
		{free: Pool.workingFree, maxFill: quietFill, maySlowDown: true},
		{free: Pool.workingFree, maxFill: emergencyFill, maySlowDown: true},
		{free: Pool.workingFree, maxFill: emergencyFill, maySlowDown: true, minRoomsGained: -1},
		{free: quiet, maxFill: quietFill},
		{free: comfortable, maxFill: crowdedFill - 1, isPartial: true},
	} {
		if g.minRoomsGained < 0 && p.view.Rooms == nil {
			continue
		}

		short := slices.DeleteFunc(slices.Clone(crowded), func(q Pool) bool {
			free := p.pool(q.ID).Free
			return free >= g.free(q) || g.isPartial && free < quiet(q)
		})

		for i, q := range short { // They share the moves that the plan has left.
			p.relieve(q, g, len(p.moves)+(MaxMoves-len(p.moves))/(len(short)-i))
		}
	}
}

// relieve adds moves out of a pool until it reaches a goal, or the plan has `limit` moves.
func (p *Projection) relieve(from Pool, g goal, limit int) {
	lacks := func() int64 { return g.free(from) - p.pool(from.ID).Free }
	if lacks() <= 0 || len(p.moves) == limit {
		return
	}

	addMoves := func(g goal) {
		left := p.candidates(from, g, ids.Volume{})
		for lacks() > 0 && len(p.moves) < limit {
			m, isFound := p.nextMove(&left, g, lacks())
			if !isFound {
				return
			}

			p.add(m)
		}
	}

	before := len(p.moves)
	if g.minRoomsGained < 0 { // As few replicas as possible come together in one room.
		apart := g
		apart.minRoomsGained = 0
		addMoves(apart)
	}

	addMoves(g)

	if lacks() > 0 && !g.isPartial && len(p.moves) < limit {
		p.undo(before)
	}
}

// candidate is a replica that might leave its pool: alone for another node, or with its family for another pool.
type candidate struct {
	Move
	isReluctant bool // others should move first
}

// nextMove returns the smallest possible move that frees what is lacking, or else the largest one. It removes the
// candidates that it has tried.
func (p *Projection) nextMove(left *[]candidate, g goal, lacks int64) (Move, bool) {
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
func (p *Projection) candidates(from Pool, g goal, stays ids.Volume) (all []candidate) {
	at := catalog.Place{Node: from.Node, Pool: from.ID}
	space := map[bool]int64{} // the most that a pool can take, by whether it is on the same node
	for _, to := range p.c.Pools {
		space[to.Node == at.Node] = max(space[to.Node == at.Node], p.spaceIn(p.pool(to.ID), from, g))
	}

	isStaying := func(v *catalog.Volume) bool { return v.ID == stays }
	isOffered := map[ids.Volume]bool{} // by the first member of each family

	for i := range p.view.Volumes {
		v := &p.view.Volumes[i]
		family := p.family(from.ID, v.ID)
		if len(family) == 0 || v.Hidden != nil || isStaying(v) {
			continue
		}

		moves := []Move{{Volume: v.ID, From: at}}
		if !isOffered[family[0].ID] && !slices.ContainsFunc(family, isStaying) {
			moves = slices.Insert(moves, 0, Move{Volume: v.ID, From: at, To: catalog.Place{Node: at.Node}})
		}
		isOffered[family[0].ID] = true

		for _, m := range moves {
			m, why := p.measure(m)
			if why != "" || m.Frees == 0 || m.Frees > space[m.IsWithinNode()] || p.sourceObstacle(m) != "" {
				continue
			}

			// A guest should keep the replica beside it, and a volume should not wait for two copies at once.
			isReluctant := !m.IsWithinNode() && (v.PreferredServer() == at.Node || len(p.arriving[v.ID]) > 0)
			all = append(all, candidate{m, isReluctant})
		}
	}

	return all
}

// spaceIn returns how many bytes a move may put into a pool. The pool `from` has its figures of today.
func (p *Projection) spaceIn(to, from Pool, g goal) int64 {
	if to.ID == from.ID || to.Size <= 0 || to.sharesLayerWith(from) || to.BadLocation && !from.BadLocation {
		return 0
	}

	if !g.maySlowDown && p.slowsDown(from, to) {
		return 0
	}

	maxFill := g.maxFill
	if from.IsCrowded() && g.reason() == ReasonSpace {
		maxFill = min(maxFill, poolspace.PercentFull(from.Size, from.Free)-minGain)
	}

	return to.Free - max(to.freeAt(maxFill), to.workingFree())
}

// bestTarget completes a candidate with the pool that package placement likes best, of those that pass the check.
func (p *Projection) bestTarget(c Move, g goal) (Move, bool) {
	v := p.volumes[c.Volume]
	from, possible := p.c.Pools[p.index(c.From.Pool)], map[ids.Pool]Move{}

	var options []placement.Option
	for _, to := range p.c.Pools {
		space := p.spaceIn(p.pool(to.ID), from, g)
		if (to.Node == c.From.Node) != c.IsWithinNode() || c.Frees > space {
			continue
		}

		m := Move{Volume: v.ID, From: c.From, To: catalog.Place{Node: to.Node, Pool: to.ID}, Reason: g.reason(),
			slowsDown: p.slowsDown(from, to)}
		if p.roomsGained(m) < g.minRoomsGained || m.Reason == ReasonRoom && to.IsCrowded() {
			continue
		}

		m, err := p.check(m)
		if err == nil && m.Takes <= space {
			option := p.option(v, m)
			option.IsSource = m.Reason == ReasonRoom && p.getsSource(v, m.To)
			possible[to.ID], options = m, append(options, option)
		}
	}

	// The nodes answer in any order, and equal pools must not make the plan change.
	slices.SortFunc(options, func(a, b placement.Option) int { return slices.Compare(a.Pool[:], b.Pool[:]) })

	places, _ := placement.ChooseForCopy(options, placement.CopySize{Full: c.Frees})
	if len(places) == 0 {
		return Move{}, false
	}

	return possible[places[0].Pool], true
}
