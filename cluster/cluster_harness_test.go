package cluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/porttest"
	"github.com/pmsapp/pmsapp/internal/vnet"
)

// site is the network between the machines of a test.
type site struct {
	address func(i int) string // returns a free address for the machine with this number, each time another
	// These are nil for the kernel's sockets.
	dial         dialFunc
	listen       func(address string) (net.Listener, error)
	listenPacket func(address string) (net.PacketConn, error)

	diskWrote func() time.Time // as in Config, for all machines
	heartbeat time.Duration    // the heartbeat and election timeout of all machines; 0: 300 ms
	lease     time.Duration    // 0: 200 ms
}

// inSite runs a test of whole nodes in virtual time, in parallel with other such tests. The nodes have real files, but
// no time passes while they work. So no timeout depends on the speed of the machine.
func inSite(t *testing.T, f func(t *testing.T, s *site)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// Some goroutines of memberlist end only when their timers fire, and the time stops with the test.
		t.Cleanup(func() { time.Sleep(time.Minute) })
		n, port := new(vnet.Network), 7000
		f(t, &site{dial: n.Dial, listen: n.Listen, listenPacket: n.ListenPacket, address: func(i int) string {
			port++
			return fmt.Sprintf("127.0.0.%d:%d", i+1, port)
		}})
	})
}

// realSite returns a site with the kernel's sockets, for tests in real time. They must not rely on a leader among
// several nodes, because a busy machine deposes it at any moment.
func realSite(t *testing.T) *site {
	t.Parallel()
	return &site{address: func(i int) string { return porttest.Reserve(t, fmt.Sprint("127.0.0.", i+101)) }}
}

func (s *site) newMachine(t *testing.T, i int) *machine {
	return &machine{t: t, site: s, dir: t.TempDir(), addr: s.address(i), name: fmt.Sprint("node", i),
		pool: ids.NewPool()}
}

// join is Join in this site.
func (s *site) join(ctx context.Context, dir, name, token string, witness bool) (JoinResult, error) {
	return joiner{s.dial}.join(ctx, dir, name, JoinOptions{Token: token, Witness: witness})
}

// identity reads the identity from a machine's disk, for calls in its name.
func (m *machine) identity() *identity {
	m.t.Helper()
	id, err := loadIdentity(m.dir)
	if err != nil {
		m.t.Fatal(err)
	}
	id.connect = m.site.dial
	return id
}

// connect makes a TLS connection to a machine.
func (m *machine) connect(ctx context.Context, cfg *tls.Config) (net.Conn, error) {
	raw, err := route{m.addr, m.site.dial}.connect(ctx)
	if err != nil {
		return nil, err
	}
	c := tls.Client(raw, cfg)
	if err := c.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, err
	}
	return c, nil
}
