package placement

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// This file plans the moves that free space in a pool. DESIGN.md argues why they help, and why they cannot loop.

// These are the values of Move.Reason.
const (
	ReasonSpace = "space" // the pool is filling up
	ReasonRoom  = "room"  // the replica is in one room with another one
)

// These are fill levels, in percent.
const (
	crowdedFill     = 75 // from here on, replicas leave a pool; the first warning about space may begin
	ComfortableFill = 70 // down to here, they leave it
	emergencyFill   = 90 // a pool may get this full if guests would stop
	minGain         = 10 // the new pool stays this much emptier than the old

	// QuietFill is the highest level at which no pool counts as low on space.
	QuietFill = poolspace.LowPercent - poolspace.Hysteresis - 1
)

// These bound the work of planning, which each status does while a pool is short of space.
const (
	MaxMoves      = 128 // in a plan
	maxCandidates = 64  // replicas that are tried for one move
)

// spaceTarget is what the moves out of a pool should achieve.
type spaceTarget struct {
	free      func(PoolSpace) int64 // the bytes that should be free
	isPartial bool                  // moves that fall short are worth making
}

// Rebalance is the goal of `pool rebalance`: to relieve the crowded pools, and to spread volumes over rooms with the
// space that is left. The advice for a full pool can count only on the first step.
type Rebalance struct{ OnlyForSpace bool }

func (g Rebalance) plan(p *planner) {
	p.planForSpace()
	if !g.OnlyForSpace {
		p.planForRooms()
	}
}

// FreeBytes is the goal to free some bytes of a working pool by one move, which is not that of the volume Keep.
type FreeBytes struct {
	Pool  ids.Pool
	Bytes int64
	Keep  ids.Volume
}

func (g FreeBytes) plan(p *planner) {
	i := p.index(g.Pool)
	if i < 0 {
		return
	}

	limits := moveLimits{reason: ReasonSpace, maxFill: QuietFill, maySlowDown: true}
	left := p.candidates(p.today[i], limits, g.Keep)
	if m, isFound := p.nextMove(&left, limits, g.Bytes); isFound && m.Frees >= g.Bytes {
		p.add(m)
	}
}

// planForSpace relieves the crowded pools. A write needs space in all replicas, so each pool reaches one goal before
// any pool uses up space for the next.
func (p *planner) planForSpace() {
	crowded := slices.DeleteFunc(slices.Clone(p.today), func(s PoolSpace) bool {
		return !s.IsCrowded() || !p.later(s.Pool).IsCrowded()
	})

	working := spaceTarget{free: PoolSpace.WorkingFree}
	quiet := spaceTarget{free: func(s PoolSpace) int64 { return s.FreeAt(QuietFill) }}
	comfortable := spaceTarget{free: func(s PoolSpace) int64 { return s.FreeAt(ComfortableFill) }, isPartial: true}

	for _, step := range []struct {
		spaceTarget
		moveLimits
	}{
		{working, moveLimits{maxFill: QuietFill}},
		{working, moveLimits{maxFill: emergencyFill}},
		{working, moveLimits{maxFill: QuietFill, maySlowDown: true}},
		{working, moveLimits{maxFill: emergencyFill, maySlowDown: true}},
		{working, moveLimits{maxFill: emergencyFill, maySlowDown: true, minRoomsGained: -1}},
		{quiet, moveLimits{maxFill: QuietFill}},
		{comfortable, moveLimits{maxFill: crowdedFill - 1}},
	} {
		if step.minRoomsGained < 0 && p.View.Rooms == nil {
			continue
		}

		short := slices.DeleteFunc(slices.Clone(crowded), func(s PoolSpace) bool {
			free := p.later(s.Pool).Free
			return free >= step.free(s) || step.isPartial && free < quiet.free(s)
		})

		step.reason = ReasonSpace
		for i, s := range short { // They share the moves that the plan has left.
			planned := len(p.result.Moves)
			p.relieve(s, step.spaceTarget, step.moveLimits, planned+(MaxMoves-planned)/(len(short)-i))
		}
	}
}

// relieve adds moves out of a pool until it reaches a target, or the plan has `limit` moves.
func (p *planner) relieve(from PoolSpace, target spaceTarget, g moveLimits, limit int) {
	lacks := func() int64 { return target.free(from) - p.later(from.Pool).Free }
	if lacks() <= 0 || len(p.result.Moves) == limit {
		return
	}

	addMoves := func(g moveLimits) {
		left := p.candidates(from, g, ids.Volume{})
		for lacks() > 0 && len(p.result.Moves) < limit {
			m, isFound := p.nextMove(&left, g, lacks())
			if !isFound {
				return
			}

			p.add(m)
		}
	}

	before := len(p.result.Moves)
	if g.minRoomsGained < 0 { // As few replicas as possible come together in one room.
		apart := g
		apart.minRoomsGained = 0
		addMoves(apart)
	}

	addMoves(g)

	if lacks() > 0 && !target.isPartial && len(p.result.Moves) < limit {
		p.undo(before)
	}
}
