package cli

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/guestfiles"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// filesCmds are the commands that read the files inside the disks of a guest.
type filesCmds struct {
	List filesListCmd `cmd:"" alias:"ls" help:"List directories of a guest, or without a path its file systems."`
	Get  filesGetCmd  `cmd:"" help:"Copy files or directories out of a guest's disks. Nothing is overwritten."`
}

type guestDisksFlag struct {
	Disk []string `required:"" sep:"none" help:"A disk of the guest: a raw image, nbd://HOST/EXPORT, nbd+unix:///EXPORT?socket=PATH or iscsi://HOST/TARGET/LUN. Repeat it for each disk." placeholder:"DISK"`
}

// withGuest calls f with the open disks. The guest chooses much of what libguestfs says, so errors and warnings are
// escaped here.
func (flag guestDisksFlag) withGuest(e *env, f func(*guestfiles.Guest) error) error {
	fmt.Fprintln(e.Err, "Starting libguestfs, which takes some seconds, or about a minute without KVM.")
	g, err := guestfiles.Open(e.ctx, flag.Disk, func(text string) {
		fmt.Fprintf(e.Err, "Warning: %s\n", escapeControls(text))
	})
	if err == nil {
		defer g.Close()
		err = f(g)
	}
	if err != nil {
		return errors.New(escapeControls(err.Error()))
	}
	return nil
}

func parseGuestPaths(texts []string) ([]guestfiles.Path, error) {
	paths := make([]guestfiles.Path, len(texts))
	for i, text := range texts {
		var err error
		if paths[i], err = guestfiles.ParsePath(text); err != nil {
			return nil, usageError{error: err}
		}
	}
	return paths, nil
}

// guestFilesProgress returns a callback that prints how far the work on a path is, at most once in jobReportGap.
func guestFilesProgress(w io.Writer, p guestfiles.Path) func(guestfiles.Progress) {
	last := time.Now()
	return func(x guestfiles.Progress) {
		if time.Since(last) >= jobReportGap {
			last = time.Now()
			fmt.Fprintf(w, "%s: %s so far\n", escapeControls(p.String()), describeGuestFiles(x))
		}
	}
}

func describeGuestFiles(x guestfiles.Progress) string {
	files := plural(int(x.Files), "file")
	if x.Files > 1 {
		files += " and directories"
	}
	switch {
	case x.Total > x.Bytes:
		return humanize.Size(x.Bytes) + " of " + humanize.Size(x.Total)
	case x.Bytes > 0:
		return files + ", " + humanize.Size(x.Bytes)
	}
	return files
}

type filesGetCmd struct {
	Paths []string `arg:"" name:"path" help:"The path in the guest, such as /etc/hosts, or in one of its file systems, such as sdb1:/data."`
	To    string   `help:"The directory into which they are copied." default:"." placeholder:"DIRECTORY"`
	guestDisksFlag
}

func (filesGetCmd) examples() []example {
	return []example{{line: "pmsapp files get --disk /root/backups/vm1/latest/vm1.img /home/anna/plan.odt --to /root"}}
}

// fetchedPath is what `files get` prints for each path with --json.
type fetchedPath struct {
	Path string `json:"path"`
	To   string `json:"to"`
	guestfiles.Progress
}

// Help implements kong.HelpProvider.
func (filesGetCmd) Help() string {
	return "The copies keep their times, belong to root, and lack set-user-ID bits, ACLs and extended attributes. " +
		"Copied symbolic links can point to this machine's own files. The journal of NTFS is not replayed, so its " +
		"last changes might be missing. Copying stops when the target has only 1 GiB or 5 % left. If it is " +
		"interrupted, repeat it into another directory.\n\n" +
		"For Windows, / is C:, and upper and lower case must match. To an iscsi:// disk, the command logs in as " +
		"iqn.2008-11.org.linux-kvm, without CHAP.\n\n" +
		"The command needs guestfish."
}

func (cmd filesGetCmd) Run(e *env) error {
	paths, err := parseGuestPaths(cmd.Paths)
	if err != nil {
		return err
	}
	if err := guestfiles.CheckTarget(cmd.To, paths); err != nil {
		return errors.New(escapeControls(err.Error()))
	}
	return cmd.withGuest(e, func(g *guestfiles.Guest) error {
		var all []fetchedPath
		for _, p := range paths {
			x, err := g.Fetch(p, cmd.To, guestFilesProgress(e.Err, p))
			if err != nil {
				return err
			}
			to := filepath.Join(cmd.To, p.TargetName())
			if all = append(all, fetchedPath{p.String(), to, x}); !e.JSON {
				fmt.Fprintln(e.Out, escapeControls(fmt.Sprintf("Copied %s to %s: %s.", p, to, describeGuestFiles(x))))
			}
		}
		return e.show(all, func(io.Writer) {})
	})
}
