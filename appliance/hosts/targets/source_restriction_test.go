package targets

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/origin"
	"github.com/pmsapp/pmsapp/target"
)

// sourced is a registry with one view, which allows only some addresses.
type sourced struct {
	*Registry
	t      *testing.T
	target string
	view   SourceRestriction
	apply  func(origin.Set) error
}

// eachView runs a test with each kind of view, and with a pair of addresses of each family.
func eachView(t *testing.T, test func(s sourced, a, b netip.Addr)) {
	for _, pair := range [][2]string{{"192.0.2.7", "192.0.2.8"}, {"2001:db8::7", "2001:db8::8"}} {
		for _, mapped := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				certain := true
				e := exportOf(ids.NewVolume())
				s := sourced{Registry: newRegistry(&certain), t: t, target: TargetName(e.Name),
					view: SourceRestriction{Unit: e.Volume}}
				s.apply = func(from origin.Set) error { e.From = from; return s.Apply([]Export{e}, nil, nil) }
				if mapped {
					s.target, s.view = CommonName(s.cfg.Cluster), SourceRestriction{Unit: e.Volume, Host: "h"}
					s.apply = func(from origin.Set) error {
						return s.Apply(nil, []Host{{Name: "h", IQNs: []string{"iqn.h"}, From: from,
							LUNs: []HostLUN{{Volume: e.Volume, LUN: 1}}}}, []Unit{e.Unit})
					}
				}
				test(s, netip.MustParseAddr(pair[0]), netip.MustParseAddr(pair[1]))
			})
		}
	}
}

func setOf(all ...netip.Addr) origin.Set {
	s := origin.Only()
	for _, a := range all {
		s.Networks = append(s.Networks, netip.PrefixFrom(a, a.BitLen()))
	}
	return s
}

func (s sourced) allow(all ...netip.Addr) {
	s.t.Helper()
	if err := s.apply(setOf(all...)); err != nil {
		s.t.Fatal(err)
	}
}

// logIn checks that both steps of a login from an address end with want. It returns the session, and why it was
// dropped.
func (s sourced) logIn(from netip.Addr, want error) (target.Nexus, *error) {
	s.t.Helper()
	dropped := new(error)
	l := login("", "iqn.h", "", dropped)
	l.Target, l.Remote = s.target, netip.AddrPortFrom(from, 40000)
	_, first := s.Credentials(l)
	o, second := s.Open(l)
	if !errors.Is(first, want) || !errors.Is(second, want) {
		s.t.Fatalf("a login to %s from %s: %v and %v, want %v", s.target, from, first, second, want)
	}
	if listed := len(s.Discover(l)) > 0; listed == errors.Is(want, errAddress) {
		s.t.Fatalf("%s is listed for %s: %v", s.target, from, listed)
	}
	return o.Nexus, dropped
}

// TestSources: a view is hidden from other addresses. Only the sessions from an address that loses it are dropped.
func TestSources(t *testing.T) {
	eachView(t, func(s sourced, a, b netip.Addr) {
		s.allow()
		s.logIn(a, errAddress)
		s.allow(a)
		s.logIn(b, errAddress)
		_, ofA := s.logIn(a, nil)
		s.allow(a, b)
		_, ofB := s.logIn(b, nil)
		s.allow(a)
		if *ofA != nil || !errors.Is(*ofB, ErrUnexported) {
			s.t.Errorf("dropped: %v and %v", *ofA, *ofB)
		}
	})
}

// TestNarrow: RestrictSources returns when the sessions from the other addresses have ended, and keeps only those
// addresses out.
func TestNarrow(t *testing.T) {
	eachView(t, func(s sourced, a, b netip.Addr) {
		s.allow(a, b)
		_, ofA := s.logIn(a, nil)
		session, ofB := s.logIn(b, nil)
		s.view.Allowed = setOf(a)
		done := make(chan func(), 1)
		go func() {
			undo, _ := s.RestrictSources(s.t.Context(), []SourceRestriction{s.view})
			done <- undo
		}()
		synctest.Wait()
		if *ofA != nil || *ofB == nil || len(done) > 0 {
			s.t.Fatalf("dropped: %v and %v; returned: %v", *ofA, *ofB, len(done) > 0)
		}
		session.End(*ofB)
		undo := <-done
		s.logIn(a, nil)
		s.logIn(b, target.ErrUnavailable)
		undo()
		s.logIn(b, nil)
	})
}

func TestRestrictionKeepsOutOnlyItsInitiators(t *testing.T) {
	eachView(t, func(s sourced, a, _ netip.Addr) {
		s.allow(a)
		session, dropped := s.logIn(a, nil)

		s.view.Initiators = []string{"iqn.other"}
		if _, err := s.RestrictSources(s.t.Context(), []SourceRestriction{s.view}); err != nil || *dropped != nil {
			s.t.Fatalf("got %v, and a session dropped with %v; want the session to go on", err, *dropped)
		}

		s.view.Initiators = []string{"iqn.h"}
		go func() { _, _ = s.RestrictSources(s.t.Context(), []SourceRestriction{s.view}) }()
		synctest.Wait()
		if *dropped == nil {
			s.t.Error("got a session that goes on, want it dropped")
		}

		session.End(*dropped)
		s.logIn(a, target.ErrUnavailable)
	})
}

func TestAskSource(t *testing.T) {
	certain := true
	server, err := target.New(target.Config{Provider: Provider{Hosts: newRegistry(&certain)},
		LocalInitiatorAddr: func(netip.Addr) netip.Addr { return netip.MustParseAddr("2001:db8::5") }})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Shutdown(context.Background()) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(l) }()
	if a, err := QuerySource(t.Context(), l.Addr().String()); err != nil || a.String() != "2001:db8::5" {
		t.Error(a, err)
	}
}

// FuzzAskSource reads whatever a portal may answer.
func FuzzAskSource(f *testing.F) {
	const keys = SourceKey + "=192.0.2.1\x00"
	header := [48]byte{0: 0x23, 7: byte(len(keys))}
	f.Add(append(header[:], keys+"\x00\x00\x00"...))
	f.Fuzz(func(t *testing.T, answer []byte) {
		a, err := querySource(struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(answer), io.Discard})
		if a.IsValid() != (err == nil) {
			t.Error(a, err)
		}
	})
}
