package vip

import (
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestClaimed: if another host answers for an address, ProbeConflict finds out before anybody is told to use it. Asking
// does not take the address.
func TestClaimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{rival: stranger, begun: time.Now()}
		h := New(Config{Addr: netip.MustParseAddr("192.0.2.7"), Prefix: 24, Interface: "eth9",
			Lifetime: 5 * time.Second,
			Log:      slog.New(slog.DiscardHandler)})
		h.addrs = r
		if err := h.ProbeConflict(t.Context()); !errors.Is(err, ErrTaken) || !strings.Contains(err.Error(), stranger) {
			t.Error("a taken address: ", err)
		}
		r.set(func() { r.rival = "" })
		if err := h.ProbeConflict(t.Context()); err != nil {
			t.Error("a free address: ", err)
		}
		if adds, announced, _, there := r.seen(); len(adds) > 0 || announced > 0 || there {
			t.Error("the question has taken the address")
		}
	})
}
