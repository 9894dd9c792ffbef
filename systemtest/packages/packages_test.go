package packages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/release"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/container"
	"github.com/pmsapp/pmsapp/systemtest/rig/loop"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

const (
	top    = "../.."
	portal = "192.0.2.10:3260" // the virtual address
	user   = "ps -o user= -p $(systemctl show -P MainPID pmsapp)"
)

// build makes a repository with two versions of the package: the present one, and one that has the program of the
// previous release and a configuration with one more line. It returns the present version.
func build(t *testing.T, dir string) (version string) {
	t.Helper()
	home := t.TempDir() // for the signing key
	t.Setenv("GNUPGHOME", home)
	container.Run(t, "gpg", "--batch", "--passphrase", "", "--quick-generate-key", "test", "ed25519", "sign", "1d")
	t.Cleanup(func() { exec.Command("gpgconf", "--kill", "gpg-agent").Run() })
	t.Setenv("OUT", dir)
	container.Run(t, top+"/packaging/debian/make", "amd64")
	all, err := filepath.Glob(dir + "/pmsapp_*.deb")
	if err != nil || len(all) != 1 {
		t.Fatal(all, err)
	}
	plugin, err := filepath.Glob(dir + "/pmsapp-proxmox_*_all.deb")
	if err != nil || len(plugin) != 1 {
		t.Fatal(plugin, err)
	}
	for _, file := range []string{"PVE/Storage/Custom/PmsAppPlugin.pm", "PmsApp/Client.pm", "PmsApp/Device.pm"} {
		if !strings.Contains(container.Run(t, "dpkg-deb", "--contents", plugin[0]), " ./usr/share/perl5/"+file+"\n") {
			t.Errorf("the plugin for Proxmox lacks %s", file)
		}
	}
	if !strings.Contains(container.Run(t, "dpkg-deb", "--contents", all[0]), " ./usr/share/doc/pmsapp/RECOVERY.md\n") {
		t.Error("the package lacks the manual")
	}
	t.Setenv("OUT", t.TempDir())
	container.Run(t, top+"/packaging/debian/make", "amd64")
	container.Run(t, "diff", "--recursive", "--exclude=*Release*", "--exclude=pmsapp.asc", dir, os.Getenv("OUT"))

	container.Repack(t, all[0], "0.0.1", dir, func(old string) {
		container.Run(t, "cp", program.Release(t, release.Newest), old+"/usr/bin/pmsapp")
		// for the installation by hand
		container.Run(t, "cp", old+"/usr/bin/pmsapp", top+"/packaging/systemd/pmsapp.service", dir)
		// The configuration file was a conffile in the first packages. dpkg asks about it if both the admin and the
		// package have changed it.
		container.Run(t, "sh", "-c",
			`mkdir -p "$1/etc/pmsapp" && mv "$1/usr/share/pmsapp/pmsapp.example.toml" "$1/etc/pmsapp/pmsapp.toml" &&
sed -i '1i # The release before.' "$1/etc/pmsapp/pmsapp.toml" && echo /etc/pmsapp/pmsapp.toml >>"$1/DEBIAN/conffiles"`, "sh", old)
	})
	container.Run(t, top+"/packaging/debian/repository", dir, "test")
	return strings.TrimSpace(container.Run(t, "dpkg-deb", "--field", all[0], "Version"))
}

// TestPackage follows a node's life. It is installed by hand and runs as root, and then the package makes it run
// without root. It is upgraded while a host writes, gets its old program back, is removed and is purged.
func TestPackage(t *testing.T) {
	tree, inside := container.Inside(t, func() string {
		for _, tool := range []string{"apt-ftparchive", "gpg", "qemu-io"} {
			if _, err := exec.LookPath(tool); err != nil {
				t.Skip(tool, "is not installed")
			}
		}
		// The packages are built in the inner process, which cannot download modules.
		container.Run(t, "go", "tool", "-modfile="+top+"/internal/tools/go.mod", "nfpm", "--version")
		program.Release(t, release.Newest)
		return container.Debian(t)
	})
	if !inside {
		return
	}
	dir, pool := t.TempDir(), t.TempDir()
	now := build(t, dir)
	disk := loop.New(t, filepath.Join(t.TempDir(), "disk"), filepath.Join(t.TempDir(), "image"), 64<<20)
	var st unix.Stat_t
	if err := unix.Stat(disk.Path, &st); err != nil {
		t.Fatal(err)
	}
	m := boot(t, tree, dir, pool)
	m.Run(fmt.Sprintf("mknod -m 660 /dev/pool2 b %d %d && chgrp disk /dev/pool2", unix.Major(st.Rdev),
		unix.Minor(st.Rdev)))

	configured := m.Run(`install -m 755 /packages/pmsapp /usr/local/bin/
install -m 644 /packages/pmsapp.service /etc/systemd/system/
install -d -m 700 /var/lib/pmsapp && install -d /etc/pmsapp
cat >/etc/pmsapp/pmsapp.toml <<'X'
name = "node1"
pools = ["/srv/pool1", "/dev/pool2"]
[address]
nfs = "0.0.0.0:2049"
portmap = "0.0.0.0:111"
[virtual]
portal = "192.0.2.10:3260"
interface = "eth0"
X
chmod 600 /etc/pmsapp/pmsapp.toml
pmsapp init >/dev/null && systemctl enable --now pmsapp 2>/dev/null
cat /etc/pmsapp/pmsapp.toml`)
	m.served("volume create vm1 --size 64M --replicas 1", "lun export vm1 --address any --yes",
		"volume create busy --size 16M --replicas 1", "lun export busy --address any --yes")
	m.disk("write -P 7 0 1M")
	m.Expect("root runs what was installed by hand", user, "root\n")

	out := m.Run(`echo 'deb [signed-by=/packages/pmsapp.asc] file:/packages ./' >/etc/apt/sources.list
apt-get update && apt-get install -y --no-install-recommends -o Dpkg::Options::=--force-confold pmsapp=0.0.1`)
	m.Expect("it goes on beside the package", user, "root\n")
	reported := regexp.MustCompile(`(?m)^  (rm|systemctl) .*$`).FindAllString(out, -1) // the commands for the change
	if len(reported) != 2 {
		t.Fatal(out)
	}
	m.Run(strings.Join(reported, "\n"))
	m.served("pool list") // there is a leader, and systemd has finished the start
	m.Expect("it runs without root", user, "pmsapp\n")
	m.Expect("the disk can be used", "pmsapp pool list --json | grep -c '\"state\": \"ok\"'", "2\n")
	m.Expect("the pool is the user's", "stat -c %U /srv/pool1 /var/lib/pmsapp/identity", "pmsapp\npmsapp\n")
	m.disk("read -P 7 0 1M")
	m.Run("systemd-analyze verify pmsapp.service")

	t.Run("upgrade", func(t *testing.T) {
		m := machine{m.In(t)}
		was := m.Run("systemctl show -P MainPID pmsapp")
		goesOn := m.writes("busy")
		// Without a terminal for questions.
		t.Log(m.Run("apt-get install -y --no-install-recommends pmsapp </dev/null"))
		m.Expect("the new package is there", "dpkg-query -W -f '${Version}' pmsapp", now)
		m.Expect("the configuration is kept", "cat /etc/pmsapp/pmsapp.toml", configured)
		m.Expect("no other tool restarts the node", "grep -c '^.nrconf.*pmsapp' /etc/needrestart/conf.d/pmsapp.conf",
			"1\n")
		if m.Run("systemctl show -P MainPID pmsapp") == was {
			t.Error("the former program goes on")
		}
		goesOn()
		was = m.Run("systemctl show -P MainPID pmsapp")
		m.Run(`printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
/var/lib/dpkg/info/pmsapp.postinst configure && rm /usr/sbin/policy-rc.d`)
		m.Expect("policy-rc.d keeps the package from restarting the node", "systemctl show -P MainPID pmsapp", was)
		m.Run("apt-get install -y pmsapp-appliance")
		m.Expect("on a machine that is no appliance its parts do nothing", "systemctl show -P MainPID pmsapp; "+
			"systemctl cat getty@tty1 ssh systemd-networkd pmsapp-renew 2>&1 | grep pmsapp/", was)
		m.disk("read -P 7 0 1M")
		m.disk("write -P 8 1M 1M")
		exposure := m.Run("systemd-analyze security --no-pager --threshold=30 pmsapp.service")
		t.Log(exposure[strings.LastIndex(strings.TrimSpace(exposure), "\n")+1:])
		if log := m.Run("journalctl --no-pager --unit=pmsapp --since=-1min"); strings.Contains(log, "not permitted") {
			t.Error("something is forbidden that it needs:", log)
		}
	})
	t.Run("demo", func(t *testing.T) { m.In(t).Run("pmsapp demo --once") })
	t.Run("back", func(t *testing.T) {
		m := machine{m.In(t)}
		was := m.Run("systemctl show -P MainPID pmsapp")
		out := m.Run("apt-get install -y --allow-downgrades -o Dpkg::Options::=--force-confold pmsapp=0.0.1")
		if m.Run("systemctl show -P MainPID pmsapp") == was {
			t.Error("expected a restart with the former program, got:", out)
		}
		m.disk("read -P 8 1M 1M")
	})
	t.Run("remove", func(t *testing.T) {
		m := machine{m.In(t)}
		m.Run("apt-get remove -y pmsapp")
		m.Expect("a removal ends the node", "systemctl is-active pmsapp || test -e /usr/bin/pmsapp || echo gone",
			"inactive\ngone\n")
		m.Expect("it keeps the configuration", "cat /etc/pmsapp/pmsapp.toml", configured)
		m.Run("apt-get purge -y pmsapp && test ! -e /etc/pmsapp")
		m.Run("test ! -L /etc/systemd/system/multi-user.target.wants/pmsapp.service")
		m.Run("test -s /var/lib/pmsapp/identity && test -s /srv/pool1/pmsapp-pool")
		m.Run("apt-get install -y pmsapp && test -s /var/lib/pmsapp/identity")
		m.Expect("an installation starts nothing", "systemctl is-active pmsapp || systemctl is-enabled pmsapp",
			"inactive\ndisabled\n")
	})
	t.Run("idle sessions", idleSessions)
	m.CutPower() // the next machine has the same addresses
	t.Run("connector", func(t *testing.T) { withConnector(t, tree, dir) })
	t.Run("proxmox", func(t *testing.T) { onProxmox(t, tree, dir, now) })
}

// served runs commands on the node, and repeats them while it is starting.
func (m machine) served(commands ...string) {
	m.Helper()
	for _, c := range commands {
		m.Run("for i in $(seq 60); do pmsapp " + c + " >/tmp/out 2>&1 && exit 0; sleep 1; done; cat /tmp/out; exit 1")
	}
}

// writes makes a host write to a LUN until the returned function is called. That function fails the test if there was
// an error.
func (m machine) writes(volume string) func() {
	m.Helper()
	cmd := exec.Command("qemu-img", "bench", "-w", "-f", "raw", "-d", "4", "-c", "1000000000",
		"iscsi://"+portal+"/iqn.2026-11.app.pmsapp:"+volume+"/1")
	return child.Start(m.T, cmd).Kill
}

// disk runs a qemu-io command on the LUN at the virtual address. It tries again until the address answers.
func (m machine) disk(command string) {
	m.Helper()
	if err := local.Wait(m.Context(), command, time.Minute, func(ctx context.Context) (bool, error) {
		out, err := exec.CommandContext(ctx, "qemu-io", "-f", "raw", "-c", command,
			"iscsi://"+portal+"/iqn.2026-11.app.pmsapp:vm1/1").CombinedOutput()
		if err == nil && strings.Contains(string(out), "failed") { // on a mismatch qemu-io only prints a message
			m.Errorf("%s: %s", command, out)
		}
		return err == nil, fmt.Errorf("%w: %s", err, out)
	}); err != nil {
		m.Fatal(err)
	}
}
