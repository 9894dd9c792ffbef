package locality

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

var (
	daemon  = flag.String("program", "", "the absolute path of the pmsapp to test; by default it is built")
	release = flag.String("release", "", "a commit whose pmsapp is tested, to compare standstills")
	profile = flag.String("profile", "", "a profile of pmsapp tune, whose timeouts replace the defaults")
	logs    = flag.String("logs", "", "a directory for the nodes' files and logs, which is kept")
)

// waitLimit bounds each wait. Even on the busiest machine only a hang takes longer.
const waitLimit = 3 * time.Minute

// shape says which machines a cluster has. The first ones are hosts with a storage node, and any other is a witness.
type shape struct {
	name         string
	hosts, nodes int
	hasCable     bool // between the first two machines
}

var witnessed = shape{name: "witness", hosts: 2, nodes: 3}

// site is a cluster whose storage nodes have home addresses.
type site struct {
	*testsite.Site
	shape
	rand   *rand.Rand
	client *api.Client
	homes  []api.HomeAddress // by the index of the node
}

// runIsolated runs a test with two storage nodes and a witness, in a network of its own.
func runIsolated(t *testing.T, test func(*site)) { runIsolatedWith(t, witnessed, nil, test) }

// runIsolatedWith is like apart. change may be nil, or changes the configuration of each node.
func runIsolatedWith(t *testing.T, sh shape, change func(*site, int, *config.Config), test func(*site)) {
	for _, tool := range []string{"qemu-nbd", "qemu-system-x86_64", "gcc", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(err)
		}
	}
	binary := *daemon
	if *release != "" {
		binary = program.Release(t, *release)
	} else if binary == "" {
		binary = program.Build(t)
	}
	if !lan.Inside() {
		t.Parallel()
		lan.RunIsolated(t, nil)
		return
	}
	s := &site{Site: testsite.Prepare(t), shape: sh, rand: seed.Rand(t)}
	dir := t.TempDir()
	if *logs != "" {
		dir = filepath.Join(*logs, t.Name())
		s.Must(os.MkdirAll(dir, 0o755))
	}

	network := lan.Make(t, s.nodes)
	if s.hasCable {
		lan.Cable(t, cableEnd(0), cableEnd(1))
	}

	s.Launch(testsite.Options{Nodes: s.nodes, Witness: s.nodes > s.hosts, Binary: binary, Dir: dir, Network: network,
		StateInMemory: true, Admin: testsite.OnHost(0, 1), Timeout: waitLimit, ExpectedPanic: unreadableState,
		Change: func(i int, c *config.Config) {
			if s.hasCable && i < 2 {
				c.Address.Links = []string{cableEnd(i).Address}
			}
			if change != nil {
				change(s, i, c)
			}
		}})
	s.client = s.clientOf(s.nodes - 1)
	s.addHomes()

	if *profile != "" {
		s.Insist("tune profile " + *profile)
	}

	test(s)
}

// cableEnd returns a node's end of the cable between the first two machines.
func cableEnd(node int) lan.Card {
	return lan.Card{Machine: lan.Machine(node), Name: "eth1", Address: fmt.Sprintf("10.80.0.%d/30", node+1)}
}

// clientOf returns a client that asks one node, and repeats its calls during an election.
func (s *site) clientOf(node int) *api.Client {
	c := s.ClientOf(node)
	c.Retry = 15 * time.Second
	return c
}

// Client returns a client that asks the last node, which is the witness if there is one.
// A call to a paused node would wait for 10 s.
func (s *site) Client() *api.Client { return s.client }

// addHomes lets the cluster propose the home addresses. Another machine has the first one that it would take.
func (s *site) addHomes() {
	lan.Sh(s.T, "ip addr add 10.79.0.51/24 dev switch")
	s.Insist("home-address add --proposed --yes")
	x, err := s.Client().HomeAddresses(s.Ctx)
	s.Must(err)
	if s.homes = x.Addresses; len(s.homes) != s.hosts || s.homes[0].Address != "10.79.0.52" ||
		s.homes[1].Node != "node2" {
		s.T.Fatalf("the home addresses are %+v", x)
	}
}

// export makes an exclusive volume, and returns a function that tells its URL at the home address of a node.
func (s *site) export(name string, size int64, nodes ...string) (urlAt func(node int) string) {
	s.T.Helper()
	v := s.CreateVolume(api.NewVolume{Name: name, Size: size, Replicas: 2, Nodes: nodes,
		Export: &api.NewExport{Addresses: api.Addresses{api.AnyAddress}}})
	s.Succeeds(s.Client().SetUse(s.Ctx, name, api.UseExclusive))
	return func(node int) string {
		return api.ISCSIURL(s.homes[node].Portal, v.LUN.Target, v.LUN.Number)
	}
}

// poll is Await with a bound for each attempt.
func (s *site) poll(what string, holds func(context.Context) (bool, error)) {
	s.T.Helper()
	s.Await(what, func(ctx context.Context) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the witness may pass a call to a leader that is gone
		defer cancel()
		return holds(ctx)
	})
}

// servedBy waits until a node serves a volume.
func (s *site) servedBy(volume string, node int) {
	s.T.Helper()
	s.poll(s.Nodes[node].Name+" to serve "+volume, func(ctx context.Context) (bool, error) {
		v, err := s.Client().Volume(ctx, volume)
		return err == nil && v.Served && v.ServedBy == s.Nodes[node].Name && v.ServerReason == "", err
	})
}

// inSync waits until all nodes are alive and all replicas are in sync. It returns the index of the leader.
func (s *site) inSync() (leader int) {
	s.T.Helper()
	s.poll("all replicas to be in sync", func(ctx context.Context) (bool, error) {
		st, err := s.Client().Status(ctx, false)
		leader = s.Index(st.Leader)
		return err == nil && leader >= 0 && leader < s.hosts && st.Bound &&
			!slices.ContainsFunc(st.Nodes, func(n api.Node) bool { return n.State != "alive" }) &&
			testsite.AllInSync(st), err
	})
	return leader
}

// homeIs waits until the home address of a node is at the node at.
func (s *site) homeIs(node, at int) {
	s.T.Helper()
	s.poll(fmt.Sprintf("%s to be at %s", s.homes[node].Address, s.Nodes[at].Name),
		func(ctx context.Context) (bool, error) {
			x, err := s.Client().HomeAddresses(ctx)
			return err == nil && x.Addresses[node].At == s.Nodes[at].Name && x.Addresses[node].Away == (node != at), err
		})
}

// fault is something that happens to a node, and that undo ends.
type fault struct {
	name         string
	strike, undo func(s *site, node int)
}

func link(state string) func(*site, int) {
	return func(s *site, node int) { lan.Sh(s.T, "ip link set port%d %s", node+1, state) }
}

func restart(s *site, node int) { s.Must(s.Start(node)) }

var (
	killed = fault{"is killed", func(s *site, node int) { s.Must(s.Kill(node)) }, restart}
	ended  = fault{"ends in order", func(s *site, node int) { s.Must(s.Terminate(node, waitLimit)) }, restart}
	paused = fault{"stands still", func(s *site, node int) { s.Must(s.Pause(node)) },
		func(s *site, node int) { s.Must(s.Resume(node)) }}
	cut       = fault{"loses its link", link("down"), link("up")}
	powerless = fault{"loses its power", func(s *site, node int) { cut.strike(s, node); killed.strike(s, node) },
		func(s *site, node int) { // A machine that boots has none of its former addresses.
			lan.Sh(s.T, "ip -4 -n node%d addr flush dynamic", node+1)
			cut.undo(s, node)
			restart(s, node)
		}}
	faults = []fault{killed, powerless, paused, ended, cut}
)
