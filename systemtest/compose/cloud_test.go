package compose

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// cloudNetwork moves the third machine behind a router with NAT, which leaves it no route to the storage nodes. The
// switch may have had the MAC address of that port, which the others then have to forget.
const cloudNetwork = `ip link set port3 nomaster
ip -n node1 neigh flush all
ip -n node2 neigh flush all
ip addr add 192.0.2.1/24 dev port3
ip -n node3 addr flush dev eth0
ip -n node3 addr add 192.0.2.2/24 dev eth0
ip -n node1 route add default via 10.79.0.1
ip -n node2 route add default via 10.79.0.1
echo 1 >/proc/sys/net/ipv4/ip_forward
nft 'table ip nat { chain out { type nat hook postrouting priority 100; oifname port3 snat to 192.0.2.1; }; }'`

const cloudConfig = `name = "cloud"
state = %q
[address]
cluster = "10.78.0.1:7460"
api = "10.78.0.1:7443"
portal = "10.78.0.1:3260"
`

func TestWitnessOverWireGuardDecidesFailover(t *testing.T) {
	if !lan.Inside() {
		program.Build(t)
	}
	if !isolate(t, "wg-quick", "wireguard-go", "nft") {
		return
	}

	s := newSite(t, testsite.Options{})
	lan.Sh(t, cloudNetwork)
	connectByWireGuard(t)

	dir := t.TempDir()
	file := filepath.Join(dir, "pmsapp.toml")
	testsite.Must(t, os.WriteFile(file, fmt.Appendf(nil, cloudConfig, dir+"/state"), 0o600))
	lan.Sh(t, "ip netns exec node3 %s join %s --witness --config %s", program.Build(t), s.joinToken(true), file)
	child.Start(t, exec.Command("ip", "netns", "exec", "node3", program.Build(t), "serve", "--config", file))
	s.awaitThreeVoters()

	stopGuest := s.startGuest()
	s.expectGuestGoesOn("the join")
	s.expectWitnessDecidesFailover()
	stopGuest()
}

// connectByWireGuard fills in the files of the manual, and starts the tunnels.
func connectByWireGuard(t *testing.T) {
	witnessPrivate, witnessPublic := newKeyPair(t)
	witnessFile, peer, _ := strings.Cut(recipe(t, "wireguard-witness"), "[Peer]")
	witnessFile = strings.Replace(witnessFile, "OWN_KEY", witnessPrivate, 1)

	var storageFiles []string
	for i := range 2 {
		private, public := newKeyPair(t)
		witnessFile += strings.NewReplacer("PEER_KEY", public, "NODE_ADDRESS", lan.Address(i)).Replace("[Peer]" + peer)
		storageFiles = append(storageFiles, strings.NewReplacer("OWN_KEY", private, "PEER_KEY", witnessPublic,
			"NODE_ADDRESS", lan.Address(i), "PUBLIC_ADDRESS", "192.0.2.2").Replace(recipe(t, "wireguard-storage")))
	}

	startTunnel(t, "node3", witnessFile)
	startTunnel(t, "node1", storageFiles[0])
	startTunnel(t, "node2", storageFiles[1])
}

func newKeyPair(t *testing.T) (private, public string) {
	out, err := exec.Command("sh", "-ec", `key=$(wg genkey); echo "$key"; echo "$key" | wg pubkey`).Output()
	testsite.Must(t, err)

	private, public, _ = strings.Cut(strings.TrimSpace(string(out)), "\n")
	return private, public
}

// startTunnel does what the unit wg-quick@.service does. Its processes end with the test.
func startTunnel(t *testing.T, machine, settings string) {
	file := filepath.Join(t.TempDir(), "witness.conf")
	testsite.Must(t, os.WriteFile(file, []byte(settings), 0o600))

	p := child.Start(t, exec.Command("ip", "netns", "exec", machine, "unshare", "--pid", "--kill-child", "sh", "-ec",
		`mount -t tmpfs none /run; wg-quick up "$0"; echo has started; exec sleep infinity`, file))
	testsite.Must(t, local.Wait(t.Context(), "WireGuard", timeout, func(context.Context) (bool, error) {
		return strings.Contains(p.Output(), "has started"), nil
	}))
}
