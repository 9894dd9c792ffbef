package catalog

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These errors are returned for a command that would use or change a suspended volume.
var (
	ErrStandby = fault.New(fault.Conflict, "the volume is the copy of another site's volume",
		"pmsapp clone create makes a volume of a recovery point; pmsapp standby promote makes this site the primary")
	ErrDemoted = fault.New(fault.Conflict, "the volume is demoted",
		"pmsapp standby show says why, and how to use it again")
)

// IsSuspended reports whether the volume is a standby volume or is demoted. Its exports stay in the catalog, but no
// host gets them.
func (v *Volume) IsSuspended() bool { return v.Standby != nil || v.Demoted }

// CheckActive returns ErrStandby or ErrDemoted if the volume is suspended.
func (v *Volume) CheckActive() error {
	switch {
	case v.Standby != nil:
		return fmt.Errorf("%s: %w", v.Standby.Name, ErrStandby)
	case v.Demoted:
		return fmt.Errorf("%s: %w", v.Name, ErrDemoted)
	}
	return nil
}

// IsSuspended reports whether the volume with this id is suspended.
func (s *State) IsSuspended(id ids.Volume) bool {
	v := s.Volumes[id]
	return v.IsSuspended()
}

// applyBody applies a command, or a part of one, unless it would use or change a suspended volume.
func (s *State) applyBody(b Body, c Command) (Result, error) {
	if err := s.guardSuspended(b); err != nil {
		return Result{}, err
	}
	return b.apply(s, c)
}

// guardSuspended is the one place that protects suspended volumes. TestSuspendedVolumes has the reason for each command
// that it lets pass.
func (s *State) guardSuspended(b Body) error {
	var id ids.Volume
	switch b := b.(type) {
	case SetExport:
		id = b.Export.Volume
	case ExportShare:
		id = b.Export.Volume
	case ResetShareClock:
		id = b.Volume
	case SetUserQuotas:
		id = b.Volume
	case MapLUN:
		id = b.Volume
	case SetMapReadOnly:
		id = b.Volume
	case ExportSnapshot:
		id = b.Volume
	case BeginRollback:
		id = b.Volume
	case BeginFileRestore:
		id = b.Volume
	case RenameVolume:
		id = b.Volume
	case SetLabels:
		id = b.Volume
	case SetGuest:
		id = b.Volume
	case SetDurability:
		id = b.Volume
	case SetUse:
		id = b.Volume
	case SetServer:
		id = b.Volume
	case DeleteVolume:
		return s.checkUnneeded(s.Volumes[b.Volume])
	case ResizeVolume: // a standby volume grows with its original
		if g := s.Volumes[b.Volume].Standby; g == nil || g.Copy.Of.Size != b.Size-b.Padding {
			id = b.Volume
		}
	case DropSnapshot:
		if !b.Expired {
			return s.checkNoPoint(b.Volume, b.Snapshot)
		}
	case SetSnapshot:
		return s.checkNoPoint(b.Volume, b.Snapshot)
	case TakeSnapshot:
		for _, p := range b.Points {
			if v := s.Volumes[p.Volume]; !v.allowsSnapshot(b) {
				return v.CheckActive()
			}
		}
	}
	v := s.Volumes[id]
	return v.CheckActive()
}

// allowsSnapshot reports whether the volume's suspension allows a snapshot. Only the pair itself makes snapshots of
// suspended volumes.
func (v *Volume) allowsSnapshot(b TakeSnapshot) bool {
	switch {
	case !v.IsSuspended():
		return true
	case !b.BackupTo.IsZero() || b.Due != nil:
		return false
	case v.Standby != nil:
		return b.By == ByRecoveryPoint || b.By == ByItself && v.Standby.Unsaved
	}
	return b.By == ByStandby || b.By == ByItself
}

// checkUnneeded returns an error if a suspended volume must not be deleted.
func (s *State) checkUnneeded(v Volume) error {
	if v.Standby != nil && !s.NeedsStandbyVolume(v) {
		return nil
	}
	return v.CheckActive()
}

// checkNoPoint returns an error if a snapshot of a standby volume belongs to a recovery point.
func (s *State) checkNoPoint(v ids.Volume, snapshot ids.ID) error {
	if x, ok := s.SnapshotByID(v, snapshot); ok && x.By == ByRecoveryPoint && s.Volumes[v].Standby != nil {
		return fault.Because(errInPoint, "snapshot %s belongs to a recovery point", x.Name)
	}
	return nil
}

var errInPoint = fault.New(fault.Conflict, "the snapshot belongs to a recovery point",
	"pmsapp standby delete deletes a whole point")

// SnapshotByID returns a snapshot of a volume, unless it is gone or hidden.
func (s *State) SnapshotByID(v ids.Volume, id ids.ID) (Snapshot, bool) {
	for _, x := range s.Snapshots[v] {
		if x.ID == id && !x.Hidden {
			return x, true
		}
	}
	return Snapshot{}, false
}
