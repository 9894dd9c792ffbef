package targets

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/target"
)

// relaying implements Floating. Dial only tells the group, in its error.
type relaying struct {
	leaves bool
	leader uint16
}

type dialed uint16

func (dialed) Error() string { return "dialed" }

var homePortal, virtualPortal = netip.MustParseAddrPort("192.0.2.51:3260"), netip.MustParseAddrPort("192.0.2.50:3260")

func (m *relaying) IsLeaving() bool              { return m.leaves }
func (m *relaying) Leader() uint16               { return m.leader }
func (m *relaying) IsHome(a netip.AddrPort) bool { return a == homePortal }
func (m *relaying) Dial(_ context.Context, group uint16) (net.Conn, error) {
	return nil, dialed(group)
}

// relayingRegistry returns the Registry of the node with the group 3, in a cluster that the group 4 leads. serveBy says
// which group serves the volume "vol".
func relayingRegistry(t *testing.T) (r *Registry, m *relaying, v ids.Volume, serveBy func(uint16)) {
	r, m, v = newRegistry(new(false)), &relaying{leader: 4}, ids.NewVolume()
	r.cfg.Floating = m
	return r, m, v, func(group uint16) {
		e := exportOf(v)
		e.Access, e.Paths = group, PathsNodes
		if err := r.Apply([]Export{e}, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
}

func movingLogin(volume string, portal netip.AddrPort, dropped *error) target.Login {
	l := login(volume, "iqn.a", "", dropped)
	l.Portal, l.Group = portal, VirtualGroup
	return l
}

func TestRoutes(t *testing.T) {
	r, _, _, serveBy := relayingRegistry(t)
	to := func(l target.Login) (group dialed) {
		if x := r.Route(l); x != nil {
			_, err := x.Dial(t.Context())
			errors.As(err, &group)
			x.Release()
		}
		return group
	}
	l := movingLogin("vol", homePortal, nil)
	own, mapped, source := l, l, l
	own.Group, mapped.Target, source.Target = 3, CommonName(r.cfg.Cluster), SourceTarget
	for _, x := range []struct {
		name   string
		server uint16
		login  target.Login
		want   dialed
	}{
		{"another node serves", 5, l, 5},
		{"no node serves", 0, l, 4},
		{"this node is about to serve", 3, l, 0},
		{"the target is not known", 5, movingLogin("other", homePortal, nil), 4},
		{"mapped LUNs", 5, mapped, 4},
		{"the node's own address", 5, own, 0},
		{"a host asks for its address", 5, source, 0},
	} {
		if serveBy(x.server); to(x.login) != x.want {
			t.Errorf("%s: the login goes to %d, want %d", x.name, to(x.login), x.want)
		}
	}
	if len(r.routes) > 0 {
		t.Errorf("%d routes are left, want none", len(r.routes))
	}
}

// TestRoutesEnd: a route ends when another node serves the volume, and when its address leaves.
func TestRoutesEnd(t *testing.T) {
	r, _, _, serveBy := relayingRegistry(t)
	serveBy(5)
	home, virtual := r.Route(movingLogin("vol", homePortal, nil)), r.Route(movingLogin("vol", virtualPortal, nil))
	serveBy(5)
	if r.Leave(homePortal.Addr()); home.Valid.Err() == nil || virtual.Valid.Err() != nil {
		t.Errorf("after the home address has left: %v, %v", home.Valid.Err(), virtual.Valid.Err())
	}
	if serveBy(4); virtual.Valid.Err() == nil {
		t.Error("the route to the former server goes on")
	}
}

// TestNeverStandsBy: a login at a floating address waits until this node serves the volume, and its session ends when
// the volume leaves, whatever the export's paths are. The volume has an entrance while all sessions come by one
// address.
func TestNeverStandsBy(t *testing.T) {
	r, _, v, serveBy := relayingRegistry(t)
	var cause, multipath error
	l := movingLogin("vol", homePortal, &cause)
	serveBy(3)
	if _, err := r.Credentials(l); !errors.Is(err, errNoServer) {
		t.Fatalf("before the device has come: %v", err)
	}
	r.Serve(v, disk{}, nil)
	if o, err := r.Open(l); err != nil || !o.Floating || r.SessionAddresses()[v] != homePortal.Addr() {
		t.Fatalf("%+v, %v, with the entrances %v", o, err, r.SessionAddresses())
	}
	if o, err := r.Open(login("vol", "iqn.b", "", &multipath)); err != nil || o.Floating ||
		len(r.SessionAddresses()) > 0 {
		t.Fatalf("%+v, %v, with the entrances %v", o, err, r.SessionAddresses())
	}
	r.Pause(v)
	if serveBy(5); !errors.Is(cause, target.ErrRerouted) || multipath != nil {
		t.Errorf("the session at the moving address ends with %v, and that at the node's own with %v", cause, multipath)
	}
}

// TestMovesDuringLogin: a login that has passed the point at which it could be relayed does not wait for a volume that
// has left.
func TestMovesDuringLogin(t *testing.T) {
	r, _, _, serveBy := relayingRegistry(t)
	for group, want := range map[uint16]error{3: errNoServer, 5: errTooLate} {
		serveBy(group)
		if _, err := r.Open(movingLogin("vol", homePortal, nil)); !errors.Is(err, want) {
			t.Errorf("the group %d serves: %v", group, err)
		}
	}
}

// TestDeadEnd: an address is a dead end while its relays go on failing, unless a host is served there.
func TestDeadEnd(t *testing.T) {
	r, _, v, serveBy := relayingRegistry(t)
	now := time.Unix(1e9, 0)
	r.cfg.Now = func() time.Time { return now }
	fail := func() {
		for end := now.Add(deadEndAfter); now.Before(end); now = now.Add(time.Second) {
			if r.IsDeadEnd(homePortal.Addr(), false) {
				t.Fatal("the address is a dead end too early")
			}
			x := r.Route(movingLogin("other", homePortal, nil))
			x.Dial(t.Context())
			x.Release()
		}
	}
	if fail(); !r.IsDeadEnd(homePortal.Addr(), false) || r.IsDeadEnd(virtualPortal.Addr(), false) {
		t.Error("only the home address is a dead end")
	}
	now = now.Add(deadEndAfter)
	fail()
	serveBy(3)
	r.Serve(v, disk{}, nil)
	if _, err := r.Open(movingLogin("vol", homePortal, new(error))); err != nil ||
		r.IsDeadEnd(homePortal.Addr(), true) {
		t.Errorf("the address is a dead end although a host is served there: %v", err)
	}
}

// TestOldCatalogIsDeadEnd: logins that find no server count while the catalog is not advancing, whichever node it
// names.
func TestOldCatalogIsDeadEnd(t *testing.T) {
	l := movingLogin("vol", homePortal, nil)
	for name, x := range map[string]struct {
		server uint16
		login  func(*Registry)
		want   bool
	}{
		"this node":                   {3, func(r *Registry) { r.Credentials(l) }, true},
		"a node that holds the login": {5, func(r *Registry) { r.Route(l) }, true},
		"a node that ends the login":  {5, func(r *Registry) { r.Route(l).Release() }, true},
		"the server":                  {5, func(r *Registry) { r.Route(l).Answered() }, false},
	} {
		r, _, _, serveBy := relayingRegistry(t)
		now := time.Unix(1e9, 0)
		r.cfg.Now = func() time.Time { return now }
		serveBy(x.server)
		for end := now.Add(deadEndAfter); now.Before(end); now = now.Add(time.Second) {
			x.login(r)
		}
		if behind, current := r.IsDeadEnd(l.Portal.Addr(), true), r.IsDeadEnd(l.Portal.Addr(), false); current ||
			behind != x.want {
			t.Errorf("the catalog names %s: a dead end with an old catalog: %v; with a current one: %v", name, behind,
				current)
		}
	}
}

func TestLoginCountsAsUnservedOnlyIfItIsRefusedOrWaits(t *testing.T) {
	l := movingLogin("vol", homePortal, nil)
	for name, x := range map[string]struct {
		server uint16
		login  func(*Registry)
		after  time.Duration
		want   bool
	}{
		"it was refused just now":  {3, func(r *Registry) { r.Credentials(l) }, 0, true},
		"it was refused long ago":  {3, func(r *Registry) { r.Credentials(l) }, deadEndAfter, false},
		"its relay has just begun": {5, func(r *Registry) { r.Route(l) }, maxPause / 2, false},
		"its relay gets no answer": {5, func(r *Registry) { r.Route(l) }, maxPause, true},
		"its relay was answered":   {5, func(r *Registry) { r.Route(l).Answered() }, maxPause, false},
	} {
		r, _, _, serveBy := relayingRegistry(t)
		now := time.Unix(1e9, 0)
		r.cfg.Now = func() time.Time { return now }
		serveBy(x.server)

		x.login(r)
		now = now.Add(x.after)

		if got := r.HasUnservedLogin(l.Portal.Addr()); got != x.want {
			t.Errorf("%s: expected %v, but got %v", name, x.want, got)
		}
	}
}

// TestLeavingServer: a relayed login waits for the next server if this one is about to exit.
func TestLeavingServer(t *testing.T) {
	r, m, v, serveBy := relayingRegistry(t)
	serveBy(3)
	r.Serve(v, disk{}, nil)
	l := movingLogin("vol", homePortal, nil)
	l.Relay = "the leader"
	for _, m.leaves = range []bool{false, true} {
		if _, err := r.Credentials(l); errors.Is(err, errNoServer) != m.leaves {
			t.Errorf("the node is about to end: %v; the login: %v", m.leaves, err)
		}
	}
}
