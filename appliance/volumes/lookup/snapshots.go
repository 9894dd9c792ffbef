package lookup

import (
	"errors"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// SnapshotNamed finds a snapshot and its volume by their names or ids.
func (f Finder) SnapshotNamed(volume, name string) (v catalog.Volume, x catalog.Snapshot, err error) {
	if v, err = f.VolumeNamed(volume); err == nil {
		x, err = f.Cluster.State().SnapshotOf(v.ID, name)
	}
	return v, x, err
}

// DiskSnapshotNamed finds a snapshot and its volume by their names or ids, for callers that use the snapshot as a block
// device. It returns an error if the volume is a share.
func (f Finder) DiskSnapshotNamed(volume, name string) (catalog.Volume, catalog.Snapshot, error) {
	v, x, err := f.SnapshotNamed(volume, name)
	if err == nil {
		err = mayUseAsDisk(v, x)
	}
	return v, x, err
}

// ExplainSnapshotError explains why a snapshot cannot be read, and says what to do.
func ExplainSnapshotError(v catalog.Volume, x catalog.Snapshot, err error) error {
	switch {
	case errors.Is(err, block.ErrHeld), errors.Is(err, block.ErrEnded):
		return api.Errorf(api.ErrNoLeader, "pmsapp status shows which nodes are missing",
			"no node that has snapshot %s of %s can be reached", x.Name, v.Name)
	case errors.Is(err, block.ErrMedium):
		return api.Errorf(api.ErrConflict, "a scrub shows which disk has failed",
			"some of snapshot %s of %s cannot be read on any node", x.Name, v.Name)
	}
	return err
}

// SnapshotsDir is the directory of a share that shows its snapshots to clients.
const SnapshotsDir = ".snapshots"

// SnapshotPath returns where the users of a share find the files of a snapshot.
func SnapshotPath(x catalog.Snapshot) string { return SnapshotsDir + "/" + x.Name }

// mayUseAsDisk returns an error for a snapshot of a share, which hosts and backups cannot use as a disk.
func mayUseAsDisk(v catalog.Volume, x catalog.Snapshot) error {
	if !v.Share {
		return nil
	}
	return api.Errorf(api.ErrConflict, "clients of the share find its files in the directory "+SnapshotPath(x),
		"%s is a share, and no disk", v.Name)
}

// CheckHasFiles returns an error if the file tree of a share's snapshot is not known.
func CheckHasFiles(v catalog.Volume, x catalog.Snapshot) error {
	if x.Files != nil {
		return nil
	}

	return api.Errorf(api.ErrConflict,
		"pmsapp snapshot delete "+humanize.Arguments("", v.Name, x.Name)+" frees its space",
		"snapshot %s of %s was found on a replica, and nobody knows its files", x.Name, v.Name)
}
