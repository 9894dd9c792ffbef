package vip

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"
)

// watchedAdd calls a function when the address is added.
type watchedAdd struct {
	*recorded
	adding func()
}

func (w watchedAdd) add(Config, addressStatus) error {
	w.adding()
	return nil
}

// TestListensFirst: there is no moment at which this machine has the address, and refuses its own clients there.
func TestListensFirst(t *testing.T) {
	h := New(Config{Addr: netip.MustParseAddr("192.0.2.1"), Prefix: 24, Interface: "eth9", Lifetime: time.Minute,
		Services: []Service{{Stream: serve}}, Log: slog.New(slog.DiscardHandler)})
	all, listened := newServiceSockets(h.cfg, h.cfg.Services), false
	defer all.close()
	h.addrs = watchedAdd{&recorded{}, func() { listened = all.all[0].closer != nil }}
	if _, err := h.addOrRenew(t.Context(), all); err != nil || !listened {
		t.Errorf("something has listened when the address was added: %v; %v", listened, err)
	}
}
