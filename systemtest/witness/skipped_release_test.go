package witness

import (
	"context"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// These are the commits of the releases 0.3.0 and 0.4.0. The latter does not link for arm64.
const (
	lastForARM64 = "49c2e51c6"
	withoutARM64 = "8c7ed1bd0"
)

// TestARM64NodeSkipsARelease upgrades a cluster whose witness had to stay at 0.3.0, while the others got 0.4.0. So for
// a while three releases work together. TestNeighbour in package release lets storage nodes skip 0.4.0 under load.
func TestARM64NodeSkipsARelease(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}

	const witness = 2
	current := program.Build(t)
	currentARM := program.BuildARM(t, "arm64")
	oldARM := program.ReleaseARM64(t, lastForARM64)
	skipped := program.Release(t, withoutARM64)

	c := program.Cluster(t, local.Config{Binary: program.Release(t, lastForARM64), Nodes: 3, Witness: true, NFS: true})
	restartWith(t, c, witness, oldARM)
	fill(t, c)

	restartWith(t, c, 0, skipped)
	restartWith(t, c, 1, skipped)
	restartWith(t, c, 0, current)
	restartWith(t, c, witness, currentARM)
	restartWith(t, c, 1, current)

	err := local.Wait(t.Context(), "the upgrade to finish", local.Timeout, func(ctx context.Context) (bool, error) {
		_, err := c.Client().FinishUpgrade(ctx)
		return err == nil, err
	})
	if err != nil {
		t.Fatal(err)
	}

	if _, err := c.WaitStatus(t.Context(), "the share to be listed", local.Timeout, func(s api.Status) bool {
		return len(s.Volumes) == 1
	}); err != nil {
		t.Fatal(err)
	}
	expectWitnessDecidesFailover(t, c)
}
