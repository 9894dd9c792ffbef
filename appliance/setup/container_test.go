package setup

import (
	"testing"

	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/setup/check"
	"github.com/pmsapp/pmsapp/internal/container"
)

func TestOnlyAWitnessInAContainerLeavesTheUsualPort(t *testing.T) {
	for _, c := range []struct{ variable, configured, want string }{
		{"", "0.0.0.0:3260", "0.0.0.0:3260"},
		{"1", "0.0.0.0:3260", "0.0.0.0:7462"},
		{"1", "[2001:db8::1]:3260", "[2001:db8::1]:7462"},
		{"1", "192.0.2.1:4000", "192.0.2.1:4000"},
	} {
		t.Setenv(container.Variable, c.variable)

		if got := witnessPortal(c.configured); got != c.want {
			t.Errorf("%+v: the portal should be %s, but is %s", c, c.want, got)
		}
	}
}

func TestPoolOutsideTheVolumesOfAContainerIsRefused(t *testing.T) {
	t.Setenv(container.Variable, "1")

	for _, path := range []string{"/no-such-pool", "/"} {
		found, _ := checkPoolPath(config.Default(), path, nil, false)
		if len(found) != 1 || found[0].Severity != check.Error {
			t.Errorf("%s should have one error, but the findings are %+v", path, found)
		}
	}
}
