package packages

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/container"
)

// office is two Proxmox hosts and a NAS, each with systemd and sshd. testdata/setup/README describes the hosts. The
// admin types on pve1, which alone has the packages installed. The NAS has the user admin, who may use sudo.
type office struct {
	*testing.T
	pve1, pve2, nas *container.Machine
}

// prepareMachine gives a machine its address and its own key for sshd. The wrappers note the arguments of the programs
// that could be given a secret.
const prepareMachine = `ip address add 192.0.2.%d/24 dev eth0 && ip link set eth0 up
hostname %s
printf '192.0.2.4 nas\n192.0.2.9 off\n127.0.1.1 %%s\n' "$(hostname)" >>/etc/hosts
rm /etc/ssh/ssh_host_* && ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key && systemctl restart ssh
for program in perl ssh; do
	printf '#!/bin/sh\necho "$*" >>/var/log/arguments\nexec /usr/bin/%%s "$@"\n' $program >/usr/local/bin/$program
	chmod 755 /usr/local/bin/$program
done
printf 'Package: open-iscsi\nStatus: install ok installed\nVersion: 1\nArchitecture: all\n' >>/var/lib/dpkg/status
printf 'Maintainer: none\nDescription: a stand-in\n\n' >>/var/lib/dpkg/status`

func newOffice(t *testing.T, tree string) office {
	t.Helper()

	packages, pve := t.TempDir(), t.TempDir()
	t.Setenv("OUT", packages)
	t.Setenv("NODE_ONLY", "1")
	container.Run(t, top+"/packaging/debian/make", "amd64")

	testdata, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}

	var all []*container.Machine
	for _, name := range []string{"pve1", "pve2", "nas"} {
		c := container.Config{Name: name, Trees: []string{tree},
			Bind: map[string]string{"/packages": packages, "/srv": t.TempDir()}}
		if name != "nas" {
			c.Trees = []string{testdata + "/setup", tree}
			c.Bind["/etc/pve"] = pve
			c.Bind["/usr/share/perl5/PVE/Tools.pm"] = testdata + "/proxmox/usr/share/perl5/PVE/Tools.pm"
		}

		all = append(all, container.New(t, c))
		all[len(all)-1].Boot()
	}

	for i, m := range all {
		m.WaitReady()
		m.Run(fmt.Sprintf(prepareMachine, i+2, m.Name))
	}

	o := office{t, all[0], all[1], all[2]}
	key := o.pve1.Run(`mkdir -m 700 /etc/pve/priv; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cat /root/.ssh/id_ed25519.pub`)

	o.pve1.Run("dpkg --install /packages/*.deb")
	o.pve2.Run(`echo '` + key + `' >/root/.ssh/authorized_keys
echo "pve2 $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/pve/known_hosts`)
	o.nas.Run(`useradd --create-home admin && echo admin:` + sudoPassword + ` | chpasswd
install -d -o admin /home/admin/.ssh && echo '` + key + `' >/home/admin/.ssh/authorized_keys
echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin`)

	return o
}

const sudoPassword = "correct-horse"

func (o office) machines() []*container.Machine { return []*container.Machine{o.pve1, o.pve2, o.nas} }

// refuses expects a command on pve1 to fail, and to say all of the texts.
func (o office) refuses(command string, texts ...string) {
	o.Helper()

	out, err := o.pve1.Try(command)
	if err == nil {
		o.Fatalf("expected %s to fail, got: %s", command, out)
	}

	o.expectTexts(command, out, texts...)
}

func (o office) expectTexts(what, out string, texts ...string) {
	o.Helper()

	for _, text := range texts {
		if !strings.Contains(out, text) {
			o.Errorf("expected %q from %s, got: %s", text, what, out)
		}
	}
}

// atTerminal runs a command at a terminal, with job control. The script in the parameter typist prints what is typed.
func atTerminal(m *container.Machine, command, typist string) string {
	m.Helper()

	if err := os.WriteFile(m.Root+"/root/command", []byte("stty cols 200; set -m; "+command), 0o600); err != nil {
		m.Fatal(err)
	}

	return m.Run("{ " + typist + "; } | script --quiet --return --command 'sh /root/command' /dev/null")
}

// expectUnchanged checks that no machine has a state, a pool or another configuration, and that Proxmox is as it was.
func (o office) expectUnchanged() {
	o.Helper()

	for _, m := range o.machines() {
		m.Expect("nothing is changed before the admin agrees", `find /var/lib/pmsapp /srv -mindepth 1 2>/dev/null || true
ls -d /etc/pve/firewall /etc/pve/storage.cfg 2>/dev/null || true
[ ! -e /etc/pmsapp ] || cmp /etc/pmsapp/pmsapp.toml /usr/share/pmsapp/pmsapp.example.toml`, "")
	}
}

// wipe makes all machines new again. They keep their packages.
func (o office) wipe() {
	for _, m := range o.machines() {
		m.Run("systemctl disable pmsapp; systemctl stop --no-block pmsapp; systemctl kill --signal=KILL pmsapp || true")
	}

	for _, m := range o.machines() {
		m.Run(`systemctl stop pmsapp
rm -rf /var/lib/pmsapp /srv/* /etc/pve/firewall /etc/pve/storage.cfg /etc/pve/priv/storage
cp /usr/share/pmsapp/pmsapp.example.toml /etc/pmsapp/pmsapp.toml
for address in 10 21 22; do
	while ip -4 address show | grep -q "192.0.2.$address/"; do sleep 0.2; done
done`)
	}
}
