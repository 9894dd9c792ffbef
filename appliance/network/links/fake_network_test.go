package links

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// The tests run real Watchers in virtual time, on a network that does to each packet what a test says.

// transit is a packet on its way. Nodes are numbered from 0.
type transit struct {
	from, to int
	network  Network
	size     int
}

// fault says how much later than usual a packet arrives, or that it is lost.
type fault func(p transit, r *rand.Rand) (late time.Duration, isLost bool)

// drops returns a fault that loses the packets above a limit on some ways.
func drops(limit int, on func(transit) bool) fault {
	return func(p transit, _ *rand.Rand) (time.Duration, bool) { return 0, p.size > limit && on(p) }
}

func port(n int) func(transit) bool { return func(p transit) bool { return p.from == n || p.to == n } }
func everywhere(transit) bool       { return true }

// machine describes a node.
type machine struct {
	mtu       int           // 0: 9000
	distance  time.Duration // by how much its packets are late
	isWitness bool
	isOld     bool      // its release knows no probes
	isUnfit   bool      // it cannot lead
	separates bool      // it looks for other nodes through third nodes
	connects  bool      // its connections pass all links
	hasTwo    bool      // it has a second network card, for replicas
	cables    []Network // the networks in which it has an address of address.links
}

func twoAndWitness() []machine { return []machine{{}, {}, {isWitness: true}} }

type testNet struct {
	watchers []*Watcher

	mu       sync.Mutex // guards the fields below
	machines []machine
	rand     *rand.Rand
	fault    fault
	isLed    bool
	stances  map[int][]Stance // all changes, by node
	alarms   int              // how often a node has found an MTU black hole
	packets  int
	largeTo  map[int]int // how many packets of more than the smallest size were sent to each node
}

func nodeID(i int) ids.Node { return ids.Node{byte(i + 1)} }

func address(i int, n Network) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, byte(n), byte(i)}), 7460)
}

// inNetwork runs a test after the nodes have run for some seconds without a fault.
func inNetwork(t *testing.T, machines []machine, test func(*testing.T, *testNet)) {
	inFaultyNetwork(t, machines, nil, test)
}

// inFaultyNetwork is like inNetwork with a fault that is there from the start.
func inFaultyNetwork(t *testing.T, machines []machine, f fault, test func(*testing.T, *testNet)) {
	synctest.Test(t, func(t *testing.T) {
		n := &testNet{machines: machines, rand: rand.New(rand.NewPCG(1, 2)), isLed: true, stances: map[int][]Stance{},
			largeTo: map[int]int{}, fault: f}
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		defer work.Wait()
		defer cancel()
		for range machines {
			n.watchers = append(n.watchers, NewWatcher())
		}
		for i, m := range machines {
			if !m.isOld {
				work.Go(func() { n.watchers[i].Run(ctx, n.config(i)) })
			}
			time.Sleep(330 * time.Millisecond) // virtual time; the nodes' rounds are not in step
		}
		time.Sleep(5 * time.Second) // virtual time
		test(t, n)
	})
}

func (n *testNet) config(i int) Config {
	return Config{Self: nodeID(i), Wire: card{n, i}, ElectionTimeout: 10 * time.Second,
		Keys:      func() [][]byte { return [][]byte{[]byte("key")} },
		Situation: func() Situation { return n.situation(i) },
		Changed: func(was, is View) {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.alarms += max(0, len(is.Found)-len(was.Found))
			if is.Stance != was.Stance {
				n.stances[i] = append(n.stances[i], is.Stance)
			}
		}}
}

func (n *testNet) situation(i int) Situation {
	n.mu.Lock()
	defer n.mu.Unlock()
	me := n.machines[i]
	s := Situation{Nodes: map[ids.Node]Addresses{}, Witness: me.isWitness, Electable: !me.isWitness && !me.isUnfit,
		HasLeader: n.isLed, Cables: map[ids.Node][]netip.Prefix{}}
	for k, m := range n.machines {
		a := Addresses{address(k, Cluster), address(k, Cluster), address(k, Cluster)}
		switch {
		case m.isWitness:
			a = Addresses{address(k, Cluster)}
		case m.hasTwo:
			a[Replicas] = address(k, Replicas)
		}
		for _, cable := range m.cables {
			s.Cables[nodeID(k)] = append(s.Cables[nodeID(k)], netip.PrefixFrom(address(k, cable).Addr(), 24))
		}
		s.Nodes[nodeID(k)], s.Voters = a, append(s.Voters, nodeID(k))
		if m.isWitness {
			s.Witnesses = append(s.Witnesses, nodeID(k))
		}
		if n.machines[i].connects {
			s.Connected = append(s.Connected, nodeID(k))
		}
		if n.machines[i].separates && k != i {
			s.Bypassable = append(s.Bypassable, nodeID(k))
		}
	}
	return s
}

// with calls f while the network stands still.
func (n *testNet) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// suffer lets time pass with a fault, which may be nil.
func (n *testNet) suffer(f fault, d time.Duration) {
	n.with(func() { n.fault = f })
	time.Sleep(d) // virtual time
}

// card is the Wire of a node.
type card struct {
	*testNet
	node int
}

func (c card) MTU(netip.AddrPort) (mtu int) {
	c.with(func() { mtu = c.mtuOf(c.node) })
	return mtu
}

func (n *testNet) mtuOf(i int) int {
	if mtu := n.machines[i].mtu; mtu != 0 {
		return mtu
	}
	return 9000
}

func (c card) Send(to netip.AddrPort, b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := to.Addr().As4()
	p := transit{from: c.node, to: int(a[3]), network: Network(a[2]), size: len(b) + overhead(to.Addr())}
	if c.packets++; p.size > smallestProbe {
		c.largeTo[p.to]++
	}
	late, isLost := time.Duration(0), false
	if c.fault != nil {
		late, isLost = c.fault(p, c.rand)
	}
	if isLost || p.size > min(c.mtuOf(p.from), c.mtuOf(p.to)) || c.machines[p.to].isOld {
		return
	}
	// Packets that are sent at the same moment keep their order.
	late += time.Millisecond + c.machines[p.from].distance + time.Duration(c.packets%1000)
	time.AfterFunc(late, func() { c.watchers[p.to].Deliver(b) })
}
