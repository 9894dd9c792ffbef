package admin

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// acceptsNoWidening overrides the acceptance of all harms, which the commands of tests have.
const acceptsNoWidening = " --accept unsafe-place"

// dialFrom returns a dialer whose connections come from a loopback address.
func dialFrom(address string) func(context.Context, string, string) (net.Conn, error) {
	return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}).DialContext
}

func TestNameAloneIsRefusedWithTheAddressesOfAllPaths(t *testing.T) {
	t.Parallel()

	const name = "iqn.1991-05.com.microsoft:hv1.example.com"
	s := testsite.New(t, testsite.Options{Nodes: 3})
	s.Run("volume create data --size 16M")
	s.Run("snapshot create data --name s")

	s.Refuses("name its address on each path", "host add hv1 --iqn "+name+acceptsNoWidening)

	for node, from := range []string{"127.0.0.21", "127.0.0.22", "127.0.0.23"} {
		_, err := initiator.Dial(s.Ctx, initiator.Config{Portal: s.Nodes[node].Config.Address.Portal, Initiator: name,
			Target: targets.TargetName("data"), Dial: dialFrom(from)})
		if err == nil {
			t.Fatal("expected the login of an unknown host to be refused")
		}
	}

	const proposal = "--address 127.0.0.21 --address 127.0.0.22 --address 127.0.0.23"
	for _, command := range []string{
		"host add hv1 --iqn " + name,
		"host add hv1 --address any --iqn " + name,
		"host add hv1 --address 0.0.0.0/0 --iqn " + name,
		"lun export data --initiator " + name,
		"volume create new --size 16M --initiator " + name,
		"clone create data s new --initiator " + name,
	} {
		s.Refuses(proposal, command+acceptsNoWidening)
	}

	s.Run("volume create new --size 16M --initiator " + name + " " + proposal + acceptsNoWidening)
	s.Run("host add hv1 --iqn " + name + " " + proposal + acceptsNoWidening)
	s.Run("lun map data hv1" + acceptsNoWidening)
}

func TestAddressWithHostBitsIsRefusedWithBothSpellings(t *testing.T) {
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	s.Run("volume create data --size 16M --replicas 1 --address 192.0.2.1")
	s.Run("snapshot create data --name s")
	s.Run("share create files --size 16M --replicas 1")
	s.Run("host add pve1 --address 192.0.2.1 --iqn " + testsite.HostIQN)

	const typed, both = "192.168.1.21/24", "write 192.168.1.21 for one machine, or 192.168.1.0/24 for its whole network"
	for _, command := range []string{
		"host add pve2 --iqn iqn.2026-11.test:pve2 --address",
		"host set pve1 --address",
		"host set pve1 --no-chap --address",
		"address-group set esx esx1",
		"lun export data --change --address",
		"snapshot export data s --address",
		"volume create new --size 16M --replicas 1 --address",
		"clone create data s new --address",
		"share export files --client",
	} {
		s.Refuses(both, command, typed)
	}

	newREST(t, s, 0).refuses(400, both, "POST", "/v1/shares/files/rules", `{"client":"`+typed+`"}`)

	file := filepath.Join(t.TempDir(), "site.yaml")
	for _, text := range []string{
		"hosts: {pve1: {addresses: [" + typed + "]}}",
		"address_groups: {esx: {esx1: {addresses: [" + typed + "]}}}",
		"volumes: {data: {export: {addresses: [" + typed + "]}}}",
		"shares: {files: {rules: {" + typed + ": {read_only: true}}}}",
	} {
		s.Must(os.WriteFile(file, []byte(text), 0o600))
		s.Refuses(both, "site apply", file)
	}
}
