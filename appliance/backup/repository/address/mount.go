package address

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/pmsapp/pmsapp/internal/mounttable"
)

// Mount describes the mounted file system that contains a directory of this machine.
type Mount struct {
	// FileSystem is the same for all directories that share their space, whichever path leads to them. It is empty if
	// that is not known.
	FileSystem string     `json:"FileSystem,omitempty"`
	Type       string     `json:"Type,omitempty"`   // as mount(8) names it
	Server     netip.Addr `json:"Server,omitzero"`  // only for NFS
	Export     string     `json:"Export,omitempty"` // only for NFS: the path on the server
}

// MountOf returns the mount that contains a directory. The last component of the path need not exist. The call blocks
// for as long as a NAS hangs.
func MountOf(dir string) Mount {
	resolved, err := filepath.EvalSymlinks(dir + "/.")
	if err != nil {
		resolved, err = filepath.EvalSymlinks(filepath.Dir(dir) + "/.")
	}
	if err != nil { // No repository can be there.
		return Mount{}
	}
	table, _ := mounttable.Read(os.DirFS("/")) // without the table nothing is known to be mounted
	return mountIn(table, resolved)
}

// mountIn finds a directory in a table of mounts.
func mountIn(table mounttable.Table, dir string) Mount {
	m := table.Of(dir)
	found := Mount{FileSystem: m.Device, Type: m.Type}
	if m.Type == "zfs" { // Each dataset of a ZFS pool has a device of its own.
		pool, _, _ := strings.Cut(m.Source, "/")
		found.FileSystem = "zfs:" + pool
	}
	for _, option := range m.Options {
		if text, ok := strings.CutPrefix(option, "addr="); ok && strings.HasPrefix(m.Type, "nfs") {
			_, export, _ := strings.Cut(m.Source, ":/")
			found.Export = "/" + export
			found.Server, _ = netip.ParseAddr(text) // zero if the kernel writes something new
		}
	}
	return found
}
