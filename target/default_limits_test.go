package target_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/target"
)

func TestTakesMostDiscoverySessions(t *testing.T) {
	const most = 768

	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{})
		discover := func(c *iscsi.InitiatorLoginConfig) { c.Target, c.Discovery = "", true }

		for range most {
			login(t, addr, discover)
		}

		if err := dial(t, addr).tryLogin(loginConfig(discover), 0); err == nil {
			t.Errorf("expected discovery session %d to be refused", most+1)
		}

		login(t, addr).ping()
	})
}

func TestTakesMostConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{})

		all := make([]*client, target.DefaultLimits().Connections)
		for i := range all {
			all[i] = dial(t, addr)
			time.Sleep(time.Microsecond) // The server accepts it meanwhile.
		}

		// The oldest connection without a login is the first to yield its place.
		if err := all[0].tryLogin(loginConfig(), 0); err != nil {
			t.Fatalf("expected the oldest of %d connections to be open, got: %v", len(all), err)
		}

		login(t, addr, isid(1)).ping()
		synctest.Wait()

		if err := all[1].tryLogin(loginConfig(isid(2)), 0); err == nil {
			t.Error("expected one more connection to replace the oldest without a login")
		}
	})
}

func TestWindowHasMostCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{})
		c := login(t, addr)
		c.ping()

		if got, want := int(c.max+1-c.cmdSN), target.DefaultLimits().Queue; got != want {
			t.Errorf("expected a window of %d commands, got %d", want, got)
		}
	})
}

func TestPeerLogsInBesideMostSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, addr := serveInMemory(t, &fakeProvider{}, func(c *target.Config) {
			c.Sessions = 1
			c.IsPeerTarget = func(name string) bool { return name == testTarget }
		})
		discover := func(c *iscsi.InitiatorLoginConfig) { c.Target, c.Discovery = "", true }

		login(t, addr, isid(1)).ping()
		login(t, addr, discover)
		login(t, addr, isid(2)).ping()
	})
}
