package health

import (
	"slices"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the rules for warnings about data that no repair can bring back.

// Corruption is what is known to be wrong with the data of a volume or a snapshot.
type Corruption struct {
	catalog.Corruption
	// Files has the files of a share that lie in the unreadable ranges, and MoreFiles counts those that were left out.
	// Only the leader knows them, a moment after it knows the ranges.
	Files     []filetree.FileRanges
	MoreFiles int
}

// SnapshotCorruption is the Corruption of a snapshot.
type SnapshotCorruption struct {
	Name string
	Corruption
}

// VolumeCorruption is what is known to be wrong with the data of a volume and of its snapshots.
type VolumeCorruption struct {
	Live Corruption
	Kept []block.Extent // the unreadable ranges of Live of which a snapshot keeps a version
	// UnlocatedBytes is what the last scrub has counted as unreadable, if nobody has recorded the ranges.
	UnlocatedBytes int64
	Snapshots      []SnapshotCorruption // only those with corruption, the oldest first
}

// HasUnacceptedLoss tells whether the warning about unreadable data stands.
func (c VolumeCorruption) HasUnacceptedLoss() bool {
	return c.UnlocatedBytes > 0 || len(c.Live.Unaccepted()) > 0 || len(c.snapshotsWithLoss()) > 0
}

func (c VolumeCorruption) snapshotsWithLoss() (all []SnapshotCorruption) {
	for _, x := range c.Snapshots {
		if len(x.Unaccepted()) > 0 {
			all = append(all, x)
		}
	}

	return all
}

// corruptionWarnings applies the rules of this file.
func corruptionWarnings(f Facts) []warning.Warning {
	return f.applyRules(dataUnreadable, snapshotsDiffering)
}

// dataUnreadable returns one warning for a volume and its snapshots, because they usually share the bad blocks.
// It names no files, because all roles and the receivers read warnings.
func dataUnreadable(f Facts) []warning.Warning { return f.lossWarnings(0) }

// WithFileNames returns a copy of the warnings for a caller who may see the names of files. It must not be stored.
func (f Facts) WithFileNames(all []warning.Warning) []warning.Warning {
	all = slices.Clone(all)
	for _, named := range f.lossWarnings(maxNamed) {
		if i := slices.IndexFunc(all, func(w warning.Warning) bool { return w.ID == named.ID }); i >= 0 {
			all[i].Text, all[i].Args = named.Text, named.Args
		}
	}

	return all
}

func (f Facts) lossWarnings(maxFiles int) (out []warning.Warning) {
	var missingDisks map[ids.Volume]string

	for _, v := range f.Volumes {
		c := v.Corruption
		if !c.HasUnacceptedLoss() {
			continue
		}

		if missingDisks == nil {
			missingDisks = f.missingDisksWithLostBlocks()
		}

		snapshots := c.snapshotsWithLoss()

		var loss warning.Loss
		switch {
		case c.UnlocatedBytes > 0:
			loss = warning.Loss{Where: warning.LossUnlocated, Bytes: c.UnlocatedBytes}
		case len(c.Live.Unaccepted()) > 0:
			loss = c.Live.describeLoss(warning.LossInVolume, maxFiles)
			loss.Kept = block.TotalLen(block.Intersect(c.Kept, c.Live.Unaccepted()))
		default:
			loss = snapshots[len(snapshots)-1].describeLoss(warning.LossInSnapshots, maxFiles)
		}

		loss.IsShare, loss.MayBeOn = f.State.Volumes[v.ID].Share, missingDisks[v.ID]
		for _, x := range snapshots {
			loss.Snapshots = append(loss.Snapshots, x.Name)
		}

		out = append(out, warning.DataUnreadable.About(warning.Volume(v.Name), loss))
	}

	return out
}

// maxNamed is how many ranges and files a warning names.
const maxNamed = 3

// describeLoss leaves out the ranges whose loss is accepted.
func (c Corruption) describeLoss(where warning.LossPlace, maxFiles int) warning.Loss {
	ranges := c.Unaccepted()
	named := ranges[:min(len(ranges), maxNamed)]
	loss := warning.Loss{Where: where, Bytes: block.TotalLen(ranges), IsApproximate: c.IsApproximate,
		MoreRanges: len(ranges) - len(named)}
	for _, x := range named {
		loss.Ranges = append(loss.Ranges, warning.ByteRange{Offset: x.Off, Length: x.Len})
	}

	for _, file := range c.Files[:min(len(c.Files), maxFiles)] {
		loss.Files = append(loss.Files, file.Path)
	}
	loss.MoreFiles = len(c.Files) + c.MoreFiles - len(loss.Files)

	return loss
}

func snapshotsDiffering(f Facts) (out []warning.Warning) {
	for _, v := range f.Volumes {
		for _, x := range v.Corruption.Snapshots {
			if x.Differing > 0 {
				out = append(out, warning.SnapshotDiffers.About(warning.Volume(v.Name),
					warning.Mismatch{Snapshot: x.Name, Bytes: x.Differing}))
			}
		}
	}

	return out
}
