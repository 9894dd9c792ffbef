// Package realpath tells where a directory really is, whichever symbolic links and bind mounts lead to it.
package realpath

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// Location is the place of a directory on one machine. Nodes send it to each other. The zero value means no location.
type Location struct {
	Path   string `json:"path"`             // its path without symbolic links
	Device string `json:"device,omitempty"` // of its file system; empty: not known
	Inner  string `json:"inner,omitempty"`  // its path from the root of that file system
}

// Of returns the location of a directory, which need not exist. It may block if the directory is on a NAS that does not
// answer.
func Of(dir string) Location {
	if !filepath.IsAbs(dir) {
		return Location{}
	}
	table, _ := mounttable.Read(os.DirFS("/")) // Without it, bind mounts are not resolved.
	return locate(table, resolve(filepath.Clean(dir)))
}

// resolve resolves the symbolic links in the longest existing prefix of a path, and appends the rest unchanged.
func resolve(dir string) string {
	if resolved, err := filepath.EvalSymlinks(dir); err == nil {
		return resolved
	}
	if dir == "/" {
		return dir
	}
	return filepath.Join(resolve(filepath.Dir(dir)), filepath.Base(dir))
}

func locate(table mounttable.Table, dir string) Location {
	m := table.Of(dir)
	if m.Point == "" || strings.HasPrefix(m.Type, "nfs") { // Different exports can have the same device and root.
		return Location{Path: dir}
	}
	return Location{dir, m.Device, filepath.Join(m.Root, strings.TrimPrefix(dir, m.Point))}
}

// Contains tells whether the given location is the directory l itself, or lies below it. A directory on another file
// system that is mounted below l does not count.
func (l Location) Contains(inner Location) bool {
	return l.Device == inner.Device && (isIn(inner.Path, l.Path) || isIn(inner.Inner, l.Inner))
}

func isIn(path, dir string) bool {
	return dir != "" && path != "" && strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}
