package replica

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

const (
	// unverifiedDelay is how long a report waits for further blocks, because each write that a crash has interrupted
	// may leave some.
	unverifiedDelay = 2 * time.Second
	// maxUnverifiedRanges is how many ranges a report lists.
	maxUnverifiedRanges = 32
)

// UnverifiedBlocks names blocks of a volume that did not match their checksums after a crash, and whose bytes were used
// because no replica was known to have better ones.
type UnverifiedBlocks struct {
	Volume ids.Volume
	Bytes  int64         // of all blocks
	Ranges []peer.Extent // the first of them that were found, in ascending order
}

// unverifiedReports collects the UnverifiedBlocks of a store.
type unverifiedReports struct {
	mu      sync.Mutex // guards the fields below, and is held during report
	volumes map[ids.Volume]UnverifiedBlocks
	report  func(UnverifiedBlocks) // nil: the reports wait
	timer   *time.Timer            // nil while nothing is due
}

// ReportUnverified says who is told of unverified blocks from now on, and of those that were found before. The function
// must not block. A call with nil delivers what is due, and ends the reports.
func (n *Store) ReportUnverified(report func(UnverifiedBlocks)) {
	u := n.cfg.unverified
	u.deliver()

	u.mu.Lock()
	u.report = report
	u.mu.Unlock()

	u.deliver()
}

// add collects blocks. It does nothing if u is nil.
func (u *unverifiedReports) add(v ids.Volume, blocks []peer.Extent) {
	if u == nil {
		return
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	found := u.volumes[v]
	found.Volume = v

	for _, x := range blocks {
		isListed := slices.ContainsFunc(found.Ranges, func(y peer.Extent) bool {
			return y.Off <= x.Off && x.Off < y.End()
		})

		switch last := len(found.Ranges) - 1; {
		case isListed:
			continue
		case last >= 0 && found.Ranges[last].End() == x.Off:
			found.Ranges[last].Len += x.Len
		case len(found.Ranges) < maxUnverifiedRanges:
			found.Ranges = append(found.Ranges, x)
		}

		found.Bytes += x.Len
	}

	u.volumes[v] = found
	if u.timer == nil && u.report != nil {
		u.timer = time.AfterFunc(unverifiedDelay, u.deliver)
	}
}

func (u *unverifiedReports) deliver() {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.timer != nil {
		u.timer.Stop()
		u.timer = nil
	}
	if u.report == nil {
		return
	}

	for found := range maps.Values(u.volumes) {
		slices.SortFunc(found.Ranges, func(a, b peer.Extent) int { return cmp.Compare(a.Off, b.Off) })
		u.report(found)
	}
	clear(u.volumes)
}
