package guestfiles

import (
	"errors"
	"path"
	"strings"
)

// errReparsePoint is returned for files and folders of NTFS whose data only a filter driver of Windows can find.
var errReparsePoint = errors.New("only Windows can read what it has deduplicated, compacted or left to OneDrive: " +
	`attach the disk to the guest ("Attach an old disk" in /usr/share/doc/pmsapp/RESTORE.md)`)

// isReparsePoint reports whether the target of a symbolic link is the text by which ntfs-3g shows such a file. It goes
// on with "tag" and a number, or with "point" in older releases.
func isReparsePoint(target string) bool { return strings.HasPrefix(target, "unsupported reparse ") }

// leadsThroughReparsePoint reports whether a file or one of the folders above it is such a reparse point.
func (g *Guest) leadsThroughReparsePoint(file string) bool {
	for ; file != path.Dir(file); file = path.Dir(file) {
		target, err := g.fish.tryString("readlink", file)
		if !isRefusal(err) {
			return isReparsePoint(target)
		}
	}

	return false
}
