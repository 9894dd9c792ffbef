package address

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Mount says what a directory of this machine lies on.
type Mount struct {
	// FileSystem is the same for all directories that share their space, whichever path leads to them. It is empty if
	// that is not known.
	FileSystem string     `json:",omitempty"`
	Type       string     `json:",omitempty"` // as mount(8) names it
	Server     netip.Addr `json:",omitzero"`  // only for NFS
	Export     string     `json:",omitempty"` // only for NFS: the path on the server
}

// MountOf returns the mount that has a directory, of which the last part need not exist. It may hang as long as a NAS
// does.
func MountOf(dir string) Mount {
	resolved, err := filepath.EvalSymlinks(dir + "/.")
	if err != nil {
		resolved, err = filepath.EvalSymlinks(filepath.Dir(dir) + "/.")
	}
	if err != nil { // No repository can be there.
		return Mount{}
	}
	table, _ := os.ReadFile("/proc/self/mountinfo") // without the table nothing is known to be mounted
	return mountIn(string(table), resolved)
}

// mountIn finds a directory in a table of mounts. proc(5) describes its lines:
//
//	ID PARENT DEVICE ROOT MOUNTPOINT OPTIONS [MORE...] - TYPE SOURCE OPTIONS
func mountIn(table, dir string) (found Mount) {
	plain, longest := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`), 0
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		dash := slices.Index(f, "-")
		if dash < 6 || len(f) < dash+4 {
			continue
		}
		at := strings.TrimSuffix(plain.Replace(f[4]), "/") + "/"
		if len(at) < longest || !strings.HasPrefix(dir+"/", at) {
			continue
		}
		found, longest = Mount{FileSystem: f[2], Type: f[dash+1]}, len(at)
		if found.Type == "zfs" { // Each dataset of a pool has a device of its own.
			pool, _, _ := strings.Cut(f[dash+2], "/")
			found.FileSystem = "zfs:" + pool
		}
		for option := range strings.SplitSeq(f[dash+3], ",") {
			if text, ok := strings.CutPrefix(option, "addr="); ok && strings.HasPrefix(f[dash+1], "nfs") {
				_, export, _ := strings.Cut(plain.Replace(f[dash+2]), ":/")
				found.Export = "/" + export
				found.Server, _ = netip.ParseAddr(text) // zero if the kernel writes something new
			}
		}
	}
	return found
}
