package httplimit

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/vnet"
)

const address = "127.0.0.1:7443"

// site is a Server in virtual time. Its handler takes these parameters of the query: with "reserve" the caller is
// authenticated, "answer" is the size that the answer counts, "send" is how many bytes it really has, and "seconds" is
// how long the call takes.
type site struct {
	*testing.T
	server  *Server
	network vnet.Network
	work    sync.WaitGroup

	sources sync.Map     // the made-up source of each connection, by its port
	dialing sync.Mutex   // held until sources has the port of a new connection
	calls   atomic.Int64 // how many are running
}

func onSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, server: NewServer(testConfig(t), slog.New(slog.DiscardHandler))}
		s.server.Handler = s

		l, err := s.network.Listen(address)
		s.must(err)

		s.work.Go(func() { s.server.ServeTLS(sourcedListener{l, s}, "", "") })
		defer s.work.Wait()
		defer s.server.Close()

		test(s)
	})
}

func testConfig(t *testing.T) *tls.Config {
	public, key, _ := ed25519.GenerateKey(rand.Reader)

	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	if err != nil {
		t.Fatal(err)
	}

	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
		CurvePreferences: []tls.CurveID{tls.X25519}}
}

func (s *site) must(err error) {
	s.Helper()

	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(r.URL.Query().Get(name), 10, 64)
		return n
	}

	if r.URL.Query().Has("reserve") {
		ctx, release, err := Reserve(r.Context(), number("reserve"))
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		defer release()

		if r.URL.Query().Has("answer") {
			Resize(ctx, number("answer"))
		}
	}

	io.Copy(io.Discard, r.Body) // From then on net/http notices the end of the connection.

	s.calls.Add(1)
	defer s.calls.Add(-1)

	if r.URL.Query().Has("send") {
		w.Write(make([]byte, number("send")))
	}

	select {
	case <-time.After(time.Duration(number("seconds")) * time.Second):
	case <-r.Context().Done():
	}
}

// sourcedListener gives each connection the source that its client has chosen.
type sourcedListener struct {
	net.Listener
	site *site
}

type sourcedConn struct {
	net.Conn
	from net.Addr
}

func (c sourcedConn) RemoteAddr() net.Addr { return c.from }

func (l sourcedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	l.site.dialing.Lock()
	defer l.site.dialing.Unlock()

	source, _ := l.site.sources.Load(c.RemoteAddr().String())
	from := netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, source.(byte)}), 1)

	return sourcedConn{c, net.TCPAddrFromAddrPort(from)}, nil
}

func (s *site) dial(source byte) (net.Conn, error) {
	s.dialing.Lock()
	defer s.dialing.Unlock()

	c, err := s.network.Dial(s.Context(), "tcp", address)
	if err == nil {
		s.sources.Store(c.LocalAddr().String(), source)
	}

	return c, err
}

// client returns a client with connections of its own, which it keeps open.
func (s *site) client(source byte, offersHTTP2 bool) *http.Client {
	return &http.Client{Transport: &http.Transport{ForceAttemptHTTP2: offersHTTP2,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}},
		DialContext:     func(context.Context, string, string) (net.Conn, error) { return s.dial(source) }}}
}

// post returns the answer to a call, which has the status 0 if the connection has failed. A client repeats no POST.
func post(client *http.Client, query string) *http.Response {
	answer, err := client.Post("https://"+address+"/?"+query, "", io.MultiReader(strings.NewReader("")))
	if err != nil {
		return &http.Response{Status: err.Error()}
	}

	answer.Body.Close()
	return answer
}

// start begins some calls, each on a new connection, and returns when nothing more happens at present. The function
// that it returns waits for them, and says how many have succeeded.
func (s *site) start(source byte, count int, query string) (succeeded func() int) {
	var calls sync.WaitGroup
	var ok atomic.Int64

	for range count {
		calls.Add(1)
		s.work.Go(func() {
			defer calls.Done()

			if post(s.client(source, false), query).StatusCode == http.StatusOK {
				ok.Add(1)
			}
		})

		time.Sleep(time.Microsecond) // The backlog of the network is not under test.
	}

	return func() int {
		calls.Wait()
		return int(ok.Load())
	}
}

func (s *site) expectCalls(want int64) {
	s.Helper()

	if got := s.calls.Load(); got != want {
		s.Errorf("expected %d running calls, got %d", want, got)
	}
}

// expectAnswer checks that a call on a new connection succeeds within some virtual time.
func (s *site) expectAnswer(source byte, query string, within time.Duration) {
	s.Helper()

	began := time.Now()
	answer := post(s.client(source, false), query)

	if answer.StatusCode != http.StatusOK || time.Since(began) > within {
		s.Errorf("expected an answer within %s, got %q after %s", within, answer.Status, time.Since(began))
	}
}
