package targets

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

var geometry = block.Geometry{Size: 1 << 20, Logical: 512, Physical: 4096, MaxLen: 1 << 20}

// disk completes every request at once.
type disk struct{}

func (disk) Geometry() block.Geometry { return geometry }
func (disk) Submit(r *block.Request)  { r.Err = nil; r.Done(r) }

// exportOf returns an export of a volume to all initiators.
func exportOf(v ids.Volume) Export {
	return Export{Volume: v, Name: "vol", Geometry: geometry, LUN: 1}
}

func newRegistry(certain *bool) *Registry {
	return New(Config{Group: 3, Certain: func() bool { return *certain },
		Hold: func() time.Duration { return 10 * time.Second }, Log: slog.New(slog.DiscardHandler),
		Portals: func() []target.Portal {
			return []target.Portal{{Addr: netip.MustParseAddrPort("0.0.0.0:3260"), Group: 3}}
		}})
}

// login returns a login whose session writes to dropped why it was dropped.
func login(volume, initiator, user string, dropped *error) target.Login {
	return target.Login{Target: TargetName(volume), Initiator: initiator, User: user,
		Portal: netip.MustParseAddrPort("192.0.2.1:3260"), Drop: func(err error) { *dropped = err }}
}

func TestAdmission(t *testing.T) {
	certain := false
	h := newRegistry(&certain)
	v := ids.NewVolume()
	secret := iscsi.Credentials{Name: "bob", Secret: []byte("0123456789ab")}
	export := exportOf(v)
	export.Name, export.Initiators, export.CHAP = "Vol", []string{"iqn.a"}, secret
	var cause error
	check := func(l target.Login, want error) {
		t.Helper()
		_, err := h.Credentials(l)
		if err == nil {
			_, err = h.Open(l)
		}
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	check(login("vol", "iqn.a", "", &cause), target.ErrUnavailable)
	certain = true
	check(login("vol", "iqn.a", "", &cause), target.ErrNoTarget)
	if err := h.Apply([]Export{export}, nil, nil); err != nil {
		t.Fatal(err)
	}
	check(login("vol", "iqn.b", "bob", &cause), target.ErrForbidden)
	check(login("vol", "iqn.a", "", &cause), errChanged)
	check(login("VOL", "iqn.A", "bob", &cause), nil)
	if d := h.Discover(login("", "iqn.a", "", &cause)); len(d) != 1 || d[0].Portals[0].Addr.String() !=
		"192.0.2.1:3260" {
		t.Fatal(d)
	}
	if d := h.Discover(login("", "iqn.b", "", &cause)); len(d) != 0 {
		t.Fatal(d)
	}
	// Applying the same export again changes nothing. A list of initiators without this one ends its session.
	if err := h.Apply([]Export{export}, nil, nil); err != nil || cause != nil {
		t.Fatal(err, cause)
	}
	export.Initiators = []string{"iqn.b"}
	if err := h.Apply([]Export{export}, nil, nil); err != nil || !errors.Is(cause, ErrUnexported) {
		t.Fatal(err, cause)
	}
	cause = nil
	check(login("vol", "iqn.b", "bob", &cause), nil)
	if err := h.Apply(nil, nil, nil); err != nil || !errors.Is(cause, ErrUnexported) {
		t.Fatal(err, cause)
	}
}

// TestUnknownIsLookedForAgain: a login is accepted if its target was unknown at first, but is known after the node has
// made certain that it knows all exports.
func TestUnknownIsLookedForAgain(t *testing.T) {
	certain := true
	h := newRegistry(&certain)
	v := ids.NewVolume()
	h.cfg.Certain = func() bool {
		return h.Apply([]Export{exportOf(v)}, nil, nil) == nil
	}
	var cause error
	if _, err := h.Open(login("vol", "iqn.a", "", &cause)); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Credentials(login("other", "iqn.a", "", &cause)); !errors.Is(err, target.ErrNoTarget) {
		t.Fatal(err)
	}
}

func TestCloseWaitsForSessions(t *testing.T) {
	certain := true
	h := newRegistry(&certain)
	v := ids.NewVolume()
	if err := h.Apply([]Export{exportOf(v)}, nil, nil); err != nil {
		t.Fatal(err)
	}
	var cause error
	o, err := h.Open(login("vol", "iqn.a", "", &cause))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := h.Close(ctx, v); !errors.Is(err, context.Canceled) || !errors.Is(cause, ErrUnexported) {
		t.Fatal(err, cause)
	}
	o.Nexus.End(cause)
	undo, err := h.Close(t.Context(), v)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Open(login("vol", "iqn.a", "", &cause)); !errors.Is(err, target.ErrUnavailable) {
		t.Fatal(err)
	}
	undo()
	if _, err := h.Open(login("vol", "iqn.a", "", &cause)); err != nil {
		t.Fatal(err)
	}
}

// TestCloseWaitsForFormerSessions: Close also waits for sessions that were dropped earlier, because the host has a new
// CHAP name or the volume another LUN, and that have not ended yet.
func TestCloseWaitsForFormerSessions(t *testing.T) {
	certain := true
	r := newRegistry(&certain)
	v := ids.NewVolume()
	export := exportOf(v)
	host := Host{Name: "a", IQNs: []string{"iqn.a"}, LUNs: []HostLUN{{ids.NewVolume(), 1, false}}}
	apply := func() {
		t.Helper()
		mapped := []Unit{{Volume: host.LUNs[0].Volume, Name: "w"}}
		if err := r.Apply([]Export{export}, []Host{host}, mapped); err != nil {
			t.Fatal(err)
		}
	}
	apply()
	var cause error
	own, common := login("vol", "iqn.a", "", &cause), login("", "iqn.a", "", &cause)
	common.Target = CommonName(r.cfg.Cluster)
	for _, c := range []struct {
		login  target.Login
		change func()
		close  func(context.Context) (func(), error)
	}{
		{own, func() { export.LUN = 7 }, func(ctx context.Context) (func(), error) { return r.Close(ctx, v) }},
		{common, func() { host.CHAP.Name = "u" },
			func(ctx context.Context) (func(), error) { return r.CloseHost(ctx, "a") }},
	} {
		o, err := r.Open(c.login)
		if err != nil {
			t.Fatal(err)
		}
		cause = nil
		c.change()
		apply()
		if !errors.Is(cause, ErrUnexported) {
			t.Fatal(cause)
		}
		late, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := c.close(late); !errors.Is(err, context.Canceled) {
			t.Errorf("%s is closed while a session with it goes on: %v", c.login.Target, err)
		}
		o.Nexus.End(cause)
		if _, err := c.close(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

// TestServing goes through all states: NOT READY, holding, serving, and standing by again. Requests that were held
// when the state changed end with ErrEnded.
func TestServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		certain := true
		h := newRegistry(&certain)
		v := ids.NewVolume()
		if err := h.Apply([]Export{exportOf(v)}, nil, nil); err != nil {
			t.Fatal(err)
		}
		lu := h.units[v].lu
		if lu.Serving() || h.Ready() {
			t.Fatal("served before anybody said so")
		}
		h.Wait(v, geometry)
		if !lu.Serving() || !h.Ready() {
			t.Fatal("the LU does not hold")
		}
		var got []error
		request := func() *block.Request {
			return &block.Request{Op: block.Flush, Done: func(r *block.Request) { got = append(got, r.Err) }}
		}
		w := h.holdDevices[v]
		w.Submit(request())
		time.Sleep(11 * time.Second)
		synctest.Wait()
		if len(got) != 1 || !errors.Is(got[0], block.ErrHeld) {
			t.Fatal(got)
		}
		w.Submit(request())
		h.Serve(v, disk{}, nil)
		if len(got) != 2 || !errors.Is(got[1], block.ErrEnded) || !lu.Serving() {
			t.Fatal(got)
		}
		w.Submit(request())
		if len(got) != 3 || !errors.Is(got[2], block.ErrEnded) {
			t.Fatal(got)
		}
		h.Wait(v, geometry) // called by somebody who looked before Serve was called
		if _, held := h.holdDevices[v]; held || h.devices[v].Device == nil {
			t.Fatal("a late Wait took a volume out of service")
		}
		var cause error
		host := login("vol", "iqn.a", "", &cause)
		drop := host.Drop
		host.Drop = func(err error) {
			if !lu.Serving() {
				t.Error("the LU is NOT READY while a host can still ask it")
			}
			drop(err)
		}
		if _, err := h.Open(host); err != nil {
			t.Fatal(err)
		}
		h.Standby(v)
		if lu.Serving() || !errors.Is(cause, ErrNotServed) {
			t.Fatal(cause)
		}
	})
}

func TestWaitingIsBounded(t *testing.T) {
	w := newHoldDevice(geometry, func() time.Duration { return time.Hour })
	held := 0
	for range maxHeldRequests + 1 {
		w.Submit(&block.Request{Done: func(r *block.Request) {
			if errors.Is(r.Err, block.ErrHeld) {
				held++
			}
		}})
	}
	if held != 1 {
		t.Fatal(held)
	}
	w.end()
}

func TestNames(t *testing.T) {
	for _, bad := range []string{"", "host", "iqn.x y", "iqn." + strings.Repeat("a", 220), "iqn.é"} {
		if _, err := input.Initiator(bad); !errors.Is(err, input.ErrInitiator) {
			t.Errorf("%q: %v", bad, err)
		}
	}
	if s, err := input.Initiator("IQN.1998-01.com.Example:h1"); err != nil || s != "iqn.1998-01.com.example:h1" {
		t.Error(s, err)
	}
}
