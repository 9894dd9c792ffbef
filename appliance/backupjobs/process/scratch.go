package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// Scratch is the directories of one child. Its parent makes and removes them, because a child is ended by killing it.
type Scratch struct {
	Disk   string
	Memory string // empty if the machine offers no directory in memory
}

// inMemory returns the usual directories that are kept in memory. Only root can write to the first.
func inMemory() (all []string) {
	for _, dir := range []string{"/run", "/dev/shm"} {
		var fs unix.Statfs_t
		if unix.Statfs(dir, &fs) == nil && fs.Type == unix.TMPFS_MAGIC {
			all = append(all, dir)
		}
	}
	return all
}

// prefix is what the names of the directories of this starter's children begin with.
func (s Starter) prefix() string { return "pmsapp-backup-" + s.Owner + "-" }

func (s Starter) newScratch() (d Scratch, err error) {
	if err = os.MkdirAll(s.Dir, 0o700); err == nil {
		d.Disk, err = os.MkdirTemp(s.Dir, s.prefix())
	}
	if err != nil {
		return d, fmt.Errorf("making the cache of the backup process: %w", err)
	}
	for _, dir := range inMemory() {
		if d.Memory, err = os.MkdirTemp(dir, s.prefix()); err == nil {
			break
		}
	}
	return d, nil
}

func (s Starter) remove(d Scratch) {
	if err := errors.Join(os.RemoveAll(d.Disk), os.RemoveAll(d.Memory)); err != nil {
		s.Log.Warn("the cache of a backup process cannot be removed", "err", err)
	}
}

// Sweep removes the directories that children have left when their parent died. Call it before the first Start.
func (s Starter) Sweep() {
	for _, dir := range append(inMemory(), s.Dir) {
		entries, _ := os.ReadDir(dir) // Dir is made when it is needed
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), s.prefix()) {
				s.remove(Scratch{Disk: filepath.Join(dir, e.Name())})
			}
		}
	}
}
