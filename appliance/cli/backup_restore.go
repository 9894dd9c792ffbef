package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type backupRestoreCmd struct {
	Volume     string `arg:"" optional:"" help:"The name or the id of the volume or share."`
	Backup     string `arg:"" optional:"" help:"The name or the id of the backup, or latest."`
	From       string `help:"The repository, if there are several." placeholder:"REPOSITORY"`
	As         string `help:"The name of the new volume or share; by default the old one, which must be free." placeholder:"NAME"`
	Replicas   int    `help:"How many replicas the new volume gets; by default as many as the old one had." placeholder:"N"`
	Class      string `help:"The class of pools for the new volume." placeholder:"CLASS"`
	Incomplete bool   `help:"Accept zeros in place of chunks that are corrupt in the repository."`
	Path       string `help:"Of a share: restore only this file or directory." placeholder:"PATH"`
	To         string `help:"Of a share: restore to this new place, and leave what is there now as it is." placeholder:"NEWPATH"`
	Into       string `help:"Of a share: restore the files into this share, and not into their own." placeholder:"SHARE"`
	Delete     bool   `help:"Of a share: also delete the files that did not exist then. Without this flag they stay."`
	All        bool   `help:"Restore the whole site: all volumes and shares that this cluster lacks, with hosts, exports and schedules."`
	RunName    string `name:"run" help:"With --all: this run, and not the newest one." placeholder:"NAME"`
	Together   bool   `help:"With --all: use a run that is up to a day older, so that volumes that were backed up together are of one instant."`
	DryRun     bool   `help:"Show what would be done, and change nothing."`
	restoreModeFlags
	waitFlag
}

func (backupRestoreCmd) examples() []example {
	return []example{
		{"Restore a backup as a new volume:", "pmsapp backup restore vm1 latest --as vm1-old"},
		{"Restore a file of a share:", "pmsapp backup restore office latest --path projects/plan.odt"},
		{"Restore the whole site:", "pmsapp backup restore --all --former-cluster-off"},
		{"Try that on a second cluster:", "pmsapp backup restore --all --trial"},
	}
}

// ofFiles tells whether the command line has a flag that asks to restore files into an existing share.
func (cmd backupRestoreCmd) ofFiles() bool {
	return cmd.Path != "" || cmd.To != "" || cmd.Into != "" || cmd.Delete
}

// ofNew tells whether the command line has a flag that applies to a restore as a new volume.
func (cmd backupRestoreCmd) ofNew() bool { return cmd.As != "" || cmd.Replicas != 0 || cmd.Class != "" }

// usageFault says why the arguments and flags do not go together. It is empty if they do.
func (cmd backupRestoreCmd) usageFault() string {
	switch {
	case cmd.All && (cmd.Volume != "" || cmd.ofFiles() || cmd.ofNew()):
		return "--all restores the whole site as it was, so it takes no volume, and no flags for one"
	case cmd.Together && (!cmd.All || cmd.RunName != ""):
		return "--together chooses the run for --all, so it needs --all, and takes no --run"
	case cmd.All:
		return ""
	case cmd.Backup == "":
		return "name a volume and a backup, as in vm1 latest, or use --all for the whole site"
	case cmd.RunName != "":
		return "--run belongs to --all"
	case cmd.ofFiles() && cmd.mode() != "":
		return "--trial and --former-cluster-off are for new volumes, but single files go into a share that exists"
	case cmd.ofFiles() && cmd.ofNew():
		return "--as, --replicas and --class are for a new share, but single files go into a share that exists: name " +
			"it with --into"
	}
	return ""
}

// Help implements kong.HelpProvider.
func (backupRestoreCmd) Help() string {
	return "--all brings back volumes, shares, address groups, hosts, exports and maps, and schedules in a " +
		"paused state. It also brings back the cluster's settings, unless you have changed them in the new " +
		"cluster. Clones become full volumes. It ends with 1 if it skips a volume that has a backup, or leaves " +
		"exports closed. Volumes that it does not create get their former access only with --accept " +
		"widens-access.\n\n" +
		"--all does not bring back snapshots, users, tokens, receivers, repositories or the nodes' configuration " +
		"files. Nor does it bring back encryption, virtual and home addresses, the UPS, the catalog's copies, " +
		"classes of pools, connectors, the heartbeat, the cluster's name and certificate, or the rules for " +
		"second factors and purging.\n\n" +
		"A restore waits while a pool has 5 % or less free space, and for up to 5 minutes if the connection to " +
		"the repository breaks. After a longer break or another interruption, it resumes from its last " +
		"checkpoint.\n\n" +
		"If part of a share's file was unreadable on all replicas during the backup, a restore leaves that file " +
		"out, unless you give --as NAME --incomplete."
}

func (cmd backupRestoreCmd) Run(e *env) error {
	if text := cmd.usageFault(); text != "" {
		return usageError{error: errors.New(text)}
	}
	return e.call(func(c *api.Client) error {
		name := api.BackupName{Repository: cmd.From, Volume: cmd.Volume, Backup: cmd.Backup}
		switch {
		case cmd.All:
			return cmd.restoreSite(e, c)
		case cmd.ofNew():
			return cmd.restoreVolume(e, c, name)
		}
		b, err := c.Backup(e.ctx, name)
		if err != nil {
			return err
		}
		files := cmd.ofFiles()
		if !files && b.Share && !b.Gone {
			v, err := c.Volume(e.ctx, cmp.Or(b.HeirID, b.VolumeID))
			if err != nil {
				return err
			}
			files = v.Restoring == nil // If the whole share is still being restored, repeat that restore.
		}
		if files {
			return cmd.restoreFiles(e, c, b)
		}
		return cmd.restoreVolume(e, c, stableBackupName(b))
	})
}

func (e *env) warnDamaged(b api.Backup) {
	if b.Unreadable > 0 {
		fmt.Fprintf(e.Err, "Warning: no replica could read %s when this backup was made, so they are zeros in it\n",
			humanize.Size(b.Unreadable))
	}
}

// restoreVolume restores a backup as a new volume or share.
func (cmd backupRestoreCmd) restoreVolume(e *env, c *api.Client, n api.BackupName) error {
	r := api.RestoreBackup{Repository: n.Repository, As: cmd.As, Replicas: cmd.Replicas, Class: cmd.Class,
		Incomplete: cmd.Incomplete, DryRun: true, RestoreMode: cmd.mode()}

	if cmd.As == "" && !cmd.DryRun && cmd.mayAsk(e) {
		plan, err := c.RestoreBackup(e.ctx, n.Volume, n.Backup, r)
		if err == nil && plan.NeedsMode {
			r.RestoreMode, err = e.askRestoreMode()
		}
		if err != nil {
			return err
		}
	}

	r.DryRun = cmd.DryRun
	out, err := c.RestoreBackup(e.ctx, n.Volume, n.Backup, r)
	if err != nil {
		return err
	}
	b := out.Backup
	e.warnDamaged(b)
	serial, next := " Its serial number is a new one.", "pmsapp lun map gives it to hosts."
	if out.SameID {
		serial = " Its serial number is the old one."
	}
	if b.Share {
		serial, next = "", "pmsapp share export "+humanize.Word(out.Volume)+" gives it to clients."
	}
	var notes []string
	if out.Notes != nil {
		notes = *out.Notes
	}
	if out.Job == nil {
		return e.show(out, func(w io.Writer) {
			fmt.Fprintf(w, "Backup %s of %s, made %s, would become %s, of %s.%s\n", b.Name, b.Volume, ago(b.Time),
				out.Volume, humanize.Size(b.Size), serial)
			for _, text := range notes {
				fmt.Fprintln(w, text)
			}
		})
	}
	if cmd.Incomplete {
		serial = " It has zeros where the backup cannot be read; pmsapp event list shows how many." + serial
	}
	return cmd.follow(e, *out.Job, fmt.Sprintf("%s has the content of backup %s.%s %s", out.Volume, b.Name, serial,
		next), notes...)
}

// restoreFiles restores files of a backup into a share, as `snapshot restore` does with those of a snapshot.
func (cmd backupRestoreCmd) restoreFiles(e *env, c *api.Client, b api.Backup) error {
	if cmd.Incomplete || cmd.NoWait {
		return errors.New("--incomplete and --no-wait are not possible for files that go into a share that exists: " +
			"restore the backup as a new share, with --as")
	}
	e.warnDamaged(b)
	g := api.RollbackRequest{DryRun: cmd.DryRun, Path: cmd.Path, To: cmd.To, Delete: cmd.Delete}
	return e.rollBack(g, func(g api.RollbackRequest, printed func(api.RollbackResult)) (api.RollbackResult,
		error) {
		return c.RestoreBackupFiles(e.ctx, b.VolumeID, b.ID, api.RestoreBackupFiles{Repository: b.Repository,
			Into: cmd.Into, RollbackRequest: g}, printed)
	})
}
