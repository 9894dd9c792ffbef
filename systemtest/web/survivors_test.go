package web

import (
	"testing"

	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestGuideLeadsTwoOfFourNodesToAllTheirVolumes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons and a browser")
	}

	o := office{browser: open(t), Site: testsite.New(t, testsite.Options{Nodes: 4})}
	o.logIn(o.Cluster, 0)
	o.createFilled("vm1", "node2", "node3")
	o.createFilled("second", "node2")

	// node1 leads, so no other survivor has a newer log.
	o.Insist("leader transfer node1")
	o.AwaitHealthy()
	o.Must(o.Kill(2))
	o.Must(o.Kill(3))
	o.sees("Nodes node3 and node4 are offline.", "force quorum on node1")
	o.look("two of four are dead")

	o.press("Force quorum…")
	o.sees("On node2, type:")
	o.look("stopping the other survivor")
	o.runsShownCommand(1, "")

	o.isAt("Force quorum")
	o.formsNewCluster()
	o.isAt("Start the other survivors, and let them rejoin")

	// The address of the guide is lost, as after another login.
	o.guide("Force an older replica")
	o.picks("vm1")
	o.sees("First start node2, which survived")
	o.guide("Force quorum")
	o.isAt("Start the other survivors, and let them rejoin")
	o.sees("On node2, type:")
	o.look("waiting for the other survivor")
	o.runsShownCommand(1, "")
	o.press("Rejoin node2…")
	o.press("Rejoin node2")

	o.isAt("Force the volumes whose replicas agree")
	o.ticks("pmsApp is off on node3 and node4")
	o.look("forcing all volumes")
	o.press("Force 1 volume")
	o.isAt("Decide on the unavailable volumes")
	o.until("only vm1 to be left", `!document.body.innerText.includes('second')`)

	o.press("Decide on vm1…")
	o.picks(o.Nodes[1].Config.Pools[0] + " on node2")
	o.types("Type vm1 to confirm", "vm1")
	o.press("Force this replica")
	o.sees("vm1 is available.")

	o.guide("Force quorum")
	o.sees("node1 leads.")
	o.reads(host(t, o.Cluster, "vm1"))
	o.reads(host(t, o.Cluster, "second"))
}

func TestGuideReplacesANodeOfSeven(t *testing.T) {
	t.Parallel()
	o := newOfficeAt(t, testsite.Options{Nodes: 7}, 2, 0)
	o.Insist("leader transfer node1")
	o.Insist("node drain node7")
	o.Must(o.Kill(6))
	o.sees("Node node7 is offline")

	o.guide("Add a node")
	o.sees("The cluster has 7 nodes already")

	o.guide("Replace a node")
	o.picks("node7")
	o.sees("node7 has to leave before a new machine can join")
	o.look("replacing one of seven")
	o.press("Remove node7…")
	o.types("Type node7 to confirm", "node7")
	o.press("Remove node7")
	o.press("Add a node…")

	o.isAt("Let the machine join")
	added, err := o.Add()
	o.Must(err)
	o.Must(o.Join(o.Ctx, added))
	o.press("Continue without one")
	o.sees("is a member of the cluster")
	o.reads(o.disk)
}
