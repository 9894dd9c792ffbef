package controller

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The newest snapshot of a volume is deleted for space only if deleting all such snapshots in the pool would restore
// the pool's reserve (docs/adr/space.md).

// newestSnapshots is what a search has found out about the newest snapshots of the volumes in its pool.
type newestSnapshots struct {
	largest   *catalog.Snapshot // the one that frees most; nil: none frees anything
	most, sum int64             // bytes freed by deleting largest, and by deleting all of them
}

func (l *newestSnapshots) add(x *catalog.Snapshot, frees int64) {
	if l.sum += frees; frees > l.most {
		l.largest, l.most = x, frees
	}
}

// isNewest tells whether a snapshot is the newest one of a volume that is not in the trash. Snapshots for a standby
// site do not count, or they would take this protection from the newest scheduled one.
func (s *snapshotManager) isNewest(x *catalog.Snapshot) bool {
	for _, y := range slices.Backward(s.view.Snapshots[x.Volume]) {
		if !y.Hidden && y.By != catalog.ByStandby {
			return y.ID == x.ID && s.byID[x.Volume] != nil
		}
	}
	return false
}

// reserveOf returns how many bytes of a pool are reserved for hosts' writes, according to the last report of its node.
func (c *Core) reserveOf(pool ids.Pool) (bytes int64, isKnown bool) {
	for _, p := range c.autoMoves.space.pools {
		if p.Pool == pool {
			return p.Reserved, true
		}
	}
	return 0, false
}

// reclaimNewestIfUseful deletes the largest of the newest snapshots, but only if deleting all of them would free enough
// space to restore the pool's reserve for hosts.
func (s *snapshotManager) reclaimNewestIfUseful(m *poolReclaim) {
	last := m.search.newest
	m.search.newest, m.search.state = newestSnapshots{}, searchNext

	// A small layer below the pool lowers the first reserve, but not the measured one.
	reserve, isKnown := s.core.reserveOf(m.place.Pool)
	if isKnown && last.sum >= max(reserve, m.search.usage.Reserve) {
		s.deleteIfReclaimable(m, last.largest)
	}
}
