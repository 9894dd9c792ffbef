package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A node copies one family of volumes at a time. This file chooses which one, so that a family that cannot move does
// not hold up the others (DESIGN.md, "Moves between the pools of a node").

// minSwitchWait is the least time for which a finished copy waits for its switch before it yields to another family.
const minSwitchWait = time.Minute

// moveCandidate is a family that a move could copy next.
type moveCandidate struct {
	move      *poolMove
	isBlocked bool   // it could not switch now, or waits for a repair
	setback   uint64 // orders the latest failures and yields; 0: it has had none
}

func compareCandidates(a, b moveCandidate) int {
	switch {
	case a.isBlocked == b.isBlocked:
		return cmp.Compare(a.setback, b.setback)
	case a.isBlocked:
		return 1
	}

	return -1
}

// moveCandidates returns the families that wait to move within a node, in the order of the catalog.
func (c *Core) moveCandidates(n ids.Node) (all []moveCandidate) {
	for _, w := range c.view.PoolMoves {
		move := poolMove{PoolMove: w, node: n, began: c.now}
		if !w.IsWanted() || !c.isFenced(move.from()) || !c.isFenced(move.to()) {
			continue
		}

		for _, family := range c.familiesOfMove(w) {
			m := move
			m.family = family[0].ID

			all = append(all, moveCandidate{move: &m, setback: c.current.poolMoves.setbacks[m.family],
				isBlocked: slices.ContainsFunc(family, func(tv *catalog.Volume) bool {
					return c.switchObstacle(&m, tv) != "" || c.isBeingRepaired(tv.ID)
				})})
		}
	}

	return all
}

// familiesOfMove returns the families that a move has yet to copy.
func (c *Core) familiesOfMove(w catalog.PoolMove) [][]*catalog.Volume {
	if w.Volume.IsZero() {
		return c.view.Families(w.From)
	}

	family := c.view.MovingWith(w)
	if len(family) == 0 {
		return nil
	}

	return [][]*catalog.Volume{family}
}

// movingFamily returns the volumes that a move copies at present, or none if its family has moved or is gone.
func (c *Core) movingFamily(m *poolMove) []*catalog.Volume {
	isChosen := func(tv *catalog.Volume) bool { return tv.ID == m.family }

	for _, family := range c.familiesOfMove(m.PoolMove) {
		if !m.Volume.IsZero() || slices.ContainsFunc(family, isChosen) {
			return family
		}
	}

	return nil
}

// nextPoolMove returns the move that a node is to work on next, or nil.
func (c *Core) nextPoolMove(n ids.Node) *poolMove {
	all := c.moveCandidates(n)
	if len(all) == 0 {
		return nil
	}

	return slices.MinFunc(all, compareCandidates).move
}

// noteSetback lets the other families of a node go before that of a move.
func (c *Core) noteSetback(m *poolMove) {
	p := &c.current.poolMoves
	if p.setbacks == nil {
		p.setbacks = map[ids.Volume]uint64{}
	}

	p.setbacks[m.family] = c.nextID()
}

// yieldsToAnotherFamily tells whether a move has waited long enough, while another family could move.
func (c *Core) yieldsToAnotherFamily(m *poolMove) bool {
	if m.yieldsAt == 0 || c.now < m.yieldsAt {
		return false
	}

	m.yieldsAt = c.now + minSwitchWait
	canMove := func(x moveCandidate) bool { return !x.isBlocked && x.move.family != m.family }
	if !slices.ContainsFunc(c.moveCandidates(m.node), canMove) {
		return false
	}

	c.noteSetback(m)

	return true
}

// noteWaiting is called when a move has nothing to copy. To yield discards its copy, so it first waits at least as long
// as that has taken.
func (m *poolMove) noteWaiting(now time.Duration) {
	if m.yieldsAt == 0 {
		m.yieldsAt = now + max(minSwitchWait, now-m.began)
	}
}
