package packages

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

// installPlugin installs the package for Proxmox. The stand-ins take the place of what it depends on.
const installPlugin = "dpkg --install --force-depends /packages/pmsapp-proxmox_*_all.deb"

// onProxmox boots and shuts down a Proxmox host that is a node, and has an appliance, too. testdata/proxmox/README
// describes it.
func onProxmox(t *testing.T, tree, packages, version string) {
	standIns, err := filepath.Abs("testdata/proxmox")
	if err != nil {
		t.Fatal(err)
	}
	m := machine{container.New(t, container.Config{Name: "pve1", Trees: []string{standIns, tree},
		Bind: map[string]string{"/packages": packages, "/srv/pool1": t.TempDir()}})}
	m.Boot()
	m.WaitReady()
	m.prepareProxmox(version)
	m.CutPower()

	m.Boot()
	m.WaitReady()
	m.noted("the boot", "quorum", "start 900", "start 200", "start 100")
	m.Expect("systemd has no cycle to break", "journalctl --boot --grep='ordering cycle' --quiet", "")
	m.Run(installPlugin + " && dpkg --remove pmsapp-proxmox && " + installPlugin + " && systemctl start pmsapp-proxmox")
	m.noted("an upgrade and a removal")

	// A guest on another host shuts down later than this host.
	guest := exec.CommandContext(t.Context(), "qemu-io", "-f", "raw",
		"iscsi://"+portal+"/iqn.2026-11.app.pmsapp:pms-vm-300-disk-0/1")
	var output strings.Builder
	guest.Stdout, guest.Stderr = &output, &output
	commands, err := guest.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	running := child.Start(t, guest)
	m.served("host list | grep linux-kvm")
	m.Try("systemctl poweroff") // the command may end with the machine
	m.awaitFile("var/log/linger", "Waiting for guests")
	stopped := m.notes()
	fmt.Fprintln(commands, "write -P 7 0 64k")
	running.ExpectExit()
	commands.Close()
	if err := running.Wait(); err != nil || !strings.Contains(output.String(), "wrote 65536/65536") {
		t.Errorf("the guest on the other host has lost its disk: %v: %s", err, output.String())
	}
	m.WaitHalted()
	m.awaitFile("var/log/linger", "No guest needs this node")
	want := []string{"vzdump -stop", "shutdown 100", "shutdown 200", "shutdown 900"}
	if got := slices.DeleteFunc(stopped, func(s string) bool {
		return s == "stop pveproxy" || s == "stop qmeventd" // no node needs these
	}); !slices.Equal(got, want) {
		t.Errorf("before the node lingered: %q, want %q", got, want)
	}
	if last := m.notes(); len(last) < 2 || !slices.Equal(last[len(last)-2:], []string{"stop open-iscsi", "stop node"}) {
		t.Errorf("the node has to stop last, after the host's sessions: %q", last)
	}

	// The cluster comes back late, and the script does not work any more when the host shuts down.
	container.Run(t, "rm", m.Root+"/etc/systemd/system/multi-user.target.wants/pmsapp.service")
	container.Run(t, "sed", "-i", "s/STORAGE_WAIT=300/STORAGE_WAIT=0/",
		m.Root+"/usr/lib/systemd/system/pmsapp-proxmox-start.service")
	m.Boot()
	m.WaitReady()
	m.noted("a boot without the cluster", "quorum", "start 900", "no disk for 200", "start 200")
	m.Run("systemctl start pmsapp")
	m.awaitFile("var/log/order", "start 100")
	m.noted("the cluster's return", "start 100")

	m.Try("rm /usr/share/perl5/PmsApp/Order.pm && systemctl poweroff")
	m.WaitHalted()
	if got := m.notes(); !slices.Contains(got, "shutdown 100") || !slices.Contains(got, "shutdown 900") {
		t.Errorf("without the script Proxmox has to stop its guests as usual: %q", got)
	}
}

// prepareProxmox installs both packages, makes the node and a guest's disk, and enables the stand-ins. At each later
// boot the quorum and the node come late, so that guests which do not wait for them fail.
func (m machine) prepareProxmox(version string) {
	m.Helper()
	m.Run(`dpkg --install /packages/pmsapp_` + version + `_amd64.deb && ` + installPlugin + `
cat >/etc/pmsapp/pmsapp.toml <<'X'
name = "pve1"
pools = ["/srv/pool1"]
[virtual]
portal = "192.0.2.10:3260"
interface = "vmbr0"
X
systemctl enable --now networking
pmsapp init >/dev/null && systemctl enable --now pmsapp`)
	m.served("volume create pms-vm-300-disk-0 --size 16M --replicas 1",
		"lun export pms-vm-300-disk-0 --everybody --yes",
		"volume set pms-vm-300-disk-0 --label guest=300")
	m.Run(`cd /etc/systemd/system
mkdir -p pmsapp.service.d pmsapp-linger.service.d pve-cluster.service.d /etc/pve/priv/storage
{ pmsapp token add pms --role plugin --prefix pms-; echo pms-; } | tee /etc/pve/priv/storage/off.pmsapp \
	>/etc/pve/priv/storage/pms.pmsapp
cat >pmsapp.service.d/test.conf <<'X'
[Service]
ExecStart=
ExecStart=sh -c 'until [ -e /run/vm-900 ]; do sleep 0.1; done; sleep 1; exec pmsapp serve'
ExecStopPost=+note stop node
X
cat >pmsapp-linger.service.d/test.conf <<'X'
[Service]
ExecStop=
ExecStop=pmsapp node linger --quiet 1s
StandardOutput=append:/var/log/linger
X
cat >pve-cluster.service.d/test.conf <<'X'
[Service]
ExecStart=rm -f /etc/pve/quorate
ExecStart=sh -c '{ sleep 0.5; note quorum; touch /etc/pve/quorate; } &'
X
systemctl enable rrdcached pve-cluster corosync qmeventd pveproxy open-iscsi pve-ha-lrm pve-guests`)
}

// notes returns what the stand-ins have noted since the last call.
func (m machine) notes() []string {
	m.Helper()
	file := filepath.Join(m.Root, "var/log/order")
	text, err := os.ReadFile(file)
	if err = errors.Join(err, os.Truncate(file, 0)); err != nil {
		m.Fatal(err)
	}
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

// noted checks what the stand-ins have noted since the last look.
func (m machine) noted(during string, want ...string) {
	m.Helper()
	if got := m.notes(); !slices.Equal(got, want) {
		log, _ := m.Try("journalctl --boot --no-pager --unit='pmsapp-*' --unit='pve*'")
		m.Errorf("during %s: %q, want %q\n%s", during, got, want, log)
	}
}

// awaitFile waits until a file of the machine has a text.
func (m machine) awaitFile(file, text string) {
	m.Helper()
	if err := local.Wait(m.Context(), text, 2*time.Minute, func(context.Context) (bool, error) {
		has, err := os.ReadFile(filepath.Join(m.Root, file))
		return strings.Contains(string(has), text), errors.Join(err, fmt.Errorf("%s has %q", file, has))
	}); err != nil {
		m.Fatal(err, m.notes())
	}
}
