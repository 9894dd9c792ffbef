package api

import (
	"context"
	"time"
)

// Guest is the configuration of a virtual machine or a container, as the Proxmox plugin of one storage has reported it.
// It may contain secrets.
type Guest struct {
	Prefix string `json:"prefix"` // the name prefix of the Proxmox storage's volumes
	ID     string `json:"id"`     // the number of the guest
	Type   string `json:"type"`   // "qemu" or "lxc"
	Name   string `json:"name,omitempty"`
	// Config is the hypervisor's configuration file of the guest. Each byte of the file is encoded as one character.
	Config   string      `json:"config"`
	Firewall string      `json:"firewall,omitempty"` // the hypervisor's file with the guest's firewall rules
	Disks    []GuestDisk `json:"disks"`              // includes disks on other Proxmox storages
}

// GuestDisk is a disk in the configuration of a guest.
type GuestDisk struct {
	Key      string `json:"key"`                // such as scsi0
	Volume   string `json:"volume,omitempty"`   // absent: the disk is not in this cluster
	Optional bool   `json:"optional,omitempty"` // the guest can be restored without a backup of this disk
}

// GuestState is the part of a guest's record that the role read-only may see. It exists for each guest whose
// configuration the cluster stores.
type GuestState struct {
	ID string `json:"id"`
	// Proof is the result of the last boot test, which starts a copy of the guest from a backup. It has the values of
	// GuestProof.Result, and is absent if there was no test.
	Proof     string    `json:"proof,omitempty"`
	Why       string    `json:"why,omitempty"`
	Tried     time.Time `json:"tried,omitzero"`
	Succeeded time.Time `json:"succeeded,omitzero"` // when a copy last started
}

// GuestProof is the body of POST /v1/guests/{id}/proof, which records whether a copy of a guest has booted from a
// backup.
type GuestProof struct {
	Prefix string `json:"prefix"`
	Result string `json:"result"` // "started", "failed" or "unknown"
	Why    string `json:"why,omitempty"`
}

// GuestRunQuery is the query of GET /v1/guest-backups.
type GuestRunQuery struct {
	Prefix string `query:"prefix"`
	// Repository names the repository to read. If it is absent, the cluster takes its only repository or, among
	// several, the one that contains this cluster's newest backup run. The name "standby" stands for the
	// recovery points of a standby site.
	Repository string `query:"repository" empty:"refused"`
	Run        string `query:"run" empty:"refused"` // absent: the newest complete backup run
}

// GuestRun lists the guests of one Proxmox storage that a backup run contains. Its content is untrusted, because anyone
// who can write to the repository can forge it.
type GuestRun struct {
	Repository string      `json:"repository"`
	Run        BackupRun   `json:"run"`
	Runs       []BackupRun `json:"runs"` // all complete backup runs, the oldest first
	Guests     []Guest     `json:"guests"`
	// Backups maps the name of each disk's volume, as it was at the time of the backup run, to the backup of that disk.
	Backups map[string]Backup `json:"backups"`
	// Notes has the same keys as Backups. Each note says how that backup differs from the content that the disk had at
	// the time of the run.
	Notes map[string]string `json:"notes"`
	// RecoveryPoint says that the run is a recovery point of a standby site, and is not in a repository. Promoted then
	// says that this site was promoted, with this point or another, and has not become the standby again.
	RecoveryPoint bool `json:"recovery_point,omitempty"`
	Promoted      bool `json:"promoted,omitempty"`
}

// RestoreGuestDisk is the body of POST /v1/guest-backups/restore. The new volume gets no export.
type RestoreGuestDisk struct {
	Prefix     string `json:"prefix"`
	Repository string `json:"repository" empty:"refused"`
	Run        string `json:"run" empty:"refused"`
	Volume     string `json:"volume"`                          // a key of GuestRun.Backups
	As         string `json:"as"`                              // the name of the new volume
	Replicas   int    `json:"replicas,omitempty"`              // absent: as many as the old volume had
	Class      string `json:"class,omitempty" empty:"refused"` // absent: that of the old volume
	// Scratch makes the new volume a scratch volume, which bypasses the trash when it is deleted.
	Scratch bool `json:"scratch,omitempty"`
	// Incomplete accepts zeros in place of chunks of the backup that cannot be read.
	Incomplete bool `json:"incomplete,omitempty"`
}

// GuestPartQuery is the query of GET /v1/guest-backups/part.
type GuestPartQuery struct {
	Prefix     string `query:"prefix"`
	Repository string `query:"repository" empty:"refused"`
	Backup     string `query:"backup"` // the id of the backup
	Offset     uint64 `query:"offset"` // in bytes
	Length     uint64 `query:"length"` // at most 1 MiB
}

type guestsQuery struct {
	Prefix string `query:"prefix"`
}

// GuestsBackend keeps the configurations of guests, and restores guests from backups. A Backend may implement it. The
// API server has already checked that the caller may use the name prefix. The methods access only volumes whose names
// have that prefix.
type GuestsBackend interface {
	Guests(ctx context.Context, prefix string) ([]Guest, error)
	SetGuest(ctx context.Context, request string, g Guest) error
	ProveGuest(ctx context.Context, request, id string, p GuestProof) error
	GuestRun(ctx context.Context, q GuestRunQuery) (GuestRun, error)
	RestoreGuestDisk(ctx context.Context, request string, r RestoreGuestDisk) error
	GuestPart(ctx context.Context, q GuestPartQuery) (SnapshotPart, error)
}

// ofGuests defines an endpoint whose handler needs a GuestsBackend. The call fails with ErrNotFound if the Backend does
// not implement that interface.
func ofGuests[Q, B, A any](r row, do func(context.Context, GuestsBackend, input[Q, B]) (A, error)) endpoint[Q, B, A] {
	return describe(r, func(ctx context.Context, in input[Q, B]) (nothing A, _ error) {
		b, ok := in.backend.(GuestsBackend)
		if !ok {
			return nothing, Errorf(ErrNotFound, "", "this server keeps no guests")
		}
		return do(ctx, b, in)
	})
}

var getGuests = ofGuests(row{"GET /v1/guests", leader, operator, "?prefix",
	"lists the configurations of the guests of a storage"},
	func(ctx context.Context, b GuestsBackend, in input[guestsQuery, none]) ([]Guest, error) {
		return b.Guests(ctx, in.query.Prefix)
	})
var setGuest = ofGuests(row{"POST /v1/guests", leader, operator, "prefix",
	"keeps the configuration of a guest for the next runs of backups"},
	func(ctx context.Context, b GuestsBackend, in input[none, Guest]) (done, error) {
		return done{true}, b.SetGuest(ctx, in.request, in.body)
	})
var proveGuest = ofGuests(row{"POST /v1/guests/{id}/proof", leader, operator, "prefix",
	"records whether a copy of a guest has started from a backup"},
	func(ctx context.Context, b GuestsBackend, in input[none, GuestProof]) (done, error) {
		return done{true}, b.ProveGuest(ctx, in.request, in.name, in.body)
	})
var getGuestRun = ofGuests(row{"GET /v1/guest-backups", leader, operator, "?prefix",
	"lists the guests in a run, with their configurations and the backups of their disks"},
	func(ctx context.Context, b GuestsBackend, in input[GuestRunQuery, none]) (GuestRun, error) {
		return b.GuestRun(ctx, in.query)
	})
var restoreGuestDisk = ofGuests(row{"POST /v1/guest-backups/restore", leader, operator, "prefix volume as",
	"begins to restore the disk of a guest as a new volume, or tries that again"},
	func(ctx context.Context, b GuestsBackend, in input[none, RestoreGuestDisk]) (done, error) {
		return done{true}, b.RestoreGuestDisk(ctx, in.request, in.body)
	})
var getGuestPart = ofGuests(row{"GET /v1/guest-backups/part", leader, operator, "?prefix",
	"reads at most 1 MiB of the backup of a disk"},
	func(ctx context.Context, b GuestsBackend, in input[GuestPartQuery, none]) (SnapshotPart, error) {
		return b.GuestPart(ctx, in.query)
	})

// Guests lists the configurations of the guests of the storage with this prefix.
func (c *Client) Guests(ctx context.Context, prefix string) ([]Guest, error) {
	return getGuests.with(guestsQuery{prefix}).ask(ctx, c)
}

// SetGuest stores the configuration of a guest, so that future backup runs include it.
func (c *Client) SetGuest(ctx context.Context, g Guest) error {
	return errorOf(setGuest.send(ctx, c, g))
}

// GuestRun lists the guests in a backup run.
func (c *Client) GuestRun(ctx context.Context, q GuestRunQuery) (GuestRun, error) {
	return getGuestRun.with(q).ask(ctx, c)
}

// GuestPart reads some bytes of the backup of a disk.
func (c *Client) GuestPart(ctx context.Context, q GuestPartQuery) (SnapshotPart, error) {
	return getGuestPart.with(q).ask(ctx, c)
}
