package release

import (
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestRoomsWaitUntilTheUpgradeIsFinished(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	old, now := program.Release(t, release050), program.Build(t)
	m := &mixedCluster{testsite.New(t, testsite.Options{Binary: old, Nodes: 3, Witness: true})}
	m.Binary = now

	for node := range m.Nodes {
		restart(m.Site, node, now)
	}
	allUpgraded(m.Site)
	m.Refuses("needs the upgrade to be finished", "node set node1 --room a")

	restart(m.Site, 1, old)
	if out, err := m.Try("node set node1 --room a"); err == nil {
		t.Errorf("expected a refusal while node2 has the former release, got %q", out)
	}

	restart(m.Site, 1, now)
	allUpgraded(m.Site)
	m.run(now, "cluster upgrade finish --yes")
	m.Insist("node set node1 --room a")
	m.run(old, "node list")
}
