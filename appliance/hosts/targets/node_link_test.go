package targets_test

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/target"
)

// This file has a session with the real target and the default timeouts, across a slow link in virtual time.

const (
	ms           = time.Millisecond
	mib          = 1 << 20
	fastEthernet = 12_500_000 // bytes per second
	socketBuffer = 4 * mib    // as in Linux
	hangs        = time.Hour  // the latency of a disk that hangs
)

// quiet is the volume whose commands a test times. The numbers of the other volumes are higher.
const quiet = 1

// timedNode is a node without data. Each volume has a disk that needs a fixed time for each command.
type timedNode struct {
	*peertest.SessionBase

	mu      sync.Mutex
	latency map[byte]time.Duration   // by the volume's number; 1 ms if there is no entry
	running map[*peer.Call]time.Time // since when
	timers  map[*peer.Call]*time.Timer
	written []byte // the data of the latest write to the volume quiet
	content []byte // what reads return

	diskWait peer.DiskWait // what all commands report
}

func (n *timedNode) Accepted() peer.Epoch                                   { return 0 }
func (n *timedNode) Open(context.Context, peer.Epoch) (peer.Session, error) { return n, nil }

func (n *timedNode) OpenServer(context.Context, ids.Node, peer.Epoch) (peer.Session, error) {
	return n, nil
}

func (n *timedNode) setLatency(volume byte, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latency[volume] = d
}

func (n *timedNode) setContent(b []byte) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.content = b
}

func (n *timedNode) Submit(c *peer.Call) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.Kind == peer.Read {
		copy(c.Data, n.content)
	}
	if c.Kind == peer.Write && c.Volume[0] == quiet {
		n.written = append(n.written[:0], c.Data...)
	}
	n.running[c], c.Disk = time.Now(), n.diskWait
	n.timers[c] = time.AfterFunc(max(n.latency[c.Volume[0]], ms), func() {
		n.mu.Lock()
		delete(n.running, c)
		delete(n.timers, c)
		n.mu.Unlock()
		c.Done(c)
	})
}

func (n *timedNode) Stalled() (d time.Duration, waits bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, since := range n.running {
		d = max(d, time.Since(since))
	}
	return d, len(n.running) > 0
}

// Close completes the commands that hang.
func (n *timedNode) Close() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, timer := range n.timers {
		if timer.Stop() {
			timer.Reset(0)
		}
	}
}

// slowLink is a session with a timedNode.
type slowLink struct {
	peer.Session
	node       *timedNode
	out, back  *vnet.Link // to the node, and from it
	background sync.WaitGroup
}

// acceptOnce is a listener for one connection that exists already.
type acceptOnce struct {
	net.Listener
	conn net.Conn
}

func (l *acceptOnce) Accept() (c net.Conn, err error) {
	if c, l.conn = l.conn, nil; c != nil {
		return c, nil
	}
	return l.Listener.Accept()
}

// inOrder makes a target send all responses in order, as release 0.5.0 does.
type inOrder struct{ target.Provider }

func (p inOrder) Open(l target.Login) (target.OpenResult, error) {
	r, err := p.Provider.Open(l)
	r.Nexus, r.Trusted = fencingNexus{r.Nexus}, false
	return r, err
}

// fencingNexus gives each task an attribute that keeps its response in its place, and has no other effect.
type fencingNexus struct{ target.Nexus }

func (x fencingNexus) Execute(t *target.Task) {
	t.Attr = target.ACA
	x.Nexus.Execute(t)
}

// withEachRelease runs a test as onSlowLink does, with a node of this release and with an older one.
func withEachRelease(t *testing.T, test func(*testing.T, *slowLink)) {
	for name, isOlder := range map[string]bool{"this release": false, "0.5.0": true} {
		t.Run(name, func(t *testing.T) { runOnSlowLink(t, isOlder, func(l *slowLink) { test(t, l) }) })
	}
}

// onSlowLink runs a test with a session across a link of 100 Mbit/s.
func onSlowLink(t *testing.T, test func(*slowLink)) { runOnSlowLink(t, false, test) }

func runOnSlowLink(t *testing.T, isOlder bool, test func(*slowLink)) {
	synctest.Test(t, func(t *testing.T) {
		const address = "127.0.0.2:3260"
		var network vnet.Network
		listener, err := network.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		near, err := network.Dial(t.Context(), "tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		far, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}

		l := &slowLink{out: vnet.NewLink(near, fastEthernet, socketBuffer),
			back: vnet.NewLink(far, fastEthernet, socketBuffer),
			node: &timedNode{SessionBase: peertest.NewSessionBase(peer.FenceReport{}),
				latency: map[byte]time.Duration{}, running: map[*peer.Call]time.Time{},
				timers: map[*peer.Call]*time.Timer{}, content: noise(mib)}}
		cluster, id, key, log := ids.Cluster{1}, ids.Node{2}, []byte("the key"), slog.New(slog.DiscardHandler)
		server := remote.NewServer(remote.ServerConfig{Cluster: cluster, Node: l.node, Log: log})
		cfg := target.Config{Provider: targets.Provider{Peers: targets.NewNodeTarget(id, key, server)}, Log: log}
		var accepted net.Conn = l.back
		if isOlder {
			accepted = struct{ net.Conn }{l.back}                   // its buffer is never limited
			cfg.Provider, cfg.Memory = inOrder{cfg.Provider}, 4<<30 // nodes never wait for memory
		}
		srv, err := target.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		l.background.Go(func() { srv.Serve(&acceptOnce{listener, accepted}) })

		l.Session, err = remote.NewDialer(remote.DialerConfig{Cluster: cluster, Self: ids.Node{1}, Key: key, Log: log,
			Portal: func(ids.Node) (string, error) { return address, nil },
			Dial:   func(context.Context, string, string) (net.Conn, error) { return l.out, nil },
		}).Open(t.Context(), id, 1)
		if err != nil {
			t.Fatal(err)
		}

		test(l)

		l.Close()
		<-l.Done()
		l.back.Close()
		srv.Shutdown(context.Background())
		l.background.Wait()
		time.Sleep(time.Minute) // the links deliver their last segments
	})
}

// noise returns bytes that a full link cannot compress.
func noise(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // it never fails
	return b
}

// command returns a read or a write of a volume.
func command(kind peer.Kind, volume byte, size int) peer.Command {
	return peer.Command{Kind: kind, Volume: ids.Volume{volume}, Len: int64(size), Data: noise(size)}
}

// do carries out a command, and returns its response and how long it took.
func (l *slowLink) do(c peer.Command) (peer.Response, time.Duration) {
	began, done := time.Now(), make(chan struct{})
	call := &peer.Call{Command: c, Done: func(*peer.Call) { close(done) }}
	l.Submit(call)
	<-done
	return call.Response, time.Since(began)
}

// load keeps a command in flight with a queue depth, until the session ends. All writes share one buffer. The result
// counts the bytes of those that have ended.
func (l *slowLink) load(c peer.Command, depth int) *atomic.Int64 {
	done := new(atomic.Int64)
	for range depth {
		c := c
		if c.Kind == peer.Read {
			c.Data = make([]byte, c.Len)
		}
		l.background.Go(func() {
			for l.Err() == nil {
				l.do(c)
				done.Add(c.Len)
			}
		})
	}
	return done
}
