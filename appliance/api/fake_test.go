package api

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"math/big"
	"net/http/httptest"
	"testing"
	"time"
)

// fake is one server of a cluster of two. The one that follows passes calls on to its peer, the leader.
type fake struct {
	fakeUsers

	name    string
	leading bool
	full    error // the error that MayChange returns; nil: the cluster can record changes
	peer    *Server
	server  *Server // the server of this node
	volumes map[string]NewVolume
	seen    map[string]bool // the keys of the requests that were carried out

	openSnapshot func(ctx context.Context, volume, snapshot string) (SnapshotData, error)

	transfers int
	waits     waits
}

func (f *fake) Leading() bool         { return f.leading }
func (f *fake) MayChange() error      { return f.full }
func (f *fake) IsSelf(n string) bool  { return n == f.name }
func (f *fake) find(name string) bool { _, ok := f.volumes[name]; return ok }

func (f *fake) Forward(ctx context.Context, _ string, c Call) (Reply, error) {
	if f.peer == nil {
		return Reply{}, Errorf(ErrNoLeader, "wait for an election", "no node leads")
	}
	return f.peer.Do(ctx, c), nil
}

func (f *fake) Status(context.Context) (Status, error) {
	return Status{Answered: f.name, Leader: "a"}, nil
}
func (f *fake) Events(_ context.Context, after uint64, limit int) ([]Event, error) {
	return []Event{{Index: after + 1, Text: "x"}}[:min(limit, 1)], nil
}
func (f *fake) RemoveNode(_ context.Context, _, name string) error {
	return Errorf(ErrNotFound, "pmsapp node list", "no node %q", name)
}
func (f *fake) NewToken(_ context.Context, _ string, t NewToken) (Token, error) {
	return Token{Token: "t"}, nil
}
func (f *fake) AddPool(_ context.Context, _ string, p NewPool) (Pool, error) {
	return Pool{Node: f.name, Path: p.Path}, nil
}
func (f *fake) AddSessions(_ context.Context, all []Volume) {
	for i := range all {
		if all[i].Sessions = []Session{}; all[i].Name != "idle" {
			all[i].Sessions = []Session{{Initiator: "iqn.2026-11.test:h"}}
		}
	}
}
func (f *fake) Sessions(context.Context) (Sessions, error) {
	return Sessions{Sessions: []Session{}, Silent: []string{"c"}}, nil
}
func (f *fake) Volumes(_ context.Context, p Page) ([]Volume, error) {
	out := []Volume{}
	for name := range f.volumes {
		out = append(out, Volume{Name: name})
	}
	name := func(v Volume) string { return v.Name }
	return PageOf(p, out, name, name), nil
}
func (f *fake) Volume(_ context.Context, name string) (Volume, error) {
	return Volume{Name: name, Share: name == "x"}, nil
}
func (f *fake) CreateVolume(_ context.Context, request string, v NewVolume) (Volume, error) {
	if f.find(v.Name) && !f.seen[request] {
		return Volume{}, Errorf(ErrConflict, "choose another name", "the volume %s exists", v.Name)
	}
	f.volumes[v.Name], f.seen[request] = v, true
	return Volume{Name: v.Name, Size: v.Size}, nil
}
func (f *fake) DeleteVolume(_ context.Context, _, name string, _ bool) error {
	if !f.find(name) {
		return Errorf(ErrNotFound, "", "no volume %q", name)
	}
	delete(f.volumes, name)
	return nil
}

func (f *fake) Trash(context.Context) ([]Trashed, error) { return []Trashed{{Name: "old"}}, nil }
func (f *fake) RestoreVolume(_ context.Context, _, name string, r Restore) (Volume, error) {
	return Volume{Name: name + r.As}, nil
}
func (f *fake) PurgeVolume(context.Context, string, string, bool) error { return nil }
func (f *fake) Throttle(context.Context) (Throttle, error)              { return Throttle{}, nil }
func (f *fake) SetThrottle(context.Context, string, SetThrottle) (Throttle, error) {
	return Throttle{}, nil
}
func (f *fake) Scrub(context.Context, string, string, NewScrub) (Scrubbing, error) {
	return Scrubbing{}, nil
}
func (f *fake) Resync(context.Context, string, string, Resync) error { return nil }
func (f *fake) ForceVolume(_ context.Context, _, name string, w Force) (Forced, error) {
	return Forced{Volume: name, Done: w.Confirm == name}, nil
}
func (f *fake) WithdrawVolume(_ context.Context, _, name string, w Withdraw) (Withdrawn, error) {
	return Withdrawn{Volume: name, Done: w.Confirm == name}, nil
}
func (f *fake) AdoptVolume(_ context.Context, _, id string, a Adopt) (Volume, error) {
	return Volume{ID: id, Name: a.Name}, nil
}
func (f *fake) AddReplica(_ context.Context, _, v string, r NewReplica) (Volume, error) {
	return Volume{Name: v, Replicas: []Replica{{Node: r.Node}}}, nil
}
func (f *fake) Drain(context.Context, string, string, Drain) (Drained, error) {
	return Drained{Done: true}, nil
}
func (f *fake) RemovePool(context.Context, string, string, RemovePool) (Emptying, error) {
	return Emptying{Done: true}, nil
}
func (f *fake) ReplacePool(context.Context, string, string, ReplacePool) (Emptying, error) {
	return Emptying{Copying: 1}, nil
}
func (f *fake) ReplaceNode(context.Context, string, string, ReplaceNode) (Emptying, error) {
	return Emptying{Left: 1}, nil
}
func (f *fake) ForgoReplicas(_ context.Context, _, v string) (Volume, error) {
	return Volume{Name: v}, nil
}
func (f *fake) ResizeVolume(_ context.Context, _, v string, s NewSize) (Volume, error) {
	return Volume{Name: v, Size: s.Size}, nil
}
func (f *fake) SetDurability(_ context.Context, _, v string, d NewDurability) (Volume, error) {
	return Volume{Name: v, Durability: d.Durability}, nil
}
func (f *fake) RemoveReplica(context.Context, string, string, string) error { return nil }
func (f *fake) Export(_ context.Context, _ string, l NewLUN) (LUN, error) {
	return LUN{Volume: l.Volume}, nil
}
func (f *fake) Shares(context.Context) ([]Share, error) { return []Share{}, nil }
func (f *fake) Share(_ context.Context, name string) (Share, error) {
	return Share{Name: name}, nil
}
func (f *fake) CreateShare(ctx context.Context, request string, v NewVolume) (Share, error) {
	w, err := f.CreateVolume(ctx, request, v)
	return Share{Volume: w}, err
}
func (f *fake) DeleteShare(ctx context.Context, request, name string, purge bool) error {
	return f.DeleteVolume(ctx, request, name, purge)
}
func (f *fake) UnexportShare(context.Context, string, string, string) error { return nil }

func (f *fake) Transfer(context.Context, string, Transfer) error {
	if f.transfers++; f.transfers > 3 {
		return nil
	}
	return Errorf(ErrNoLeader, "", "the leader has changed")
}

func (f *fake) Support(context.Context) ([]byte, error) { return []byte("PK"), nil }

func (f *fake) BackupCatalog(context.Context) ([]byte, error) {
	if f.peer == nil && !f.leading {
		return nil, Errorf(ErrNoLeader, "", "no node leads")
	}
	return bytes.Repeat([]byte(f.name), maxResponse+1), nil
}

// world is a cluster with a leader, a, and a follower, b. Both are reached over TLS.
type world struct {
	a, b   *fake
	as, bs *httptest.Server
	token  string
}

func newWorld(t *testing.T) *world {
	t.Helper()
	ca, cert := certificates(t)
	w := &world{token: MakeToken(ca)}
	digest := sha256.Sum256([]byte(w.token))
	w.a = &fake{name: "a", leading: true, volumes: map[string]NewVolume{}, seen: map[string]bool{}}
	w.b = &fake{name: "b", volumes: map[string]NewVolume{}, seen: map[string]bool{}}
	sa := newServer(w.a, func() [32]byte { return digest })
	sb := newServer(w.b, func() [32]byte { return digest })
	w.b.peer, w.a.server, w.b.server = sa, sa, sb
	start := func(s *Server) *httptest.Server {
		h := httptest.NewUnstartedServer(s)
		h.TLS = &tls.Config{Certificates: []tls.Certificate{cert}}
		h.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo)
		h.StartTLS()
		t.Cleanup(h.Close)
		return h
	}
	w.as, w.bs = start(sa), start(sb)
	return w
}

func (w *world) client(t *testing.T, addrs ...string) *Client {
	t.Helper()
	c, err := NewClient(addrs, w.token)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// certificates makes a CA, and a node's certificate that contains the chain.
func certificates(t *testing.T) (*x509.Certificate, tls.Certificate) {
	t.Helper()
	key := func() *ecdsa.PrivateKey {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	sign := func(tmpl, parent *x509.Certificate, pub *ecdsa.PublicKey, by *ecdsa.PrivateKey) *x509.Certificate {
		der, err := x509.CreateCertificate(rand.Reader, tmpl, parent, pub, by)
		if err != nil {
			t.Fatal(err)
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	caKey, nodeKey := key(), key()
	tmpl := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "ca"}, IsCA: true,
		BasicConstraintsValid: true, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		KeyUsage: x509.KeyUsageCertSign}
	ca := sign(tmpl, tmpl, &caKey.PublicKey, caKey)
	node := sign(&x509.Certificate{SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: "node"},
		NotBefore: tmpl.NotBefore, NotAfter: tmpl.NotAfter, ExtKeyUsage: []x509.ExtKeyUsage{
			x509.ExtKeyUsageServerAuth}},
		ca, &nodeKey.PublicKey, caKey)
	return ca, tls.Certificate{Certificate: [][]byte{node.Raw, ca.Raw}, PrivateKey: nodeKey}
}

func (f *fake) Hosts(context.Context) ([]Host, error) { return []Host{}, nil }
func (f *fake) AddHost(_ context.Context, _ string, h NewHost) (Host, error) {
	return Host{Name: h.Name}, nil
}
func (f *fake) Maps(context.Context) ([]Map, error) { return []Map{}, nil }
func (f *fake) MapLUN(_ context.Context, _ string, m NewMap) (Map, error) {
	return Map{Volume: m.Volume}, nil
}

func (f *fake) VerifyLUNs(context.Context) (Verified, error) { return Verified{}, nil }
