package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/transfer"
	"github.com/pmsapp/pmsapp/internal/diskprobe"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// downloadSnapshotLife is how long the snapshot of an abandoned download stays.
const downloadSnapshotLife = 7 * 24 * time.Hour

// snapshotCleanupLimit is how long the deletion of a download's snapshot may take, also after an interrupt.
const snapshotCleanupLimit = 30 * time.Second

type volumeDownloadCmd struct {
	Volume   string `arg:"" help:"The volume's name. Hosts may go on using it."`
	File     string `arg:"" help:"The new file. Repeat the command to resume."`
	Format   string `enum:",raw,qcow2,vmdk,vhd,vhdx" default:"" help:"The format of the image; by default the ending of the file tells, or it is raw." placeholder:"raw|qcow2|vmdk|vhd|vhdx"`
	Snapshot string `help:"Download this snapshot, and not what the volume is now." placeholder:"NAME"`
}

func (volumeDownloadCmd) examples() []example {
	return []example{{line: "pmsapp volume download vm1 vm1.qcow2"}}
}

// downloaded is what `volume download` prints with --json.
type downloaded struct {
	File    string           `json:"file"`
	Format  diskprobe.Format `json:"format"`
	Size    int64            `json:"size"`
	Time    time.Time        `json:"time"` // of the snapshot
	Logical int              `json:"logical_block"`
	// Outdated says that hosts have written to the volume during the download, so that the image lacks these writes.
	Outdated bool `json:"outdated,omitempty"`
}

// Help implements kong.HelpProvider.
func (volumeDownloadCmd) Help() string {
	return "To give a download up, remove the directory FILE.partial. A volume with sectors of 4096 bytes needs the " +
		"format raw or qcow2, and a guest with that sector size. ESXi might refuse a VMDK over 2 TiB."
}

func (cmd volumeDownloadCmd) Run(e *env) error {
	format, err := cmd.chooseFormat()
	if err != nil {
		return err
	}

	return e.call(func(c *api.Client) error {
		v, err := c.Volume(e.ctx, cmd.Volume)
		if err != nil {
			return err
		}

		if v.Share {
			return fmt.Errorf("%s is a share, which has files and no disk: mount it, and copy them", v.Name)
		}

		err = checkSectorSize(v, format)
		if err != nil {
			return err
		}

		partial, err := transfer.OpenPartial(cmd.File)
		if err != nil {
			return err
		}
		defer partial.Close()

		err = cmd.chooseSnapshot(e, c, v, format, partial)
		if err != nil {
			return e.abortDownload(c, partial, err)
		}

		result, err := e.download(c, partial)
		if err != nil {
			return err
		}

		result.File, result.Logical = cmd.File, v.Logical

		return e.show(result, func(w io.Writer) { showDownloaded(w, v.Name, result) })
	})
}

// chooseSnapshot resumes an interrupted download if this command repeats it, and its snapshot still exists. Otherwise
// it begins a new state.
func (cmd volumeDownloadCmd) chooseSnapshot(e *env, c *api.Client, v api.Volume, format diskprobe.Format,
	partial *transfer.Partial) error {
	former := partial.State
	if former.VolumeID == v.ID && former.Format == format && former.Snapshot.IsTemporary == (cmd.Snapshot == "") {
		x, err := c.Snapshot(e.ctx, v.ID, cmp.Or(cmd.Snapshot, former.Snapshot.ID))
		if err != nil && !errors.Is(err, api.ErrNotFound) {
			return err
		}

		if x.ID == former.Snapshot.ID {
			return cmd.resume(e, c, v, partial)
		}
	}

	x, err := cmd.newSnapshot(e, c, v)
	if err != nil {
		return err
	}

	e.deleteDownloadSnapshot(c, former)
	partial.State = cmd.newState(v, format, x)

	return partial.Save()
}

func (cmd volumeDownloadCmd) newState(v api.Volume, format diskprobe.Format, x api.Snapshot) transfer.PartialState {
	return transfer.PartialState{VolumeID: v.ID, Format: format, Snapshot: transfer.PartialSnapshot{ID: x.ID,
		Name: x.Name, Size: x.Size, Time: x.Time, IsTemporary: cmd.Snapshot == ""}}
}

// resume prepares the rest of an interrupted download. If the admin wants the volume as it is now, and hosts have
// written to it meanwhile, the download moves on to a new snapshot.
func (cmd volumeDownloadCmd) resume(e *env, c *api.Client, v api.Volume, partial *transfer.Partial) error {
	former := partial.State

	isOutdated, err := hasChangedSince(e.ctx, c, former)
	if err != nil {
		return err
	}

	if !isOutdated {
		e.note("The download of the snapshot from %s resumes at %s.",
			former.Snapshot.Time.Local().Format(time.DateTime), humanize.Bytes(former.Offset))
		return nil
	}

	x, err := cmd.newSnapshot(e, c, v)
	if err != nil {
		return err
	}

	e.note("%s has changed since the download began. It resumes at %s with a new snapshot, and first gets the changes.",
		v.Name, humanize.Bytes(former.Offset))

	newer := cmd.newState(v, former.Format, x)
	c.Retry, c.Refused = transferRetry, 0
	bar := e.newProgressBar()
	job := transfer.Download{Cluster: c, Partial: partial, Progress: bar.update}
	err = job.CatchUp(e.ctx, c, newer.Snapshot)
	bar.clear()

	if errors.Is(err, transfer.ErrCannotCatchUp) {
		e.note("The download begins again, because %v.", err)
		partial.State = newer
		err = partial.Save()
	}

	if err != nil {
		e.deleteDownloadSnapshot(c, newer)
		return err
	}

	e.deleteDownloadSnapshot(c, former)

	return nil
}

// hasChangedSince tells whether a download is of the volume as it is now, and its snapshot is not that any more.
func hasChangedSince(ctx context.Context, c *api.Client, state transfer.PartialState) (bool, error) {
	if !state.Snapshot.IsTemporary {
		return false, nil
	}

	difference, err := c.DiffSnapshots(ctx, state.VolumeID, state.Snapshot.ID, "", 0)

	return len(difference.Ranges) > 0 || difference.Size != state.Snapshot.Size, err
}

// newSnapshot returns the snapshot that the admin has named, or makes one. That one counts as scheduled, so that a full
// pool can delete it.
func (cmd volumeDownloadCmd) newSnapshot(e *env, c *api.Client, v api.Volume) (api.Snapshot, error) {
	if cmd.Snapshot != "" {
		return c.Snapshot(e.ctx, v.ID, cmd.Snapshot)
	}

	made, err := c.CreateSnapshots(e.ctx, api.NewSnapshot{Volumes: []string{v.ID}, Scheduled: true,
		Name: "download-" + api.NewRequest()[:8], Seconds: int64(downloadSnapshotLife.Seconds())})
	if err != nil {
		return api.Snapshot{}, err
	}

	return made[0], nil
}

// download runs a download, and removes what it has needed.
func (e *env) download(c *api.Client, partial *transfer.Partial) (downloaded, error) {
	c.Retry, c.Refused = transferRetry, 0
	bar := e.newProgressBar()
	job := transfer.Download{Cluster: c, Partial: partial, Progress: bar.update}
	err := job.Run(e.ctx)
	bar.clear()
	if err != nil {
		return downloaded{}, e.abortDownload(c, partial, err)
	}

	state := partial.State
	result := downloaded{Format: state.Format, Size: state.Snapshot.Size, Time: state.Snapshot.Time}

	isOutdated, err := hasChangedSince(e.ctx, c, state)
	if err != nil {
		e.note("Warning: it is not known whether hosts have written to the volume during the download: %v", err)
	}

	result.Outdated = isOutdated && err == nil
	partial.Remove()
	e.deleteDownloadSnapshot(c, state)

	return result, nil
}

// abortDownload removes what a failed download has needed, unless there is something to resume. It returns the error
// for the admin.
func (e *env) abortDownload(c *api.Client, partial *transfer.Partial, err error) error {
	if e.ctx.Err() != nil {
		err = errors.New("interrupted")
	} else if errors.Is(err, transfer.ErrDiffers) || partial.State.Offset == 0 {
		partial.Remove()
		e.deleteDownloadSnapshot(c, partial.State)

		return err
	}

	return fmt.Errorf("%w. Repeat the command to resume, or remove the directory %s", err, humanize.Word(partial.Dir))
}

// deleteDownloadSnapshot deletes the snapshot of a download, if it was made for that.
func (e *env) deleteDownloadSnapshot(c *api.Client, state transfer.PartialState) {
	if !state.Snapshot.IsTemporary {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(e.ctx), snapshotCleanupLimit)
	defer cancel()

	err := c.DeleteSnapshot(ctx, state.VolumeID, state.Snapshot.ID)
	if err != nil && !errors.Is(err, api.ErrNotFound) {
		e.note("Warning: the snapshot %s stays until it expires: %v", escapeControls(state.Snapshot.Name), err)
	}
}
