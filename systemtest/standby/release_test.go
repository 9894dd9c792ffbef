package standby

import (
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/release"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestSitesOfNeighbouringReleasesPair takes a site of the newest release and one of this source tree through a planned
// move, a failover and a failback. Each begins as the primary once.
func TestSitesOfNeighbouringReleasesPair(t *testing.T) {
	startsDaemons(t)
	old := program.Release(t, release.Newest)

	for name, programs := range map[string][2]string{"old primary": {old, *binary}, "old standby": {*binary, old}} {
		t.Run(name, func(t *testing.T) {
			office := newLocalSite(t, "office", programs[0], testsite.Tmpfs(t, gib))
			home := newLocalSite(t, "home", programs[1], testsite.Tmpfs(t, gib))

			office.createLUN("vm", 8, 'a')
			office.run("snapshot create vm --name gold")
			office.run("clone create vm gold cloned --initiator %s", testIQN(1))
			home.copyFrom(office)

			office.fillLUN("vm", 0, 1, 'b')
			moved := office.moveTo(home)
			home.checkLUN("vm", 0, 1, 'b')
			office.awaitPoint(moved)

			office.run("standby promote --force --yes")
			office.fillLUN("vm", 1, 2, 'c')
			home.fillLUN("vm", 0, 8, 'x')

			began := time.Now()
			home.pairWith(office)
			home.awaitPoint(began)
			office.moveTo(home)

			home.checkLUN("vm", 0, 1, 'b')
			home.checkLUN("vm", 1, 2, 'c')
			home.checkLUN("vm", 2, 8, 'a')
			home.checkLUN("cloned", 0, 8, 'a')
		})
	}
}

func TestUpgradedStandbyRefusesAnOldPrimaryAndPromotesItsOldPoints(t *testing.T) {
	startsDaemons(t)
	old := program.Release(t, release.BelowFloor)
	office := newLocalSite(t, "office", old, testsite.Tmpfs(t, gib))
	home := newLocalSite(t, "home", old, testsite.Tmpfs(t, gib))

	office.run("cluster name office")
	office.createLUN("vm", 8, 'a')
	first := home.copyFrom(office)
	office.fillLUN("vm", 0, 1, 'b')
	home.copyFrom(office)

	home.Must(home.Terminate(0, local.Timeout))
	home.Binary, home.Nodes[0].Binary = *binary, *binary
	home.Must(home.Start(0))

	const refusal = "the release of the primary office is too old"
	home.await(refusal, func(p api.Standby) bool { return strings.Contains(p.Trouble, refusal) })

	office.killAll()
	home.run("standby promote --force --yes")
	home.checkLUN("vm", 0, 1, 'b')
	home.checkLUN("vm", 1, 8, 'a')

	home.run("clone create vm %s earlier --initiator %s", first.Name, testIQN(1))
	home.checkLUN("earlier", 0, 8, 'a')
}
