package links

import (
	"context"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Wire sends UDP packets without fragmenting them. Only the goroutine of Watcher.Run calls it.
type Wire interface {
	// MTU returns the size of the largest packet that this machine would send to an address, or 0 if it has no route.
	MTU(to netip.AddrPort) int
	// Send sends a packet, and does not wait. A packet that cannot be sent is lost.
	Send(to netip.AddrPort, b []byte)
}

// Config has what Watcher.Run needs. Its functions are called by that goroutine, and must not block.
type Config struct {
	Self            ids.Node
	Wire            Wire
	Keys            func() [][]byte  // the first key signs packets, and all are accepted
	Situation       func() Situation // is called about once a second
	ElectionTimeout time.Duration    // how long the other nodes may take to elect a leader if this one steps down
	Changed         func(was, is View)
}

// View is what a node knows about its links, and what it does about them. Nobody changes its slices and maps.
type View struct {
	BlackHoles Facts
	AtFault    []ids.Node // see Facts.AtFault
	// The field Found has the MTU black holes that this node's own probes have found. They stay listed while the other
	// node is silent. So a fact leaves Found only if the link was repaired, or if the node was removed or has a new
	// address.
	Found  Facts
	Limits map[netip.Addr]int // the largest packet that passes, for each address behind an MTU black hole
	// ForHosts is the packet size limit for the connections of hosts. If an MTU black hole may lie between this node
	// and a host, it is the largest packet that is known to pass. Otherwise it is 0.
	ForHosts int
	// SmallOnly has the nodes that answer small probes, but not the last large one. So they run, even if their
	// connections stall. That is known a second before a link counts as an MTU black hole.
	SmallOnly []ids.Node
	// Silent has the nodes that answer on no link, or are partitioned. That is known a second before a partition is.
	Silent []ids.Node
	Stance Stance

	Ways       map[netip.AddrPort]Ways // to each other node, by its address.cluster
	Down       []LinkEnds              // all that this node knows of
	Filtered   [][2]ids.Node           // the pairs of nodes between which only UDP is dropped
	Partitions []Partition             // all that this node knows of
	// The field Lost has the links that this node's own probes have found to be down. They stay listed while the other
	// node is silent.
	Lost     []LinkEnds
	Working  []LinkEnds // the links of this node that are up
	IsCutOff bool       // this node has lost the network for hosts, and another one that could lead has not
}

func (v View) equal(o View) bool {
	return slices.Equal(v.BlackHoles, o.BlackHoles) && slices.Equal(v.AtFault, o.AtFault) &&
		slices.Equal(v.Found, o.Found) && slices.Equal(v.SmallOnly, o.SmallOnly) && slices.Equal(v.Silent, o.Silent) &&
		maps.Equal(v.Limits, o.Limits) && v.ForHosts == o.ForHosts && v.Stance == o.Stance &&
		slices.Equal(v.Down, o.Down) && slices.Equal(v.Lost, o.Lost) && slices.Equal(v.Working, o.Working) &&
		v.IsCutOff == o.IsCutOff && slices.Equal(v.Partitions, o.Partitions) && slices.Equal(v.Filtered, o.Filtered) &&
		maps.EqualFunc(v.Ways, o.Ways, func(a, b Ways) bool {
			return slices.Equal(a.Cluster, b.Cluster) && slices.Equal(a.Replicas, b.Replicas) &&
				slices.Equal(a.Bypass, b.Bypass)
		})
}

// Watcher watches the links of a node. Its methods are safe for concurrent use.
type Watcher struct {
	packets  chan []byte
	suspects chan ids.Node
	view     atomic.Pointer[View]
}

// NewWatcher returns a Watcher that knows of no faulty link.
func NewWatcher() *Watcher {
	w := &Watcher{packets: make(chan []byte, 256), suspects: make(chan ids.Node, 16)}
	w.view.Store(&View{})
	return w
}

// View returns the present view.
func (w *Watcher) View() View { return *w.view.Load() }

// Deliver queues a copy of a received UDP packet for Run, or drops it if the queue is full. It returns false if the
// packet is not meant for this package.
func (w *Watcher) Deliver(b []byte) bool {
	if !IsPacket(b) {
		return false
	}
	select {
	case w.packets <- slices.Clone(b[:min(len(b), largestProbe)]):
	default: // large and small packets are lost alike, which is no evidence against a link
	}
	return true
}

// ProbeNow makes Run probe the links to a node at once, because a connection to it stalls. It does not wait.
func (w *Watcher) ProbeNow(node ids.Node) {
	select {
	case w.suspects <- node:
	default: // the regular probes follow within a second
	}
}

// Run probes the links, and answers the probes of other nodes, until ctx ends.
func (w *Watcher) Run(ctx context.Context, cfg Config) {
	var (
		p         = prober{self: cfg.Self, run: rand.Uint64(), mtu: cfg.Wire.MTU}
		s         = stanceTracker{electionTimeout: cfg.ElectionTimeout}
		began     = time.Now()
		looked    = -slowInterval
		situation Situation
		keys      [][]byte
		arrived   []byte
	)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Since(began)
		if now-looked >= slowInterval/2 {
			looked, situation, keys = now, cfg.Situation(), cfg.Keys()
			p.setSituation(situation)
		}
		var out []outgoingPacket
		if in, ok := decode(arrived, keys); ok {
			out = p.receive(now, in)
		}
		for _, a := range append(out, p.dueProbes(now)...) {
			cfg.Wire.Send(a.at, a.encode(keys[0]))
		}
		if was, is := w.View(), buildView(now, &p, &s, situation); !is.equal(was) {
			w.view.Store(&is)
			cfg.Changed(was, is)
		}
		timer.Reset(p.nextDue(now+slowInterval) - now)
		select {
		case <-ctx.Done():
			return
		case arrived = <-w.packets:
		case node := <-w.suspects:
			arrived = nil
			p.hurry(time.Since(began), node)
		case <-timer.C:
			arrived = nil
		}
	}
}

// buildView decides whether this node steps down, and assembles a View from the current probe results.
func buildView(now time.Duration, p *prober, s *stanceTracker, in Situation) View {
	all, electable := p.knownFacts(now)
	isCutOff, chosen := p.isCutOff(now), p.choose()
	s.step(now, !in.Witness && (isCutOff || all.isReplaceable(p.self, electable, in.Voters)), in.HasLeader)
	v := View{BlackHoles: all.BlackHoles(), Limits: p.limits(all), Stance: s.stance,
		Ways: chosen.ways, Lost: chosen.lost, Working: chosen.working, Down: in.failedLinks(all), IsCutOff: isCutOff,
		Partitions: partitionsIn(all, in.Witnesses), Filtered: filtered(all)}
	if !in.Witness {
		v.ForHosts = all.hostMTU(p.self, in.Witnesses)
	}
	for _, f := range v.BlackHoles {
		for _, n := range []ids.Node{f.From, f.To} {
			if !slices.Contains(v.AtFault, n) && all.AtFault(n) {
				v.AtFault = append(v.AtFault, n)
			}
		}
	}
	for _, l := range p.links {
		path := p.paths[l]
		if path.state == BlackHole {
			v.Found = append(v.Found, Fact{p.self, l.node, l.network, BlackHole, path.lost, path.passes})
		}
		if path.passesOnlySmall(now) && !slices.Contains(v.SmallOnly, l.node) {
			v.SmallOnly = append(v.SmallOnly, l.node)
		}
	}

	for _, n := range p.situation.Bypassable {
		if a := p.indirect[n]; a != nil && a.interval != 0 {
			v.Silent = append(v.Silent, n)
		}
	}

	return v
}
