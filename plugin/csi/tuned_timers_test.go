package csi

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
)

func TestNodeGetsTheTimersOfItsOwnInitiator(t *testing.T) {
	l := &api.LUN{Timers: []api.InitiatorTimers{{Initiator: "iqn.a", NoopInterval: 23, NoopTimeout: 27},
		{Initiator: "iqn.untuned"}, {LoginTimeout: 37}}}

	for initiator, want := range map[string]string{
		"iqn.a": "--name node.conn[0].timeo.noop_out_interval --value 23 " +
			"--name node.conn[0].timeo.noop_out_timeout --value 27",
		"iqn.b":       "--name node.conn[0].timeo.login_timeout --value 37",
		"iqn.untuned": "",
	} {
		published := map[string]string{}
		addTimers(l, initiator, published)

		if got := strings.Join(timerSettings(published), " "); got != want {
			t.Errorf("%s: expected the settings %q, got %q", initiator, want, got)
		}
	}
}
