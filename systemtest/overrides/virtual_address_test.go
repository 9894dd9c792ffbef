package overrides

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
)

// cutsNoHost overrides the harms that the commands of tests accept.
const cutsNoHost = "--accept=widens-access"

const (
	blockSize  = 4096
	volumeSize = 128 << 20
)

func blockNumber(n int64) []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(n+1)), blockSize/8)
}

// guest writes one block after the other, by a single address.
type guest struct {
	site
	volume  string
	written atomic.Int64 // how many blocks were acknowledged
	longest atomic.Int64 // the longest write since goesOn, in nanoseconds
	stop    func()       // fails the test if a write has failed
}

func (s site) logIn(volume, address string) *initiator.Disk {
	ctx, cancel := context.WithTimeout(s.Ctx, local.Timeout)
	defer cancel()

	disk, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: []string{address + ":3260"},
		Initiator: "iqn.2026-11.example:" + volume, Target: targets.TargetName(volume), LUN: targets.DefaultLUN,
		Log: slog.New(slog.DiscardHandler)})
	s.Must(err)

	return disk
}

func (s site) startGuest(volume, address string) *guest {
	s.CreateVolume(api.NewVolume{Name: volume, Size: volumeSize, Replicas: 2})

	s.Export(api.NewLUN{Volume: volume})

	g, disk := &guest{site: s, volume: volume}, s.logIn(volume, address)
	running, cancel := context.WithCancel(s.Ctx)
	ended := make(chan error, 1)

	go func() { ended <- g.write(running, disk) }()

	g.stop = func() {
		cancel()
		s.Must(<-ended)
		disk.Close()
	}

	return g
}

func (g *guest) write(running context.Context, disk *initiator.Disk) error {
	for n := int64(0); await.Sleep(running, 20*time.Millisecond); n++ {
		began := time.Now()
		if err := disk.WriteAt(g.Ctx, blockNumber(n), n*blockSize); err != nil {
			return fmt.Errorf("write %d of %s: %w", n, g.volume, err)
		}

		g.longest.Store(max(g.longest.Load(), int64(time.Since(began))))
		g.written.Add(1)
	}

	return nil
}

func (g *guest) goesOn(after string) {
	g.T.Helper()

	before := g.written.Load()
	g.AwaitTrue("writes after "+after, func() bool { return g.written.Load() > before+3 })
	g.T.Logf("%s: the longest write of %s took %v", after, g.volume, time.Duration(g.longest.Swap(0)))
}

// verify reads all acknowledged blocks of a stopped guest by an address.
func (g *guest) verify(address string) {
	disk := g.logIn(g.volume, address)
	defer disk.Close()

	all := make([]byte, g.written.Load()*blockSize)
	g.Must(disk.ReadAt(g.Ctx, all, 0))

	for n := range g.written.Load() {
		if !bytes.HasPrefix(all[n*blockSize:], blockNumber(n)) {
			g.T.Fatalf("block %d of %s differs, want what was acknowledged", n, g.volume)
		}
	}
}

// keepsSession checks that the guest at an address has the same TCP connection after a step.
func (g *guest) keepsSession(address, what string, step func()) {
	g.T.Helper()

	client := func() string {
		line := g.onNode(g.leader(), "ss", "-Htn", "state", "established", "src", address+":3260")
		_, port, _ := strings.Cut(line, hostAddress+":")

		return strings.TrimSpace(port)
	}

	before := client()
	g.longest.Store(0)
	step()
	g.goesOn(what)

	after := client()
	if before == "" || after != before {
		g.T.Errorf("%s: the guest's port is %q, want it still to be %q", what, after, before)
	}
}

func (s site) wantNowhere(address string) {
	s.T.Helper()

	for i, n := range s.Nodes {
		s.AwaitTrue(n.Name+" to drop "+address,
			func() bool { return !strings.Contains(s.onNode(i, "ip", "address"), address) })
	}
}

func TestWritesGoOnWhileTheVirtualAddressChanges(t *testing.T) {
	withSite(t, nil, func(s site) {
		old := s.startGuest("old", oldAddress)
		old.keepsSession(oldAddress, "set", func() { s.Run("virtual-address set " + newAddress) })
		moved := s.startGuest("moved", newAddress)

		s.awaitOutput("status --all --api "+newAddress+":7443", "Virtual address "+newAddress)
		s.wantCertificateFor(newAddress)
		s.Refuses("hosts still use "+oldAddress+": "+hostAddress, "virtual-address finish", cutsNoHost)
		s.Refuses("hosts still use "+newAddress, "virtual-address cancel", cutsNoHost)

		s.Run("cluster wait")
		dead := s.leader()
		s.Must(s.Kill(dead))
		old.goesOn("the leader's death")
		moved.goesOn("the leader's death")
		s.Refuses("does not answer", "virtual-address set "+newAddress)
		s.Must(s.Start(dead))

		old.stop()
		s.Refuses("would be cut off", "virtual-address finish --force --api "+oldAddress+":7443")
		moved.keepsSession(newAddress, "finish", func() { s.awaitOutput("virtual-address finish", newAddress) })
		s.wantNowhere(oldAddress)
		s.Refuses("hosts would lose "+newAddress, "virtual-address reset", cutsNoHost)

		// The file of the restarted node still has the old address.
		s.Run("cluster wait")
		s.Run("leader transfer " + s.Nodes[dead].Name)
		moved.goesOn("a hand-over")
		s.wantNowhere(oldAddress)

		findings := s.onNode(dead, s.Binary, "--config", s.Nodes[dead].File, "check")
		if strings.Contains(findings, "virtual.") {
			t.Errorf("pmsapp check says:\n%swant no finding about the file's address", findings)
		}

		moved.stop()
		old.verify(newAddress)
		moved.verify(newAddress)
	})
}

func (s site) wantCertificateFor(address string) {
	connection, err := tls.Dial("tcp", address+":7443", &tls.Config{InsecureSkipVerify: true})
	s.Must(err)
	defer connection.Close()

	s.Must(connection.ConnectionState().PeerCertificates[0].VerifyHostname(address))
}

func TestMistypedVirtualAddressLocksNobodyOut(t *testing.T) {
	withSite(t, nil, func(s site) {
		g := s.startGuest("vm", oldAddress)
		s.Run("home-address add node2 10.79.0.72")
		lan.Sh(t, "ip -n node1 address add 10.80.0.11/24 dev eth0; ip -n node2 address add 10.80.0.12/24 dev eth0")

		// The second card of each node leads nowhere.
		for node := 1; node <= 2; node++ {
			machine := fmt.Sprint("node", node)
			lan.Cable(t, lan.Card{Machine: machine, Name: "dead"}, lan.Card{Machine: machine, Name: "end"})
			lan.Sh(t, "ip -n %s address add 10.79.0.2%d/24 dev dead noprefixroute", machine, node)
		}

		const deadCards = " --interface node1=dead --interface node2=dead"

		g.keepsSession(oldAddress, "the mistakes", func() {
			for mistake, reason := range map[string]string{
				"10.79.0.600":                          "no IPv4 address",
				"10.79.0.60/16":                        "the network is 10.79.0.0/24",
				"10.79.0.60:3261":                      "leave the port out",
				"10.79.0.0/24":                         "it is a network",
				"10.97.0.60":                           "10.79.0.0/24 on eth0",
				"127.0.0.60":                           "no interface",
				"10.79.0.255":                          "broadcast",
				"10.79.0.13":                           "own address of node3",
				"10.79.0.72":                           "it is a home address",
				"10.80.0.60":                           "home-address remove 10.79.0.72",
				hostAddress:                            "another host has it",
				oldAddress + " --interface node2=lo":   "no interface in its network",
				newAddress + " --interface node9=eth0": "no storage node",
				newAddress + deadCards:                 "home addresses would move",
			} {
				s.Refuses(reason, "virtual-address set "+mistake)
			}

			const atOld = " --api " + oldAddress + ":7443"
			s.Run("virtual-address set 10.79.0.66" + atOld)
			s.Refuses("is not finished", "virtual-address set "+newAddress)
			s.Refuses("it is the virtual address", "home-address add node1 "+oldAddress)
			s.awaitOutput("virtual-address cancel"+atOld, "address is "+oldAddress)
			s.wantNowhere("10.79.0.66")
			s.awaitOutput("virtual-address reset"+atOld, "set by pmsapp.toml")

			s.Run("home-address remove 10.79.0.72")
			s.Refuses("would cut its users off", "virtual-address set "+oldAddress+deadCards)
		})

		g.stop()
		g.verify(oldAddress)
	})
}

func TestFirstVirtualAddressMovesToAnotherInterfaceAndToALaterNode(t *testing.T) {
	withSite(t, func(c *config.Config) { c.Virtual = config.Default().Virtual }, func(s site) {
		s.Run("virtual-address set " + oldAddress)
		first := s.startGuest("first", oldAddress)

		const storageAddress = "10.80.0.60"
		lan.Sh(t, "ip link add storage up type bridge; ip address add 10.80.0.1/24 dev storage")
		for _, node := range []int{1, 2, 4} {
			card := lan.Card{Machine: fmt.Sprint("node", node), Name: fmt.Sprint("card", node),
				Address: fmt.Sprintf("10.80.0.1%d/24", node)}
			lan.Plug(t, card, "storage", fmt.Sprint("second", node))
		}

		first.keepsSession(oldAddress, "set", func() {
			s.Run("virtual-address set " + storageAddress + " --interface node2=card2")
		})
		second := s.startGuest("second", storageAddress)

		later, err := s.Add()
		s.Must(err)
		s.Must(s.Join(t.Context(), later))
		s.awaitOutput("virtual-address show", "card4")
		s.awaitOutput("leader transfer node4", "")

		for _, g := range []*guest{first, second} {
			g.goesOn("a hand-over to the later node")
			g.stop()
			g.verify(storageAddress)
		}

		// Hosts with home addresses use only the API at the virtual address.
		s.Run("volume list --api " + oldAddress + ":7443")
		s.Refuses("hosts still use "+oldAddress+": "+hostAddress, "virtual-address finish", cutsNoHost)

		s.Run("virtual-address finish --force")
		s.awaitOutput("virtual-address reset --force", "There is no virtual address")
		s.wantNowhere(storageAddress)
	})
}
