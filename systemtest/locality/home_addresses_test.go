package locality

import (
	"context"
	"errors"
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/turn"
)

var leads = flag.Bool("leads", false, "TestHomeFails: the guest's node leads, too")

// guest is a guest that works until the test ends.
type guest struct {
	*qemuguest.Guest
	s    *site
	rest func() // ends its work
}

// startGuest starts a guest that writes often, so that some request meets each I/O pause at its beginning.
func (s *site) startGuest(name, url string) guest { return s.startGuestOn("", name, url) }

// startGuestOn starts such a guest on the machine of the node with this name.
func (s *site) startGuestOn(host, name, url string) guest {
	s.T.Helper()
	g := s.StartGuest(qemuguest.Config{Name: name, URL: url, Large: 2, Host: host})
	return s.setToWork(g, 25*time.Millisecond)
}

// setToWork starts the programs of a guest, with this mean pause between their writes.
func (s *site) setToWork(g *qemuguest.Guest, pause time.Duration) guest {
	ctx, stop := context.WithCancel(s.Ctx)
	var working sync.WaitGroup
	rest := func() { stop(); working.Wait() }
	s.T.Cleanup(rest)
	g.Work(ctx, &working, s.rand.Uint64(), pause)
	return guest{g, s, rest}
}

// waitForWrites waits until the guest has had more writes acknowledged, and logs its longest I/O pause since the last
// call.
func (g guest) waitForWrites(after string) {
	g.s.T.Helper()
	g.s.AwaitWrites(g.Guest)
	g.s.T.Logf("%s: %s stood still for %.2f s", after, g.Name, g.Slowest().Seconds())
}

// TestHomeFails: a guest uses the home address of the node that does not lead, and its volume follows it there. Another
// guest is relayed by that node. Each fault of the node sends both to the leader, and they come back afterwards. A run
// takes one of the faults by TURN, or all without it.
func TestHomeFails(t *testing.T) {
	for _, f := range turn.Pick(t, faults, 1) {
		t.Run(strings.ReplaceAll(f.name, " ", "-"), func(t *testing.T) {
			runIsolated(t, func(s *site) { s.homeFails(f) })
		})
	}
}

func (s *site) homeFails(f fault) {
	own := 1 - s.inSync()
	if *leads {
		own = 1 - own
	}
	other := 1 - own
	beside := s.startGuest("beside", s.export("beside", qemuguest.Size(2))(own))
	urlAt := s.export("relayed", qemuguest.Size(2))
	_, err := s.Client().SetServer(s.Ctx, "relayed", s.Nodes[other].Name)
	s.Must(err)
	relayed := s.startGuest("relayed", urlAt(own))
	both := func(after string) {
		s.T.Helper()
		beside.waitForWrites(after)
		relayed.waitForWrites(after)
	}
	s.poll("the volume to follow", func(ctx context.Context) (bool, error) {
		v, err := s.Client().Volume(ctx, "beside")
		return v.Follows == s.Nodes[own].Name, err
	})
	s.servedBy("beside", own)
	both("the volume has followed")
	s.explainsWhy(own)

	<-time.After(3 * time.Second) // QEMU's initiator connects at most every 3 s
	f.strike(s, own)
	both("the node " + f.name)
	s.homeIs(own, other)
	s.servedBy("beside", other)

	// A node that was paused now passes on the writes that the relayed guest has repeated long ago.
	f.undo(s, own)
	s.homeIs(own, own)
	s.servedBy("beside", own)
	both("the node is back")
	beside.CheckAll()
	relayed.CheckAll()
	events, err := s.Client().Events(s.Ctx, 0, 1000)
	s.Must(err)
	for _, kind := range []string{"home-address-away", "home-address-back"} {
		if !slices.ContainsFunc(events, func(e api.Event) bool { return e.Kind == kind }) {
			s.T.Errorf("there is no event %s", kind)
		}
	}
}

// explainsWhy checks what the status reports about the two volumes, and of an address that hosts use.
func (s *site) explainsWhy(own int) {
	name := s.Nodes[own].Name
	for _, x := range []struct{ command, want string }{
		{"volume show beside", name + ", because its hosts use the home address"},
		{"volume show relayed", "relayed by " + name},
		{"home-address list", s.homes[own].Address + " " + name + " " + name},
		{"home-address remove " + s.homes[own].Address, "is used by"},
		{"home-address add node1 10.79.0.51", "another host has it"},
		{"home-address add node1 10.79.0.12", "the own address of node2"},
		{"home-address add node1 10.79.0.60", "node1 has the home address"},
		{"home-address add node1 10.80.0.60", "the network of the virtual address"},
		{"home-address add node3 10.79.0.60", "is a witness"},
		{"home-address add node1 10.79.0.60/24", "node1 has the home address"},
		{"home-address add node1 10.79.0.60/16", "the network is 10.79.0.0/24"},
		{"home-address add node1 10.79.0.60:3261", "leave the port out"},
	} {
		if out, _ := s.Try(x.command); !strings.Contains(strings.Join(strings.Fields(out), " "), x.want) {
			s.T.Errorf("pmsapp %s does not say %q:\n%s", x.command, x.want, out)
		}
	}
}

// TestRelayIsCut: a guest is relayed to the leader, and then no TCP passes between the two storage nodes. Their
// probes still do, so there is no bypass. The host reaches both. So the address has to go to the leader, and comes back
// with the link.
func TestRelayIsCut(t *testing.T) {
	runIsolated(t, func(s *site) {
		leader := s.inSync()
		own := 1 - leader
		urlAt := s.export("relayed", qemuguest.Size(2))
		s.Insist("volume set relayed --server " + s.Nodes[leader].Name)
		g := s.startGuest("relayed", urlAt(own))
		g.waitForWrites("the start")
		between := func(do string) {
			for i := range 2 {
				lan.Sh(s.T, `ip -n node%[1]d neigh %[2]s 10.79.0.99 lladdr 02:00:00:00:00:99 dev eth0
ip -n node%[1]d route %[2]s default via 10.79.0.99 dev eth0 table 9
ip -n node%[1]d rule %[2]s to %[3]s ipproto tcp table 9`, i+1, do, lan.Address(1-i))
			}
		}
		between("add")
		s.poll("the leader to have the address", func(ctx context.Context) (bool, error) {
			st, err := s.Client().Status(ctx, false)
			x, err2 := s.Client().HomeAddresses(ctx)
			return err == nil && err2 == nil && x.Addresses[own].At == st.Leader, errors.Join(err, err2)
		})
		g.waitForWrites("the link is cut")
		s.poll("a new volume to be refused for want of that node", func(context.Context) (bool, error) {
			_, err := s.Client().CreateVolume(s.Ctx, api.NewVolume{Name: "new", Size: 1 << 20, Replicas: 2})
			return err != nil && strings.Contains(err.Error(), "cannot be reached"), err
		})
		between("delete")
		s.homeIs(own, own)
		s.inSync()
		g.waitForWrites("the link is back")
		g.CheckAll()
	})
}
