package release

import (
	"context"
	"os/exec"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/qemuguest"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// guest is QEMU with a disk as the Proxmox plugin makes it: an export at the virtual address. It writes and checks
// until the test ends.
type guest struct {
	*qemuguest.Guest
	site *testsite.Site
}

func startGuest(c *testsite.Site) *guest {
	c.T.Helper()
	if _, err := exec.LookPath("qemu-nbd"); err != nil {
		c.T.Skip(err)
	}

	c.CreateVolume(api.NewVolume{Name: "guest", Size: qemuguest.Size(1), Replicas: 2})
	lun := c.Export(api.NewLUN{Volume: "guest"})

	g := c.StartGuest(qemuguest.Config{Name: "guest", Large: 1, URL: api.ISCSIURL(c.Virtual, lun.Target, lun.Number)})
	c.KeepBusy(g, seed.Rand(c.T).Uint64(), 100*time.Millisecond)

	return &guest{g, c}
}

// isRelayed gives the guest's disk to another node. The guest goes on, and has lost nothing since it started.
func (g *guest) isRelayed(to string) {
	c := g.site
	c.T.Helper()

	c.Must(program.RetryOnConflict(c.Ctx, func(ctx context.Context) error {
		_, err := c.Client().SetServer(ctx, "guest", to)
		return err
	}))
	c.Await(to+" to serve the guest", func(ctx context.Context) (bool, error) {
		v, err := c.Client().Volume(ctx, "guest")
		return v.ServedBy == to, err
	})

	c.AwaitWrites(g.Guest)
	g.CheckAll()
	c.Must(nil)
}
