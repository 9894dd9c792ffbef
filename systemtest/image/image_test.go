package image

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

var made = flag.String("images", "", "a directory of images that packaging/image/make has made; empty: they are made")

// memoryLimit is how much memory may be in use just after the start, without the page cache, in MiB. It is the sum of
// what the manual states for the operating system (APPLIANCE.md) and for the program (SIZING.md).
const memoryLimit = 160 + 80

// nodeWithLUN is the beginning of cloud-init's settings, to which further commands can be added. The log goes to the
// serial port, which is all that the test can see of the machine.
const nodeWithLUN = `#cloud-config
hostname: node1
bootcmd:
- mkdir -p /run/systemd/journald.conf.d
- printf '[Journal]\nForwardToConsole=yes\nTTYPath=/dev/ttyS0\nMaxLevelConsole=info\n' >/run/systemd/journald.conf.d/test.conf
- systemctl restart systemd-journald
write_files:
- path: /etc/pmsapp/pmsapp.toml
  content: |
    pools = ["%s"]
runcmd:
- appliance init
- |
  until pmsapp volume create vm1 --size 64M --replicas 1; do sleep 1; done
  pmsapp lun export vm1 --everybody --yes
`

// settings returns cloud-init's files for a node that has a LUN in a pool, and then runs further commands.
func settings(pool, commands string) map[string]string {
	return map[string]string{"meta-data": "instance-id: test\n",
		"user-data": fmt.Sprintf(nodeWithLUN, pool) + commands}
}

// reportUnitsAndMemory waits for the end of cloud-init's process, which outlives its last stage for a moment. Its
// pages then lie in the free lists of the processors, which MemAvailable leaves out.
const reportUnitsAndMemory = `- |
  echo "test: failed units: $(systemctl --failed --plain --no-legend | wc -l)" $(systemctl --failed --plain --no-legend)
  systemd-run --no-block --property=After=cloud-final.service --property=Type=oneshot \
    --property='ExecStartPre=/bin/sh -c "while systemctl --quiet is-active cloud-init-main; do sleep 1; done"' \
    awk '/^Mem/ { m[$1] = $2 } /^ +count:/ { listed += 4 * $2 }
      END { printf "test: %d MiB in use\n", (m["MemTotal:"] - m["MemAvailable:"] - listed) / 1024 }' \
      /proc/meminfo /proc/zoneinfo
`

// TestAppliance builds the image, checks each form, and starts it with settings. A host uses the machine's LUN, and
// the power button shuts the machine down.
func TestAppliance(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, for a network of its own")
	}
	for _, tool := range []string{"mmdebstrap", "qemu-system-x86_64", "qemu-io", "mcopy", "sfdisk", "grub-mkimage",
		"gpg", "apt-ftparchive", "genisoimage"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(tool, "is not installed")
		}
	}
	if _, err := os.Stat(firmware); err != nil {
		t.Skip("UEFI's firmware is not installed (Debian package ovmf): ", err)
	}
	dir := *made
	if dir == "" {
		dir = t.TempDir()
		t.Setenv("OUT", dir)
		t.Setenv("FORMS", "qcow2 ova vhdx")
		t.Log(run(t, "../../packaging/image/make"))
	}
	image := only(t, dir, "*.qcow2")
	t.Run("forms", func(t *testing.T) { checkForms(t, dir) })
	t.Run("settings", func(t *testing.T) { bySettings(t, image) })
	t.Run("page", func(t *testing.T) { byWebInterface(t, image) })
	t.Run("kernel", func(t *testing.T) { rebootsIntoNewKernel(t, image) })
	t.Run("import", func(t *testing.T) { bootsAfterImport(t, image) })
}

// bySettings starts an ordinary PC that cloud-init makes a node with a LUN.
func bySettings(t *testing.T, image string) {
	m := start(t, image, settings("/dev/disk/by-id/ata-QEMU_HARDDISK_pool1", reportUnitsAndMemory),
		hardware{isPC: true})
	memory := m.waitForConsole(`test: (\d+) MiB in use`)
	t.Log(memory, "MiB of memory in use")
	if mib, err := strconv.Atoi(memory); err != nil || mib > memoryLimit {
		t.Errorf("%s MiB of memory are in use, want at most %d", memory, memoryLimit)
	}
	m.waitForConsole("test: failed units: (0)")

	m.useLUN("write -P 7 0 1M")
	m.useLUN("read -P 7 0 1M", "read -P 0 1M 1M")
	m.powerOff()
	reported := m.consoleTail(1 << 20)
	if !strings.Contains(reported, "Stopped pmsapp.service") || !strings.Contains(reported, "reboot: Power down") ||
		strings.Contains(reported, "Killing process") {
		t.Error("it did not shut down in order")
	}
}

// byWebInterface starts a machine without settings. It shows a claim code on its console, with which it is made a node.
func byWebInterface(t *testing.T, image string) {
	m := start(t, image, nil, hardware{isUEFI: true})
	m.waitForConsole("Secure boot (enabled)")
	code := m.waitForConsole(`Claim code: (\S+)`)
	answer := m.host("curl", "--silent", "--show-error", "--insecure", "--retry", "20", "--retry-all-errors",
		"--header", "Authorization: Bearer "+code, "https://127.0.0.1:7443/v1/setup", "--data",
		`{"pools": ["/dev/disk/by-id/virtio-pool1"], "accept": ["state", "memory", "clock", "host"]}`)
	if !strings.Contains(answer, `"token"`) {
		t.Fatal(answer)
	}
	m.waitForConsole(`This is a node\. Web interface: (https://10\.0\.2\.15:7443)`)
	m.powerOff()
}
