package release

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// Only node2 has this program. The site ends with a comparison of all three catalogs.
func TestNodesOfTheFormerReleaseFollowEarlyElectionsAndBatchesOfReturns(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	const volumes = 40

	c := testsite.New(t, testsite.Options{Binary: program.Release(t, Newest), Nodes: 3, Witness: true})
	c.Must(c.Terminate(1, local.Timeout))
	c.Nodes[1].Binary = program.Build(t)
	c.Must(c.Start(1))
	waitHealthy(c)

	for i := range volumes {
		c.CreateVolume(api.NewVolume{Name: fmt.Sprint("vm", i), Size: 8 << 20, Replicas: 2})
	}

	c.Insist("leader transfer --yes node1")
	waitHealthy(c)

	c.Must(c.Kill(0))
	c.Within(time.Minute).AwaitStatus("node2 to serve all volumes alone", func(s api.Status) bool {
		isPending := func(v api.Volume) bool { return !v.Served || testsite.InSync(v) }

		return s.Leader == "node2" && !slices.ContainsFunc(s.Volumes, isPending)
	})

	before, err := c.Client().CompareCatalogs(c.Ctx)
	c.Must(err)

	c.Must(c.Start(0))
	waitHealthy(c)

	after, err := c.Client().CompareCatalogs(c.Ctx)
	c.Must(err)

	if commits := after.Index - before.Index; commits >= 2*volumes {
		t.Errorf("the return took %d commits, want fewer than the two for each volume without batches", commits)
	}
}
