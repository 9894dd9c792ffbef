package address

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Mount says what this machine has mounted by NFS.
type Mount struct {
	Server netip.Addr `json:",omitzero"`
	Export string     `json:",omitempty"` // the path on the server
}

// MountOf returns the mount that has a directory, of which the last part need not exist. It is zero unless that is a
// mount of NFS. It may hang as long as a NAS does.
func MountOf(dir string) Mount {
	resolved, err := filepath.EvalSymlinks(dir + "/.")
	if err != nil {
		resolved, _ = filepath.EvalSymlinks(filepath.Dir(dir) + "/.") // if that fails, no repository can be there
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
		found, longest = Mount{}, len(at)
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
