package catalogbackup

import (
	"os"
	"strings"
	"time"
)

const prefix, timeLayout, suffix = "catalog-", "20060102-150405", ".backup"

// nameOf returns the name of a backup's file. The owner is empty in the node's own directory.
func nameOf(at time.Time, owner string) string {
	if owner != "" {
		owner = "-" + owner
	}
	return prefix + at.UTC().Format(timeLayout) + owner + suffix
}

// timeOf returns when a backup was made. It returns false if nameOf cannot have made the name for this owner.
func timeOf(name, owner string) (time.Time, bool) {
	rest := strings.TrimPrefix(name, prefix)
	at, err := time.Parse(timeLayout, rest[:min(len(rest), len(timeLayout))])
	return at, err == nil && name == nameOf(at, owner)
}

// listBackups returns the names of one owner's backups in a directory, the oldest first.
func listBackups(dir, owner string) (all []string) {
	entries, _ := os.ReadDir(dir) // They are sorted by name. If the directory cannot be read, nothing is deleted.
	for _, e := range entries {
		if _, ok := timeOf(e.Name(), owner); ok {
			all = append(all, e.Name())
		}
	}
	return all
}

// newestBackupTime returns when the newest backup in the node's own directory was made, or the zero time if there is
// none.
func newestBackupTime(dir string) (at time.Time) {
	if all := listBackups(dir, ""); len(all) > 0 {
		at, _ = timeOf(all[len(all)-1], "")
	}
	return at
}
