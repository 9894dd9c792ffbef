package repository

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/kopia/kopia/fs"
	"github.com/kopia/kopia/repo/manifest"
	"github.com/kopia/kopia/repo/object"
	"github.com/kopia/kopia/snapshot"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// The tags of our kopia snapshots, and their values. docs/dev/FORMATS.md describes them.
const (
	tagVersion = "tag:pmsapp"
	tagIs      = "tag:is"
	tagVolume  = "tag:volume"
	tagRecord  = "tag:record"

	version                       = "1"
	isBackup, isCheckpoint, isRun = "backup", "checkpoint", "run"
)

// manifestRecord is what a manifest says about a backup, a checkpoint or a run. It is stored, so its names never
// change.
type manifestRecord struct {
	Kind       Kind             `json:"kind,omitempty"`
	Cluster    string           `json:"cluster"`
	Volume     ids.Volume       `json:"volume,omitzero"`
	VolumeName string           `json:"volume_name,omitempty"`
	Lineage    ids.Lineage      `json:"lineage,omitzero"`
	Snapshot   ids.ID           `json:"snapshot,omitzero"`
	Name       string           `json:"name"`
	Time       time.Time        `json:"time"`
	Run        ids.ID           `json:"run,omitzero"`
	Schedule   string           `json:"schedule,omitempty"`
	ScheduleID ids.ID           `json:"schedule_id,omitzero"`
	Due        time.Time        `json:"due,omitzero"`
	Order      uint64           `json:"order,omitempty"`
	Size       int64            `json:"size,omitempty"`
	BlockSize  int              `json:"block_size,omitempty"`
	Content    string           `json:"content,omitempty"`
	Base       string           `json:"base,omitempty"`
	Finished   time.Time        `json:"finished"`
	Read       int64            `json:"read,omitempty"`
	Sent       int64            `json:"sent,omitempty"`
	Unreadable []block.Extent   `json:"unreadable,omitempty"`
	Offset     int64            `json:"offset,omitempty"`
	Zeros      []object.ID      `json:"zeros,omitempty"`
	Backups    []string         `json:"backups,omitempty"` // of a run
	Of         []storedBackupOf `json:"of,omitempty"`      // of a run
	Frozen     bool             `json:"frozen,omitempty"`
}

// storedBackupOf is a BackupOf as it is stored.
type storedBackupOf struct {
	Volume   ids.Volume `json:"volume"`
	Snapshot ids.ID     `json:"snapshot"`
}

func (c manifestRecord) backup(m *manifest.EntryMetadata) Backup {
	return Backup{Cluster: c.Cluster, Volume: c.Volume, VolumeName: c.VolumeName, Lineage: c.Lineage,
		Snapshot: c.Snapshot, Name: c.Name, Time: c.Time, Run: c.Run, Schedule: c.Schedule, Size: c.Size,
		BlockSize: c.BlockSize, ID: string(m.ID), Kind: c.Kind, Content: c.Content, Base: c.Base, Finished: c.Finished,
		Read: c.Read, Sent: c.Sent, Unreadable: c.Unreadable, Checkpoint: m.Labels[tagIs] == isCheckpoint,
		Offset: c.Offset, ScheduleID: c.ScheduleID, Due: c.Due, Order: c.Order, Newer: m.Labels[tagVersion] != version,
		Frozen: c.Frozen}
}

// storedBackup is a backup, a checkpoint or a run, with what only this package needs.
type storedBackup struct {
	Backup
	is    string
	root  *snapshot.DirEntry
	zeros []object.ID
}

// saveBackup saves the manifest of a backup whose objects the session has written, and deletes the checkpoints that it
// makes obsolete. It sets ID and Finished, and adds the session's uploads to Sent.
func (s *session) saveBackup(ctx context.Context, b Backup, root *snapshot.DirEntry) (Backup, error) {
	zeros, err := s.zeros(ctx)
	if err != nil {
		return b, err
	}
	if err := s.kopia.Flush(ctx); err != nil { // chunks and index come before the manifest (invariant 33)
		return b, err
	}
	b.Sent += s.sent()
	older, err := s.r.Checkpoints(ctx)
	if err != nil {
		return b, err
	}
	if b, err = s.putBackup(ctx, storedBackup{Backup: b, root: root, zeros: zeros}, older); err != nil {
		return b, err
	}
	return b, s.kopia.Flush(ctx)
}

// putBackup adds the manifest of a backup to the session, and deletes those checkpoints in the parameter older that the
// backup makes obsolete. The objects of the backup must be flushed.
func (s *session) putBackup(ctx context.Context, x storedBackup, older []Backup) (b Backup, err error) {
	b = x.Backup
	b.Finished = s.r.store.now().UTC()
	c := manifestRecord{Kind: b.Kind, Cluster: b.Cluster, Volume: b.Volume, VolumeName: b.VolumeName,
		Lineage:  b.Lineage,
		Snapshot: b.Snapshot, Name: b.Name, Time: b.Time.UTC(), Run: b.Run, Schedule: b.Schedule, Size: b.Size,
		BlockSize: b.BlockSize, Content: b.Content, Base: b.Base, Finished: b.Finished, Read: b.Read, Sent: b.Sent,
		Unreadable: b.Unreadable, Offset: b.Offset, Zeros: x.zeros, ScheduleID: b.ScheduleID, Due: b.Due.UTC(),
		Order: b.Order, Frozen: b.Frozen}
	is := isBackup
	if b.Checkpoint {
		is = isCheckpoint
	}
	for _, o := range older {
		// The checkpoint of another snapshot stays until the volume has a newer complete backup, so that this backup
		// can still deduplicate against its chunks.
		if o.Volume == b.Volume && (o.Snapshot == b.Snapshot || !b.Checkpoint && o.Order <= b.Order) {
			if err := s.deleteManifest(ctx, o.ID); err != nil {
				return b, err
			}
		}
	}
	b.ID, err = s.putManifest(ctx, is, "/"+b.Volume.String(), c, x.root)
	return b, err
}

// putManifest adds a kopia snapshot to the session. The snapshot is pinned, so that kopia's own retention policy never
// deletes it.
func (s *session) putManifest(ctx context.Context, is, path string, c manifestRecord, root *snapshot.DirEntry) (string,
	error) {
	text, err := json.Marshal(c)
	if err != nil {
		return "", err
	}
	m := &snapshot.Manifest{
		Source:      snapshot.SourceInfo{UserName: "pmsapp", Host: cmp.Or(c.Cluster, "cluster"), Path: path},
		Description: cmp.Or(c.VolumeName, is) + " " + c.Name,
		StartTime:   fs.UTCTimestampFromTime(c.Time), EndTime: fs.UTCTimestampFromTime(c.Finished),
		RootEntry: root, Pins: []string{"pmsapp"},
		Tags: map[string]string{tagVersion: version, tagIs: is, tagRecord: string(text)},
	}
	if c.VolumeName != "" {
		m.Tags[tagVolume] = c.VolumeName
	}
	if is == isCheckpoint {
		m.IncompleteReason = isCheckpoint
	}
	if sum := root.DirSummary; sum != nil {
		m.Stats.TotalFileSize, m.Stats.TotalFileCount = sum.TotalFileSize, int32(sum.TotalFileCount)
	}
	id, err := snapshot.SaveSnapshot(ctx, s.kopia, m)
	return string(id), err
}

// findManifests returns the manifests with the given labels.
func (r *Repository) findManifests(ctx context.Context, labels map[string]string) (all []*manifest.EntryMetadata,
	_ error) {
	err := runOperation(ctx, func(ctx context.Context) (err error) {
		all, err = r.manifests().FindManifests(ctx, labels)
		return r.asDamageAndDropCache(ctx, err)
	})
	return all, err
}

// forEachRecord calls fn for all backups, checkpoints or runs. It leaves out the snapshots that others have made with
// kopia.
func (r *Repository) forEachRecord(ctx context.Context, is string, fn func(*manifest.EntryMetadata,
	manifestRecord)) error {
	all, err := r.findManifests(ctx, map[string]string{manifest.TypeLabelKey: snapshot.ManifestType, tagIs: is})
	for _, m := range all {
		var c manifestRecord
		if json.Unmarshal([]byte(m.Labels[tagRecord]), &c) == nil {
			fn(m, c)
		}
	}
	return err
}

func (r *Repository) backups(ctx context.Context, is string) (all []Backup, _ error) {
	err := r.forEachRecord(ctx, is, func(m *manifest.EntryMetadata, c manifestRecord) {
		all = append(all,
			c.backup(m))
	})
	slices.SortFunc(all, func(a, b Backup) int {
		return cmp.Or(cmp.Compare(a.Order, b.Order), a.Time.Compare(b.Time), a.Finished.Compare(b.Finished),
			cmp.Compare(a.ID, b.ID))
	})
	return all, err
}

// List returns all complete backups, the oldest first by their Order.
func (r *Repository) List(ctx context.Context) ([]Backup, error) { return r.backups(ctx, isBackup) }

// Checkpoints returns the checkpoints of backups that were begun, the oldest first.
func (r *Repository) Checkpoints(ctx context.Context) ([]Backup, error) {
	return r.backups(ctx, isCheckpoint)
}

// loadBackup loads the manifest of a complete backup. It does not accept the id of a checkpoint or a run.
func (r *Repository) loadBackup(ctx context.Context, id string) (storedBackup, error) {
	b, err := r.loadManifest(ctx, id)
	if err == nil && b.is != isBackup {
		return storedBackup{}, ErrNoBackup
	}
	return b, err
}

// loadManifest returns a backup, a checkpoint or a run.
func (r *Repository) loadManifest(ctx context.Context, id string) (b storedBackup, _ error) {
	err := runOperation(ctx, func(ctx context.Context) error {
		var (
			m snapshot.Manifest
			c manifestRecord
		)
		meta, err := r.manifests().GetManifest(ctx, manifest.ID(id), &m)
		switch {
		case errors.Is(err, manifest.ErrNotFound), err == nil && meta.Labels[tagVersion] == "":
			return ErrNoBackup
		case err != nil:
			return r.asDamageAndDropCache(ctx, err)
		case meta.Labels[tagVersion] != version:
			return ErrNewer
		case json.Unmarshal([]byte(meta.Labels[tagRecord]), &c) != nil || m.RootEntry == nil:
			return ErrDamaged.withDetail("the manifest " + id + " is not what pmsApp writes")
		}
		b = storedBackup{c.backup(meta), meta.Labels[tagIs], m.RootEntry, c.Zeros}
		return nil
	})
	return b, err
}

// Delete deletes backups, checkpoints and runs by their IDs, all of them or none. One that is gone is no error. Their
// space becomes free by later garbage collections.
func (r *Repository) Delete(ctx context.Context, ids ...string) error {
	return r.inSession(ctx, func(ctx context.Context, s *session) error {
		for _, id := range ids {
			if _, err := r.loadManifest(ctx, id); errors.Is(err, ErrNoBackup) {
				continue
			}
			if err := s.deleteManifest(ctx, id); err != nil {
				return err
			}
		}
		return nil
	})
}

// deleteManifest deletes a manifest. kopia ignores a deletion whose timestamp is not later than the manifest's, which
// can happen after the clock was set back. So during this call, kopia's clock is held past the manifest's time.
func (s *session) deleteManifest(ctx context.Context, id string) error {
	meta, err := s.kopia.GetManifest(ctx, manifest.ID(id), nil)
	if errors.Is(err, manifest.ErrNotFound) {
		return nil
	}
	if err != nil {
		return s.r.asDamageAndDropCache(ctx, err)
	}
	s.r.earliest.Store(meta.ModTime.UnixNano() + 1)
	defer s.r.earliest.Store(0)
	return s.kopia.DeleteManifest(ctx, meta.ID)
}
