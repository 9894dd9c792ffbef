package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// repositoryCmds are the commands about the places that keep backups.
type repositoryCmds struct {
	Add      repositoryAddCmd      `cmd:"" help:"Create a repository in an empty place, or add one that exists."`
	Confirm  repositoryConfirmCmd  `cmd:"" help:"Prove that you have the recovery sheet: type its passphrase."`
	List     repositoryListCmd     `cmd:"" help:"List the repositories."`
	Show     repositoryShowCmd     `cmd:"" help:"Show a repository, or its recovery sheet."`
	Set      repositorySetCmd      `cmd:"" help:"Change a repository: what you do not name stays as it is."`
	Remove   repositoryRemoveCmd   `cmd:"" help:"Forget a repository; nothing is deleted there."`
	TakeOver repositoryTakeOverCmd `cmd:"" help:"Make this cluster the only writer of a repository."`
}

type repositoryListCmd struct{}

func (repositoryListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Repositories(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		row(w, "REPOSITORY", "ADDRESS", "USE", "LAST GOOD RUN", "TROUBLE")
		for _, r := range all {
			use := "backups"
			if r.ReadOnly {
				use = "read-only"
			}
			row(w, r.Name, r.Address, use, ago(r.LastRun), r.Trouble)
		}
	})
}

// ago says how long ago something was. The zero time stands for never.
func ago(t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return age(time.Since(t)) + " ago"
}

// minute writes a time for people, in the time zone of this machine.
func minute(t time.Time) string { return t.Local().Format("2006-01-02 15:04") }

type repositoryShowCmd struct {
	Name  string `arg:"" help:"The repository's name."`
	Sheet bool   `help:"Print the recovery sheet, which has the passphrase."`
}

func (repositoryShowCmd) examples() []example {
	return []example{
		{line: "pmsapp repository show offsite"},
		{line: "pmsapp repository show offsite --sheet"},
	}
}

func (cmd repositoryShowCmd) Run(e *env, c *api.Client) error {
	if !cmd.Sheet {
		return e.printRepository(c.Repository(e.ctx, cmd.Name))
	}
	s, err := c.RecoverySheet(e.ctx, cmd.Name)
	if err != nil {
		return err
	}
	return e.show(s, func(w io.Writer) { fmt.Fprintln(w, strings.Join(s.Lines, "\n")) })
}

// printRepository prints one repository. If err is not nil, it only returns err.
func (e *env) printRepository(r api.Repository, err error) error {
	if err != nil {
		return err
	}
	return e.show(r, func(w io.Writer) {
		line := fieldPrinter(w)
		line("name", "%s", r.Name)
		line("address", "%s", r.Address)
		if r.Node != "" {
			line("reached by", "%s", r.Node)
		}
		if r.Removable {
			line("removable", "a run is overdue only after 8 days")
		}
		if r.Away {
			line("unplugged", "it gets the newest backups when it is back")
		}
		if r.DownloadLimit > 0 {
			line("download limit", "%s/s, except for restores", humanize.Size(r.DownloadLimit))
		}
		if r.Kind == api.RepositorySFTP {
			line("server's key", "%s", r.Fingerprint)
			line("our key", "%s", r.PublicKey)
		}
		if r.ReadOnly {
			line("read-only", "%s", whyReadOnly(r))
		} else {
			showWriting(line, r)
		}
		if r.RestoreMode != "" {
			line("restores", "%s", r.RestoreMode)
		}
		if len(r.Withheld) > 0 {
			line("closed", "%s, until you run pmsapp repository set %s --former-cluster-off",
				humanize.Names(r.Withheld), humanize.Word(r.Name))
		}
		showUsage(line, r.Usage)
		if r.Trouble != "" {
			line("trouble", "%s", r.Trouble)
		}
		if r.Warning != "" {
			fmt.Fprintln(w, r.Warning)
		}
	})
}

// showUsage prints the stored and transferred bytes of a repository.
func showUsage(line func(k, format string, a ...any), u *api.RepositoryUsage) {
	if u == nil || u.Stored == 0 {
		line("size", "not measured yet; the next check does that")
	} else {
		line("size", "%s at the last check", humanize.Size(u.Stored))
	}
	if u != nil {
		line("this month", "%s sent, %s downloaded", humanize.Size(u.Sent), humanize.Size(u.Received))
	}
}

// showWriting prints the details that apply only to a repository that this cluster writes to.
func showWriting(line func(k, format string, a ...any), r api.Repository) {
	line("schedules", "%s", listSome(r.Schedules))
	line("last good run", "%s", strings.TrimSuffix(ago(r.LastRun)+": "+r.LastRunName, ": "))
	line("checked", "%s; %d %% of the data are read back in a month", ago(r.LastCheck), r.VerifyData)
	line("cleaned", "%s", ago(r.LastCleaned))
	if r.Limit > 0 {
		line("limit", "%s/s", humanize.Size(r.Limit))
	}
	switch {
	case r.LockDays == 0:
		line("lock", "none: whoever takes over the cluster can destroy these backups")
	case r.LockedUntil.IsZero():
		line("lock", "%s", plural(r.LockDays, "day"))
	default:
		line("lock", "%s; the objects are locked until %s", plural(r.LockDays, "day"), minute(r.LockedUntil))
	}
	if !r.Confirmed {
		line("recovery sheet", "not confirmed: pmsapp repository confirm %s", humanize.Word(r.Name))
	}
}

// whyReadOnly says why this cluster does not write to a repository, and how that can be changed.
func whyReadOnly(r api.Repository) string {
	if !r.AsOf.IsZero() {
		return "this is the bucket as it was on " + minute(r.AsOf)
	}
	todo := "pmsapp repository take-over " + humanize.Word(r.Name) + " lets this cluster write there"
	if r.Trial {
		todo = "this cluster is a trial, which leaves it to the other cluster"
	}
	if r.Writer != "" {
		return "the last writer there was " + r.Writer + "; " + todo
	}
	return todo
}

type repositoryConfirmCmd struct {
	Name           string `arg:"" help:"The repository's name."`
	PassphraseFile string `help:"The file that has only the passphrase; by default it is asked for, or read from standard input." type:"existingfile" placeholder:"FILE"`
}

func (repositoryConfirmCmd) examples() []example {
	return []example{{line: "pmsapp repository confirm offsite"}}
}

func (cmd repositoryConfirmCmd) Run(e *env) error {
	passphrase, err := readPassphrase(e, "the passphrase of the recovery sheet", cmd.PassphraseFile)
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		r, err := c.ConfirmSheet(e.ctx, cmd.Name, passphrase)
		if err != nil {
			return err
		}
		return e.show(r, func(w io.Writer) {
			fmt.Fprintf(w, "The recovery sheet of %s is right. Keep it away from the cluster.\n", r.Name)
		})
	})
}

type repositoryRemoveCmd struct {
	Name string `arg:"" help:"The repository's name."`
}

func (repositoryRemoveCmd) examples() []example {
	return []example{{line: "pmsapp repository remove offsite"}}
}

func (cmd repositoryRemoveCmd) Run(e *env, c *api.Client) error {
	r, err := c.Repository(e.ctx, cmd.Name)
	if err != nil {
		return err
	}
	if !r.Confirmed {
		effect := "the cluster forgets the passphrase of " + r.Name + ", so only the recovery sheet opens its " +
			"backups, and nobody has confirmed that sheet"
		if err := e.confirmReduction(effect, "Remove it?"); err != nil {
			return err
		}
	}
	if err := c.RemoveRepository(e.ctx, cmd.Name); err != nil {
		return err
	}
	return e.done("Repository %s is removed. Its backups stay at %s, and only the recovery sheet opens them.",
		r.Name, r.Address)
}

type repositoryTakeOverCmd struct {
	Name string `arg:"" help:"The repository's name."`
}

func (repositoryTakeOverCmd) examples() []example {
	return []example{{line: "pmsapp repository take-over offsite"}}
}

func (cmd repositoryTakeOverCmd) Run(e *env, c *api.Client) error {
	effect := "any other cluster that backs up to " + cmd.Name +
		" stops doing so, and this one collects garbage there"
	if err := e.confirmIrreversible(effect, "Take it over?", func() error {
		_, err := c.Repository(e.ctx, cmd.Name)
		return err
	}); err != nil {
		return err
	}
	return e.printRepository(c.TakeOverRepository(e.ctx, cmd.Name))
}
