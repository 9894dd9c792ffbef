package catalog

import (
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Proposer is the leader's access to the catalog. Proposals go to the Raft of this node only; they are never
// forwarded to another node.
type Proposer interface {
	// View returns the newest state that was applied on this node.
	View() *View
	// Propose proposes a command. It returns when the command was applied on this node, or with ErrRejected or
	// ErrUnknown. When ctx ends, Propose stops waiting, but the command may still be applied.
	Propose(ctx context.Context, b Body) (Result, error)
}

// Errors of a Proposer.
var (
	// ErrRejected is returned when the state machine has refused the command, for example because another epoch is
	// current. The command has changed nothing. If the error is a *Rejection, it has the reason.
	ErrRejected = fault.ErrRejected
	// ErrUnknown is returned when the outcome is not known: the command may have been applied, or may still be
	// applied later. The proposer must not treat it as applied, and must be safe in either case (invariants 1 and 2).
	ErrUnknown = fault.New(fault.NoLeader, "the outcome of the proposal is unknown",
		"repeat the command in a few seconds")
)

// Rejection is an ErrRejected with the reason of the state machine. Current is the volume as it is now, if the
// command names one.
type Rejection struct {
	Why     RejectionReason `json:"Why"`
	Epoch   uint64          `json:"Epoch"` // the catalog's current epoch
	Current Volume          `json:"Current"`
}

// RejectionReason is a reason for a Rejection.
type RejectionReason uint8

// The reasons.
const (
	WrongEpoch RejectionReason = iota + 1
	WrongVersion
	LastMember
	NoSuchVolume
	NotAReplica
)

// rejectionErrors returns the errors that become a Rejection, in the order of the constants of RejectionReason. If an
// error matches several, the first one counts.
func rejectionErrors() []struct {
	is  error
	why string
} {
	return []struct {
		is  error
		why string
	}{{ErrEpoch, "another epoch is current"}, {ErrVersion, "the in-sync set has changed"},
		{ErrLastMember, "the last member of an in-sync set cannot be removed"}, {ErrNoVolume, "no such volume"},
		{ErrNoReplica, "the node holds no replica of the volume"}}
}

func (r RejectionReason) String() string {
	if r < 1 || int(r) > len(rejectionErrors()) {
		return "unknown reason"
	}
	return rejectionErrors()[r-1].why
}

func (r *Rejection) Error() string   { return ErrRejected.Error() + ": " + r.Why.String() }
func (r *Rejection) Is(t error) bool { return t == ErrRejected }

// Rejected returns the error of a command as an ErrRejected. s is the current state.
func (s *State) Rejected(err error, b Body) error {
	for i, r := range rejectionErrors() {
		if errors.Is(err, r.is) {
			return &Rejection{Why: RejectionReason(i + 1), Epoch: s.Epoch, Current: s.Volumes[volumeOf(b)]}
		}
	}
	return fmt.Errorf("%w: %w", ErrRejected, err)
}

// volumeOf returns the volume whose replicas the command changes, or zeros.
func volumeOf(b Body) ids.Volume {
	switch b := b.(type) {
	case RemoveMember:
		return b.Volume
	case RemoveIdleMember:
		return b.Removal.Volume
	case AddMember:
		return b.Volume
	case ForceVolume:
		return b.Volume
	case BeginCopy:
		return b.Volume
	case SetVolatile:
		return b.Volume
	case AddReplica:
		return b.Volume
	case RetireReplica:
		return b.Volume
	case DropReplica:
		return b.Volume
	case ResizeVolume:
		return b.Volume
	case EndSource:
		return b.Volume
	}
	return ids.Volume{}
}
