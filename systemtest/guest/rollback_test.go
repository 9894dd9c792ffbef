package guest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// TestLinuxThatRanThroughARollbackIsBarredFromThatLUNAlone: a host keeps its file system mounted while the volume is
// unmapped, rolled back and mapped again.
func TestLinuxThatRanThroughARollbackIsBarredFromThatLUNAlone(t *testing.T) {
	t.Parallel()

	img, yes := outside(t)
	if yes {
		return
	}

	newBridge(t)
	c, m := newCluster(t, true), newMachine(t, img, 1)
	cl, ctx := c.Client(), t.Context()

	do := func(call func(context.Context) (any, error)) {
		t.Helper()

		if err := program.RetryOnConflict(ctx, func(ctx context.Context) error {
			_, err := call(ctx)
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}

	const iqn = "iqn.2026-11.example:linux"

	do(func(ctx context.Context) (any, error) {
		return cl.AddHost(ctx, api.NewHost{Name: "linux", IQNs: []string{iqn}})
	})

	volumes := []string{"back", "other"}
	for _, name := range volumes {
		do(func(ctx context.Context) (any, error) {
			return program.CreateVolume(ctx, c.Cluster, api.NewVolume{Name: name, Size: 32 << 20, Replicas: 2,
				Hosts: []string{"linux"}})
		})
	}

	logIn := func() {
		m.run(time.Minute, "iscsiadm -m discovery -t sendtargets -p %s -l", virtualAddress)

		for i, name := range volumes {
			m.wait("the disk "+name, time.Minute, fmt.Sprintf(
				`d=$(ls /sys/class/iscsi_session/session*/device/target*/*:%d/block) &&
ln -sf /dev/$d /dev/%s && test -b /dev/%[2]s`, i+1, name))
		}
	}

	m.run(time.Minute, "echo InitiatorName=%s >/etc/iscsi/initiatorname.iscsi", iqn)
	m.run(time.Minute, "modprobe -a iscsi_tcp sd_mod; iscsid")
	logIn()
	m.run(time.Minute, "mkfs.ext4 -q /dev/back && mount /dev/back /mnt && echo monday >/mnt/day && sync")

	do(func(ctx context.Context) (any, error) {
		return cl.CreateSnapshots(ctx, api.NewSnapshot{Volumes: []string{"back"}, Name: "monday"})
	})
	m.run(time.Minute, "mkdir /mnt/tuesday && echo tuesday >/mnt/day && sync")

	do(func(ctx context.Context) (any, error) { return nil, cl.UnmapLUN(ctx, "back", "linux") })
	do(func(ctx context.Context) (any, error) {
		return cl.RestoreSnapshot(ctx, "back", "monday", api.RollbackRequest{})
	})
	do(func(ctx context.Context) (any, error) {
		return cl.MapLUN(ctx, api.NewMap{Volume: "back", Host: "linux"})
	})

	const writeTo = "dd if=/dev/zero bs=4k count=1 conv=fsync oflag=direct of="

	m.run(2*time.Minute, "iscsiadm -m session --rescan; %s/dev/other && ! %[1]s/mnt/tuesday/report", writeTo)
	m.run(2*time.Minute, "umount /mnt && iscsiadm -m node -u")

	logIn()
	m.run(time.Minute, "mount /dev/back /mnt && grep monday /mnt/day && test ! -e /mnt/tuesday")

	do(func(ctx context.Context) (any, error) { return nil, cl.Transfer(ctx, "") })
	m.run(2*time.Minute, "%s/mnt/report && umount /mnt && e2fsck -fn /dev/back", writeTo)
}
