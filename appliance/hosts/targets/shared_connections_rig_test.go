package targets_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/internal/iscsitls"
	"github.com/pmsapp/pmsapp/internal/sendbuffer"
	"github.com/pmsapp/pmsapp/internal/sunrpc"
	"github.com/pmsapp/pmsapp/internal/vnet"
	"github.com/pmsapp/pmsapp/internal/xdr"
	"github.com/pmsapp/pmsapp/nfs/rpc"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/target"
)

// This file builds the connections of sharedConnections from the real servers, in virtual time. Their volumes have no
// content, and answer at once.

const gigabit = 10 * fastEthernet

// cables makes connections whose accepting end sends at a limited rate.
type cables struct {
	*testing.T
	network vnet.Network
}

func withCables(t *testing.T, test func(*cables)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the links deliver their last segments
		test(&cables{T: t})
	})
}

func (c *cables) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

// connect returns a connection, and a listener that accepts its other end.
func (c *cables) connect(address string, rate int) (near *vnet.Link, _ *acceptOnce) {
	l, err := c.network.Listen(address)
	c.must(err)
	dialed, err := c.network.Dial(c.Context(), "tcp", address)
	c.must(err)
	accepted, err := l.Accept()
	c.must(err)

	near, far := vnet.NewLink(dialed, gigabit, socketBuffer), vnet.NewLink(accepted, rate, socketBuffer)
	c.Cleanup(func() { near.Close(); far.Close() })
	return near, &acceptOnce{l, far}
}

// serveTarget returns a connection with a target that has emptyLUNs.
func (c *cables) serveTarget(address string, rate int, cfg target.Config) net.Conn {
	cfg.Provider, cfg.Log = emptyLUNs{}, slog.New(slog.DiscardHandler)
	srv, err := target.New(cfg)
	c.must(err)

	near, l := c.connect(address, rate)
	go srv.Serve(l)
	c.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		srv.Shutdown(ctx)
	})
	return near
}

// logIn returns the reads of a host's session.
func (c *cables) logIn(conn net.Conn) readFunc {
	s, err := initiator.Dial(c.Context(), initiator.Config{Portal: "127.0.0.2:3260", Initiator: "iqn.2026-11.test:host",
		Target: "iqn.2026-11.test:luns", Timeouts: initiator.HostTimeouts(), Log: slog.New(slog.DiscardHandler),
		Dial: func(context.Context, string, string) (net.Conn, error) { return conn, nil }})
	c.must(err)
	c.Cleanup(func() { s.Close() })

	return func(volume byte, size int) {
		done := make(chan struct{})
		cmd := &initiator.Command{LUN: uint64(volume) << 48, CDB: make([]byte, 16), DataIn: block.Get(size),
			Done: func(*initiator.Command) { close(done) }}
		s.Submit(cmd)
		<-done

		block.Put(cmd.DataIn)
		if cmd.Err != nil || cmd.Received != size {
			c.Errorf("a read has got %d bytes (%v), expected %d", cmd.Received, cmd.Err, size)
			time.Sleep(time.Second)
		}
	}
}

// emptyLUNs lets each host log in, and answers each command with as many bytes as the host expects.
type emptyLUNs struct{ target.Nexus }

func (emptyLUNs) Credentials(target.Login) (iscsi.Auth, error) { return iscsi.Auth{}, nil }
func (emptyLUNs) Discover(target.Login) []target.Discovered    { return nil }
func (emptyLUNs) Accept(t *target.Task) target.TaskNeeds       { return target.TaskNeeds{In: t.ExpIn} }
func (emptyLUNs) Cancel(*target.Task)                          {}
func (emptyLUNs) End(error)                                    {}

func (x emptyLUNs) Open(target.Login) (target.OpenResult, error) {
	return target.OpenResult{Nexus: x}, nil
}

func (emptyLUNs) Execute(t *target.Task) {
	t.DataIn = block.Get(int(t.ExpIn))
	t.Done(t)
}

func inNodeSession(t *testing.T, test func(readFunc)) {
	onSlowLink(t, func(l *slowLink) {
		test(func(volume byte, size int) {
			if r, _ := l.do(command(peer.Read, volume, size)); r.Err != nil {
				t.Errorf("a read has failed: %v", r.Err)
				time.Sleep(time.Second)
			}
		})
	})
}

func inHostSession(t *testing.T, test func(readFunc)) {
	withCables(t, func(c *cables) { test(c.logIn(c.serveTarget("127.0.0.2:3260", fastEthernet, target.Config{}))) })
}

// inRelay has the slow link between the relay and the host, or between the serving node and the relay.
func inRelay(isHostSlow bool) func(*testing.T, func(readFunc)) {
	toRelay, toHost := fastEthernet, gigabit
	if isHostSlow {
		toRelay, toHost = toHost, toRelay
	}

	return func(t *testing.T, test func(readFunc)) {
		withCables(t, func(c *cables) {
			node := c.nodeTLS()
			back := c.serveTarget("127.0.0.3:3260", toRelay,
				target.Config{TLS: func() (*tls.Config, error) { return node, nil }})
			route := &target.Route{Valid: c.Context(), Release: func() {},
				Dial: func(ctx context.Context) (net.Conn, error) { return iscsitls.Client(ctx, back, node) }}

			test(c.logIn(c.serveTarget("127.0.0.2:3260", toHost,
				target.Config{Route: func(target.Login) *target.Route { return route }})))
		})
	}
}

func (c *cables) nodeTLS() *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	c.must(err)
	name := &x509.Certificate{Subject: pkix.Name{CommonName: "node2"}}
	der, err := x509.CreateCertificate(rand.Reader, name, name, public, private)
	c.must(err)

	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		InsecureSkipVerify: true, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true}
}

// inBypass has a proxy with the buffers of package bypass, whose own code needs real sockets.
func inBypass(t *testing.T, test func(readFunc)) {
	withCables(t, func(c *cables) {
		back := c.serveTarget("127.0.0.3:3260", gigabit, target.Config{}).(*vnet.Link)
		back.LimitUnread(192 << 10)
		near, front := c.connect("127.0.0.2:3260", fastEthernet)
		go io.Copy(back, front.conn)
		go io.Copy(sendbuffer.NewForwarder(front.conn, nil), back)

		test(c.logIn(near))
	})
}

func inMount(t *testing.T, test func(readFunc)) {
	withCables(t, func(c *cables) {
		const program = 400000
		srv, err := rpc.New(rpc.Config{Programs: []rpc.Program{{Number: program, Low: 1, High: 1, Serve: serveRead}}})
		c.must(err)
		near, l := c.connect("127.0.0.2:2049", fastEthernet)
		go srv.Serve(l)
		defer srv.Shutdown(context.Background())

		dial := func(context.Context) (net.Conn, error) { return near, nil }
		client := sunrpc.NewClient(sunrpc.ClientConfig{Dial: dial})
		defer client.Close()
		test(func(file byte, size int) {
			args := func(e *xdr.Encoder) { e.Uint32(uint32(size)) }
			if _, err := client.Call(c.Context(), program, 1, uint32(file), args, nil); err != nil {
				c.Errorf("a read has failed: %v", err)
				time.Sleep(time.Second)
			}
		})
	})
}

// serveRead answers as READ does. The procedure's number stands for the file.
func serveRead(ctx context.Context, c *rpc.Call, r *rpc.Reply) error {
	size := int(c.Args.Uint32())
	if err := r.Reserve(ctx, size+512); err != nil {
		return err
	}

	r.Data(block.Get(size))
	r.BelongsTo([]byte{byte(c.Proc)})
	return nil
}
