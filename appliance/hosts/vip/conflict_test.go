package vip

import (
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// stranger is the hardware address of another host.
const stranger = "02:00:00:00:00:99"

// holding returns a Holder that has begun to hold the address on a recorded interface.
func holding(r *recorded, lately bool) *Holder {
	r.begun = time.Now()
	h := New(Config{Addr: netip.MustParseAddr("192.0.2.7"), Prefix: 24, Interface: "eth9", Lifetime: 5 * time.Second,
		WasHeldRecently: func() bool { return lately }, Log: slog.New(slog.DiscardHandler)})
	h.addrs = r
	h.Hold()
	return h
}

// set changes what happens at the interface.
func (r *recorded) set(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *recorded) seen() (adds []time.Duration, announced, probes int, there bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.adds), r.announced, r.probes, r.there
}

// settle lets time pass, and waits until all goroutines are idle.
func settle(d time.Duration) { time.Sleep(d); synctest.Wait() }

// TestTakenByAnother: an address is not taken while another host answers for it, and Fault says which host that is.
// It is taken after that host has been silent for longer than a failover takes.
func TestTakenByAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{rival: stranger}
		h := holding(r, false)
		settle(20 * time.Second)
		adds, _, probes, _ := r.seen()
		if h.Bound() || len(adds) > 0 || !strings.Contains(h.Fault(), stranger) {
			t.Fatal(h.Bound(), adds, h.Fault())
		}
		if probes > 12 {
			t.Errorf("%d questions in 20 s", probes)
		}
		r.set(func() { r.rival = "" })
		settle(2 * time.Second)
		if h.Bound() {
			t.Fatal("taken in the pause of a failover")
		}
		settle(5 * time.Second)
		if !h.Bound() || h.Fault() != "" {
			t.Fatal(h.Fault())
		}
		h.Release()
	})
}

// TestFailoverDoesNotWait: the kernel of a leader that hangs still answers for the address, and the next leader takes
// it at once all the same. If a host still answers after that kernel must have dropped the address, it is a stranger:
// this is reported, and the address is announced again.
func TestFailoverDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{rival: stranger}
		h := holding(r, true)
		synctest.Wait()
		if adds, _, _, _ := r.seen(); !h.Bound() || adds[0] != 0 {
			t.Fatal("it waits")
		}
		settle(5 * time.Second)
		if h.Fault() != "" {
			t.Fatal("the former leader is taken for a stranger: ", h.Fault())
		}
		settle(15 * time.Second)
		if _, announced, _, _ := r.seen(); !h.Bound() || !strings.Contains(h.Fault(), stranger) ||
			announced <= announcements {
			t.Fatal(h.Bound(), h.Fault(), announced)
		}
		r.set(func() { r.rival = "" })
		settle(5 * time.Second)
		if h.Fault() != "" {
			t.Fatal(h.Fault())
		}
		h.Release()
	})
}

// TestHungHolder: a process was stopped for longer than the address's lifetime, and the next leader has the address.
// The process leaves it there, although this cluster had the address a moment ago.
func TestHungHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{}
		h := holding(r, true)
		settle(time.Second)
		r.set(func() { r.there, r.rival = false, stranger })
		// A renewal brings the address back if it is missing within its lifetime: somebody has configured the
		// interface again.
		settle(4 * time.Second)
		if _, _, _, there := r.seen(); !h.Bound() || !there {
			t.Fatal("not brought back")
		}
		h.Release()

		r = &recorded{}
		h = holding(r, true)
		synctest.Wait()
		r.set(func() { r.fail = errors.New("it hangs") })
		settle(8 * time.Second)
		r.set(func() { r.there, r.fail, r.rival = false, nil, stranger })
		settle(5 * time.Second)
		if _, _, _, there := r.seen(); h.Bound() || there {
			t.Fatal("taken from the next leader")
		}
		h.Release()
	})
}

// TestOwnAddressStays: an address that the host had before is neither taken over nor removed.
func TestOwnAddressStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorded{there: true, fail: ErrOwn}
		h := holding(r, false)
		settle(5 * time.Second)
		if h.Bound() || !strings.Contains(h.Fault(), "own address") {
			t.Fatal(h.Fault())
		}
		h.Release()
		if r.removed > 0 || !r.there {
			t.Fatal("removed")
		}
	})
}
