package guest

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/plugin/csi"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
)

// worker is a guest that runs the node service of the CSI driver. The test takes the place of Kubernetes.
type worker struct {
	*machine
	node       spec.NodeClient
	controller *csi.Controller
	id         string
	multipathd bool // it runs on this host
}

// These are the ways in which hosts run open-iscsi and the driver. spread says whether the host sees what the driver's
// pod mounts, and pod starts the driver.
const (
	// usual is a host whose commands the driver uses. They are hidden in its pod, which it has to leave.
	usual = `iscsid
spread=private
pod='mount -t tmpfs none /usr/sbin; exec /host/pmsapp csi node --enter 1'`
	// contained is a host that runs iscsid in a container, as Talos does: only there are iscsiadm and the host's iSCSI
	// name. The driver stays in its pod. The host's multipathd takes every disk, as docs/HOSTS.md configures it.
	contained = `mount --make-rshared /
unshare --mount iscsid
mount -t tmpfs none /etc/iscsi
mount --bind /dev/null /usr/sbin/iscsiadm
modprobe dm-multipath
multipathd
spread=unchanged
pod='exec /host/pmsapp csi node'`
)

// newWorker boots a guest and starts the node service. host is usual or contained.
func newWorker(t *testing.T, img image, n int, c *csi.Controller, host string) *worker {
	t.Helper()
	w := &worker{machine: newMachine(t, img, n), controller: c, multipathd: host == contained}
	b, err := os.ReadFile(program.Build(t))
	if err == nil {
		err = os.WriteFile(filepath.Join(w.shared, "pmsapp"), b, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.run(time.Minute, `modprobe -a iscsi_tcp sd_mod # hosts do this when they boot
cat >/etc/multipath.conf <<'END'
%[5]sEND
rpcbind
rpc.statd
%[4]s
cat >/run/driver <<END
$pod --name %[1]s --api %[2]s:7443 --socket unix:///run/csi.sock
END
setsid unshare --mount --propagation $spread sh /run/driver >/host/driver.log 2>&1 </dev/null &
setsid /host/inside forward -addr %[3]s:7001 -socket /run/csi.sock >/dev/null 2>&1 </dev/null &`, w.name, virtualAddress,
		w.address, host, documented(t))
	conn, err := grpc.NewClient(w.address+":7001", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.WaitForReady(true)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		if b, err := os.ReadFile(filepath.Join(w.shared, "driver.log")); t.Failed() {
			t.Logf("%s, driver: %v\n%s", w.name, err, b)
		}
	})
	w.node = spec.NewNodeClient(conn)
	// The node service tells its id when the portal has answered it.
	if err := local.Wait(t.Context(), "the node's id", local.Timeout, func(ctx context.Context) (bool, error) {
		info, err := w.node.NodeGetInfo(ctx, &spec.NodeGetInfoRequest{})
		w.id = info.GetNodeId()
		return err == nil, err
	}); err != nil {
		t.Fatal(err)
	}
	if want := w.name + "/iqn.2026-11.example:" + w.name + "/" + w.address; w.id != want {
		t.Fatalf("the node calls itself %s, not %s", w.id, want)
	}
	return w
}

// files is how a pod wants to use a volume.
func files(m spec.VolumeCapability_AccessMode_Mode, system string) *spec.VolumeCapability {
	return &spec.VolumeCapability{AccessMode: &spec.VolumeCapability_AccessMode{Mode: m},
		AccessType: &spec.VolumeCapability_Mount{Mount: &spec.VolumeCapability_MountVolume{FsType: system}}}
}

func staging(id string) string { return "/mnt/staging/" + id }
func podDir(id string) string  { return "/mnt/pods/" + id }

// use does all that happens when a pod with a volume starts, and returns the directory that the pod sees.
func (w *worker) use(id string, how *spec.VolumeCapability) (dir string) {
	w.t.Helper()
	p, err := w.controller.ControllerPublishVolume(w.t.Context(), &spec.ControllerPublishVolumeRequest{VolumeId: id,
		NodeId: w.id, VolumeCapability: how})
	if err != nil {
		w.t.Fatal(err)
	}
	// multipathd may have just taken the disk, while its own device is still missing. Then the driver says
	// Unavailable, and kubelet repeats the call.
	if err := local.Wait(w.t.Context(), "the staging", 5*time.Minute, func(ctx context.Context) (bool, error) {
		_, err := w.node.NodeStageVolume(ctx, &spec.NodeStageVolumeRequest{VolumeId: id,
			StagingTargetPath: staging(id), VolumeCapability: how, PublishContext: p.PublishContext})
		if err != nil && !(w.multipathd && status.Code(err) == codes.Unavailable) {
			w.t.Fatal(err)
		} else if err != nil {
			w.t.Log("The call is repeated:", err)
		}
		return err == nil, err
	}); err != nil {
		w.t.Fatal(err)
	}
	if _, err := w.node.NodePublishVolume(w.t.Context(), &spec.NodePublishVolumeRequest{VolumeId: id,
		StagingTargetPath: staging(id), TargetPath: podDir(id), VolumeCapability: how,
		PublishContext: p.PublishContext}); err != nil {
		w.t.Fatal(err)
	}
	return podDir(id)
}

// leave does all that happens when the pod ends.
func (w *worker) leave(id string) {
	w.t.Helper()
	if _, err := w.node.NodeUnpublishVolume(w.t.Context(), &spec.NodeUnpublishVolumeRequest{VolumeId: id,
		TargetPath: podDir(id)}); err != nil {
		w.t.Fatal(err)
	}
	// udev may look at the device just after it was unmounted. Then the driver says Unavailable, and kubelet
	// repeats the call.
	if err := local.Wait(w.t.Context(), "the unstaging", time.Minute, func(ctx context.Context) (bool, error) {
		_, err := w.node.NodeUnstageVolume(ctx, &spec.NodeUnstageVolumeRequest{VolumeId: id,
			StagingTargetPath: staging(id)})
		if err != nil && status.Code(err) != codes.Unavailable {
			w.t.Fatal(err)
		}
		return err == nil, err
	}); err != nil {
		w.t.Fatal(err)
	}
	w.detach(id)
}

// logSteps logs how long each step took that the driver has done so far, by the clock of the guest.
func (w *worker) logSteps() {
	w.t.Helper()
	w.t.Log(w.run(time.Minute, "grep --only-matching 'call=.*' /host/driver.log"))
}

// detach takes a volume from the node, as Kubernetes also does if the node is dead.
func (w *worker) detach(id string) {
	w.t.Helper()
	if _, err := w.controller.ControllerUnpublishVolume(w.t.Context(), &spec.ControllerUnpublishVolumeRequest{
		VolumeId: id, NodeId: w.id}); err != nil {
		w.t.Fatal(err)
	}
}

// powerOff ends the guest at once, and what its kernel has not written is lost.
func (w *worker) powerOff() {
	w.t.Helper()
	b, err := os.ReadFile(filepath.Join(filepath.Dir(w.shared), "uml", w.name, "pid"))
	if err != nil {
		w.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err == nil {
		w.mayEnd()
		err = syscall.Kill(-pid, syscall.SIGKILL)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

// pods is what the test has of Kubernetes: a controller of the CSI driver, and the volumes that it has created.
type pods struct {
	t          *testing.T
	controller *csi.Controller
}

func newPods(t *testing.T, c *cluster) pods {
	t.Helper()
	token, err := c.Client().AddToken(t.Context(), api.NewAccess{Name: "k8s", Role: "plugin", Prefix: "k8s-"})
	if err != nil {
		t.Fatal(err)
	}
	client, err := api.NewClient([]string{virtualAddress + ":7443"}, token.Token)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return pods{t, csi.NewController(client)}
}

// create creates a volume, and returns its id. from is nil for an empty one.
func (p pods) create(name string, mib int64, how *spec.VolumeCapability, from *spec.VolumeContentSource) string {
	p.t.Helper()
	v, err := p.controller.CreateVolume(p.t.Context(), &spec.CreateVolumeRequest{Name: name, VolumeContentSource: from,
		VolumeCapabilities: []*spec.VolumeCapability{how},
		CapacityRange:      &spec.CapacityRange{RequiredBytes: mib << 20}})
	if err != nil {
		p.t.Fatal(err)
	}
	return v.Volume.VolumeId
}

// hasMiB checks that the file system of a directory has more than so many MiB.
func (w *worker) hasMiB(dir string, mib int) {
	w.t.Helper()
	w.run(time.Minute, "df -m %[1]s; test $(df -m --output=size %[1]s | tail -n 1) -gt %[2]d", dir, mib)
}

const (
	oneNode   = spec.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
	manyNodes = spec.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
)

// TestGuestPods: pods use volumes by the kernel's own initiator, file systems and NFS client. When the power of a node
// fails, its volume goes to another one, with all that was synced.
func TestGuestPods(t *testing.T) {
	t.Parallel()
	img, yes := outside(t)
	if yes {
		return
	}
	newBridge(t)
	p := newPods(t, newCluster(t, true))
	data := untilPowerCut(t, p, newWorker(t, img, 1, p.controller, usual))
	w := newWorker(t, img, 2, p.controller, contained)
	dir := w.use(data, files(oneNode, ""))
	w.run(time.Minute, `test "$(cat %s/file | tr '\n' ,)" = 'synced,synced again,'`, dir)
	w.hasMiB(dir, 400)

	// A larger clone is mounted beside its source, whose file system has the same identifier.
	source := p.create("xfs", 320, files(oneNode, "xfs"), nil)
	w.run(time.Minute, "echo cloned >%[1]s/file; sync %[1]s/file", w.use(source, files(oneNode, "xfs")))
	s, err := p.controller.CreateSnapshot(t.Context(), &spec.CreateSnapshotRequest{Name: "s", SourceVolumeId: source})
	if err != nil {
		t.Fatal(err)
	}
	clone := p.create("clone", 640, files(oneNode, "xfs"), &spec.VolumeContentSource{
		Type: &spec.VolumeContentSource_Snapshot{Snapshot: &spec.VolumeContentSource_SnapshotSource{
			SnapshotId: s.Snapshot.SnapshotId}}})
	dir = w.use(clone, files(oneNode, "xfs"))
	w.run(time.Minute, "grep cloned %s/file", dir)
	w.hasMiB(dir, 500)
	w.multipathFirst(p.create("multipath", 64, files(oneNode, ""), nil))

	share := p.create("share", 64, files(manyNodes, ""), nil)
	ofClass := files(manyNodes, "")
	ofClass.GetMount().MountFlags = []string{"discard"} // as the manual advises for LUNs
	w.run(time.Minute, "echo shared >%[1]s/file && grep ' %[1]s nfs .*,hard,' /proc/mounts", w.use(share, ofClass))

	for _, id := range []string{data, source, clone, share} {
		w.leave(id)
	}
	w.run(time.Minute, "! grep -E 'staging|pods' /proc/mounts && ! ls -d /sys/class/iscsi_session/* /sys/block/dm-*")
}

// multipathFirst lets multipathd take the disk of a volume before the driver uses it.
func (w *worker) multipathFirst(id string) {
	w.t.Helper()
	how := files(oneNode, "")
	at, err := w.controller.ControllerPublishVolume(w.t.Context(), &spec.ControllerPublishVolumeRequest{VolumeId: id,
		NodeId: w.id, VolumeCapability: how})
	if err != nil {
		w.t.Fatal(err)
	}
	w.run(time.Minute, `nsenter --mount=/proc/$(pidof -s iscsid)/ns/mnt sh -e <<'END'
iscsiadm -m node -T %[1]s -p %[2]s -o new
iscsiadm -m node -T %[1]s -p %[2]s -o update -n node.session.auth.authmethod -v CHAP \
  -n node.session.auth.username -v %[3]s -n node.session.auth.password -v %[3]s
iscsiadm -m node -T %[1]s -p %[2]s --login
END`, at.PublishContext["target"], at.PublishContext["portal"], at.PublishContext["ticket"])
	// It may have taken the disks of other volumes, too.
	w.wait("multipathd to take the disk", time.Minute, `cd /sys/class/iscsi_session &&
ls -d $(dirname $(grep -lxF `+at.PublishContext["target"]+` */targetname))/device/target*/*/block/*/holders/dm-*`)
	w.run(time.Minute, "grep '^/dev/mapper/.* %s ' /proc/mounts", w.use(id, how))
	w.waitNoIOTimeouts()
	w.grow(id, 128)
	w.hasMiB(podDir(id), 90)
	w.leave(id)
}

// waitNoIOTimeouts waits until no session of the node, and no disk, has a limit at which Linux would fail the I/O of
// pods.
func (w *worker) waitNoIOTimeouts() {
	w.t.Helper()
	w.wait("the limits to be lifted", time.Minute, `cd /sys/class/iscsi_session &&
test "$(cat */recovery_tmo | sort -u) $(cat */device/target*/*/block/*/device/timeout | sort -u)" = 'off 86400'`)
}

// grow makes a volume larger while a pod uses it.
func (w *worker) grow(id string, mib int64) {
	w.t.Helper()
	if _, err := w.controller.ControllerExpandVolume(w.t.Context(), &spec.ControllerExpandVolumeRequest{VolumeId: id,
		CapacityRange: &spec.CapacityRange{RequiredBytes: mib << 20}}); err != nil {
		w.t.Fatal(err)
	}
	if _, err := w.node.NodeExpandVolume(w.t.Context(), &spec.NodeExpandVolumeRequest{VolumeId: id,
		VolumePath: podDir(id)}); err != nil {
		w.t.Fatal(err)
	}
}

// untilPowerCut lets a pod write to a new volume, which grows meanwhile, until the power of the node fails. It returns
// the id of the volume, which the node does not have any more.
func untilPowerCut(t *testing.T, p pods, w *worker) (id string) {
	t.Helper()
	began := time.Now()
	id = p.create("data", 128, files(oneNode, ""), nil)
	created := time.Since(began)
	dir := w.use(id, files(oneNode, ""))
	t.Logf("a new volume was created after %v, and mounted after %v", created.Round(time.Millisecond),
		time.Since(began).Round(time.Millisecond))
	w.logSteps()
	w.waitNoIOTimeouts()
	// So the login has worked without MD5.
	w.run(time.Minute, "iscsiadm --mode node --op show | grep 'chap_algs = SHA256,MD5'")
	w.run(time.Minute, "echo synced >%[1]s/file; sync %[1]s/file", dir)
	w.grow(id, 512)
	w.hasMiB(dir, 400)
	w.run(time.Minute, "echo synced again >>%[1]s/file; sync %[1]s/file; echo lost >%[1]s/other", dir)
	w.powerOff()
	w.detach(id)
	return id
}
