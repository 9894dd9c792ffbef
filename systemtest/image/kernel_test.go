package image

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// newKernel is Debian's kernel for virtual machines. Unlike a newer version of the image's own, it is always at hand.
const newKernel = "linux-image-cloud-amd64"

// updateFromSeed updates the machine from a repository on cloud-init's disk.
const updateFromSeed = `- |
  : >/etc/apt/sources.list
  mount -r LABEL=CIDATA /mnt
  appliance source file:/mnt /mnt/pmsapp.asc
  appliance update
  echo "test: the update has ended with $?"
`

// rebootsIntoNewKernel installs a kernel by the appliance's own update, and expects it to start with Secure Boot.
func rebootsIntoNewKernel(t *testing.T, image string) {
	files := settings("/dev/disk/by-id/virtio-pool1", updateFromSeed)
	maps.Copy(files, kernelRepository(t))

	m := start(t, image, files, hardware{isUEFI: true})
	m.waitForConsole("Started (pmsapp.service)")

	status := m.waitForConsole(`test: the update has ended with (\d+)`)
	if status != "0" || !strings.Contains(m.consoleTail(1<<20), "Reboot this machine") {
		t.Fatalf("expected an update that asks for a reboot, got the status %s", status)
	}
	m.useLUN("write -P 7 0 1M")

	m.reboot()
	release := m.waitForConsole(`(?s)reboot: Restarting system.*Linux version (\S+)`)
	if !strings.HasSuffix(release, "-cloud-amd64") {
		t.Fatalf("expected the new kernel, got %s", release)
	}
	m.waitForConsole(`(?s)reboot: Restarting system.*Secure boot (enabled).*Started pmsapp.service`)
	m.useLUN("read -P 7 0 1M")
}

// kernelRepository returns the files of a signed repository, in which the image's kernel has newKernel as successor.
func kernelRepository(t *testing.T) map[string]string {
	dir := t.TempDir()
	run(t, "mmdebstrap", "--quiet", "--variant=extract", "--extract-hook=cd '"+dir+"' && "+
		`export APT_CONFIG=$MMDEBSTRAP_APT_CONFIG && `+
		`apt-get download $(apt-cache depends `+newKernel+` | sed -n 's/ *Depends: //p')`, debian.Appliance, os.DevNull)
	name := strings.TrimSpace(run(t, "dpkg-deb", "--field", only(t, dir, "*.deb"), "Package"))

	control := filepath.Join(t.TempDir(), "DEBIAN")
	fields := fmt.Appendf(nil, "Package: linux-image-amd64\nVersion: 99\nArchitecture: amd64\nDepends: %s\n"+
		"Maintainer: test <archive@pmsapp.invalid>\nDescription: the newest kernel\n", name)
	err := errors.Join(os.Mkdir(control, 0o755), os.WriteFile(control+"/control", fields, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	run(t, "dpkg-deb", "--build", filepath.Dir(control), dir)

	const key = "archive@pmsapp.invalid"
	t.Setenv("GNUPGHOME", t.TempDir())
	run(t, "gpg", "--batch", "--passphrase", "", "--quick-generate-key", key, "ed25519", "sign")
	run(t, "../../packaging/debian/repository", dir, key)

	return readFiles(t, dir)
}

func readFiles(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}

	files := map[string]string{}
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			t.Fatal(err)
		}
		files[entry.Name()] = string(content)
	}

	return files
}
