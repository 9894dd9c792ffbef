package vip

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/porttest"
	"go.uber.org/goleak"
)

// serve accepts connections until the listener is closed, and greets each client.
func serve(l net.Listener) error {
	for {
		c, err := l.Accept()
		if err != nil {
			return err
		}
		c.Close()
	}
}

// echo sends each datagram back to its sender.
func echo(p net.PacketConn) error {
	b := make([]byte, 100)
	for {
		n, from, err := p.ReadFrom(b)
		if err != nil {
			return err
		}
		p.WriteTo(b[:n], from)
	}
}

// ask sends "hello" to a UDP port, and returns the answer.
func ask(t *testing.T, to netip.AddrPort) string {
	t.Helper()
	c, err := net.Dial("udp", to.String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(local.Timeout))
	b := make([]byte, 100)
	if _, err := c.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	n, err := c.Read(b)
	if err != nil {
		t.Fatal(err)
	}
	return string(b[:n])
}

// freePortal returns a free port at an address that the tests of other packages do not use.
func freePortal(t *testing.T) netip.AddrPort {
	t.Helper()
	return netip.MustParseAddrPort(porttest.Reserve(t, "127.3.0.1"))
}

func waitFor(t *testing.T, what string, f func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	limit := time.After(local.Timeout)
	for !f() {
		select {
		case <-tick.C:
		case <-limit:
			t.Fatalf("not within %v: %s", local.Timeout, what)
		}
	}
}

// TestFollows: the second holder gets the address when the first one releases it, and not before.
func TestFollows(t *testing.T) {
	defer goleak.VerifyNone(t)
	portal, share := freePortal(t), freePortal(t)
	c := Config{Addr: portal.Addr(), Services: []Service{{Port: portal.Port(), Stream: serve},
		{Port: share.Port(), Stream: serve, Packet: echo}},
		Log: slog.New(slog.DiscardHandler)}
	a, b := New(c), New(c)
	a.Hold()
	waitFor(t, "the first has it", a.Bound)
	b.Hold()
	conn, err := net.Dial("tcp", portal.String())
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	if got := ask(t, share); got != "hello" {
		t.Fatal("by UDP: ", got)
	}
	if b.Bound() {
		t.Fatal("both have it")
	}
	a.Release()
	if a.Bound() {
		t.Fatal("still bound after Release")
	}
	waitFor(t, "the second has it", b.Bound)
	a.Hold()
	b.Release()
	waitFor(t, "the first has it again", a.Bound)
	a.Release()
	a.Release()
	if _, err := net.Dial("tcp", portal.String()); err == nil {
		t.Fatal("somebody listens after all have let go")
	}
}

// TestOneInUse: if another program has one of the ports, the other services are served all the same, and the port is
// opened when it is free. A service that has ended is served again.
func TestOneInUse(t *testing.T) {
	defer goleak.VerifyNone(t)
	portal, share := freePortal(t), freePortal(t)
	other, err := net.Listen("tcp", share.String())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	ends := make(chan struct{})
	h := New(Config{Addr: portal.Addr(), Services: []Service{{Port: share.Port(), Stream: serve},
		{Port: portal.Port(), Stream: func(l net.Listener) error {
			select {
			case <-ends: // the second call
				return serve(l)
			default:
				close(ends)
				return errors.New("broken")
			}
		}}}, Log: slog.New(slog.DiscardHandler)})
	h.Hold()
	waitFor(t, "the portal is there again", func() bool {
		c, err := net.Dial("tcp", portal.String())
		if err == nil {
			c.SetDeadline(time.Now().Add(time.Second))
			_, err = c.Read(make([]byte, 1)) // serve closes the connection; a socket without a server does not
			c.Close()
		}
		return errors.Is(err, io.EOF)
	})
	if h.Bound() {
		t.Fatal("bound without one of its ports")
	}
	other.Close()
	waitFor(t, "all is there", h.Bound)
	h.Release()
}

// recorded is an interface that only counts what is done, and whose neighbours the test controls.
type recorded struct {
	mu        sync.Mutex
	adds      []time.Duration
	begun     time.Time
	there     bool
	announced int
	woken     []Connection
	fail      error
	removed   int
	rival     string // a host that answers for the address
	probes    int
	answers   []arpClaim

	stale  []Connection // what destroyStaleSockets returns
	sweeps []bool       // the parameter onlyClosed of each of its calls
}

func (r *recorded) find(Config) (addressStatus, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := addressStatus{near: true}
	if r.there {
		p.added = []Address{{}}
	}
	return p, r.fail
}

func (r *recorded) add(Config, addressStatus) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.adds = append(r.adds, time.Since(r.begun))
	r.there = true
	return nil
}

func (r *recorded) listen(Config) (neighbours, error) { return r, nil }
func (r *recorded) close()                            {}

func (r *recorded) probe() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probes++
	if r.rival != "" {
		r.answers = append(r.answers, arpClaim{r.rival, true})
	}
	return nil
}

func (r *recorded) nextClaim(within time.Duration) (arpClaim, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.answers) == 0 {
		r.mu.Unlock()
		time.Sleep(within)
		r.mu.Lock()
		return arpClaim{}, false
	}
	c := r.answers[0]
	r.answers = r.answers[1:]
	return c, true
}

func (r *recorded) remove(Config) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.there = false
	r.removed++
	return nil
}

func (r *recorded) announce(Config) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.announced++
	return nil
}

func (r *recorded) wakeClients(_ Config, all []Connection) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.woken = append(r.woken, all...)
	return nil
}

// connections returns one more connection after each renewal.
func (r *recorded) connections(Config) ([]Connection, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return connectionsFrom(1, len(r.adds)), nil
}

func (r *recorded) localClients(Config) ([]Connection, error) { return nil, nil }

func (r *recorded) destroyStaleSockets(_ Config, onlyClosed bool) ([]Connection, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweeps = append(r.sweeps, onlyClosed)
	return r.stale, nil
}

// orphanedConnections returns a connection that nobody has reported.
func (r *recorded) orphanedConnections(Config) ([]Connection, error) {
	return connectionsFrom(100, 101), nil
}

// connectionsFrom returns connections from the ports first to end-1.
func connectionsFrom(first, end int) (all []Connection) {
	for i := first; i < end; i++ {
		all = append(all, Connection{2049, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.9"), uint16(i))})
	}
	return all
}

func TestRenews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{begun: time.Now(), fail: errors.New("no such interface")}
		h := New(Config{Addr: netip.MustParseAddr("192.0.2.1"), Prefix: 24, Interface: "eth9",
			Lifetime:          3 * time.Second,
			FormerConnections: func() []Connection { return connectionsFrom(1, 4) },
			Log:               slog.New(slog.DiscardHandler)})
		h.addrs = r
		h.Hold()
		time.Sleep(time.Second)
		if h.Bound() {
			t.Fatal("bound without an address")
		}
		r.mu.Lock()
		r.fail, r.begun = nil, time.Now()
		r.mu.Unlock()
		// This includes the first attempt and the probes. The time is between two renewals, so that it is clear how
		// many there were.
		time.Sleep(10*time.Second + retryInterval + probes*probeWait + retryInterval/2)
		synctest.Wait() // all that was recorded comes before what follows
		if !h.Bound() || r.announced != announcements || len(r.adds) != 11 {
			t.Fatal(h.Bound(), r.announced, r.adds)
		}
		// Each announcement wakes the clients that have not connected yet.
		if want := slices.Concat(connectionsFrom(1, 4), connectionsFrom(2, 4), connectionsFrom(3, 4)); !slices.Equal(
			r.woken, want) {
			t.Fatal(r.woken)
		}
		h.Release()
		if r.there || h.Bound() {
			t.Fatal("not removed")
		}
		r.mu.Lock()
		r.woken = nil
		r.mu.Unlock()
		time.Sleep(time.Minute)
		if synctest.Wait(); !slices.Equal(r.woken, slices.Repeat(connectionsFrom(100, 101), lateWakes)) {
			t.Fatal("after the release these clients are woken: ", r.woken)
		}
	})
}
