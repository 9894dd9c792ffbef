package targets

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
	"github.com/pmsapp/pmsapp/target/scsi"
)

func three() []target.Portal {
	p := func(s string, g uint16) target.Portal {
		return target.Portal{Addr: netip.MustParseAddrPort(s), Group: g}
	}
	return []target.Portal{p("192.0.2.10:3260", VirtualGroup), p("192.0.2.1:3260", 3), p("192.0.2.2:3260", 4),
		p("0.0.0.0:3261", 5)}
}

// TestPortals: discovery tells a host the portals that it may use, and no others.
func TestPortals(t *testing.T) {
	found := target.Portal{Addr: netip.MustParseAddrPort("192.0.2.77:3260"), Group: VirtualGroup}
	virtual, nodes := []string{"192.0.2.10:3260"}, []string{"192.0.2.1:3260", "192.0.2.2:3260", "192.0.2.77:3261"}
	for _, c := range []struct {
		paths Paths
		all   []target.Portal
		want  []string
	}{
		{"", three(), virtual}, {PathsVirtual, three(), virtual}, {PathsNodes, three(), nodes},
		{PathsRedirect, three(), nodes},
		{"", three()[1:], nodes}, {PathsVirtual, three()[1:], nodes}, {PathsNodes, three()[:1], nil},
	} {
		var got []string
		for _, p := range c.paths.portals(c.all, 3, found) {
			got = append(got, p.Addr.String())
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%q of %d portals: %v, want %v", c.paths, len(c.all), got, c.want)
		}
	}
	if all := three(); all[3].Addr.Addr() != netip.IPv4Unspecified() {
		t.Error("the list itself was changed")
	}
}

// TestSecondCard: a node with several addresses tells a host the address by which that host has connected. The host
// may not reach the others.
func TestSecondCard(t *testing.T) {
	for at, want := range map[string]string{
		"203.0.113.1:3260": "203.0.113.1:3260", "192.0.2.1:3260": "192.0.2.1:3260",
		"[2001:db8::1]:3260": "[2001:db8::1]:3260",
		// Other hosts cannot use these addresses.
		"127.0.0.1:3260": "192.0.2.1:3260", "[fe80::1]:3260": "192.0.2.1:3260",
	} {
		got := Paths("").portals(three()[1:3], 3, target.Portal{Addr: netip.MustParseAddrPort(at), Group: 3})
		if len(got) != 2 || got[0].Addr.String() != want || got[1].Addr.String() != "192.0.2.2:3260" {
			t.Errorf("who asks at %s is told %v, not %s and the other node", at, got, want)
		}
	}
}

// TestRedirects: a login is redirected to the portal of the node that serves the volume, if that node is known. A
// login at the virtual address is never redirected.
func TestRedirects(t *testing.T) {
	at := func(portal string, group uint16) target.Login {
		return target.Login{Portal: netip.MustParseAddrPort(portal), Group: group}
	}
	own := at("192.0.2.1:3260", 3)
	for _, c := range []struct {
		paths  Paths
		l      target.Login
		access uint16
		want   string
	}{
		{PathsRedirect, own, 4, "192.0.2.2:3260"},
		{PathsRedirect, own, 3, ""}, // this node serves the volume
		{PathsRedirect, own, 0, ""}, // no node serves it
		{PathsRedirect, own, 5, ""}, // the address of that node is not known
		{PathsRedirect, own, 6, ""}, // a node that has left the cluster
		// The node with the virtual address leads, or will lose the address soon.
		{PathsRedirect, at("192.0.2.10:3260", VirtualGroup), 4, ""},
		{PathsNodes, own, 4, ""}, {PathsVirtual, own, 4, ""}, {"", own, 4, ""},
	} {
		to, ok := c.paths.redirectTarget(three(), c.l, 3, c.access)
		if ok != (c.want != "") || ok && to.String() != c.want {
			t.Errorf("%q at %s, group %d serves: %v, %v, want %q", c.paths, c.l.Portal, c.access, to, ok, c.want)
		}
	}
}

// TestRedirected tests redirects through a whole Registry, for exported and for mapped volumes. If another node serves
// the volume, logins are sent there, and sessions end that were accepted while no node served it. If this node serves
// the volume, neither happens.
func TestRedirected(t *testing.T) {
	v := ids.NewVolume()
	for name, mapped := range map[string]bool{"exported": false, "mapped": true} {
		t.Run(name, func(t *testing.T) {
			certain := true
			h := newRegistry(&certain)
			h.cfg.Portals = three
			var cause error
			l := login("vol", "iqn.a", "", &cause)
			l.Group = 3
			if mapped {
				l.Target = CommonName(h.cfg.Cluster)
			}
			apply := func(access uint16) {
				t.Helper()
				unit := Unit{Volume: v, Name: "vol", Geometry: geometry, Access: access}
				exports, hosts, units := []Export{{Unit: unit, LUN: 1, Paths: PathsRedirect}}, []Host(nil), []Unit(nil)
				if mapped {
					exports, units = nil, []Unit{unit}
					hosts = []Host{{Name: "a", IQNs: []string{"iqn.a"}, LUNs: []HostLUN{{v, 5, false}},
						Paths: PathsRedirect}}
				}
				if err := h.Apply(exports, hosts, units); err != nil {
					t.Fatal(err)
				}
			}
			open := func(l target.Login, to string) (n target.Nexus) {
				t.Helper()
				o, err := h.Open(l)
				var r *target.Refusal
				switch {
				case to == "" && err != nil:
					t.Fatal(err)
				case to != "" && (!errors.As(err, &r) || r.Status != iscsi.LoginMovedTemporarily || len(r.Keys) != 1 ||
					r.Keys[0].Value != to):
					t.Fatalf("%v, want to be sent to %s", err, to)
				case to != "" && h.Refused(l, err):
					t.Error("an event for it")
				}
				return o.Nexus
			}
			apply(0)
			n := open(l, "") // no node serves the volume, and this one holds its I/O
			apply(4)
			if !errors.Is(cause, target.ErrMoved) {
				t.Fatalf("the session was dropped for %v", cause)
			}
			n.End(cause)
			open(l, "192.0.2.2:3260")
			at := l
			at.Group = VirtualGroup
			open(at, "").End(nil)
			cause = nil
			h.Serve(v, disk{}, nil) // the node serves the volume a moment before the catalog says so
			n = open(l, "")
			apply(4)
			apply(3)
			if cause != nil {
				t.Fatalf("dropped where the volume is served: %v", cause)
			}
			n.End(nil)
		})
	}
}

// TestNoPathToStandby: a host that has only one path is never accepted at a node where its LUN would be NOT READY. It
// is redirected to the node that holds the I/O, or told to try again. A host with several paths is accepted everywhere.
func TestNoPathToStandby(t *testing.T) {
	v := ids.NewVolume()
	certain := true
	h := newRegistry(&certain)
	h.cfg.Portals = three
	leader := uint16(0)
	h.cfg.Peers.Groups = func(ids.Volume) []scsi.PortGroup {
		return Groups([]uint16{3, 4, VirtualGroup}, leader, 0, false)
	}
	export := Export{Volume: v, Name: "vol", Geometry: geometry, LUN: 1, Paths: PathsRedirect}
	apply := func() {
		t.Helper()
		if err := h.Apply([]Export{export}, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	apply()
	var cause error
	own := login("vol", "iqn.a", "", &cause)
	own.Group = 3
	virtual := own
	virtual.Group = VirtualGroup
	open := func(l target.Login, want iscsi.LoginStatus) {
		t.Helper()
		o, err := h.Open(l)
		var r *target.Refusal
		if errors.As(err, &r); err != nil && r.Status != want || err == nil && want != 0 {
			t.Errorf("leader %d, %q by group %#x: %v, want %s", leader, export.Paths, l.Group, err, want)
		}
		if o.Nexus != nil {
			o.Nexus.End(nil)
		}
	}
	open(own, iscsi.LoginUnavailable)
	open(virtual, iscsi.LoginUnavailable)
	leader = 4 // node 4 leads, and waits for members
	open(own, iscsi.LoginMovedTemporarily)
	open(virtual, iscsi.LoginUnavailable)
	leader = 3 // this node leads, and does not hold I/O yet
	open(own, iscsi.LoginUnavailable)
	h.Wait(v, geometry)
	open(own, 0)
	open(virtual, 0)
	h.Standby(v)
	open(virtual, iscsi.LoginUnavailable)
	export.Paths = PathsVirtual // the cluster has no virtual address, or the host was given this portal by hand
	apply()
	open(own, 0)
	open(virtual, iscsi.LoginUnavailable)
	export.Paths = PathsNodes
	apply()
	open(own, 0)
	open(virtual, 0)
}

// TestOnlyPortal: a host whose one path is a node's own portal is let in only when all its LUNs take commands there.
// That is so for PathsRedirect, and for the only storage node of a cluster.
func TestOnlyPortal(t *testing.T) {
	for _, paths := range []Paths{PathsVirtual, PathsRedirect} {
		certain := true
		h := newRegistry(&certain)
		if paths == PathsRedirect {
			h.cfg.Portals = three
		}
		h.cfg.Peers.Groups = func(ids.Volume) []scsi.PortGroup { return Groups([]uint16{3}, 3, 0, false) }
		host := Host{Name: "a", IQNs: []string{"iqn.a"}, Paths: paths}
		var units []Unit
		for n := range uint16(2) {
			v := ids.NewVolume()
			host.LUNs = append(host.LUNs, HostLUN{v, n, false})
			units = append(units, Unit{Volume: v, Name: v.String(), Geometry: geometry})
		}
		if err := h.Apply(nil, []Host{host}, units); err != nil {
			t.Fatal(err)
		}
		var cause error
		l := login("", "iqn.a", "", &cause)
		l.Target, l.Group = CommonName(h.cfg.Cluster), 3
		for served, u := range units {
			if _, err := h.Open(l); !errors.Is(err, target.ErrUnavailable) {
				t.Errorf("%s, with %d LUNs served: %v", paths, served, err)
			}
			h.Serve(u.Volume, disk{}, nil)
		}
		if _, err := h.Open(l); err != nil {
			t.Errorf("%s, with all LUNs served: %v", paths, err)
		}
	}
}
