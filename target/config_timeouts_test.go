package target_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

// named returns a login option that sets the initiator's name.
func named(name string) func(*iscsi.InitiatorLoginConfig) {
	return func(c *iscsi.InitiatorLoginConfig) { c.Initiator = name }
}

// TestOwnTunables: one initiator can have its own tunables, which also apply to its existing session, and not to
// others.
func TestOwnTunables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &fakeProvider{}
		s, addr := serveInMemory(t, p)
		own, other := login(t, addr, named("iqn.2026-11.x:Own")), login(t, addr, named("iqn.2026-11.x:other"))
		short := target.DefaultTunables()
		short.NoopInterval, short.NoopTimeout = time.Millisecond, time.Millisecond
		if err := s.Tune(target.DefaultTunables(), map[string]target.Tunables{"iqn.2026-11.x:OWN": short}); err != nil {
			t.Fatal(err)
		}
		own.closed()
		other.ping()
		err := s.Tune(target.DefaultTunables(), map[string]target.Tunables{"x": {}})
		if !errors.Is(err, target.ErrConfig) {
			t.Error(err)
		}
		if err := s.Tune(target.DefaultTunables(), nil); err != nil {
			t.Fatal(err)
		}
		login(t, addr, named("iqn.2026-11.x:Own")).ping()
	})
}

// TestRecovery: an initiator that has a command in flight is probed early, and its session ends after the recovery
// timeout. The session stays if the initiator answers, or has no commands in flight.
func TestRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const recovery = 200 * time.Millisecond
		p := &fakeProvider{}
		_, addr := serveInMemory(t, p, func(c *target.Config) { c.Tunables.Recovery = recovery })
		idle, alive, dead := login(t, addr, isid(1)), login(t, addr, isid(2)), login(t, addr, isid(3))
		for _, c := range []*client{alive, dead} {
			h := readCommand(512)
			h[33] = fakeHold
			c.send(h, nil)
		}
		began := time.Now()
		for range 3 {
			a := alive.expect(iscsi.OpNopIn)
			var h iscsi.BHS
			h.Init(iscsi.OpNopOut, iscsi.FlagFinal)
			h.SetImmediate()
			h.SetITT(iscsi.NoTag)
			h.SetTTT(a.TTT())
			alive.send(&h, nil)
		}
		dead.expect(iscsi.OpNopIn)
		dead.closed()
		if took := time.Since(began); took < recovery {
			t.Errorf("given up after %v", took)
		}
		alive.ping()
		idle.ping()
		for _, n := range p.nexus {
			n.release()
		}
	})
}
