// Package image has the tests for the scripts that are in the appliance's image (directory package/tree).
package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// machine is a directory that the scripts use as the root of their machine.
type machine struct {
	*testing.T
	root string
}

func newMachine(t *testing.T) machine {
	m := machine{t, t.TempDir()}
	t.Setenv("ROOT", m.root)
	for _, dir := range []string{"etc/ssh", "etc/systemd/network", "var/lib/pmsapp", "var/lib/dpkg", "run", "usr/bin",
		"dmi", "bin"} {
		if err := os.MkdirAll(filepath.Join(m.root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("DMI", filepath.Join(m.root, "dmi"))
	t.Setenv("PATH", filepath.Join(m.root, "bin")+":"+os.Getenv("PATH")+":/usr/sbin:/sbin")
	m.write("usr/bin/pmsapp", "")
	m.write("etc/machine-id", "00112233445566778899aabbccddeeff\n")
	return m
}

func (m machine) write(name, text string) {
	m.Helper()
	if err := os.WriteFile(filepath.Join(m.root, name), []byte(text), 0o755); err != nil {
		m.Fatal(err)
	}
}

func (m machine) read(name string) string {
	m.Helper()
	b, err := os.ReadFile(filepath.Join(m.root, name))
	if err != nil {
		m.Fatal(err)
	}
	return string(b)
}

// stubCommand replaces a command by one that only prints a text.
func (m machine) stubCommand(command, text string) {
	m.write("bin/"+command, "#!/bin/sh\ncat <<'END'\n"+text+"\nEND\n")
}

func (m machine) run(script string, args ...string) {
	m.Helper()
	if out, err := exec.Command("package/tree/usr/lib/pmsapp/appliance/"+script, args...).CombinedOutput(); err != nil {
		m.Fatalf("%s: %v: %s", script, err, out)
	}
}

// TestNotices: the console of a machine shows what is wrong with it, and what to do.
func TestNotices(t *testing.T) {
	const address = "2: eth0    inet 192.0.2.7/24 brd 192.0.2.255 scope global eth0\\       valid_lft forever"
	twin := `{"Node":"n1","Why":"node1 runs at 192.0.2.8:7460 with the same identity","Time":"2026-01-01T00:00:00Z"`
	const card = "2: eth0: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1500"
	const probed = "[Address]\nAddress=192.0.2.11/24\nDuplicateAddressDetection=ipv4\n\n[Match]\nName=eth0\n"
	node := map[string]string{"var/lib/pmsapp/identity": ""}
	for name, c := range map[string]struct {
		address, disks string
		files          map[string]string
		old            bool // the clock is at 1970
		want           []string
	}{
		"all is well": {address: address, disks: "disk\ndisk"},
		"no DHCP":     {disks: "disk\ndisk", want: []string{"no address", `Type "address"`}},
		"another has its address": {address: card, disks: "disk\ndisk",
			files: map[string]string{"etc/systemd/network/1.network": probed},
			want:  []string{"Another machine has this one's address, 192.0.2.11.", `type "address"`}},
		"no disk":         {address: address, disks: "disk\nrom", want: []string{"no disk for a pool"}},
		"a clock of 1970": {address: address, disks: "disk\ndisk", old: true, want: []string{"clock says 1970-01-01"}},
		"a node":          {address: address, files: node, want: []string{"https://192.0.2.7:7443", `Type "token"`}},
		"a node without its pool": {address: address,
			files: map[string]string{"run/pmsapp-joined": "it is another's", "var/lib/pmsapp/identity": ""},
			want:  []string{"https://192.0.2.7:7443", "a pool could not be used: it is another's"}},
		"an old token": {address: address, files: map[string]string{"run/pmsapp-failed": "the token is too old"},
			want: []string{"could not become a node", "the token is too old"}},
		"a second address is missing": {address: card + "\n" + address, disks: "disk\ndisk",
			files: map[string]string{"etc/systemd/network/1.network": probed},
			want:  []string{"Another machine has this one's address, 192.0.2.11."}},
		"no cable": {disks: "disk\ndisk", files: map[string]string{"etc/systemd/network/1.network": probed},
			want: []string{"This machine has no address"}},
		"an upgrade that was interrupted": {address: address, disks: "disk\ndisk",
			files: map[string]string{"var/lib/dpkg/status": "Package: pmsapp\nStatus: install ok half-configured\n"},
			want:  []string{"upgrade of this machine was interrupted", "dpkg --configure -a"}},
		"one of two twins": {address: address, files: map[string]string{"var/lib/pmsapp/copied": twin + "}"},
			want: []string{"! Another machine runs with the same identity", `type "new"`}},
		"a copied disk": {address: address, files: map[string]string{"var/lib/pmsapp/copied": twin + `,"Pool":"p1"}`},
			want: []string{"Take the copied disk out"}},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			m.stubCommand("ip", c.address)
			m.stubCommand("lsblk", c.disks)
			m.stubCommand("agetty", "")
			m.write("bin/pidof", "#!/bin/sh\nexit 1\n")
			if c.old {
				m.write("bin/date", "#!/bin/sh\nexec /bin/date -d @60 \"$@\"\n")
			}
			for file, text := range c.files {
				m.write(file, text)
			}
			m.run("notices")
			m.run("notices") // whether another machine has the address is known only at the second call
			got := m.read("run/issue.d/60-appliance.issue")
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("no %q in %q", want, got)
				}
			}
			if len(c.want) == 0 && got != "" {
				t.Error(got)
			}
		})
	}
}

// TestProbed: after a machine has moved, those of its fixed addresses that no other machine has are its own when the
// node starts. The console reports another machine as the reason only if an address is missing for a while on a card
// with a cable.
func TestProbed(t *testing.T) {
	m := newMachine(t)
	m.write("bin/ip", `#!/bin/sh
case "$*" in
*address*eth[12]*) ;;
*address*) echo "2: eth0    inet 192.0.2.10/24 brd 192.0.2.255 scope global eth0" ;;
*link*eth[02]*) echo "2: eth0: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1500" ;;
*link*) echo "3: eth1: <NO-CARRIER,BROADCAST,MULTICAST,UP> mtu 1500" ;;
esac
`)
	m.write("bin/networkctl", "#!/bin/sh\necho >>$ROOT/run/reloads\n")
	for _, idle := range []string{"sleep", "agetty", "lsblk"} {
		m.write("bin/"+idle, "#!/bin/sh\n")
	}
	const moved, dhcp = "var/lib/pmsapp-appliance/moved", "etc/systemd/network/80-pmsapp.network"
	if err := os.Mkdir(filepath.Join(m.root, filepath.Dir(moved)), 0o755); err != nil {
		t.Fatal(err)
	}
	there := func(name string) os.FileInfo {
		info, _ := os.Stat(filepath.Join(m.root, name))
		return info
	}

	m.write(moved, "")
	m.write(dhcp, "[Network]\nDHCP=yes\n")
	was := there(dhcp)
	m.run("own")
	if !os.SameFile(was, there(dhcp)) || there("run/reloads") != nil || there(moved) != nil {
		t.Error("a machine without fixed addresses gives its lease back, or is not its own")
	}

	m.write(moved, "")
	const dir = "etc/systemd/network/"
	cards := []string{dir + "0.network", dir + "1.network", dir + "2.network"}
	for i, file := range cards {
		m.write(file, fmt.Sprintf("[Address]\nAddress=192.0.2.1%d/24\n\n[Match]\nName=eth%[1]d\n", i))
	}
	m.run("probe")
	const blame = "Another machine has this one's address"
	m.run("notices")
	if got := m.read("run/issue.d/60-appliance.issue"); strings.Contains(got, blame) {
		t.Error("while it is asked: ", got)
	}
	m.run("notices")
	if got := m.read("run/issue.d/60-appliance.issue"); !strings.Contains(got, blame+", 192.0.2.12.") {
		t.Error(got)
	}
	m.run("own")
	for i, file := range cards {
		if asks := strings.Contains(m.read(file), "DuplicateAddressDetection"); asks != (i > 0) {
			t.Errorf("eth%d: %v", i, asks)
		}
	}
	if there(moved) == nil || there("run/reloads") == nil {
		t.Error("two addresses are not its own yet, and one is")
	}
}

// TestConsole: at the console people can give a machine without DHCP an address, turn a copy of a node into a new
// machine, and get back into a cluster whose token they have lost.
func TestConsole(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("needs root, for a network of its own")
	}
	m := newMachine(t)
	if err := os.Mkdir(filepath.Join(m.root, "etc/pmsapp"), 0o755); err != nil {
		t.Fatal(err)
	}
	m.stubCommand("networkctl", "")
	m.stubCommand("systemctl", "")
	// typed types lines after the name of a login, in a network with two cards.
	typed := func(name, lines string) string {
		cmd := exec.Command("unshare", "--net", "sh", "-c", `ip link add eth0 type veth peer far && ip link set far up &&
ip link add eth1 type veth peer far1 && ip link set far1 up &&
package/tree/usr/lib/pmsapp/appliance/login -- "$0" && ip -4 address show eth0`, name)
		cmd.Stdin = strings.NewReader(lines + "\n")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	kept := filepath.Join(m.root, "etc/systemd/network/05-eth0.network")
	for _, wrong := range []string{"192.0.2.5\n\n", "192.0.2.5/24\n198.51.100.1\n", "node1/24\n\n"} {
		out := typed("address", wrong)
		if _, err := os.Stat(kept); !strings.Contains(out, "Nothing was kept") || strings.Contains(out, "inet ") ||
			err == nil {
			t.Errorf("%q: %s", wrong, out)
		}
	}
	// The machine is a copy of one with two fixed addresses. It probes for the second address until it has another
	// one, or DHCP.
	const moved, probed = "var/lib/pmsapp-appliance/moved", "[Address]\nAddress=192.0.2.1%d/24\n" +
		"DuplicateAddressDetection=ipv4\n\n[Match]\nName=eth%[1]d\n"
	if err := os.Mkdir(filepath.Join(m.root, filepath.Dir(moved)), 0o755); err != nil {
		t.Fatal(err)
	}
	m.write(moved, "")
	for i := range 2 {
		m.write(fmt.Sprintf("etc/systemd/network/10-cloud-init-eth%d.network", i), fmt.Sprintf(probed, i))
	}
	out := typed("address", "192.0.2.5/24\n192.0.2.1\nwrong\n\n")
	if m.read("etc/systemd/network/10-cloud-init-eth1.network") != fmt.Sprintf(probed, 1) || m.read(moved) != "" {
		t.Error("its original's second address is taken: ", out)
	}
	if out := typed("address", "192.0.2.5/24\n192.0.2.1\n\n"); !strings.Contains(out, "inet 192.0.2.5/24") ||
		!strings.Contains(m.read("etc/systemd/network/05-eth0.network"), "[Address]\nAddress=192.0.2.5/24\n") ||
		!strings.Contains(m.read("etc/systemd/network/05-eth0.network"), "\nGateway=192.0.2.1\n") ||
		!strings.Contains(m.read("etc/systemd/network/05-eth1.network"), "\nDHCP=yes\n") {
		t.Error(out)
	}
	if left, err := filepath.Glob(m.root + "/etc/systemd/network/*.network"); err != nil || len(left) != 2 {
		t.Error("other files count, too: ", left, err)
	}
	if _, err := os.Stat(filepath.Join(m.root, moved)); err == nil {
		t.Error("it asks for addresses that it has got anew")
	}

	if out := typed("new", "yes\n"); !strings.Contains(out, "is not a copy") {
		t.Error(out)
	}
	m.write("var/lib/pmsapp/identity", "of the original")
	m.write("var/lib/pmsapp/copied", "{}")
	m.write("etc/pmsapp/pmsapp.toml", "")
	typed("new", "no\n")
	if m.read("var/lib/pmsapp/identity") == "" {
		t.Error("it did not wait for a yes")
	}
	typed("new", "yes\n")
	if _, err := os.Stat(filepath.Join(m.root, "var/lib/pmsapp/identity")); err == nil {
		t.Error("it has its original's identity")
	}
	aside, err := filepath.Glob(m.root + "/var/lib/pmsapp.copied-*/identity")
	if err != nil || len(aside) != 1 {
		t.Error("what it had is lost", aside, err)
	}

	m.write("bin/pmsapp", `#!/bin/sh
echo "$*" >>$ROOT/run/did
[ $2 = remove ] || { typed=$(cat) && printf '%s\n' "$typed" >>$ROOT/run/did && [ ${#typed} -ge 12 ]; }
`)
	if out := typed("token", "a password of mine"); !strings.Contains(out, "no node yet") {
		t.Error(out)
	}
	m.write("var/lib/pmsapp/identity", "")
	typed("token", "short\n")
	if did := m.read("run/did"); strings.Contains(did, "remove") {
		t.Error("who mistypes the new password has lost the user with the former one: ", did)
	}
	m.write("run/did", "")
	const password = ` \a $password of mine `
	typed("token", password+"\n")
	if did := m.read("run/did"); did != "user password console\n"+password+"\nuser remove console\n"+
		"user add console --role admin\n"+password+"\n" {
		t.Error(did)
	}
}

// TestUnits: systemd gets the appliance's units if the machine has the mark of an appliance, also before /var is
// mounted.
func TestUnits(t *testing.T) {
	for mark, want := range map[string]bool{"etc/pmsapp-appliance": true, "var/lib/pmsapp-appliance/machine": true,
		"etc/machine-id": false} {
		m := newMachine(t)
		if err := os.MkdirAll(filepath.Join(m.root, filepath.Dir(mark)), 0o755); err != nil {
			t.Fatal(err)
		}
		m.write(mark, "")
		units := t.TempDir()
		m.run("../../systemd/system-generators/pmsapp-appliance", units)
		if _, err := os.Stat(units + "/getty@.service.d/appliance.conf"); (err == nil) != want {
			t.Errorf("%s: %v", mark, err)
		}
	}
}

// TestRenew: a disk that is started in another machine gets new values for everything that must be unique, and keeps
// what belongs to the node.
func TestRenew(t *testing.T) {
	for _, tool := range []string{"ssh-keygen", "systemd-machine-id-setup"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(tool, "is not installed")
		}
	}
	m := newMachine(t)
	m.write("dmi/product_uuid", "one\n")
	own := func() string {
		return m.read("etc/machine-id") + m.read("etc/ssh/ssh_host_ed25519_key.pub") + m.read("etc/hostname")
	}
	m.run("renew")
	first := own()
	if !strings.HasSuffix(first, "pmsapp-001122\n") {
		t.Error(first)
	}
	m.run("renew")
	if own() != first {
		t.Error("the same machine got others")
	}

	// The machine probes for a fixed address only if the original machine may be in the network.
	const network = "etc/systemd/network/10-cloud-init-eth0.network"
	const was = "[Address]\nAddress=192.0.2.11/24\n\n[Match]\n"
	m.write(network, was)
	m.run("probe")
	if got := m.read(network); got != was {
		t.Error(got)
	}
	m.write("dmi/product_uuid", "two\n")
	m.run("renew")
	m.run("probe")
	m.run("probe")
	if got := m.read(network); got != strings.Replace(was, "/24\n", "/24\nDuplicateAddressDetection=ipv4\n", 1) {
		t.Error(got)
	}
	m.write("bin/sed", "#!/bin/sh\nexit 4\n") // simulates a full disk
	m.write("etc/systemd/network/05-eth0.network", was)
	m.run("probe")
	if err := os.Remove(filepath.Join(m.root, "bin/sed")); err != nil {
		t.Fatal(err)
	}
	// No other machine had the address. So it belongs to this machine from now on, and another one that claims it
	// changes nothing.
	m.stubCommand("ip", "2: eth0    inet 192.0.2.11/24")
	m.stubCommand("networkctl", "")
	m.run("own")
	m.run("probe")
	if got := m.read(network); got != was {
		t.Error(got)
	}
	second := strings.Split(own(), "\n")
	for i, was := range strings.Split(first, "\n") {
		if was != "" && second[i] == was {
			t.Errorf("a copy has its original's %s", was)
		}
	}

	m.write("var/lib/pmsapp/identity", "")
	m.write("etc/hostname", "node1\n")
	m.write("dmi/product_uuid", "three\n")
	m.run("renew")
	if m.read("etc/hostname") != "node1\n" {
		t.Error("a node that moved has lost its name")
	}
	if info, err := os.Stat(filepath.Join(m.root, "etc/ssh/ssh_host_ed25519_key")); err != nil ||
		info.Mode().Perm() != 0o600 || time.Since(info.ModTime()) > time.Hour {
		t.Error(info, err)
	}
}

// TestSettings: a machine with a pool that cannot be used does not become a node, and says why. A machine that joins
// may have pools of that cluster, and reports pools of other clusters.
func TestSettings(t *testing.T) {
	const foreign, full = "it is a pool of another cluster (7): join that cluster", "it is neither a pool nor empty"
	for _, c := range []struct {
		command, found, then string // then: what the check finds after the machine has joined a cluster
		node                 bool
	}{{"init", full, "", false}, {"init", foreign, "", false}, {"init", "", "", true}, {"join", full, "", false},
		{"join", foreign, "", true}, {"join", foreign, foreign, true}} {
		m := newMachine(t)
		m.write("bin/pmsapp", `#!/bin/sh
[ $1 = check ] || { touch $ROOT/node; exit; }
echo 'Warning: clock: none'
[ ! -e $ROOT/node ] && found='`+c.found+`' || found='`+c.then+`'
[ -z "$found" ] || { echo "Error: pools: /dev/sdb: $found"; exit 1; }
`)
		m.write("bin/systemctl", "#!/bin/sh\ntouch $ROOT/starts\n")
		out, err := exec.Command("package/tree/usr/sbin/appliance", c.command, "TOKEN").CombinedOutput()
		_, none := os.Stat(filepath.Join(m.root, "starts"))
		if (none == nil) != c.node || (err == nil) != c.node {
			t.Errorf("%s, %q: %v %s", c.command, c.found, err, out)
		}
		if !c.node && !strings.Contains(m.read("run/pmsapp-failed"), c.found) ||
			c.then != "" && !strings.Contains(m.read("run/pmsapp-joined"), c.then) {
			t.Errorf("%s, %q: it is not told", c.command, c.found)
		}
	}
}
