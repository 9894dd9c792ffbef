package catalog

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaxImageParts is the largest number of extents in which the file tree of a share's snapshot may be stored. It bounds
// the size of the catalog.
const MaxImageParts = 256

var (
	// ErrShareSnapshot is returned when a snapshot of a share is requested before an admin has finished the upgrade.
	ErrShareSnapshot = fault.New(fault.Conflict, "the volume is a share, and snapshots of shares need the upgrade to "+
		"be finished", "pmsapp cluster upgrade finish")
	// ErrOnlyFiles is returned when a snapshot of a share is to be used like one of a LUN: as a disk of a host, or
	// for a clone or a rollback without its file tree.
	ErrOnlyFiles = fault.New(fault.Conflict, "the volume is a share, and only the files of its snapshots can be used",
		"the folder .snapshots in the share shows them")
)

// TreeImageLocation says where a snapshot of a share has its file tree, which filetree.OpenImage reads. The leader
// writes the tree into free space of the volume just before the snapshot point, so the snapshot itself contains it.
type TreeImageLocation struct {
	// Parts has the extents of the volume that store the tree's image, sorted by their offsets in the image
	// (Span.File). Together they cover the image without gaps. If it has more than MaxImageParts extents, they store
	// its index instead. So readers go through filetree.LocateImage.
	Parts []filetree.Span `json:"Parts"`
	Size  int64           `json:"Size"` // bytes of all Parts
	// Clock is when the tree was frozen, in ns since 1970, by the clock of the files' timestamps. Files that were being
	// written at that moment get it as their timestamp: see filetree.Tree.AsOf.
	Clock int64 `json:"Clock"`
}

// check returns an error unless the extents are aligned to blocks, lie within the volume, and cover the image without
// gaps. The parameter size is the volume's size.
func (a *TreeImageLocation) check(size int64) error {
	end := int64(0)
	for _, p := range a.Parts {
		if p.File != end || p.Len <= 0 || p.Vol < 0 || p.Vol > size-p.Len || (p.Vol|p.Len)%filetree.Block != 0 {
			return invalid("a snapshot's file tree with %d bytes at %d, after %d bytes", p.Len, p.Vol, end)
		}
		end += p.Len
	}
	if end == 0 || end != a.Size || a.Clock <= 0 || len(a.Parts) > MaxImageParts {
		return invalid("a snapshot's file tree of %d bytes, in %d parts with %d", a.Size, len(a.Parts), end)
	}
	return nil
}

// WasForcedSince tells whether `volume force` was applied to a share after its snapshot x was made, or its tree was
// replaced, or its clock reset. If so, a present file may differ from that in the snapshot even though its mtime
// and ctime are the same.
func (s *State) WasForcedSince(x Snapshot) bool {
	forced := s.Volumes[x.Volume].Forced
	return forced != 0 && (x.Lineage != s.Lineage || x.Index < forced)
}

// newestTreeImageTime returns the latest time at which the file tree of a share was saved for a snapshot. From
// ShareClockSince on, it skips those whose times count for nothing already, so that a reset of the clock lasts.
func (s *State) newestTreeImageTime(v ids.Volume) (clock int64) {
	for _, x := range s.Snapshots[v] {
		if x.Files != nil && (s.Upgraded < ShareClockSince || !s.WasForcedSince(x)) {
			clock = max(clock, x.Files.Clock)
		}
	}
	return clock
}

// checkFiles checks that the snapshot of a share has a file tree, and that of a LUN has none.
func (v *Volume) checkFiles(files *TreeImageLocation) error {
	switch {
	case v.Share && files == nil:
		return fmt.Errorf("%s: %w", v.Name, ErrShareSnapshot)
	case !v.Share && files != nil:
		return invalid("%s: a file tree for a LUN", v.Name)
	case files != nil:
		return files.check(v.Size)
	}
	return nil
}
