package admin

import (
	"context"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestLoginInFailover: a host logs in just when the leader fails. It learns the size of its disk as soon as another
// node leads, even if that is the node that it has logged in to.
func TestLoginInFailover(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := program.Cluster(t, local.Config{Nodes: 3})
	if _, err := program.CreateVolume(t.Context(), c, api.NewVolume{Name: "v", Size: 4 << 20,
		Replicas: 3}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Client().Export(t.Context(), api.NewLUN{Volume: "v"}); err != nil {
		t.Fatal(err)
	}
	for range 8 {
		leader := c.Index(wait(t, c, "all to be in sync", synced).Leader)
		if err := c.Kill(leader); err != nil {
			t.Fatal(err)
		}
		// After 20 s the host would get BUSY. A failover takes about two seconds, or some more on a busy machine.
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		d, err := open(ctx, c, "v")
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		if err := c.Start(leader); err != nil {
			t.Fatal(err)
		}
	}
}
