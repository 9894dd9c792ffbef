package release

import (
	"context"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/iscsi"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestFormerProgramRemovesANodeThatBlocksTheRaise also shows that the raise leaves the way to the newest release open.
func TestFormerProgramRemovesANodeThatBlocksTheRaise(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	old, newest, now := program.Release(t, BelowFloor), program.Release(t, Newest), program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: old, Nodes: 3, Witness: true, NFS: true})
	files := store(t, c)
	waitHealthy(c)

	c.Binary = now
	c.Refuses("stop pmsApp on all nodes", "cluster upgrade check --release-only")

	const dead = 1
	c.Must(c.Kill(dead))

	survivors := []int{0, 2}
	restartTogether(c, survivors, now)
	c.AwaitStatus("the upgrade to wait", func(st api.Status) bool { return testsite.HasAlert(st, "upgrade-waits") })

	restartTogether(c, survivors, old)
	c.Insist("node remove node2 --yes")

	restartTogether(c, survivors, now)
	awaitVersion(c, catalog.Floor)
	files.kept(t, c)
	c.Refuses("needs the upgrade to be finished", "share quota share 1G")

	restartTogether(c, survivors, newest)
	awaitVersion(c, catalog.Floor)
	files.kept(t, c)
}

func TestNodeWaitsWhileAnOldLeaderServes(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	old, now := program.Release(t, BelowFloor), program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: old, Nodes: 3, Witness: true, NFS: true})
	files := store(t, c)
	files.kept(t, c) // Then node1 leads.
	l := startLoad(t, c, "load", iscsi.Credentials{Name: "host", Secret: []byte(secret)})

	restartTogether(c, []int{1}, now)
	c.Await("node2 to say that it waits", func(ctx context.Context) (bool, error) {
		st, err := c.ClientOf(1).Status(ctx, false)
		return err == nil && testsite.HasAlert(st, "upgrade-waits"), err
	})
	l.waitForProgress(t)

	restartTogether(c, []int{0, 2}, now)
	awaitVersion(c, catalog.Floor)
	files.kept(t, c)
	l.waitForProgress(t)
}

// restartTogether stops nodes, and then starts them with another program, which the admin uses, too.
func restartTogether(c *testsite.Site, nodes []int, bin string) {
	c.T.Helper()

	for _, i := range nodes {
		c.Must(c.Terminate(i, local.Timeout))
	}

	c.Binary = bin
	for _, i := range nodes {
		c.Nodes[i].Binary = bin
		c.Must(c.Start(i))
	}
}

func awaitVersion(c *testsite.Site, want int) {
	c.T.Helper()

	c.Await("the catalog's version", func(ctx context.Context) (bool, error) {
		u, err := c.Client().Upgrade(ctx)
		return err == nil && u.Version == want, err
	})
}
