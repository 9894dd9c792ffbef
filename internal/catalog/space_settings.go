package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/erasure"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The range of SpaceSettings.OverSubscription, the highest allowed ratio of a pool's provisioned bytes to its size. The
// value 0 is allowed, too, and means unlimited.
const (
	MinOverSubscription = 0.1
	MaxOverSubscription = 1000
)

// SpaceSettings has an admin's settings for the space of all pools.
type SpaceSettings struct {
	// OverSubscription is the highest allowed ratio of a pool's provisioned bytes to its size; 0: any amount. If it is
	// nil, the value in the leader's configuration file applies. It is never changed in place.
	OverSubscription *float64 `json:"OverSubscription,omitempty"`
	// ReclaimTrash allows a leader to purge volumes in the trash before they expire, if a pool needs their space.
	ReclaimTrash bool `json:"TrashGivesWay,omitempty"`
}

type (
	// SetSpace changes the settings for space. A field that is nil leaves its setting as it is. FromFile clears the
	// cluster-wide limit of over-subscription, so that the leader's configuration file applies again.
	SetSpace struct {
		OverSubscription *float64 `json:"OverSubscription,omitempty"`
		FromFile         bool     `json:"FromFile,omitempty"`
		ReclaimTrash     *bool    `json:"TrashGivesWay,omitempty"`
	}
	// KeepVolume makes a scratch volume an ordinary one. No command does the reverse.
	KeepVolume struct {
		Volume ids.Volume `json:"Volume"`
	}
	// PurgeForSpace purges a volume in the trash, because a pool needs its space. It is refused unless the
	// volume is among State.ReclaimableTrash, and none of its snapshots is locked. The field Since is the log index of
	// the volume's deletion.
	PurgeForSpace struct {
		Volume ids.Volume `json:"Volume"`
		Since  uint64     `json:"Since"`
	}
)

// spaceMinVersion returns SpaceSince if a command uses a field that was added to its kind in that catalog version, and
// otherwise 0.
func spaceMinVersion(b Body) int {
	live := func(all []ProvisionLimit) bool {
		return slices.ContainsFunc(all, func(l ProvisionLimit) bool { return l.Live })
	}
	is := false
	switch b := b.(type) {
	case CreateVolume:
		is = b.Volume.Scratch || live(b.Limits)
	case RestoreVolume:
		is = live(b.Limits)
	case AddReplica:
		is = live(b.Limits)
	case ResizeVolume:
		is = live(b.Limits)
	case PutAPIToken:
		is = b.Access.isLimited()
	case IssueAPIToken:
		is = b.Access.isLimited()
	}
	if is {
		return SpaceSince
	}
	return firstVersion
}

// ValidOverSubscription tells whether a limit of over-subscription can have this value.
func ValidOverSubscription(x float64) bool {
	return x == 0 || x >= MinOverSubscription && x <= MaxOverSubscription
}

func (b SetSpace) apply(s *State, _ Command) (Result, error) {
	if x := b.OverSubscription; x != nil && (b.FromFile || !ValidOverSubscription(*x)) {
		return Result{}, invalid("an over-subscription of %g", *x)
	}
	if b.OverSubscription != nil || b.FromFile {
		s.Space.OverSubscription = b.OverSubscription
	}
	if b.ReclaimTrash != nil {
		s.Space.ReclaimTrash = *b.ReclaimTrash
	}
	return Result{}, nil
}

func (b KeepVolume) apply(s *State, _ Command) (Result, error) {
	v, ok := s.Volumes[b.Volume]
	if !ok || v.Hidden != nil {
		return Result{}, ErrNoVolume
	}
	v.Scratch = false
	s.setVolume(v)
	return Result{}, nil
}

// SkipsTrash tells whether deleting a volume purges it at once, whoever asks for the deletion. This applies to scratch
// volumes, and to volumes that are only partly restored from a backup. But a volume with a locked snapshot goes to the
// trash.
func (s *State) SkipsTrash(v Volume, now time.Time) bool {
	return (v.Scratch || v.Restoring != nil) && s.checkNoLocks(v, now) == nil
}

func (b PurgeForSpace) apply(s *State, c Command) (Result, error) {
	if t, _ := s.InTrash(b.Volume); t.Volume.isPurged() && t.Since == b.Since {
		return Result{}, nil // the command is repeated, and the leader has not erased the volume yet
	}

	return Result{}, s.purgeVolume(c, PurgeVolume{Volume: b.Volume, Since: b.Since}, erasure.ForSpace)
}

// isReclaimable tells whether a deleted volume may be purged early to free space. It does not check snapshot locks. Two
// kinds of volumes are excluded. Purging a volume that clones read would free no space. And a volume in the trash of a
// restored catalog may have been undeleted and used since the backup.
func (s *State) isReclaimable(t TrashedVolume) bool {
	if h := t.Volume.Hidden; h != nil && (h.Purged || s.HasClones(t.Volume.ID)) {
		return false
	}
	return s.Space.ReclaimTrash && t.Until != Forever
}

// ReclaimableTrash returns the volumes in the trash that may be purged early to free space, the oldest deletion first.
// It does not check snapshot locks.
func (s *State) ReclaimableTrash() []TrashedVolume {
	all := slices.DeleteFunc(s.AllTrash(), func(t TrashedVolume) bool { return !s.isReclaimable(t) })
	slices.SortFunc(all, func(a, b TrashedVolume) int { return cmp.Compare(a.Since, b.Since) })
	return all
}
