package controller

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A move copies files, so it fails at a sector that the old disk cannot read. A scrub repairs that sector from another
// replica, and the next attempt waits for it (DESIGN.md, "Moves between the pools of a node").

const (
	// moveScrub stands for the id of a command in the scrubs that a failed move has asked for.
	moveScrub = "pool-move"
	// diskErrorPause keeps a failing disk from being read without a rest, if a scrub cannot repair it.
	diskErrorPause = 10 * time.Second
)

// requestScrubs has the served volumes of a move scrubbed, after a disk has failed to read or to write.
func (c *Core) requestScrubs(m *poolMove, now time.Time) {
	c.current.poolMoves.pausedUntil = c.now + diskErrorPause

	cursor := catalog.ScrubCursor{Report: catalog.ScrubReport{Began: now.UTC(), Request: moveScrub}}
	for _, id := range m.volumes {
		if request, isServed := c.scrubRequestOf(id); isServed && request == "" {
			// If it is lost, the next failure asks again.
			c.propose(catalog.BeginScrub{Epoch: c.current.epoch, Volume: id, Cursor: cursor}, func(Decided) {})
		}
	}
}

// awaitsRepair tells whether a move must not begin to copy yet, because an earlier one has met a disk error.
func (c *Core) awaitsRepair(m *poolMove) bool {
	if m.volumes != nil {
		return false
	}

	return c.now < c.current.poolMoves.pausedUntil || slices.ContainsFunc(c.volumesOfMove(m), c.isBeingRepaired)
}

// isBeingRepaired tells whether the scrub that a failed move has asked for is unfinished.
func (c *Core) isBeingRepaired(id ids.Volume) bool {
	request, isServed := c.scrubRequestOf(id)

	return isServed && request == moveScrub
}

// scrubRequestOf returns who has asked for the unfinished scrub of a volume. Only a served volume can be scrubbed.
func (c *Core) scrubRequestOf(id ids.Volume) (request string, isServed bool) {
	v, tv := c.current.vols[id], c.byID[id]
	if v == nil || tv == nil || !v.hasMirror() {
		return "", false
	}

	if cursor := tv.Cursors.Scrub; cursor != nil {
		request = cursor.Report.Request
	}

	return request, true
}
