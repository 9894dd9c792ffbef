package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type snapshotRestoreCmd struct {
	Volume   string `arg:"" help:"The name of the volume or share."`
	Snapshot string `arg:"" help:"The snapshot's name."`
	Path     string `help:"Of a share: restore only this file or directory." placeholder:"PATH"`
	To       string `help:"Of a share: restore to this new place, and leave what is there now as it is." placeholder:"NEWPATH"`
	Delete   bool   `help:"Of a share: also delete the files that did not exist then. Without this flag they stay."`
	DryRun   bool   `help:"Show what would be written, and change nothing."`

	DiscardCurrent bool `help:"Give up the present state and the newer snapshots, so that the rollback works in a full pool."`
	AcceptLoss     bool `help:"With --discard-current: go on although some blocks of the snapshot cannot be read."`
}

func (snapshotRestoreCmd) examples() []example {
	return []example{
		{line: "pmsapp snapshot rollback vm1 before-upgrade"},
		{line: "pmsapp snapshot restore office monday --path projects/plan.odt"},
	}
}

// Help implements kong.HelpProvider.
func (snapshotRestoreCmd) Help() string {
	return "A Proxmox disk that was enlarged after the snapshot stays enlarged after a rollback. Proxmox shows that " +
		"size once you run qm disk rescan.\n\n" +
		"A restore of files changes nothing if a client has locked one of the files, or if there is too little " +
		"space. The share needs at least enough space for the largest file, which is copied before it replaces the " +
		"current one. Unreadable files, and files that clients change during the restore, are skipped and named."
}

func (cmd snapshotRestoreCmd) Run(e *env) error {
	g := api.RollbackRequest{DryRun: cmd.DryRun, Path: cmd.Path, To: cmd.To, Delete: cmd.Delete,
		DiscardCurrent: cmd.DiscardCurrent, AcceptLoss: cmd.AcceptLoss}
	return e.call(func(c *api.Client) error {
		return e.rollBack(g, func(g api.RollbackRequest, printed func(api.RollbackResult)) (api.RollbackResult,
			error) {
			return c.RestoreFiles(e.ctx, cmd.Volume, cmd.Snapshot, g, printed)
		})
	})
}

// restorer makes the call that restores a snapshot, or files of a backup. It reports the progress to the callback.
type restorer func(g api.RollbackRequest, printed func(api.RollbackResult)) (api.RollbackResult, error)

// rollBack rolls a volume back or restores files, and prints the result.
func (e *env) rollBack(g api.RollbackRequest, restore restorer) error {
	if g.DiscardCurrent {
		return e.rollBackDiscarding(g, restore)
	}

	// The repeated call tells how the restore has ended. It also does the waiting if the leader has named no task.
	out, err := restore(g, func(api.RollbackResult) {
		if e.task() != "" {
			_, _ = e.awaitTask(e.task())
		}
	})
	if err != nil {
		return err
	}

	if out.Files != nil {
		e.hasWaited = true // A small restore has ended with the first answer.
	}

	if err := e.show(out, func(w io.Writer) {
		switch {
		case out.Files != nil:
			fmt.Fprint(w, filesRestored(out, g.DryRun, g.Delete || g.To != ""))
			if g.DryRun && g.To == "" {
				fmt.Fprint(w, breaksOpenFiles(out.Files))
			}
		case g.DryRun:
			fmt.Fprintf(w, "At most %s of %s would be written.\n", humanize.Size(out.Bytes), out.Volume)
			if out.NoRoom != "" {
				fmt.Fprintln(w, "There is too little space for that now:", out.NoRoom)
			}
			return
		default:
			fmt.Fprintln(w, rollbackBegun(out))
		}
		if out.Before != "" {
			fmt.Fprintf(w, "Its earlier state is kept as the snapshot %s.\n", out.Before)
		}
	}); err != nil {
		return err
	}
	if n := out.Files; n != nil && !g.DryRun && changedFileCount(n) == 0 && n.Stayed > 0 {
		return errors.New("nothing was restored, because clients were using the files: stop what uses them, and " +
			"repeat the command")
	}
	return nil
}

// changedFileCount returns how many files a restore has changed, or would change.
func changedFileCount(n *api.RestoredFiles) int64 { return n.Restored + n.Attributes + n.Deleted }

// breaksOpenFiles says what a planned restore means for programs that are using files of the share. It is empty if no
// file would be replaced or deleted.
func breaksOpenFiles(n *api.RestoredFiles) string {
	if n.Restored+n.Deleted == 0 {
		return ""
	}
	text := "Programs that have a file open get errors after it is replaced or deleted. So first shut down the " +
		"guests whose disks are among these files.\n"
	if n.InUse > 0 {
		written := writtenTo(n)
		text += strings.ToUpper(written[:1]) + written[1:] + ".\n"
	}
	return text
}

// writtenTo names the files that clients seem to be using.
func writtenTo(n *api.RestoredFiles) string {
	names := strings.Join(n.InUseNames, ", ")
	if more := n.InUse - int64(len(n.InUseNames)); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("clients have written to %s in the last %s", names, age(api.InUseFor))
}

// filesRestored says what a restore has changed in a share, or would change.
func filesRestored(out api.RollbackResult, dry, deletes bool) string {
	n, text := out.Files, strings.Builder{}
	were := func(n int64) string {
		switch {
		case dry:
			return "would be"
		case n == 1:
			return "was"
		}
		return "were"
	}
	if n.Restored > 0 {
		fmt.Fprintf(&text, "%s %s restored (%s).\n", filesAnd(n.Restored, n.Directories.Restored), were(n.Restored),
			humanize.Size(out.Bytes))
	}
	if n.Attributes > 0 {
		fmt.Fprintf(&text, "The old owner, rights or times of %s %s restored.\n", filesAnd(n.Attributes,
			n.Directories.Attributes), were(2))
	}
	if n.Deleted > 0 {
		from := "snapshot"
		if out.Repository != "" {
			from = "backup"
		}
		fmt.Fprintf(&text, "%s %s deleted that the %s does not have.\n", filesAnd(n.Deleted, n.Directories.Deleted),
			were(n.Deleted), from)
	}
	switch {
	case changedFileCount(n) > 0:
	case n.Stayed > 0:
		text.WriteString("No file was restored.\n")
	default:
		text.WriteString("There is nothing to restore: the files are as they were.\n")
	}
	if n.Stayed > 0 {
		fmt.Fprintf(&text, "Clients were using %s, which did not change: %s\n", filesAnd(n.Stayed, 0),
			strings.Join(n.Names, ", "))
	}
	if dry && !deletes {
		text.WriteString("Files that did not exist then stay. --delete deletes them.\n")
	}
	if out.Refused != "" {
		fmt.Fprintln(&text, "But now this would be refused:", out.Refused)
	}
	return text.String()
}

// filesAnd formats a count of files and directories, as in "1 file and 2 directories". The total, all, includes the
// directories.
func filesAnd(all, directories int64) string {
	var parts []string
	if files := all - directories; files > 0 {
		parts = append(parts, plural(int(files), "file"))
	}
	switch {
	case directories == 1:
		parts = append(parts, "1 directory")
	case directories > 1:
		parts = append(parts, fmt.Sprintf("%d directories", directories))
	}
	return strings.Join(parts, " and ")
}
