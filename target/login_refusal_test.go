package target_test

import (
	"errors"
	"io"
	"net/netip"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// TestTemporaryRefusal: a login that may succeed later is not answered; the connection is closed. There is no status
// that every host would take for a temporary failure. A login that can never succeed is answered.
func TestTemporaryRefusal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			refuse *target.Refusal
			closed bool
		}{{target.ErrUnavailable, true}, {target.ErrNoTarget, false}, {target.ErrForbidden, false}} {
			_, addr := serveInMemory(t, &fakeProvider{refuse: c.refuse},
				func(c *target.Config) { c.Tunables.LoginTimeout = time.Second })
			err := dial(t, addr).tryLogin(loginConfig(), 0)
			var answered *iscsi.LoginError
			reported := errors.As(err, &answered) && answered.Status == c.refuse.Status
			if reported == c.closed || c.closed && !errors.Is(err, io.EOF) {
				t.Errorf("%v: the initiator has got %v", c.refuse, err)
			}
		}
	})
}

// TestLoginWaits: a login that may succeed later is retried on the same connection until it does. Linux notices a
// closed connection during its first login only after 15 s; this way it has its disk as soon as that is available.
func TestLoginWaits(t *testing.T) {
	for _, early := range []bool{true, false} { // refused before the initiator has proved who it is, or afterwards
		p := &fakeProvider{}
		p.notYet.Store(3)
		p.early = early
		_, addr := serve(t, p)
		login(t, addr).ping()
		if n := p.notYet.Load(); n > 0 {
			t.Errorf("it was let in %d times too early", n)
		}
	}
}

// TestEndLogins: a login that waits ends with its address. Sessions, and logins at other addresses, go on.
func TestEndLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		s, addr := serveInMemory(t, p)
		session := login(t, addr, isid(99))
		p.notYet.Store(1 << 30)
		waits, ended := dial(t, addr), make(chan error, 1)
		go func() { ended <- waits.tryLogin(loginConfig(), 0) }()
		time.Sleep(time.Second)
		s.EndLogins(netip.MustParseAddr("192.0.2.99"))
		if synctest.Wait(); len(ended) > 0 {
			t.Fatal("the loss of another address has ended the login: ", <-ended)
		}
		s.EndLogins(netip.MustParseAddrPort(addr.String()).Addr())
		if synctest.Wait(); len(ended) == 0 || <-ended == nil {
			t.Error("the login goes on")
		}
		session.ping()
	})
}

// TestLoginsWaitOnce: after a login has waited without success, the next ones of the same address wait for a shorter
// time, until one succeeds. Hosts that start try one disk after the other.
func TestLoginsWaitOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const many = 1 << 30
		p := &fakeProvider{}
		_, addr := serveInMemory(t, p, func(c *target.Config) { c.Tunables.LoginTimeout = 2 * time.Second })
		asked := func() int64 {
			t.Helper()
			p.notYet.Store(many)
			if err := dial(t, addr).tryLogin(loginConfig(), 0); !errors.Is(err, io.EOF) {
				t.Fatal(err)
			}
			return many - p.notYet.Load()
		}
		began := time.Now()
		asked()
		if d := time.Since(began); d < time.Second {
			t.Errorf("the first has waited for %v", d)
		}
		for range 2 {
			if n := asked(); n > 3 { // at once, after 50 ms, and after another 100 ms
				t.Errorf("another one was tried %d times", n)
			}
		}
		p.notYet.Store(0)
		login(t, addr)
		began = time.Now()
		asked()
		if d := time.Since(began); d < time.Second {
			t.Errorf("after a login that has succeeded one has waited for %v", d)
		}
	})
}

// TestLoginWaitsForNobody: a login that waits gives up when the same port logs in again, and when the server shuts
// down.
func TestLoginWaitsForNobody(t *testing.T) {
	p := &fakeProvider{}
	p.notYet.Store(1 << 30)
	s, addr := serve(t, p, func(c *target.Config) { c.Tunables.LoginTimeout = time.Minute })
	first, second := make(chan error, 1), make(chan error, 1)
	go func() { first <- dial(t, addr).tryLogin(loginConfig(), 0) }()
	for p.notYet.Load() == 1<<30 {
		runtime.Gosched()
	}
	go func() { second <- dial(t, addr).tryLogin(loginConfig(), 0) }()
	if err := <-first; !errors.Is(err, io.EOF) {
		t.Error(err)
	}
	go s.Shutdown(t.Context())
	if err := <-second; err == nil {
		t.Error("it was let in")
	}
}

// TestLoginGivenUp: an initiator gives up a login that takes too long, and logs in again. The new session stays when
// the first login is completed.
func TestLoginGivenUp(t *testing.T) {
	p, ended := &fakeProvider{}, make(chan error, 1)
	_, addr := serve(t, p, func(c *target.Config) { c.Refused = func(_ target.Login, err error) { ended <- err } })
	release := make(chan struct{})
	p.slow.Store(&release)
	first, over := dial(t, addr), make(chan error)
	go func() { over <- first.tryLogin(loginConfig(), 0) }()
	for p.slow.Load() != nil {
		runtime.Gosched()
	}
	first.conn.Close()
	<-over
	second := login(t, addr)
	close(release)
	select {
	case err := <-ended:
		if !strings.Contains(err.Error(), "has left") {
			t.Error(err)
		}
	case <-time.After(hangTimeout):
		t.Error("the first login is let in")
	}
	second.ping()
}

// TestRepeatedRefusals: the refusals of a host that tries again and again are logged once a minute, and the table for
// them stays small.
func TestRepeatedRefusals(t *testing.T) {
	r, now := target.Repeated{}, time.Unix(1000, 0)
	l := target.Login{Target: "t", Remote: netip.MustParseAddrPort("192.0.2.1:1000")}
	logged := 0
	for range 1200 { // 10 minutes
		if !r.Known(l, target.ErrUnavailable, now) {
			logged++
		}
		if r.Known(l, target.ErrForbidden, now) {
			t.Fatal("one for good is not logged")
		}
		now = now.Add(500 * time.Millisecond)
	}
	if logged != 10 {
		t.Error("logged ", logged)
	}
	for n := range 5000 {
		l.Target = strconv.Itoa(n)
		r.Known(l, target.ErrUnavailable, now.Add(time.Duration(n)*time.Second))
	}
	if len(r) > 1024 {
		t.Error(len(r))
	}
}

// TestLimitsAreReported: when a limit is reached, Refused is called with the initiator and the limit. The refusal says
// that the initiator may try again.
func TestLimitsAreReported(t *testing.T) {
	type refused struct {
		l   target.Login
		err error
	}
	reported := make(chan refused, 16)
	options := func(connections, sessions int) func(*target.Config) {
		return func(c *target.Config) {
			c.Connections, c.Sessions = connections, sessions
			c.Refused = func(l target.Login, err error) { reported <- refused{l, err} }
		}
	}
	for what, c := range map[string]struct {
		options func(*target.Config)
		named   string
	}{"2 connections": {options(2, 100), ""}, "2 sessions": {options(100, 2), testInitiator}} {
		_, addr := serve(t, &fakeProvider{}, c.options)
		login(t, addr, isid(1))
		login(t, addr, isid(2))
		if err := dial(t, addr).tryLogin(loginConfig(isid(3)), 0); err == nil || status(err) != 0 {
			t.Errorf("%s: %v", what, err)
		}
		select {
		case r := <-reported:
			var why *target.Refusal
			if !errors.As(r.err, &why) || why.Status != iscsi.LoginOutOfResources || !strings.Contains(why.Why, what) ||
				r.l.Initiator != c.named || r.l.Remote.Addr().String() != "127.0.0.1" {
				t.Errorf("%s: told %+v", what, r)
			}
		case <-time.After(hangTimeout):
			t.Errorf("%s: nobody is told", what)
		}
	}
}

// TestRefusalCountsFirst: a failed login is reported before the initiator gets the response. Otherwise its next attempt
// could arrive before the failure has been counted, and so escape the delay for wrong secrets.
func TestRefusalCountsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, early := range []bool{true, false} { // refused before the initiator has proved who it is, or afterwards
			reported, release := make(chan struct{}), make(chan struct{})
			p := &fakeProvider{refuse: target.ErrForbidden, early: early}
			_, addr := serveInMemory(t, p, func(c *target.Config) {
				c.Refused = func(target.Login, error) { close(reported); <-release }
			})
			c := dial(t, addr)
			answered := make(chan error, 1)
			go func() { answered <- c.tryLogin(loginConfig(), 0) }()
			<-reported
			select {
			case err := <-answered:
				t.Errorf("the initiator has its answer before the failure is counted: %v", err)
				answered <- err
			case <-time.After(20 * time.Millisecond):
			}
			close(release)
			var refused *iscsi.LoginError
			if err := <-answered; !errors.As(err, &refused) || refused.Status != iscsi.LoginForbidden {
				t.Errorf("the initiator has got %v", err)
			}
		}
	})
}
