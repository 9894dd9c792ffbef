package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// Liveness is gossip's opinion on whether a node is alive. No decision depends on it.
type Liveness string

const (
	Alive   Liveness = "alive"
	Suspect Liveness = "suspect"
	Dead    Liveness = "dead" // it does not answer, or gossip has never seen it
)

// memberList is a *memberlist.Memberlist. With that type in a field, each package that imports this one would compile
// the library's generic B-tree again.
type memberList interface {
	Join(addresses []string) (int, error)
	Members() []*memberlist.Node
	NumMembers() int
	Leave(timeout time.Duration) error
	Shutdown() error
}

// gossip finds out which nodes are alive.
type gossip struct {
	list memberList
	seen *liveAddresses
	ring *memberlist.Keyring
	wire *gossipTransport
	self ids.Node
	log  *slog.Logger
}

// gossipMeta is what a node tells the others about itself. As JSON it must fit into the 512 bytes that memberlist
// allows.
type gossipMeta struct {
	Release string `json:"r"`
}

// delegate is a memberlist.Delegate that only supplies this node's gossipMeta.
type delegate struct{ meta []byte }

func (d delegate) NodeMeta(limit int) []byte            { return d.meta[:min(limit, len(d.meta))] }
func (delegate) NotifyMsg([]byte)                       {}
func (delegate) GetBroadcasts(int, int) [][]byte        { return nil }
func (delegate) LocalState(bool) []byte                 { return nil }
func (delegate) MergeRemoteState(buf []byte, join bool) {}

func newGossip(id *identity, cfg Config) (*gossip, error) {
	w, err := newGossipTransport(id, cfg)
	if err != nil {
		return nil, err
	}
	meta, err := json.Marshal(gossipMeta{cfg.DescribeNode().Release})
	if err != nil {
		w.Shutdown()
		return nil, fmt.Errorf("encoding this node's description for gossip: %w", err)
	}
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Delegate = id.Node.String(), w, delegate{meta}
	ring := &memberlist.Keyring{}
	if err := useKeys(ring, id.acceptedKeys()); err != nil {
		w.Shutdown()
		return nil, err
	}
	c.Keyring = ring
	all := newLiveAddresses()
	c.Events = all
	c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult = 500*time.Millisecond, 250*time.Millisecond, 4
	c.GossipInterval, c.PushPullInterval, c.TCPTimeout = 250*time.Millisecond, 15*time.Second, 2*time.Second
	// Compression is off. It allocates 64 KiB even for a message of some hundred bytes, which alone would often trigger
	// Go's garbage collector. Nodes that do compress still accept uncompressed messages.
	c.EnableCompression = false
	c.DeadNodeReclaimTime = time.Second // after this time a node may come back with another address
	c.LogOutput = gossipLog{cfg.Log}
	list, err := memberlist.Create(c)
	if err != nil {
		w.Shutdown()
		return nil, fmt.Errorf("starting gossip: %w", err)
	}
	return &gossip{list: list, seen: all, ring: ring, wire: w, self: id.Node, log: cfg.Log}, nil
}

// liveAddresses has the addresses of the nodes that are alive or suspected, by their names. memberlist modifies its own
// copies of the addresses in place, so reading those would be a data race. It reports each change through the Notify
// methods below.
type liveAddresses struct {
	changed chan struct{} // capacity 1; an entry means that a node has come or gone

	mu sync.Mutex // guards at
	at map[string]string
}

func newLiveAddresses() *liveAddresses {
	return &liveAddresses{changed: make(chan struct{}, 1), at: map[string]string{}}
}

// wake signals the channel s.changed. It must not block, because memberlist calls it with its member list locked. That
// lock also ensures that the woken goroutine sees the change when it reads the list.
func (s *liveAddresses) wake() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

func (s *liveAddresses) NotifyJoin(n *memberlist.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at[n.Name] = n.Address()
	s.wake()
}

func (s *liveAddresses) NotifyUpdate(n *memberlist.Node) { s.NotifyJoin(n) }

func (s *liveAddresses) NotifyLeave(n *memberlist.Node) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.at, n.Name)
	s.wake()
}

// setKeys makes gossip accept packets that are encrypted with any of these keys, and encrypt with the first one.
func (g *gossip) setKeys(all []keys) error { return useKeys(g.ring, all) }

func useKeys(ring *memberlist.Keyring, all []keys) error {
	var secrets [][]byte
	for _, k := range all {
		secrets = append(secrets, deriveKey(k.Secret, "gossip"))
		if err := ring.AddKey(secrets[len(secrets)-1]); err != nil {
			return fmt.Errorf("using a key for gossip: %w", err)
		}
	}
	if err := ring.UseKey(secrets[0]); err != nil {
		return fmt.Errorf("using a key for gossip: %w", err)
	}
	for _, had := range ring.GetKeys() {
		if !slices.ContainsFunc(secrets, func(s []byte) bool { return bytes.Equal(s, had) }) {
			if err := ring.RemoveKey(had); err != nil {
				return fmt.Errorf("removing a former key of gossip: %w", err)
			}
		}
	}
	return nil
}

// gossipLog writes memberlist's log lines to this node's log.
type gossipLog struct{ log *slog.Logger }

func (g gossipLog) Write(b []byte) (int, error) {
	g.log.Debug("gossip", "line", string(b[:max(0, len(b)-1)]))
	return len(b), nil
}

// joinPeers joins the gossip of the nodes at addrs. It does nothing if gossip already knows at least as many other
// nodes as addrs has entries.
func (g *gossip) joinPeers(addrs []string) {
	if g.list.NumMembers() > len(addrs) || len(addrs) == 0 {
		return
	}
	if _, err := g.list.Join(addrs); err != nil {
		g.log.Debug("gossip has found nobody yet", "err", err)
	}
}

// liveness returns gossip's opinion of each node that it knows.
func (g *gossip) liveness() map[ids.Node]Liveness {
	out := map[ids.Node]Liveness{}
	for _, m := range g.list.Members() {
		id, err := ids.Parse(m.Name)
		if err != nil {
			continue
		}
		out[ids.Node(id)] = map[memberlist.NodeStateType]Liveness{memberlist.StateAlive: Alive,
			memberlist.StateSuspect: Suspect}[m.State]
	}
	out[g.self] = Alive
	return out
}

func (g *gossip) close(leave bool) {
	if leave {
		if err := g.list.Leave(500 * time.Millisecond); err != nil {
			g.log.Debug("leaving gossip", "err", err)
		}
	}
	if err := g.list.Shutdown(); err != nil {
		g.log.Debug("ending gossip", "err", err)
	}
}

// gossipTransport is memberlist's transport. Packets use UDP on the port between nodes; streams use the TLS port of the
// same number.
type gossipTransport struct {
	id        *identity
	advertise net.TCPAddr
	udp       net.PacketConn
	divert    func(b []byte, to netip.AddrPort) bool // Config.Divert
	packets   chan *memberlist.Packet
	streams   chan net.Conn
	once      sync.Once
	over      chan struct{}
	work      sync.WaitGroup
}

const maxPacket = 65536

func newGossipTransport(id *identity, cfg Config) (*gossipTransport, error) {
	adv, err := net.ResolveTCPAddr("tcp", cfg.Advertise)
	if err != nil {
		return nil, fmt.Errorf("resolving this node's address for the other nodes: %w", err)
	}
	open := cfg.listenPacket
	if open == nil {
		open = func(address string) (net.PacketConn, error) { return net.ListenPacket("udp", address) }
	}
	udp, err := open(cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("listening for gossip: %w", err)
	}
	w := &gossipTransport{id: id, advertise: *adv, udp: udp, divert: cfg.Divert,
		packets: make(chan *memberlist.Packet, 64), streams: make(chan net.Conn), over: make(chan struct{})}
	w.work.Go(func() {
		buf := make([]byte, maxPacket)
		for {
			n, from, err := udp.ReadFrom(buf)
			select {
			case <-w.over:
				return
			default:
			}
			if err != nil || n == 0 {
				if err != nil {
					cfg.Log.Debug("receiving gossip", "err", err)
					time.Sleep(10 * time.Millisecond) // the error may be permanent
				}
				continue
			}
			if cfg.Packet == nil || !cfg.Packet(buf[:n]) {
				w.enqueuePacket(buf[:n], from)
			}
		}
	})
	return w, nil
}

// TakeGossip passes to gossip a packet that has arrived at another address than Config.Listen. It copies b, so the
// caller may reuse the buffer.
func (c *Cluster) TakeGossip(b []byte, from net.Addr) { c.gossip.wire.enqueuePacket(b, from) }

func (w *gossipTransport) enqueuePacket(b []byte, from net.Addr) {
	select {
	case w.packets <- &memberlist.Packet{Buf: slices.Clone(b), From: from, Timestamp: time.Now()}:
	default: // the queue is full, and gossip tolerates lost packets
	}
}

func (w *gossipTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return w.advertise.IP, w.advertise.Port, nil
}

func (w *gossipTransport) WriteTo(b []byte, addr string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", addr)
	if err != nil {
		return time.Time{}, err
	}
	if a := to.AddrPort(); w.divert == nil || !w.divert(b, netip.AddrPortFrom(a.Addr().Unmap(), a.Port())) {
		_, err = w.udp.WriteTo(b, to)
	}
	return time.Now(), err
}

func (w *gossipTransport) PacketCh() <-chan *memberlist.Packet { return w.packets }
func (w *gossipTransport) StreamCh() <-chan net.Conn           { return w.streams }

func (w *gossipTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return w.id.dial(ctx, addr, ids.Node{}, streamGossip)
}

// enqueueStream passes an accepted stream to memberlist.
func (w *gossipTransport) enqueueStream(c net.Conn) {
	select {
	case w.streams <- c:
	case <-w.over:
		c.Close()
	case <-time.After(handshakeTimeout):
		c.Close()
	}
}

func (w *gossipTransport) Shutdown() error {
	w.once.Do(func() {
		close(w.over)
		w.udp.Close()
	})
	w.work.Wait()
	return nil
}
