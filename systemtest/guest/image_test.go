package guest

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/uml"
)

// packages are the guests' Debian packages besides the minimal system.
const packages = "netbase,udev,kmod,iproute2,procps,open-iscsi,multipath-tools,nfs-common,rpcbind,e2fsprogs," +
	"xfsprogs,fio,rsync,stress-ng,git,sanlock,user-mode-linux"

// image has what a guest is started from.
type image struct {
	kernel, root string
	unbound      bool // the guest is not bound to one processor
}

// noImage is used by tests without a guest.
func noImage(*testing.T) image { return image{} }

// findImage returns the image in the user's cache directory. If there is none, it makes one, which takes one to three
// minutes.
func findImage(t *testing.T) image {
	t.Helper()
	return imageWith(t, packages)
}

// imageWith does the same as findImage, for an image with other packages.
func imageWith(t *testing.T, packages string) image {
	t.Helper()
	img := uml.FindImage(t, packages)

	return image{kernel: img.Kernel, root: img.Root}
}

// tail returns the last lines of a text.
func tail(s string, lines int) string {
	all := strings.Split(strings.TrimSpace(s), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
