package power

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/nodes/systemd"
	"github.com/pmsapp/pmsapp/appliance/nodes/ups"
)

// TestPowerShutdown: if the mains return while hosts have time, nothing is shut down. Once a shutdown has begun it is
// completed. If a new leader is being elected, the node waits for it, but not for long.
func TestPowerShutdown(t *testing.T) {
	for _, c := range []struct {
		name   string
		back   time.Duration // when the mains return; 0: they do not
		forced time.Duration // when NUT announces that it will switch the UPS off; 0: never
		leader time.Duration // when another node becomes the leader; 0: at once
		asked  bool          // whether the leader was asked to shut the cluster down, and has done so
		stops  time.Duration // when this node stops; 0: it does not
	}{
		{name: "back in time", back: 59 * time.Second},
		{name: "back too late", back: 61 * time.Second, asked: true, stops: 63 * time.Second},
		{name: "NUT switches it off", forced: 5 * time.Second, asked: true, stops: 18 * time.Second},
		{name: "NUT switches it off later", forced: 55 * time.Second, asked: true, stops: 63 * time.Second},
		{name: "back after that", forced: 5 * time.Second, back: 14 * time.Second},
		{name: "an election", leader: 65 * time.Second, asked: true, stops: 68 * time.Second},
		{name: "nobody leads", leader: time.Hour, stops: 80 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began, asked, stops := time.Now(), false, time.Duration(0)
				left := newCountdown()
				if c.back > 0 {
					time.AfterFunc(c.back, left.stop)
				}
				if c.forced > 0 {
					time.AfterFunc(c.forced, func() { close(left.forced) })
				}
				powerShutdown{wait: time.Minute, log: slog.New(slog.DiscardHandler),
					leads: func() bool { return false },
					requestShutdown: func(ctx context.Context) (api.Reply, error) {
						if time.Since(began) < c.leader {
							return api.Reply{}, errors.New("no node leads")
						}
						select {
						case <-time.After(3 * time.Second): // the leader needs this time to close the volumes
							asked = true
							return api.Reply{Status: 200}, nil
						case <-ctx.Done():
							return api.Reply{}, ctx.Err()
						}
					}, stop: func() { stops = time.Since(began) }}.run(t.Context(), left)
				if asked != c.asked || stops != c.stops {
					t.Errorf("the leader was asked: %v; this node stops after %v", asked, stops)
				}
				if c.back > 0 {
					<-left.cancelled
				}
			})
		})
	}
}

// TestCausedShutdown: a node that stops while the mains are off, or shortly after they returned, starts again by
// itself. A node that an admin shuts down stays down.
func TestCausedShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Monitor
		is := func(what string, want bool) {
			t.Helper()
			if p.CausedShutdown(time.Now()) != want {
				t.Errorf("%s: %v", what, !want)
			}
		}
		is("an admin's shutdown", false)
		p.update(ups.Silent, "not heard")
		is("an admin's shutdown, while the UPS is not heard", false)
		p.update(ups.OnBattery, "on battery")
		is("the leader was faster than this node's next question", true)
		p.update(ups.Ending, "low")
		is("the battery is low", true)
		p.update(ups.OnLine, "")
		is("the mains came back when it was decided", true)
		time.Sleep(shutdownTimeout + systemd.StopLimit) // in virtual time
		is("an admin's shutdown, later", false)
	})
}

// TestPowerFaults: a refused login is a warning of its own, and the other warning becomes worse as the power ends.
func TestPowerFaults(t *testing.T) {
	p := &Monitor{loginFault: "refused"}
	for i, news := range []ups.Change{ups.Silent, ups.OnBattery, ups.Ending} {
		p.update(news, "trouble")
		all := p.Faults()
		if len(all) != 2 {
			t.Fatalf("%+v", all)
		}
		state, login := warning.Power.About(warning.Node("a"), all[0]), warning.Power.About(warning.Node("a"), all[1])
		if state.Severity != i+1 || state.ID == login.ID {
			t.Errorf("%+v and %+v", state, login)
		}
	}
	if p.update(ups.OnLine, ""); len(p.Faults()) != 1 {
		t.Errorf("with mains power: %+v", p.Faults())
	}
}
