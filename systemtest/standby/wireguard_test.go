package standby

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestWireGuard follows the manual's recipe for a VPN, and makes a planned move through that. Only the
// office's router forwards ports, and its name has another address at first.
func TestWireGuard(t *testing.T) {
	t.Parallel()
	if !isolate(t, "wg-quick", "wireguard-go", "unshare", "curl", "qemu-io", "qemu-img") {
		return
	}
	s := newSites(t, poolInMemory)
	home, homeKey := s.home.newTunnelEnd(0, "10.77.0.101")
	ends := []*tunnelEnd{home}
	for i, endpoint := range s.office.forward("udp", 51820) {
		office, key := s.office.newTunnelEnd(i, fmt.Sprint("10.77.0.", i+1))
		office.follow("wireguard-primary", "PEER_KEY="+homeKey, "PEER_ADDRESS="+home.address)
		home.follow("wireguard-standby", "PEER_KEY="+key, "PEER_ADDRESS="+office.address,
			"ENDPOINT="+strings.Replace(endpoint, s.office.publicAddress(), officeName, 1))
		ends = append(ends, office)
	}
	for i := range ends {
		ends[len(ends)-1-i].start()
	}
	home.resolveOfficeTo(s.office.publicAddress())
	s.office.listenEverywhere()
	s.home.listenEverywhere()

	var written content
	s.office.insist("", "volume create %s --size %d %s", originals.luns[0], logSize+mib, forHosts)
	s.office.writeNoise(&written, 0, 0, "1")
	s.home.AwaitTrue("the VPN to find the office's new address", func() bool {
		return home.command("curl -ksS --noproxy '*' --connect-timeout 2 https://10.77.0.1:7443").Run() == nil
	})
	s.home.pairWith(s.office)
	s.home.awaitPoint(time.Time{})
	moved := s.office.moveTo(s.home)
	if !bytes.Equal(s.home.readLUN(originals.luns[0])[logSize:], noise('1', 0, 0)) {
		t.Error("the volume has arrived with other data")
	}
	s.office.awaitPoint(moved) // Now the office calls, although the home is behind NAT.

	for _, pair := range [][2]*tunnelEnd{{home, ends[1]}, {ends[2], home}} {
		from, to := pair[0], pair[1]
		call := fmt.Sprintf("curl -sS --noproxy '*' --connect-timeout 2 http://%s:7444", to.address)
		const timedOut = 28 // Without the filter the node would refuse the connection.
		cmd := from.command(call)
		if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != timedOut {
			t.Errorf("the VPN passes another port to %s: %s", to.machine, out)
		}
	}
}

// tunnelEnd is a storage node that has folders of its own for WireGuard.
type tunnelEnd struct {
	s                *site
	machine, address string
	folder           string
}

// newTunnelEnd prepares the node with an index, and returns its public key.
func (s *site) newTunnelEnd(node int, address string) (*tunnelEnd, string) {
	e := &tunnelEnd{s, fmt.Sprintf("%s-node%d", s.name, node+1), address, s.T.TempDir()}
	s.reachedAt = append(s.reachedAt, address+":7443")
	e.resolveOfficeTo("127.0.0.9")

	return e, e.follow("wireguard-node", "ADDRESS="+address)
}

const officeName = "office.test"

// resolveOfficeTo sets the address that the office's name has on this node.
func (e *tunnelEnd) resolveOfficeTo(address string) {
	e.s.Must(os.WriteFile(filepath.Join(e.folder, "hosts"), []byte(address+" "+officeName+"\n"), 0o600))
}

// recipe returns the block of the manual with a name.
func recipe(t testing.TB, name string) string {
	page, err := os.ReadFile("../../docs/STANDBY.md")
	testsite.Must(t, err)
	found := regexp.MustCompile("(?s)```sh " + name + "\n(.*?)```").FindSubmatch(page)
	if found == nil {
		t.Fatalf("the manual has no block %s", name)
	}
	return string(found[1])
}

// command returns a shell on the node. All processes that it starts end with it.
func (e *tunnelEnd) command(script string) *exec.Cmd {
	return exec.Command("ip", "netns", "exec", e.machine, "unshare", "--pid", "--kill-child", "sh", "-ec",
		fmt.Sprintf("mount --bind %s /etc/wireguard\nmount --bind %[1]s/hosts /etc/hosts\n"+
			"mount -t tmpfs none /run\n%s", e.folder, script))
}

// follow runs a block of the manual, and returns its output.
func (e *tunnelEnd) follow(name string, variables ...string) string {
	cmd := e.command(recipe(e.s.T, name))
	cmd.Env = append(cmd.Environ(), variables...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		e.s.T.Fatalf("%s on %s: %v: %s", name, e.machine, err, out)
	}
	return strings.TrimSpace(string(out))
}

// start starts the VPN. The node has no systemd, so a function does what the unit wg-quick@.service does.
func (e *tunnelEnd) start() {
	p := child.Start(e.s.T, e.command(`systemctl() { wg-quick up "${3#wg-quick@}"; }`+"\n"+
		recipe(e.s.T, "wireguard-start")+"echo has started\nexec sleep infinity"))
	e.s.Within(local.Timeout).AwaitTrue("WireGuard", func() bool {
		return strings.Contains(p.Output(), "has started")
	})
}

// listenEverywhere restarts the storage nodes with the address for the API that the manual names.
func (s *site) listenEverywhere() {
	for i, n := range s.Nodes[:s.storageNodes] {
		changed := n.Config
		changed.Address.API = "0.0.0.0:7443"
		text, err := changed.Text()
		s.Must(err)
		s.Must(s.Terminate(i, local.Timeout))
		s.Must(os.WriteFile(n.File, text, 0o600))
		s.Must(s.Start(i))
		s.awaitInSync()
	}
}
