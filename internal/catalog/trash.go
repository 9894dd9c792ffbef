package catalog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TrashedVolume is a volume in the trash: it was deleted and can be restored. It is not served, its replicas are kept,
// its in-sync set does not change, and another volume may take its name.
type TrashedVolume struct {
	Volume Volume    `json:"Volume"`
	Since  uint64    `json:"Since"` // the log index of the command that deleted the volume. It identifies this deletion
	Time   time.Time `json:"Time"`  // when it was deleted, by the clock of the leader at that time; for people to read
	// Until is the value of State.ExpiryClock from which the volume may be purged; Forever: only an admin purges it.
	Until int64 `json:"Until"`
}

// Forever is a value that State.ExpiryClock never reaches.
const Forever = math.MaxInt64

// MaxExpiryClockStep is the largest number of seconds that one AdvanceExpiryClock can add, so that a leader's clock
// that jumps cannot empty the trash.
const MaxExpiryClockStep = 600

// These commands have no epoch, because no leader serves a volume in the trash. Their field Since is the log index of
// the volume's deletion, so a delayed command cannot affect a later deletion of the same volume.
type (
	// RestoreVolume takes a volume out of the trash. If Name is not empty, the volume gets that name. It succeeds if
	// the volume was restored already.
	RestoreVolume struct {
		Volume ids.Volume       `json:"Volume"`
		Since  uint64           `json:"Since"`
		Name   string           `json:"Name"`
		Limits []ProvisionLimit `json:"Limits,omitempty"`
	}
	// PurgeVolume purges a volume in the trash. If the field Expired is set, the command is refused until the volume
	// has expired (TrashedVolume.Until). It succeeds if the volume was purged already. What clones read of the volume
	// is kept for them.
	PurgeVolume struct {
		Volume  ids.Volume `json:"Volume"`
		Since   uint64     `json:"Since"`
		Expired bool       `json:"Expired"`
		// Flatten also deletes the snapshots that clones read. The clones then have no source in the catalog, so the
		// leader flattens them. It is meant for a volume whose disks may never come back. The proposer has to check
		// that, because the catalog does not know whether disks work. A wrong use only wastes space and time.
		Flatten bool `json:"Flatten,omitempty"`
	}
	// AdvanceExpiryClock advances State.ExpiryClock by the seconds that a leader has counted. It sets the clock to the
	// field To, and is refused unless the clock equals the field From. The age of what is in the trash depends on these
	// commands only. So neither jumps of the wall clock nor time without a leader bring a purge closer.
	AdvanceExpiryClock struct {
		From int64 `json:"From"`
		To   int64 `json:"To"`
	}
)

func (b RestoreVolume) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.restoreVolume(b)
}

func (b PurgeVolume) apply(s *State, c Command) (Result, error) {
	if b.Expired {
		return Result{}, s.purgeVolume(c, b, erasure.Expired)
	}

	return Result{}, s.purgeVolume(c, b, erasure.Confirmed)
}

func (b AdvanceExpiryClock) apply(s *State, c Command) (Result, error) {
	return Result{}, s.advanceExpiryClock(c, b)
}

// AllTrash returns the volumes that people see in the trash, in no particular order: those of State.Trash and the
// hidden ones.
func (s *State) AllTrash() []TrashedVolume {
	out := slices.Collect(maps.Values(s.Trash))
	for _, v := range s.Volumes {
		if v.Hidden != nil {
			out = append(out, v.asTrashed())
		}
	}
	return out
}

// InTrash returns a volume that people see in the trash.
func (s *State) InTrash(id ids.Volume) (TrashedVolume, bool) {
	if v := s.Volumes[id]; v.Hidden != nil {
		return v.asTrashed(), true
	}
	t, ok := s.Trash[id]
	return t, ok
}

// TrashNamed returns the volumes that people see in the trash and that have this name, the latest deletion first.
func (s *State) TrashNamed(name string) (out []TrashedVolume) {
	for _, t := range s.AllTrash() {
		if t.Volume.Name == name {
			out = append(out, t)
		}
	}
	slices.SortFunc(out, func(a, b TrashedVolume) int {
		if a.Since != b.Since {
			return int(min(max(int64(b.Since)-int64(a.Since), -1), 1))
		}
		return strings.Compare(a.Volume.ID.String(), b.Volume.ID.String())
	})
	return out
}

func (s *State) setTrash(t TrashedVolume) {
	s.Trash = maps.Clone(s.Trash)
	if s.Trash == nil {
		s.Trash = map[ids.Volume]TrashedVolume{}
	}
	s.Trash[t.Volume.ID] = t
}

func (s *State) dropVolume(id ids.Volume) {
	s.Volumes = maps.Clone(s.Volumes)
	delete(s.Volumes, id)
}

func (s *State) dropTrash(id ids.Volume) {
	s.Trash = maps.Clone(s.Trash)
	delete(s.Trash, id)
}

// deleteVolume deletes a volume whose I/O has drained. The version in the command is that of the in-sync set at that
// time. A restore from the trash increments that version, so a delayed DeleteVolume cannot delete a volume that is
// served again (invariant 17). If clones read one of its snapshots, the volume is only hidden (HiddenVolume).
func (s *State) deleteVolume(c Command, b DeleteVolume) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	if !ok {
		if _, trashed := s.Trash[b.Volume]; trashed || slices.Contains(s.Deleted, b.Volume) {
			return nil
		}
		return ErrNoVolume
	}
	if v.Hidden != nil {
		return s.deleteHidden(c, v, b)
	}
	_, exported := s.Exports[v.ID]
	_, shared := s.Shares[v.ID]
	switch {
	case v.Version != b.Version:
		return fmt.Errorf("%s: version %d, the set has %d: %w", v.Name, b.Version, v.Version, ErrVersion)
	case exported || shared:
		return fmt.Errorf("%s is exported: %w", v.Name, ErrInUse)
	case len(s.Maps[v.ID]) > 0:
		return fmt.Errorf("%s is mapped to hosts: %w", v.Name, ErrInUse)
	case b.Keep < 0:
		return invalid("%s: to be kept for %d seconds", v.Name, b.Keep)
	case b.Keep == 0:
		if err := s.checkNoLocks(v, c.Time); err != nil {
			return err
		}
	}
	if err := s.checkNoSnapshotExports(v); err != nil {
		return err
	}
	if s.SkipsTrash(v, c.Time) {
		b.Keep = 0
	}
	v.endFileRestore("the share was deleted")
	t := TrashedVolume{Volume: v, Since: s.Index, Time: c.Time, Until: s.ExpiryClock + b.Keep}
	hasClones := s.HasClones(v.ID)
	if hasClones {
		s.setVolume(t.asHidden())
	} else {
		s.dropVolume(v.ID)
	}
	s.dropLostBackups(v.ID)

	switch {
	case b.Keep == 0 && hasClones:
		return s.eraseAllButSources(t, erasure.Confirmed, c.Time)
	case b.Keep == 0:
		return s.eraseVolume(t, erasure.Confirmed, c.Time)
	case !hasClones:
		s.setTrash(t)
	}

	return nil
}

func (s *State) restoreVolume(b RestoreVolume) error {
	t, ok := s.InTrash(b.Volume)
	if !ok || t.Since != b.Since {
		if v, ok := s.Volumes[b.Volume]; ok && v.Hidden == nil && (b.Name == "" || v.Name == b.Name) {
			return nil
		}
		return fmt.Errorf("in the trash: %w", ErrNoVolume)
	}
	v := t.Volume
	if v.Hidden != nil && v.Hidden.Purged {
		return fmt.Errorf("%s was purged, and is only kept for its clones: %w", v.Name, ErrNoVolume)
	}
	if b.Name != "" {
		v.Name = b.Name
	}
	if err := s.checkVolumeName(v.Name, v.ID); err != nil {
		return err
	}
	if err := s.WithinQuotas(Volume{}, v.Name, v.VisibleSize()); err != nil {
		return err
	}
	v.Version++
	v.Hidden = nil
	s.dropTrash(v.ID)
	s.finishCallsAbout(v.ID)
	s.setVolume(v)
	return s.checkProvisioning(b.Limits, v.Replicas, 0) // the sums already include the restored volume
}

// purgeVolume purges a volume in the trash. Without b.Flatten a hidden one stays, with the snapshots that clones read.
func (s *State) purgeVolume(c Command, b PurgeVolume, reason erasure.Reason) error {
	t, ok := s.InTrash(b.Volume)
	switch {
	case !ok && slices.Contains(s.Deleted, b.Volume):
		return nil
	case !ok || t.Since != b.Since:
		return fmt.Errorf("in the trash: %w", ErrNoVolume)
	case t.Volume.Hidden != nil && !b.Flatten:
		return s.eraseAllButSources(t, reason, c.Time)
	}

	return s.eraseVolume(t, reason, c.Time)
}

func (s *State) advanceExpiryClock(c Command, b AdvanceExpiryClock) error {
	if b.From != s.ExpiryClock || b.To <= b.From || b.To-b.From > MaxExpiryClockStep {
		return invalid("counted from %d to %d, and it is %d", b.From, b.To, s.ExpiryClock)
	}
	s.ExpiryClock = b.To
	s.advanceCountdowns(c.Time)
	s.dropExpiredCalls()
	return nil
}

// moveTrash updates the places of the volumes in the trash after pools have moved from one identity of a machine to
// n, its new one.
func (s *State) moveTrash(from ids.Node, n Node) {
	for _, t := range s.Trash {
		if t.Volume.movePools(from, n) {
			s.setTrash(t)
		}
	}
}

// neededByTrash returns the name of a volume in the trash whose only in-sync replicas are on the node n, if there is
// one.
func (s *State) neededByTrash(n ids.Node) (name string, needed bool) {
	for _, t := range s.Trash {
		if !slices.ContainsFunc(t.Volume.InSync, func(p Place) bool { return p.Node != n }) {
			return t.Volume.Name, true
		}
	}
	return "", false
}

// removeFromTrash removes the replicas on a node from the volumes in the trash.
func (s *State) removeFromTrash(n ids.Node) {
	for _, t := range s.Trash {
		if t.Volume.hasFilesOn(n) {
			v := t.Volume.withoutNode(n)
			v.InSync = slices.DeleteFunc(slices.Clone(v.InSync), func(p Place) bool { return p.Node == n })
			t.Volume = v
			s.setTrash(t)
		}
	}
}
