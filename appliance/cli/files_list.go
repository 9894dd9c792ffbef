package cli

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/backup/guestfiles"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

type filesListCmd struct {
	Paths []string `arg:"" name:"path" optional:"" help:"The path in the guest, such as /etc, or in one of its file systems, such as sdb1:/data."`
	guestDisksFlag
}

func (filesListCmd) examples() []example {
	return []example{
		{"Look into the image of a backup that pmsapp backup browse shows:",
			"pmsapp files list --disk /root/backups/vm1/latest/vm1.img /home/anna"},
	}
}

// listedPath is what `files list` prints for each path with --json.
type listedPath struct {
	Path    string             `json:"path"`
	Entries []guestfiles.Entry `json:"entries"`
}

func (cmd filesListCmd) Run(e *env) error {
	paths, err := parseGuestPaths(cmd.Paths)
	if err != nil {
		return err
	}
	return cmd.withGuest(e, func(g *guestfiles.Guest) error {
		if len(paths) == 0 {
			all, err := g.FileSystems()
			if err != nil {
				return err
			}
			return e.show(all, func(w io.Writer) { printGuestFileSystems(w, all) })
		}
		var all []listedPath
		for _, p := range paths {
			entries, err := g.List(p, guestFilesProgress(e.Err, p))
			if err != nil {
				return err
			}
			if all = append(all, listedPath{p.String(), entries}); !e.JSON {
				// The table keeps its long lines, because a name that is broken into lines cannot be pasted.
				if err := layOut(e.Out, guestFileTable(p.String(), entries), 0); err != nil {
					return err
				}
			}
		}
		return e.show(all, func(io.Writer) {})
	})
}

func printGuestFileSystems(w io.Writer, all []guestfiles.FileSystem) {
	row(w, "FILE SYSTEM", "TYPE", "SIZE", "LABEL", "MOUNT POINT")
	for _, f := range all {
		size := ""
		if f.Size > 0 {
			size = humanize.Size(f.Size)
		}
		if f.Encrypted {
			f.Type += " (encrypted)"
		}
		row(w, escapeControls(f.Name), escapeControls(f.Type), size, escapeControls(f.Label),
			escapeControls(f.MountPoint))
	}
}

func guestFileTable(path string, entries []guestfiles.Entry) string {
	w := &strings.Builder{}
	fmt.Fprintf(w, "%s:\n", escapeControls(path))
	row(w, "TYPE", "MODE", "OWNER", "SIZE", "MODIFIED", "NAME")
	for _, x := range entries {
		name, size, modified := escapeControls(x.Name), "", ""
		switch x.Type {
		case guestfiles.TypeUnknown:
			row(w, x.Type, "", "", "", "", name)
			continue
		case guestfiles.TypeFile:
			size = humanize.Size(x.Size)
		case guestfiles.TypeLink:
			name += " -> " + escapeControls(x.Target)
		}
		if !x.Modified.IsZero() {
			modified = x.Modified.Local().Format(time.DateTime)
		}
		row(w, x.Type, fmt.Sprintf("%04o", x.Mode), fmt.Sprintf("%d:%d", x.UID, x.GID), size, modified, name)
	}
	return w.String()
}
