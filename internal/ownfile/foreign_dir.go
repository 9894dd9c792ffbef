package ownfile

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
)

// This file decides which directories root distrusts.

// daemonUser is the user as which the packages run the daemon. Tests change it.
var daemonUser = "pmsapp"

var isRootsNode atomic.Bool

// ServeFrom tells that this process is the daemon with this state directory. If that directory is root's, as in a
// container, there is no daemon with fewer rights to distrust. OpenFile then follows all links.
func ServeFrom(state string) {
	var st syscall.Stat_t
	isRootsNode.Store(syscall.Stat(state, &st) == nil && st.Uid == 0)
}

// foreignDir is a directory of another user than root.
type foreignDir struct {
	path  string
	owner uint32
	rest  string // what follows it in the path in which it was found
}

// firstForeignDir returns the first directory in a path that belongs to another user than root. It finds none unless
// this process runs as root.
func firstForeignDir(path string) (_ foreignDir, found bool) {
	path, err := filepath.Abs(path)
	if err != nil || os.Geteuid() != 0 || isRootsNode.Load() {
		return foreignDir{}, false
	}

	for dir, rest := "", path[1:]; strings.Contains(rest, "/"); {
		var next string
		next, rest, _ = strings.Cut(rest, "/")
		dir += "/" + next

		var st syscall.Stat_t
		if syscall.Stat(dir, &st) == nil && st.Uid != 0 && st.Uid != unmappedUID() {
			return foreignDir{dir, st.Uid, rest}, true
		}
	}

	return foreignDir{}, false
}

// mayLinkTo tells whether root may use an open directory, whichever links in d have led there. The owner of d gains
// nothing by a directory of its own, and the daemon's directories are where root means to work.
func (d foreignDir) mayLinkTo(target *os.File) bool {
	var st syscall.Stat_t
	if syscall.Fstat(int(target.Fd()), &st) != nil {
		return false
	}
	if st.Uid == d.owner {
		return true
	}

	daemon, err := user.Lookup(daemonUser)

	return err == nil && st.Uid != 0 && daemon.Uid == strconv.Itoa(int(st.Uid))
}

// unmappedUID returns the owner of the root directory. In a user namespace that is how the host's root appears.
func unmappedUID() uint32 {
	var st syscall.Stat_t
	_ = syscall.Stat("/", &st) // It counts as root's then.

	return st.Uid
}
