package guest

import (
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// The test's network is a bridge, on which the test itself has the first address.
const (
	network        = "10.77.0.0/24"
	virtualAddress = "10.77.0.50"
)

func nodeAddress(i int) string { return fmt.Sprintf("10.77.0.%d", 11+i) }

// newBridge makes the network.
func newBridge(t *testing.T) {
	t.Helper()
	sh(t, `ip link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0
ip addr add 10.77.0.1/24 dev br0
ip link set br0 up
mkdir -p /run/netns`)
}

// cluster has three daemons. Each runs in a network namespace of its own, with the ports of a real installation.
type cluster struct {
	*testsite.Site
	t     *testing.T // for the helpers of Linux guests, which take no testing.TB
	hosts []*machine // the guests with paced loads, which rush when a node dies
}

// newCluster starts a cluster. If virtual is set, the leader adds the virtual address to its network interface.
func newCluster(t *testing.T, virtual bool) *cluster {
	t.Helper()
	return newClusterWithPools(t, virtual)
}

// newClusterWithPools is newCluster. If it gets two pools, the third node is a witness.
func newClusterWithPools(t *testing.T, virtual bool, pools ...string) *cluster {
	t.Helper()
	return newChangedCluster(t, virtual, pools, func(int, *config.Config) {})
}

// newChangedCluster is newClusterWithPools, with further changes of each node's configuration.
func newChangedCluster(t *testing.T, virtual bool, pools []string, change func(int, *config.Config)) *cluster {
	t.Helper()
	return newClusterOf(t, program.Build(t), virtual, pools, change)
}

// newClusterOf is newChangedCluster, with a program of the caller's choice.
func newClusterOf(t *testing.T, binary string, virtual bool, pools []string,
	change func(int, *config.Config)) *cluster {
	t.Helper()
	const nodes = 3
	for i := range nodes {
		card := lan.Card{Machine: lan.Machine(i), Name: "eth0", Address: nodeAddress(i) + "/24"}
		lan.AddMachine(t, card.Machine)
		lan.Plug(t, card, "br0", fmt.Sprint("p", i+1))
	}

	// The namespaces have the names that package lan expects, but other addresses.
	c := testsite.New(t, testsite.Options{Nodes: nodes, Witness: len(pools) == 2, Network: &lan.Network{},
		Binary: binary, Pool: testsite.Pools(pools...), Timeout: 2 * time.Minute,
		Change: func(i int, c *config.Config) {
			ip := nodeAddress(i)
			c.Address = config.Address{Cluster: ip + ":7460", API: ip + ":7443", Portal: "0.0.0.0:3260",
				PeerPortal: ip +
					":3261", NFS: "0.0.0.0:2049", Portmap: "0.0.0.0:111"}
			c.Virtual = config.Default().Virtual
			if virtual {
				c.Virtual.Portal, c.Virtual.Interface = virtualAddress+":3260", "eth0"
			} else {
				c.Address.Portal = ip + ":3260"
			}
			change(i, c)
		}})
	return &cluster{Site: c, t: t}
}

// fault is a way in which a leader dies.
type fault int

const (
	killed fault = iota // its process is killed; hosts notice that by TCP resets
	cut                 // its power is cut; it sends nothing any more
	faults
)

func (f fault) String() string { return [...]string{"process killed", "power cut"}[f] }

// kill makes the leader die, and returns a function that brings it back.
func (c *cluster) kill(f fault) (began time.Time, back func()) {
	c.t.Helper()
	return c.killNode(c.Index(c.AwaitHealthy().Leader), f)
}

// killNode does the same to any node.
func (c *cluster) killNode(node int, f fault) (began time.Time, back func()) {
	c.t.Helper()
	calm := c.rush()
	defer calm()
	began = time.Now()
	if f == cut {
		sh(c.t, "ip link set p%d down", node+1)
	}
	if err := c.Kill(node); err != nil {
		c.t.Fatal(err)
	}
	return began, func() {
		c.t.Helper()
		if f == cut { // after a real reboot the interface has only its configured addresses
			sh(c.t, "ip -4 -n node%[1]d addr flush dynamic\nip link set p%[1]d up", node+1)
		}
		if err := c.Start(node); err != nil {
			c.t.Fatal(err)
		}
	}
}
