package vip

import (
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOpenSocketsAreDestroyedOnlyIfAddressMayHaveMoved(t *testing.T) {
	const rival = "02:00:00:00:00:01"

	for name, c := range map[string]struct {
		happen     func(*recorded)
		onlyClosed []bool
	}{
		"nothing happens":              {func(*recorded) {}, nil},
		"the address is deleted":       {func(r *recorded) { r.there = false }, []bool{true}},
		"another machine claims it":    {func(r *recorded) { r.answers = []arpClaim{{rival, true}} }, []bool{true}},
		"another machine has taken it": {func(r *recorded) { r.there, r.rival = false, rival }, []bool{false}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &recorded{}
				h := New(Config{Addr: netip.MustParseAddr("192.0.2.1"), Interface: "eth9", Lifetime: 3 * time.Second,
					Log: slog.New(slog.DiscardHandler)})
				h.addrs, h.stale.mayHaveMoved = r, true
				step := func() { h.addOrRenew(t.Context(), &serviceSockets{}) }

				step()
				time.Sleep(time.Minute) // The daemon hangs.
				c.happen(r)
				step()
				r.rival = ""
				step()

				if want := append([]bool{false}, c.onlyClosed...); !slices.Equal(r.sweeps, want) {
					t.Errorf("expected sweeps that spare open sockets %v, got %v", want, r.sweeps)
				}
			})
		})
	}
}

func TestClientsOfDestroyedSocketsAreWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{stale: connectionsFrom(700, 701)}
		h := New(Config{Addr: netip.MustParseAddr("192.0.2.1"), Interface: "eth9", Lifetime: 3 * time.Second,
			Policy: func() ConflictPolicy { return PolicyInsist }, Log: slog.New(slog.DiscardHandler)})
		h.addrs = r

		h.Hold()
		defer h.Release()
		time.Sleep(time.Minute)

		r.mu.Lock()
		defer r.mu.Unlock()

		if want := slices.Repeat(r.stale, announcements); !slices.Equal(r.woken, want) {
			t.Errorf("expected that %v are woken, got %v", want, r.woken)
		}
	})
}
