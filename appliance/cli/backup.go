package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// backupCmds are the commands about backups of volumes and shares.
type backupCmds struct {
	Create  backupCreateCmd  `cmd:"" help:"Back up volumes or shares now. The backup stays until you delete it."`
	List    backupListCmd    `cmd:"" help:"List the backups in the repositories."`
	Show    backupShowCmd    `cmd:"" help:"Show a backup."`
	Restore backupRestoreCmd `cmd:"" help:"Restore a volume, files of a share, or the whole site."`
	Browse  backupBrowseCmd  `cmd:"" help:"Show all backups of a repository as files, on any machine and without a cluster."`
	Verify  backupVerifyCmd  `cmd:"" help:"Check a repository now."`
	Cancel  backupCancelCmd  `cmd:"" help:"Cancel a backup or a restore that runs or waits."`
	Delete  backupDeleteCmd  `cmd:"" help:"Delete a backup permanently."`

	DeleteGone backupDeleteGoneCmd `cmd:"" help:"Delete all backups of volumes that are neither in the cluster nor in its trash."`
}

type backupCreateCmd struct {
	Volumes []string `arg:"" name:"volume" help:"The names of volumes or shares: all are kept as they are at one instant."`
	To      string   `help:"The repository, if there are several." placeholder:"REPOSITORY"`
	Name    string   `help:"The name of the backup and of its snapshot; by default the time." placeholder:"NAME"`
	waitFlag
}

func (backupCreateCmd) examples() []example {
	return []example{{line: "pmsapp backup create vm1 vm2 --to offsite"}}
}

// Help implements kong.HelpProvider.
func (backupCreateCmd) Help() string {
	return "A volume's first backup slows to 32 MiB/s while guests are busy."
}

func (cmd backupCreateCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		j, err := c.CreateBackup(e.ctx, api.NewBackup{Volumes: cmd.Volumes, Repository: cmd.To, Name: cmd.Name})
		if err != nil {
			return err
		}
		return cmd.follow(e, j, fmt.Sprintf("Backup %s of %s is in %s.", j.Name, listSome(j.Volumes), j.Repository))
	})
}

type backupListCmd struct {
	Volume string `arg:"" optional:"" help:"Only the backups of this volume or share."`
	From   string `help:"Only those in this repository." placeholder:"REPOSITORY"`
	Runs   bool   `help:"List the complete runs instead, which restore --all can restore."`
}

func (backupListCmd) examples() []example {
	return []example{{line: "pmsapp backup list vm1"}}
}

func (cmd backupListCmd) Run(e *env) error {
	if cmd.Runs && cmd.Volume != "" {
		return usageError{error: fmt.Errorf("a run has all volumes: leave out %s, or --runs",
			humanize.Word(cmd.Volume))}
	}
	return e.call(func(c *api.Client) error {
		if cmd.Runs {
			return e.listRuns(c, cmd.From)
		}
		list, err := c.Backups(e.ctx, api.BackupsQuery{Repository: cmd.From, Volume: cmd.Volume})
		if err != nil {
			return err
		}
		for _, s := range list.Silent {
			if s.Away {
				fmt.Fprintf(e.Err, "%s is unplugged, so its backups are not listed.\n", escapeControls(s.Name))
				continue
			}
			fmt.Fprintf(e.Err, "Warning: backups in %s are missing here: %s\n", escapeControls(s.Name),
				escapeControls(s.Error))
		}
		return e.show(list, func(w io.Writer) {
			with := consistencyColumn(list.Backups, func(b api.Backup) string { return b.Consistency })
			row(w, with("CONSISTENCY", "VOLUME", "BACKUP", "TIME", "SIZE", "SENT", "REPOSITORY", "NOTE")...)
			for _, b := range list.Backups {
				row(w, with(b.Consistency, b.Volume, b.Name, minute(b.Time), humanize.Size(b.Size),
					humanize.Size(b.Sent), b.Repository, backupNote(b))...)
			}
		})
	})
}

const (
	failedCheck  = "it has failed a check"
	newerRelease = "only a newer release of pmsApp can check and restore it"
)

// backupNote says in a few words what is unusual about a backup.
func backupNote(b api.Backup) string {
	var all []string
	if b.Unreadable > 0 {
		all = append(all, "damaged")
	}
	if b.FailedCheck {
		all = append(all, failedCheck)
	}
	if b.Newer {
		all = append(all, newerRelease)
	}
	if b.Gone {
		all = append(all, "the volume is not in this cluster")
	}
	return strings.Join(all, "; ")
}

func (e *env) listRuns(c *api.Client, from string) error {
	from, err := e.onlyRepository(c, from)
	if err != nil {
		return err
	}
	runs, err := c.BackupRuns(e.ctx, from)
	if err != nil {
		return err
	}
	return e.show(runs, func(w io.Writer) {
		row(w, "RUN", "TIME", "VOLUMES", "SCHEDULE", "NOTE")
		for _, r := range runs {
			note := ""
			if r.FailedCheck {
				note = failedCheck
			}
			row(w, r.Name, minute(r.Time), fmt.Sprint(r.Volumes), r.Schedule, note)
		}
	})
}

// onlyRepository returns the repository that --from names. Without the flag it returns the cluster's only repository,
// and fails if there is not exactly one.
func (e *env) onlyRepository(c *api.Client, from string) (string, error) {
	if from != "" {
		return from, nil
	}
	all, err := c.Repositories(e.ctx)
	switch {
	case err != nil:
		return "", err
	case len(all) == 0:
		return "", api.Errorf(api.ErrNotFound, "pmsapp repository add adds one", "the cluster has no repository")
	case len(all) > 1:
		return "", api.Errorf(api.ErrInvalid, "name one with --from; pmsapp repository list shows them",
			"the cluster has %d repositories", len(all))
	}
	return all[0].Name, nil
}

// backupArgs name one backup.
type backupArgs struct {
	Volume string `arg:"" help:"The name or the id of the volume or share."`
	Backup string `arg:"" help:"The name or the id of the backup, or latest."`
	From   string `help:"The repository, if several have this backup." placeholder:"REPOSITORY"`
}

func (a backupArgs) name() api.BackupName {
	return api.BackupName{Repository: a.From, Volume: a.Volume, Backup: a.Backup}
}

// stableBackupName returns a name that keeps referring to the same backup, even if newer backups are made or the volume
// is renamed.
func stableBackupName(b api.Backup) api.BackupName {
	return api.BackupName{Repository: b.Repository, Volume: b.VolumeID, Backup: b.ID}
}

type backupShowCmd struct{ backupArgs }

func (backupShowCmd) examples() []example {
	return []example{{line: "pmsapp backup show vm1 latest"}}
}

func (cmd backupShowCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		b, err := c.Backup(e.ctx, cmd.name())
		if err != nil {
			return err
		}
		return e.show(b, func(w io.Writer) {
			row(w, "volume", b.Volume+" ("+b.VolumeID+")")
			row(w, "name", b.Name)
			row(w, "id", b.ID)
			row(w, "repository", b.Repository)
			row(w, "time", minute(b.Time)+", "+ago(b.Time))
			row(w, "size", humanize.Size(b.Size))
			row(w, "changed", humanize.Size(b.Read))
			row(w, "sent", humanize.Size(b.Sent))
			if b.Consistency != "" {
				row(w, "consistency", b.Consistency)
			}
			if b.Schedule == "" {
				row(w, "kept", "until somebody deletes it")
			} else {
				row(w, "kept", "by the rules of the schedule "+b.Schedule)
			}
			if b.Newer {
				row(w, "check", newerRelease)
			} else if b.FailedCheck {
				row(w, "check", "it has failed, so this backup cannot be restored completely")
			}
			if b.Unreadable > 0 {
				row(w, "damaged", "no replica could read "+humanize.Size(b.Unreadable)+
					", which are zeros in this backup")
			}
		})
	})
}

type backupDeleteCmd struct {
	backupArgs
}

func (backupDeleteCmd) examples() []example {
	return []example{{line: "pmsapp backup delete vm1 before-upgrade"}}
}

func (cmd backupDeleteCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		b, err := c.Backup(e.ctx, cmd.name())
		if err != nil {
			return err
		}
		if b.Copies > 1 {
			return api.Errorf(api.ErrConflict, "name one with --from", "%d repositories have this backup", b.Copies)
		}
		effect := fmt.Sprintf("nobody can bring backup %s of %s back, which was made %s", b.Name, b.Volume, ago(b.Time))
		if err := e.confirmReduction(effect, "Delete it?"); err != nil {
			return err
		}
		if err := c.DeleteBackup(e.ctx, stableBackupName(b)); err != nil {
			return err
		}
		state := "is deleted"
		if r, err := c.Repository(e.ctx, b.Repository); err != nil || r.Deleting > 0 {
			state = "is deleted as soon as the present job in its repository has ended"
		}
		return e.done("Backup %s of %s %s. Its space in %s becomes free in three to six weeks.", b.Name, b.Volume,
			state, b.Repository)
	})
}

type backupVerifyCmd struct {
	From    string `help:"The repository, if there are several." placeholder:"REPOSITORY"`
	AllData bool   `help:"Download all data of all backups, and not only their lists. A provider may charge for that."`
	waitFlag
}

func (backupVerifyCmd) examples() []example {
	return []example{{line: "pmsapp backup verify --all-data"}}
}

// Help implements kong.HelpProvider.
func (backupVerifyCmd) Help() string {
	return "If a volume's newest backup fails a check, it is made again. That also repairs the older backups that " +
		"share its chunks. pmsapp backup browse and kopia do not know which backups have failed a check, and a new " +
		"cluster knows it only after this command. If the repository's index is corrupt, add a new repository. You " +
		"can still restore the old backups by their names."
}

func (cmd backupVerifyCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		from, err := e.onlyRepository(c, cmd.From)
		if err != nil {
			return err
		}
		j, err := c.VerifyBackups(e.ctx, from, api.VerifyBackups{AllData: cmd.AllData})
		if err != nil {
			return err
		}
		if err := cmd.follow(e, j, "The check of "+j.Repository+" has found no corruption."); err != nil ||
			cmd.NoWait {
			return err
		}
		list, err := c.Backups(e.ctx, api.BackupsQuery{Repository: from})
		if slices.ContainsFunc(list.Backups, func(b api.Backup) bool { return b.Newer }) {
			return api.Errorf(api.ErrConflict, "pmsapp backup list marks them; upgrade pmsApp",
				"some backups were not checked, because a newer release has made them")
		}
		return err
	})
}

type backupCancelCmd struct {
	Job string `arg:"" help:"The id of a job, or the name of a volume that is backed up or restored."`
}

func (backupCancelCmd) examples() []example {
	return []example{{line: "pmsapp backup cancel vm1"}}
}

// Help implements kong.HelpProvider.
func (backupCancelCmd) Help() string {
	return "To give up pmsapp-guests restore --replace, end that command, and then cancel the restore of each " +
		"new disk."
}

func (cmd backupCancelCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		all, err := c.BackupJobs(e.ctx)
		if err != nil {
			return err
		}
		all = slices.DeleteFunc(all, func(j api.BackupJob) bool {
			return j.ID != cmd.Job && !slices.Contains(j.Volumes, cmd.Job)
		})
		if len(all) == 0 {
			return api.Errorf(api.ErrNotFound, "pmsapp status shows the jobs", "%q is no job, and has none", cmd.Job)
		}
		if len(all) > 1 {
			var each []string
			for _, j := range all {
				each = append(each, j.ID+" ("+jobTitle(j)+")")
			}
			return api.Errorf(api.ErrConflict, "name one by its id", "%s has %d jobs: %s", cmd.Job, len(all),
				strings.Join(each, ", "))
		}
		j := all[0]
		if err := c.CancelBackupJob(e.ctx, j.ID); err != nil {
			return err
		}
		rest := map[string]string{api.JobBackup: " The backups that it has finished stay.",
			api.JobRestore: " The unfinished volume is deleted."}
		return e.done("%s is cancelled.%s", humanize.Capital(jobTitle(j)), rest[j.Kind])
	})
}
