package repository

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
)

const (
	// mostConnections lets two restores and a check stay below the 256 that some providers allow.
	mostConnections = 96
	// The time between two requests is at least leastGap after a server has asked us to slow down, and at most mostGap.
	leastGap, mostGap = 2 * time.Millisecond, time.Second
	// mostRest is the longest time that a server can make all requests wait by one answer.
	mostRest = time.Minute
)

// line carries the requests to a bucket. When the server asks one of them to slow down, all do.
type line struct {
	next http.RoundTripper
	// host is the server that the address names, if that is a region of AWS. sign signs a request anew.
	host string
	sign func(http.Request) *http.Request

	mu     sync.Mutex    // guards what follows
	gap    time.Duration // between two requests; 0 while the server does not complain
	free   time.Time     // when the next request may go
	slowed time.Time     // when the gap has grown last
}

func newLine(next http.RoundTripper, host string, c Config) *line {
	l := &line{next: next}
	if region := s3utils.GetRegionFromURL(url.URL{Host: host}); region != "" && region != "us-east-1" {
		l.host = host
		l.sign = func(r http.Request) *http.Request { return signer.SignV4(r, c.AccessKey, c.SecretKey, "", region) }
	}
	return l
}

// RoundTrip implements http.RoundTripper.
func (l *line) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := l.awaitTurn(r.Context()); err != nil {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, err
	}
	answer, err := l.next.RoundTrip(l.toNamedHost(r))
	if err == nil {
		l.heed(answer)
	}
	return answer, err
}

// awaitTurn waits until a request may go. It books no turn ahead, since the gap may change meanwhile.
func (l *line) awaitTurn(ctx context.Context) error {
	for {
		l.mu.Lock()
		wait := time.Until(l.free)
		if wait <= 0 {
			l.free = time.Now().Add(l.gap)
		}
		l.mu.Unlock()
		if err := linger(ctx, wait); err != nil || wait <= 0 {
			return err
		}
	}
}

// heed doubles the gap when the server asks for that, but only once a second, because servers count by seconds. Each
// other answer lets the gap shrink a little, and a long one by more.
func (l *line) heed(answer *http.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if answer.StatusCode != http.StatusTooManyRequests && answer.StatusCode != http.StatusServiceUnavailable {
		if l.gap -= l.gap/1024 + l.gap*l.gap/(4*mostGap); l.gap < leastGap/8 {
			l.gap = 0
		}
		return
	}
	now := time.Now()
	if now.Sub(l.slowed) >= time.Second {
		l.gap, l.slowed = min(max(2*l.gap, leastGap), mostGap), now
	}
	after := answer.Header.Get("Retry-After")
	rest := time.Duration(0)
	if seconds, err := strconv.ParseUint(after, 10, 31); err == nil {
		rest = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(after); err == nil {
		rest = at.Sub(now)
	}
	if until := now.Add(min(rest, mostRest)); until.After(l.free) {
		l.free = until
	}
}

// toNamedHost corrects the client, which sends the requests for a region of AWS that it does not know to us-east-1.
func (l *line) toNamedHost(r *http.Request) *http.Request {
	bucket, wrong := strings.CutSuffix(r.URL.Host, "s3.dualstack.us-east-1.amazonaws.com")
	if !wrong || l.host == "" || !strings.Contains(r.Header.Get("Authorization"),
		"/"+s3utils.GetRegionFromURL(url.URL{Host: l.host})+"/") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.Host, r.Host = bucket+l.host, bucket+l.host
	return l.sign(*r)
}

// proxyUnlessNear returns the function that chooses the proxy for a bucket. It follows named, except for a server that
// answers directly in a private network: a proxy for the internet often cannot reach that.
func proxyUnlessNear(named func(*http.Request) (*url.URL, error)) func(*http.Request) (*url.URL, error) {
	var once sync.Once
	var near bool
	return func(r *http.Request) (*url.URL, error) {
		proxy, err := named(r)
		if proxy == nil || err != nil {
			return nil, err
		}
		if once.Do(func() { near = isNear(r.URL) }); near {
			return nil, nil
		}
		return proxy, nil
	}
}

func isNear(server *url.URL) bool {
	port := server.Port()
	if port == "" {
		port = server.Scheme
	}
	dialer := net.Dialer{Timeout: 3 * time.Second, Control: func(_, to string, _ syscall.RawConn) error {
		if at, _ := netip.ParseAddrPort(to); !at.Addr().IsPrivate() && !at.Addr().IsLoopback() {
			return errors.New("the address is public")
		}
		return nil
	}}
	conn, err := dialer.DialContext(context.Background(), "tcp", net.JoinHostPort(server.Hostname(), port))
	if err == nil {
		conn.Close()
	}
	return err == nil
}
