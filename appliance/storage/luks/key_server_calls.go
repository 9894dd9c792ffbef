package luks

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file talks to key servers. It needs no root, and handles no secret.

// serverTimeout is how long a key server may take for an answer, and connectTimeout to take a connection. After
// nextLinkDelay without an answer, the key server's next URL is tried as well.
const (
	serverTimeout  = 10 * time.Second
	connectTimeout = 2 * time.Second
	nextLinkDelay  = time.Second
)

// ecPublicKey is a Tang server's public exchange key. Its JSON is the form of which RFC 7638 takes the thumbprint.
type ecPublicKey struct {
	Curve string `json:"crv"`
	Type  string `json:"kty"`
	X     string `json:"x"`
	Y     string `json:"y"`
}

// exchangeKey returns the key in an advertisement that clevis will use, as JSON.
func exchangeKey(advert string) ([]byte, error) {
	var signed struct {
		Payload string `json:"payload"`
	}
	var set struct {
		Keys []struct {
			ecPublicKey
			Alg string `json:"alg"`
		} `json:"keys"`
	}
	if len(advert) <= catalog.MaxAdvert && json.Unmarshal([]byte(advert), &signed) == nil {
		payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
		_ = json.Unmarshal(payload, &set) // After an error there is no key.
	}
	for _, k := range set.Keys {
		if k.Alg == "ECMR" {
			return json.Marshal(k.ecPublicKey)
		}
	}
	return nil, errors.New("the answer is not that of the key server tang")
}

// ParseAdvert reads what tang answers to GET /adv.
func ParseAdvert(b []byte) (catalog.ServerKey, error) {
	advert := string(bytes.TrimSpace(b))
	key, err := exchangeKey(advert)
	if err != nil {
		return catalog.ServerKey{}, err
	}
	sum := sha256.Sum256(key)
	return catalog.ServerKey{ID: base64.RawURLEncoding.EncodeToString(sum[:]), Advert: advert}, nil
}

var hostForm = regexp.MustCompile(`^[\pL\pN._:\[\]-]+$`)

// addressOf returns the host and the port in the URL of a key server.
func addressOf(server string) (string, error) {
	if strings.Contains(server, "@") {
		return "", errors.New("the address of a key server has no user and no password, as in http://192.168.1.5")
	}

	u, err := input.URL(server)
	if err != nil || u.Hostname() == "" || server != "http://"+u.Host || !hostForm.MatchString(u.Host) {
		return "", fmt.Errorf("%.100q is not the address of a key server, as in http://192.168.1.5", server)
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80")), nil
}

// FetchKey asks a key server for its key.
func FetchKey(ctx context.Context, server string) (catalog.ServerKey, error) {
	b, err := callServer(ctx, "GET", server, "/adv", nil)
	if err != nil {
		return catalog.ServerKey{}, err
	}
	return ParseAdvert(b)
}

// TryServer checks that a key server still has the private part of a key. It sends the same request as clevis, but with
// a public value.
func TryServer(ctx context.Context, server string, key catalog.ServerKey) error {
	public, err := exchangeKey(key.Advert)
	if err == nil {
		_, err = callServer(ctx, "POST", server, "/rec/"+key.ID, public)
	}
	return err
}

// refusedBy is the error for key servers that work, and have said that they do not unlock this machine.
type refusedBy string

func (r refusedBy) Error() string { return string(r) }

// IsRefusal reports whether a binding has failed because key servers have refused this machine.
func IsRefusal(err error) bool { return errors.As(err, new(refusedBy)) }

func callServer(ctx context.Context, method, server, path string, body []byte) ([]byte, error) {
	if _, err := addressOf(server); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, server+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	direct := http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext}
	resp, err := direct.RoundTrip(req) // no proxy, and no redirection
	if err != nil {
		return nil, fmt.Errorf("%s does not answer: %w", server, err)
	}
	defer resp.Body.Close()
	switch status := resp.StatusCode; {
	case status == http.StatusNotFound && method == "POST":
		return nil, refusedBy(server + " answers, but has changed its keys")
	case status == http.StatusForbidden:
		return nil, refusedBy(server + " answers, but does not take this address for that of a node")
	case status != http.StatusOK:
		return nil, fmt.Errorf("%s does not have the key (status %d)", server, status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, catalog.MaxAdvert+1))
}

// awaitEnoughServers probes the key servers of a policy, which is far cheaper than a failed run of clevis. It returns
// as soon as p.Need servers have shown that they can use their keys, with the URL of the last one to answer.
//
// If enough servers accept the connection but too few answer, it returns "" and no error: they may just be slow, so
// clevis has to decide. The error is a refusedBy if so many servers have refused this machine that too few are left.
//
// The requests to the URLs of one server are staggered, because each connection starts a tangd process there.
func awaitEnoughServers(ctx context.Context, p catalog.UnlockPolicy) (last string, _ error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var open, answers atomic.Int32
	var all panicguard.Group
	failed := make([][]error, len(p.Servers))
	for n, u := range p.Servers {
		failed[n] = make([]error, len(u.URLs))
		var opened, answered sync.Once
		traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			GotConn: func(httptrace.GotConnInfo) { opened.Do(func() { open.Add(1) }) }})
		var before chan struct{} // is closed when the request to the previous URL has ended
		for i, server := range u.URLs {
			turn, ended := before, make(chan struct{})
			before = ended
			all.Go(func() {
				defer close(ended)
				select {
				case <-turn:
				case <-time.After(time.Duration(i) * nextLinkDelay):
				}
				if failed[n][i] = TryServer(traced, server, u.Key); failed[n][i] == nil {
					answered.Do(func() {
						if int(answers.Add(1)) == p.Need {
							last = server
							cancel()
						}
					})
				}
			})
		}
	}
	all.Wait()
	var refusals []string
	for _, links := range failed {
		if r, is := errors.AsType[refusedBy](errors.Join(links...)); is && !slices.Contains(links, nil) {
			refusals = append(refusals, string(r))
		}
	}
	switch {
	case last != "":
	case len(refusals) > 0 && len(p.Servers)-len(refusals) < p.Need:
		return "", refusedBy(strings.Join(refusals, ", and "))
	case int(open.Load())-len(refusals) < p.Need:
		away := "it cannot reach the key server of " + DescribeUnlockers(p.Need, p.Names())
		return "", errors.New(strings.Join(append(refusals, away), ", and "))
	}
	return last, nil
}

// SourceFor returns the address from which this machine would connect to a host and port. It sends nothing there.
func SourceFor(ctx context.Context, to string) (netip.Addr, error) {
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "udp", to)
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone(""), nil
}

// IsOnThisMachine reports whether the URL of a key server leads to this machine.
func IsOnThisMachine(ctx context.Context, server string) (bool, error) {
	at, err := addressOf(server)
	if err != nil {
		return false, err
	}
	host, _, _ := net.SplitHostPort(at)
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	own, unknown := net.InterfaceAddrs()
	return slices.ContainsFunc(found, func(a netip.Addr) bool {
		a = a.Unmap().WithZone("")
		return a.IsLoopback() || a.IsUnspecified() || slices.ContainsFunc(own, func(x net.Addr) bool {
			prefix, _ := netip.ParsePrefix(x.String())
			return prefix.Addr() == a
		})
	}), cmp.Or(err, unknown)
}
