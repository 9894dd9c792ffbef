package container

import (
	"path/filepath"
	"testing"
)

// Repack makes a copy of a Debian package with another version and other files, and puts it into dir. change gets the
// directory that the package's files were unpacked to, and changes them.
func Repack(t testing.TB, deb, version, dir string, change func(root string)) {
	t.Helper()
	root := filepath.Join(t.TempDir(), "package")
	Run(t, "dpkg-deb", "--raw-extract", deb, root)
	Run(t, "sed", "-i", "s/^Version: .*/Version: "+version+"/", root+"/DEBIAN/control")
	change(root)
	Run(t, "dpkg-deb", "-Zgzip", "-z1", "--build", root, dir)
}
