package appliances

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

const (
	top    = "../.."
	recipe = top + "/packaging/image/"
	script = "/usr/lib/pmsapp/appliance/login"
)

// tree returns the image's root tree, without a kernel. It is built again only when its list of packages or files has
// changed. install puts our packages and the present contents of the files into it each time.
func tree(t *testing.T, packages string) string {
	t.Helper()
	return treeOf(t, "", packages)
}

// treeOf does the same for a release of Debian, such as bookworm. An empty suite means that of the image.
func treeOf(t *testing.T, suite, packages string) string {
	t.Helper()
	of := suite
	for _, name := range []string{"packages", "root", "finish"} {
		text, err := os.ReadFile(recipe + name)
		if err != nil {
			t.Fatal(err)
		}
		of += string(text)
	}
	if err := filepath.WalkDir(recipe+"tree", func(path string, _ fs.DirEntry, err error) error {
		of += path + "\n"
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return container.Tree(t, "appliances", of, func(root string) {
		dir := t.TempDir()
		t.Setenv("SOURCE_DATE_EPOCH", "1750000000")
		t.Setenv("BOOT", "no")
		t.Setenv("SUITE", suite)
		container.Run(t, recipe+"root", "amd64", "appliance", packages, dir)
		container.Run(t, "mkdir", root)
		container.Run(t, "tar", "-C", root, "-xf", dir+"/root.tar")
		container.Run(t, "touch", root) // it has the image's time, and would be removed as long unused
	})
}

var built = flag.String("packages", "", "a directory with the result of packaging/debian/make; empty: it is run")

// debianPackages builds our Debian packages and returns their directory.
func debianPackages(t *testing.T) (dir string) {
	t.Helper()
	if *built != "" {
		return *built
	}
	dir = t.TempDir()
	t.Setenv("OUT", dir)
	container.Run(t, top+"/packaging/debian/make", "amd64")
	return dir
}

// install returns the image's trees with our present packages and files. They are adapted to containers, which cannot
// see the UUID of any firmware.
func install(t *testing.T, tree, packages string) []string {
	t.Helper()
	return container.Change(t, []string{tree}, func(root string) {
		container.Run(t, "sh", "-ec", `tar -C "$0" --owner=0 --group=0 --mode=u=rwX,go=rX -c . |
tar -C "$1" --keep-directory-symlink -x
cp "$2"/pmsapp_*.deb "$2"/pmsapp-appliance_*.deb "$2"/pmsapp-vsphere_*.deb "$1/tmp"
chroot "$1" dpkg --install --recursive /tmp
rm "$1"/tmp/*.deb
mkdir "$1/etc/systemd/system/pmsapp-renew.service.d"
printf '[Service]\nEnvironment=DMI=/run/dmi\n' >"$1/etc/systemd/system/pmsapp-renew.service.d/container.conf"
: >"$1/etc/fstab"`, recipe+"tree", root, packages)
	})
}

// newer makes packages with a higher version in a directory. Their program and their script differ from the present
// ones but do the same.
func newer(t *testing.T, packages, dir string) (version string) {
	t.Helper()
	for name, changed := range map[string]string{"pmsapp": "/usr/bin/pmsapp", "pmsapp-appliance": script} {
		all, err := filepath.Glob(filepath.Join(packages, name+"_*.deb"))
		if err != nil || len(all) != 1 {
			t.Fatal(all, err)
		}
		version = strings.TrimSpace(container.Run(t, "dpkg-deb", "--field", all[0], "Version")) + "+1"
		container.Repack(t, all[0], version, dir, func(root string) {
			container.Run(t, "sh", "-c", `echo >>"$0"`, root+changed)
		})
	}
	return version
}
