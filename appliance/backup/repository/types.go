package repository

import (
	"context"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Kind says whether a backup contains the image of a volume or the files of a share.
type Kind string

// The kinds of backups.
const (
	KindImage Kind = "image" // the bytes of a volume
	KindShare Kind = "share" // the files of a share
)

// Backup describes a backup. What List returns is untrusted input: names may be any text.
type Backup struct {
	// The caller sets these fields.
	Cluster    string      `json:"Cluster"` // the cluster's name
	Volume     ids.Volume  `json:"Volume"`
	VolumeName string      `json:"VolumeName"`
	Lineage    ids.Lineage `json:"Lineage"`    // the volume's
	Snapshot   ids.ID      `json:"Snapshot"`   // the id of the snapshot point
	Name       string      `json:"Name"`       // the snapshot's name
	Time       time.Time   `json:"Time"`       // when the snapshot was made
	Run        ids.ID      `json:"Run"`        // zero if the backup belongs to no run
	Schedule   string      `json:"Schedule"`   // empty if a person has made the backup
	ScheduleID ids.ID      `json:"ScheduleID"` // that schedule's id; its name may be given to another one
	Due        time.Time   `json:"Due"`        // the time in the schedule, or else Time
	// Order is the number of the writer token under which the backup was first saved. It orders backups.
	Order     uint64 `json:"Order"`
	Size      int64  `json:"Size"` // the bytes that hosts see
	BlockSize int    `json:"BlockSize"`
	Frozen    bool   `json:"Frozen"` // the volume's guest was frozen when the snapshot was made

	// The repository sets these.
	ID   string `json:"ID"` // of the manifest
	Kind Kind   `json:"Kind"`
	// Content is the id of the image, or of the share's top directory; equal images have equal ids.
	Content  string    `json:"Content"`
	Base     string    `json:"Base"` // the ID of its base backup; empty if all data were read
	Finished time.Time `json:"Finished"`
	Read     int64     `json:"Read"` // bytes that were read from the snapshot
	Sent     int64     `json:"Sent"` // bytes that were uploaded
	// Unreadable has the ranges that no replica could read, and that are stored as zeros: the backup is damaged. If
	// there are more than MaxRanges, neighbours are joined.
	Unreadable []block.Extent `json:"Unreadable"`
	// Checkpoint marks an unfinished backup, which contains only the bytes before Offset. List leaves it out.
	Checkpoint bool  `json:"Checkpoint"`
	Offset     int64 `json:"Offset"`
	// Newer says that a newer release has made the backup. It appears in listings, but every other operation on it
	// returns ErrNewer.
	Newer bool `json:"Newer"`
}

// MaxRanges is the length of the longest list of unreadable or damaged ranges.
const MaxRanges = 1000

// Source is the snapshot that is backed up, as snapshot.Device offers it. It must be safe for concurrent use.
// Offsets and lengths are multiples of 512 if the size is one.
type Source interface {
	// ReadAt fills b. The error wraps block.ErrMedium if no replica can read some of the bytes.
	ReadAt(ctx context.Context, b []byte, off int64) error
	// Data calls fn, in ascending order, for the ranges of [off, end) that may contain data. All other bytes are zeros.
	Data(ctx context.Context, off, end int64, fn func(block.Extent) error) error
	// Diff calls fn, in ascending order, for the ranges that may differ from another snapshot, whose id is in the
	// parameter than. All other bytes are equal.
	Diff(ctx context.Context, than ids.ID, off, end int64, fn func(block.Extent) error) error
}

// ImageJob asks for the backup of a volume.
type ImageJob struct {
	Backup Backup `json:"Backup"`
	// Base is the ID of a backup whose snapshot still exists, or empty. If it is of another volume or lineage, or a
	// chunk of it is missing, all data are read (invariant 34).
	Base string `json:"Base"`
	// TimeSlice is the time after which WriteImage saves a checkpoint and returns it. The next call for the same
	// snapshot goes on from there by itself. 0 means no checkpoints.
	TimeSlice time.Duration `json:"Turn"`
}

// Progress says how far a job is.
type Progress struct {
	// Done and Total count bytes of data. The Total of an image is an estimate. A check counts its backups' sizes.
	Done  int64 `json:"Done"`
	Total int64 `json:"Total"`
	// Read counts the bytes that were read from the snapshot, and Sent those that were uploaded.
	Read int64 `json:"Read"`
	Sent int64 `json:"Sent"`
}

// Run names the backups of one instant. A run is complete once the repository has this record.
type Run struct {
	ID       string    `json:"ID"` // of the manifest; the repository sets it
	Run      ids.ID    `json:"Run"`
	Cluster  string    `json:"Cluster"`
	Name     string    `json:"Name"`
	Schedule string    `json:"Schedule"`
	Time     time.Time `json:"Time"`
	Order    uint64    `json:"Order"`   // the number of the token under which it was saved
	Backups  []string  `json:"Backups"` // their IDs, as they were when the run was saved
	// The field Of lists the same backups as the field Backups, but by volume and snapshot. Unlike an ID, such an entry
	// stays valid when the backup is made again.
	Of []BackupOf `json:"Of"`
}

// BackupOf identifies a backup by its volume and snapshot.
type BackupOf struct {
	Volume   ids.Volume `json:"Volume"`
	Snapshot ids.ID     `json:"Snapshot"`
}

// RunFiles are the files of a run. The repository does not look into them.
type RunFiles struct {
	Catalog []byte `json:"Catalog"`
	Site    []byte `json:"Site"`
}

// Token is the writer token. It identifies the one cluster that may write to a repository (invariant 36).
type Token struct {
	Number  uint64      `json:"Number"`
	ID      ids.ID      `json:"ID"`
	Lineage ids.Lineage `json:"Lineage"` // the catalog's
	Cluster string      `json:"Cluster"` // the cluster's name, for messages
	Time    time.Time   `json:"Time"`    // when it was saved; the repository sets it
}

// CheckJob asks for a check (invariant 37).
type CheckJob struct {
	Backups []string `json:"Backups"` // IDs of backups and runs
	// From and To choose the chunks that are downloaded. Each chunk has a fixed number from 0 up to 100, by its id,
	// and is downloaded if From <= number < To. So 0 and 100 read all data, 0 and 0 none, and checks with adjoining
	// ranges read everything in turn.
	From float64 `json:"From"`
	To   float64 `json:"To"`
}

// Checked is the result of a check.
type Checked struct {
	Chunks     int64    `json:"Pieces"`     // how many were found
	Downloaded int64    `json:"Downloaded"` // bytes
	Stored     int64    `json:"Stored"`     // the bytes of all packs in the backend
	Damage     []Damage `json:"Damage"`
	Unchecked  []string `json:"Unchecked"` // the IDs of what a newer release has made
	// Expires is when a lifecycle rule of the bucket begins to delete the repository. It is zero without such a rule.
	Expires time.Time `json:"Expires,omitzero"`
}

// Damage says what is wrong with one backup or run.
type Damage struct {
	Backup string         `json:"Backup"` // its ID
	Ranges []block.Extent `json:"Ranges"` // of an image: what cannot be restored
	Files  []string       `json:"Files"`  // of a share or a run: the first paths that cannot be restored
	Chunks []string       `json:"Pieces"` // the ids of the chunks and lists that are damaged or missing, for Repair
}

// Usage is the space that a repository uses in its backend, without old versions of objects.
type Usage struct{ Objects, Bytes int64 }

// Traffic counts the bytes of objects that went to and came from a backend. Listings and headers are not in it.
type Traffic struct {
	Sent     int64 `json:"Sent"`
	Received int64 `json:"Received"`
}

func (h Hooks) countTraffic(t Traffic) {
	if h.OnTraffic != nil {
		h.OnTraffic(t)
	}
}
