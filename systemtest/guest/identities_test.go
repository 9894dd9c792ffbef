package guest

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// keepsFormerDisk deletes a volume that the guest has as /dev/NAME, and makes another one with its name. Linux logs in
// again by itself, and must not get the new volume for its old disk. After a logout it gets the new one, and keeps it
// when its session is ended once more.
func (m *machine) keepsFormerDisk(c *cluster, volume string) {
	m.t.Helper()
	cl, ctx, target := c.Client(), m.t.Context(), targets.TargetName(volume)
	if err := program.RetryOnConflict(ctx, func(ctx context.Context) error {
		return cl.EndVolume(ctx, volume, false)
	}); err != nil {
		m.t.Fatal(err)
	}
	if _, err := program.CreateVolume(ctx, c.Cluster, api.NewVolume{Name: volume, Size: 64 << 20, Replicas: 2,
		Export: &api.NewExport{Everybody: true}}); err != nil {
		m.t.Fatal(err)
	}
	m.run(time.Minute, "(echo old | dd of=/dev/%s bs=4k conv=sync oflag=direct; touch /tmp/ended) >/dev/null 2>&1 &",
		volume)
	if err := local.Wait(ctx, "a refused login", 2*time.Minute, func(ctx context.Context) (bool, error) {
		events, err := cl.Events(ctx, 0, 1000)
		return slices.ContainsFunc(events, func(e api.Event) bool {
			return e.Kind == "login-refused" && strings.Contains(e.Text, "log out, and log in again")
		}), err
	}); err != nil {
		m.t.Fatal(err)
	}
	m.run(time.Minute, "! grep LOGGED_IN /sys/class/iscsi_session/session*/state")
	m.run(3*time.Minute, "iscsiadm -m node -T %s -u", target)
	m.wait("the end of the write", time.Minute, "test -e /tmp/ended")
	m.run(time.Minute, "iscsiadm -m node -T %s -l", target)
	m.findDisk(volume)
	if _, err := cl.Export(ctx, api.NewLUN{Volume: volume, Change: true, ReadOnly: new(true)}); err != nil {
		m.t.Fatal(err)
	}
	m.run(2*time.Minute, `set -e
dd if=/dev/%s of=/tmp/block bs=4k count=1 iflag=direct
cmp -n 4096 /tmp/block /dev/zero`, volume)
}
