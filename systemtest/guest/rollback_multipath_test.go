package guest

import (
	"context"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/hosts/targets"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

var quorumDelay = flag.Duration("quorum-delay", 20*time.Second, "how long before the quorum a host boots")

// multipathHost is a guest that the host script has given three paths to the volume "vm". Its file system is mounted,
// and has changed since the snapshot "monday".
type multipathHost struct {
	*machine
	c   *cluster
	iqn string
}

func newMultipathHost(t *testing.T, img image) multipathHost {
	newBridge(t)
	h := multipathHost{c: newCluster(t, false), machine: newMachine(t, img, 1)}

	// The guest has no systemd, so its services are started here.
	h.run(time.Minute, "modprobe -a iscsi_tcp dm-multipath sd_mod && multipathd && iscsid\n"+
		"ln -s /bin/true /usr/local/bin/systemctl")
	h.iqn = strings.TrimSpace(h.run(time.Minute, "cut -d = -f 2 /etc/iscsi/initiatorname.iscsi"))

	h.c.Succeeds(program.CreateVolume(t.Context(), h.c.Cluster, api.NewVolume{Name: "vm", Size: 32 << 20, Replicas: 2,
		Nodes:  []string{"node1", "node2"},
		Export: &api.NewExport{Initiators: []string{h.iqn}, Addresses: []string{h.address}, Paths: "nodes"}}))
	h.runHostScript(h.c, "vm")

	h.run(time.Minute, "mkfs.ext4 -q %s && mount %[1]s /mnt && echo monday >/mnt/day && sync", h.device())
	h.c.Insist("snapshot create vm --name monday")
	h.run(time.Minute, "mkdir /mnt/tuesday && echo tuesday >/mnt/day && sync")

	return h
}

// device finds the link and resolves it in one step, because udev removes it for a moment while paths are added.
func (h multipathHost) device() string {
	h.wait("the multipath device", time.Minute, "readlink -e /dev/disk/by-id/dm-uuid-mpath-* >/tmp/device")

	return strings.TrimSpace(h.run(time.Minute, "cat /tmp/device"))
}

// removeDiskAndRollBack takes the steps of the manual.
func (h multipathHost) removeDiskAndRollBack() {
	h.run(time.Minute, "umount /mnt")
	// udev holds the map open while it examines a path that has just returned.
	h.wait("the removal of the map", time.Minute, "multipath -f $(multipath -l -v1)")
	h.run(time.Minute, "iscsiadm -m node -u")

	h.c.Insist("snapshot rollback vm monday --yes")
}

func (h multipathHost) expectMonday() {
	h.run(2*time.Minute, "mount %s /mnt && grep monday /mnt/day && test ! -e /mnt/tuesday && echo ok >/mnt/new && sync",
		h.device())
}

// TestGuestWithMultipathBootsBeforeTheQuorum has an old rollback, and a node that stays dead.
func TestGuestWithMultipathBootsBeforeTheQuorum(t *testing.T) {
	t.Parallel()

	img, yes := outside(t)
	if yes {
		return
	}

	h := newMultipathHost(t, img)
	c := h.c
	h.removeDiskAndRollBack()

	for node := range c.Nodes {
		c.Must(c.Terminate(node, local.Timeout))
	}

	c.Must(c.Start(0))

	// These are the commands of pmsapp-begin-login@.service, open-iscsi.service and pmsapp-first-path@.service.
	h.run(30*time.Second, "/usr/local/sbin/pmsapp-login %s begin", targets.TargetName("vm"))
	h.run(time.Minute, "iscsiadm -m node --loginall=automatic || test $? = 15")
	h.run(time.Minute, "(/usr/local/sbin/pmsapp-login %s first; touch /tmp/booted) >/tmp/boot.log 2>&1 &",
		targets.TargetName("vm"))
	h.run(*quorumDelay+time.Minute, "sleep %.0f; test ! -e /tmp/booted", quorumDelay.Seconds())

	c.Must(c.Start(1))
	h.wait("the first path", 2*time.Minute, "test -e /tmp/booted")
	h.expectMonday()

	for _, leader := range []string{"node1", "node2"} {
		c.Retry("a hand-over", func(ctx context.Context) error {
			status, err := c.Client().Status(ctx, false)
			if err != nil || status.Leader == leader {
				return err
			}

			return c.Client().Transfer(ctx, leader)
		})
		h.run(2*time.Minute, "echo %s >/mnt/leader && sync", leader)
	}

	h.noErrors()
}

// TestGuestWithMultipathIsNamedByARollback logs out under a mounted file system, which then only queues its writes.
func TestGuestWithMultipathIsNamedByARollback(t *testing.T) {
	t.Parallel()

	img, yes := outside(t)
	if yes {
		return
	}

	h := newMultipathHost(t, img)
	h.run(time.Minute, "iscsiadm -m node -u")

	output, err := h.c.Try("snapshot rollback vm monday --accept reduces-protection")
	h.run(time.Minute, "iscsiadm -m node -l")
	h.run(2*time.Minute, "dd if=/dev/zero bs=4k count=1 conv=fsync of=/mnt/tuesday/report")

	if err == nil {
		t.Fatal("expected a refusal, but the file system has written on over the rollback")
	}

	if !strings.Contains(output, h.iqn) || !strings.Contains(output, "multipath -f") {
		t.Errorf("expected the refusal to name %s and multipath -f, got %s", h.iqn, output)
	}

	h.removeDiskAndRollBack()
	h.run(time.Minute, "iscsiadm -m node -l")
	h.expectMonday()
	h.run(time.Minute, "umount /mnt && e2fsck -fn %s", h.device())
}
