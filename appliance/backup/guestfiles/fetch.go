package guestfiles

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// TargetName returns the name under which the path is fetched. The user has chosen it, and not the guest.
func (p Path) TargetName() string {
	if p.path != "/" {
		return path.Base(p.path)
	}
	return "files-of-" + strings.ReplaceAll(cmp.Or(p.fileSystem, "guest"), "/", "-")
}

// CheckTarget returns an error if the paths cannot all be fetched into a directory without overwriting something. It
// saves the start of libguestfs, and Fetch does not rely on it.
func CheckTarget(dir string, paths []Path) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	taken := map[string]Path{}
	for _, p := range paths {
		name := p.TargetName()
		if other, ok := taken[name]; ok {
			return fmt.Errorf("%s and %s have the same name: fetch them into different directories", other, p)
		}
		taken[name] = p
		if _, err := root.Lstat(name); err == nil {
			return fmt.Errorf("%s exists, and nothing is overwritten: choose another directory with --to",
				filepath.Join(dir, name))
		}
	}
	return nil
}

// Fetch copies a file or a whole directory into a directory of the host, under the path's TargetName. It follows
// symbolic links in the path as the guest would, and copies those below it as links. It calls report as it goes on.
func (g *Guest) Fetch(p Path, dir string, report func(Progress)) (Progress, error) {
	resolved, e, err := g.find(p)
	if err != nil {
		return Progress{}, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Progress{}, err
	}
	defer root.Close()
	top, err := root.Open(".")
	if err != nil {
		return Progress{}, err
	}
	defer top.Close()
	w, name := &targetWriter{ctx: g.fish.ctx, warn: g.warn, report: report, space: guardSpace(top)}, p.TargetName()
	switch e.Type {
	case TypeFile:
		w.progress.Total = e.Size
		err = g.fish.stream(func(r io.Reader) error { return w.writeFile(root, name, e, r) }, "download", resolved, "-")
	case TypeDirectory:
		err = g.fish.stream(func(r io.Reader) error { return w.writeTree(root, name, r) }, "tar-out", resolved, "-",
			"numericowner:true")
		if err != nil && w.progress.Files > 0 {
			// The tar in libguestfs pads a file that it cannot read, and fails only at its end.
			err = fmt.Errorf("%w; %s is incomplete, and has zeros where a file of the guest could not be read", err,
				filepath.Join(dir, name))
		}
	default:
		err = errors.New("it is neither a file nor a directory")
	}
	if err == nil && w.unreadable > 0 {
		err = fmt.Errorf("%s lacks %s: %w", filepath.Join(dir, name),
			humanize.Abridged([]string{w.firstUnreadable}, w.unreadable), errReparsePoint)
	}
	if err != nil {
		return w.progress, fmt.Errorf("fetching %s: %w", p, err)
	}
	return w.progress, nil
}
