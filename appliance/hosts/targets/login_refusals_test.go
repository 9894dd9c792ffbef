package targets

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/target"
)

// TestBackoff: an initiator that fails to prove its identity has to wait, longer each time. The failures are forgotten
// after a while, and never delay any other initiator.
func TestBackoff(t *testing.T) {
	var b loginBackoff
	here := netip.MustParseAddr("192.0.2.1")
	a := loginAttempt{here, "t", "i"}
	others := []loginAttempt{{netip.MustParseAddr("192.0.2.2"), "t", "i"}, {here, "other", "i"}, {here, "t", "other"}}
	now := time.Unix(1000, 0)
	bars := []time.Duration{0, 0, 0, 1, 2, 4, 8, 16, 32, 60, 60}
	for i, want := range bars {
		b.fail(a, now)
		if until := now.Add(want * time.Second); want > 0 && !b.blocked(a, until.Add(-1)) || b.blocked(a, until) {
			t.Errorf("after %d failures it does not wait for %d s", i+1, want)
		}
		for _, o := range others {
			if b.blocked(o, now) {
				t.Errorf("%v waits for %v", o, a)
			}
		}
	}
	for range 1000 { // a host that tries a wrong secret for ever
		now = b.failed[a].until.Add(5 * time.Second)
		b.fail(a, now)
		if b.blocked(others[2], now) {
			t.Fatal("another host behind the address waits")
		}
	}
	now = b.failed[a].until.Add(forgetAfter)
	b.fail(a, now)
	if b.blocked(a, now) {
		t.Error("nothing is forgotten")
	}
	for range freeFailures {
		b.fail(a, now)
	}
	b.clearFailures(func(o loginAttempt) bool { return o == a })
	if b.blocked(a, now) {
		t.Error("barred after it has proved who it is")
	}
}

// TestGuessing: an attacker that uses a new initiator name for each guess is delayed as well, and the tables stay
// small.
func TestGuessing(t *testing.T) {
	var b loginBackoff
	here := netip.MustParseAddr("192.0.2.1")
	begin := time.Unix(1000, 0)
	guesses := 0
	for now, n := begin, 0; now.Sub(begin) < time.Hour; now, n = now.Add(100*time.Millisecond), n+1 {
		if a := (loginAttempt{here, "t", fmt.Sprint(n)}); !b.blocked(a, now) {
			b.fail(a, now)
			guesses++
		}
	}
	if most := freeGuesses + int(time.Hour/guessEvery); guesses > most || guesses < most-1 {
		t.Errorf("%d guesses in an hour, want %d", guesses, most)
	}
	for i := range 2 * maxBackoffEntries {
		from := netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)})
		b.fail(loginAttempt{from, "t", "i"}, begin.Add(2*time.Hour))
	}
	if len(b.failed) != maxBackoffEntries || len(b.guesses) != maxBackoffEntries {
		t.Error(len(b.failed), len(b.guesses))
	}
}

// TestOneWrongSecret: a host has a wrong secret for one of its two LUNs. It can use the other one without a delay, and
// the first one as soon as the secret is corrected here.
func TestOneWrongSecret(t *testing.T) {
	certain := true
	h := newRegistry(&certain)
	now := time.Unix(1000, 0)
	h.cfg.Now = func() time.Time { return now }
	exports := []Export{
		{Volume: ids.NewVolume(), Name: "wrong", Geometry: geometry, LUN: 1,
			CHAP: iscsi.Credentials{Name: "u", Secret: []byte("secretsecret")}},
		{Volume: ids.NewVolume(), Name: "right", Geometry: geometry, LUN: 1},
	}
	if err := h.Apply(exports, nil, nil); err != nil {
		t.Fatal(err)
	}
	wrong, right := login("wrong", "iqn.h", "", nil), login("right", "iqn.h", "", nil)
	for range 12 {
		for ; ; now = now.Add(100 * time.Millisecond) {
			if _, err := h.Credentials(wrong); err == nil {
				break
			} else if !errors.Is(err, errTooManyFailures) {
				t.Fatal(err)
			}
		}
		h.Refused(wrong, &target.Refusal{Status: iscsi.LoginAuthFailed})
		if _, err := h.Credentials(right); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := h.Credentials(wrong); !errors.Is(err, errTooManyFailures) {
		t.Error(err)
	}
	exports[0].CHAP.Secret = []byte("what the host has")
	if err := h.Apply(exports, nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Credentials(wrong); err != nil {
		t.Error("after the secret was changed:", err)
	}
}

func TestRefusalLimiter(t *testing.T) {
	var x RefusalLimiter
	now := time.Unix(1000, 0)
	if !x.Allow("a", now) || x.Allow("a", now.Add(59*time.Second)) || !x.Allow("a", now.Add(time.Minute)) {
		t.Error("not once a minute")
	}
	recorded := 0
	for i := range 1000 {
		if x.Allow(fmt.Sprint(i), now.Add(time.Minute)) {
			recorded++
		}
	}
	if recorded != maxRefusals-1 {
		t.Error(recorded)
	}
}

func TestRefusedIsWorthAnEvent(t *testing.T) {
	certain := true
	h := newRegistry(&certain)
	for status, want := range map[iscsi.LoginStatus]bool{iscsi.LoginAuthFailed: true, iscsi.LoginForbidden: true,
		iscsi.LoginNotFound:       true,
		iscsi.LoginOutOfResources: true,
		iscsi.LoginUnavailable:    false, iscsi.LoginInitiatorError: false} {
		if h.Refused(target.Login{}, fmt.Errorf("login: %w", &target.Refusal{Status: status})) != want {
			t.Errorf("%s", status)
		}
	}
}

func TestRefusalText(t *testing.T) {
	full := &target.Refusal{Status: iscsi.LoginOutOfResources, Why: "it is full"}
	l := target.Login{Remote: netip.MustParseAddrPort("192.0.2.9:1000")}
	named := target.Login{Remote: l.Remote, Initiator: "iqn.h", Target: "iqn.t"}
	text := func(l target.Login, err error) string {
		return event.Event{Kind: event.LoginRefused, Args: RefusalArgs(l, err)}.Text()
	}
	for want, got := range map[string]string{
		"a connection from 192.0.2.9 was refused because a limit was reached: it is " +
			"full": text(l, full),
		"the login of iqn.h at 192.0.2.9 to iqn.t was refused because a limit was reached: it is " +
			"full": text(named, full),
		"iqn.h at 192.0.2.9 may not use iqn.t: " + target.ErrForbidden.Error(): text(named,
			target.ErrForbidden),
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestOtherNode: a leader that looks for another node at this address gets a response at once.
func TestOtherNode(t *testing.T) {
	certain := false
	p := Provider{Hosts: newRegistry(&certain)}
	_, err := p.Credentials(target.Login{Target: remote.TargetName(ids.NewNode())})
	var r *target.Refusal
	if !errors.As(err, &r) || r.Temporary || r.Status != iscsi.LoginUnavailable {
		t.Error(err)
	}
}
