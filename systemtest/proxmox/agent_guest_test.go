package proxmox

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/debian"
)

// agentInit is the first process of a guest with an agent. It mounts both disks, and runs each line that its serial
// port gets. The agent's hook delays a freeze while the file /slow exists.
const agentInit = `#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir -p /dev /proc /sys /a /b /var/run
mount -t devtmpfs dev /dev && mount -t proc proc /proc && mount -t sysfs sys /sys
insmod /virtio_blk.ko || exit
echo 0 >/proc/sys/vm/dirty_writeback_centisecs
until [ -e /dev/vdb ] && [ -e /dev/vport0p1 ]; do sleep 0.1; done
mount -t ext4 -o commit=600 /dev/vda /a && mount -t ext4 -o commit=600 /dev/vdb /b
printf '#!/bin/sh\necho $1 >>/hooks\nwhile [ -e /slow ]; do sleep 0.1; done\n' >/hook && chmod +x /hook
qemu-ga --path /dev/vport0p1 --fsfreeze-hook=/hook --daemonize
stty -F /dev/ttyS0 -echo
echo "exit 0"
while read -r line; do sh -c "$line" </dev/null; echo "exit $?"; done
`

// makeAgentImage makes the directory $1 with a kernel and an initramfs, from Debian's packages. $2 is agentInit.
const makeAgentImage = `set -e
all=$1.all small=$1.small
mmdebstrap --mode=root --variant=extract --include=base-files,linux-image-cloud-amd64,qemu-guest-agent,busybox-static \
	--aptopt='Acquire::Languages "none"' ` + debian.Appliance + ` "$all"
mkdir -p "$1" "$small/bin"
cp "$all"/boot/vmlinuz-* "$1/kernel"
cp "$all/bin/busybox" "$all/usr/sbin/qemu-ga" "$small/bin"
for library in $(chroot "$all" /lib64/ld-linux-x86-64.so.2 --list /usr/sbin/qemu-ga | grep -o '/[^ ]*'); do
	mkdir -p "$small${library%/*}"
	chroot "$all" /bin/busybox cat "$library" >"$small$library"
	chmod +x "$small$library"
done
"$small/bin/busybox" xzcat "$all"/lib/modules/*/kernel/drivers/block/virtio_blk.ko.xz >"$small/virtio_blk.ko"
printf %s "$2" >"$small/init"
chmod +x "$small/init"
(cd "$small" && find . | bin/busybox cpio -o -H newc) >"$1/initramfs"
`

// agentGuest is a Linux with the real QEMU guest agent. It has the file systems /a and /b.
type agentGuest struct {
	t     testing.TB
	in    io.Writer
	lines chan string // what it prints
}

// bootAgentGuest starts the virtual machine id as Proxmox does, with two disks that have empty file systems.
func (s site) bootAgentGuest(image, id string, disks ...string) agentGuest {
	s.t.Helper()
	sockets := filepath.Join(s.root, "var/run/qemu-server", id)
	args := []string{"-nodefaults", "-display", "none", "-m", "128", "-serial", "stdio", "-no-reboot",
		"-kernel", filepath.Join(image, "kernel"), "-initrd", filepath.Join(image, "initramfs"),
		"-append", "console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests no_timer_check",
		"-qmp", "unix:" + sockets + ".qmp,server=on,wait=off",
		"-chardev", "socket,id=qga,path=" + sockets + ".qga,server=on,wait=off",
		"-device", "virtio-serial", "-device", "virtserialport,chardev=qga,name=org.qemu.guest_agent.0"}
	empty := filepath.Join(s.t.TempDir(), "ext4")
	container.Run(s.t, "mkfs.ext4", "-q", "-E", "lazy_itable_init=0", empty, fmt.Sprint(frozenDiskSize>>10, "k"))
	for i, disk := range disks {
		s.Must(s.qemu(disk, fmt.Sprint("write -s ", empty, " 0 ", frozenDiskSize), "flush"))
		args = append(args, "-blockdev", fmt.Sprintf(`{"driver":"raw","node-name":"d%d","file":%s}`, i, s.options(disk)),
			"-device", fmt.Sprint("virtio-blk-pci,drive=d", i))
	}
	cmd := exec.Command("qemu-system-x86_64", args...)
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	s.Must(err)
	out, err := cmd.StdoutPipe()
	s.Must(err)
	child.Start(s.t, cmd)
	g := agentGuest{s.t, in, make(chan string, 1000)}
	go func() {
		defer close(g.lines)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			g.lines <- strings.TrimSpace(lines.Text())
		}
	}()
	g.await("the boot")
	return g
}

// run runs a line of shell, which must succeed, and returns its output. A write to a frozen file system never ends.
func (g agentGuest) run(line string) string {
	g.t.Helper()
	fmt.Fprintln(g.in, line)
	return g.await(line)
}

func (g agentGuest) await(what string) (out string) {
	g.t.Helper()
	for timeout := time.After(5 * local.Timeout); ; {
		select {
		case line, isOn := <-g.lines:
			if line == "exit 0" {
				return out
			}
			if out += line + "\n"; !isOn || strings.HasPrefix(line, "exit ") {
				g.t.Fatalf("in the guest, %s has failed:\n%s", what, out)
			}
		case <-timeout:
			g.t.Fatalf("in the guest, %s does not end:\n%s", what, out)
		}
	}
}
