package kubernetes

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/lan"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
	"github.com/pmsapp/pmsapp/systemtest/rig/uml"
)

// The worker is a real node of Kubernetes in a Linux guest. testdata/worker has its configuration.
const (
	workerName     = "worker"
	workerAddress  = "10.79.0.101"
	workerPackages = "netbase,udev,kmod,iproute2,iptables,open-iscsi,nfs-common,e2fsprogs,xfsprogs,containerd,runc," +
		"containernetworking-plugins,busybox-static,user-mode-linux"
)

// shared is the directory that the worker sees as /host. This /run ends with the test's namespaces.
const shared = "/run/worker"

// switchAddress is the address that package lan gives to the test, and so to the control plane.
const switchAddress = "10.79.0.1"

// newSiteWithWorker starts pmsApp, the control plane and the worker on one switch. The worker imports the archives in
// the directory images. The driver is not installed yet.
func newSiteWithWorker(t *testing.T, images string) *site {
	t.Helper()
	const nodes = 3
	network := lan.Make(t, nodes)

	s := &site{desk: newDesk(t), virtual: hostOf(t, lan.Portal)}
	s.api = s.virtual + ":7443"
	s.storage = testsite.New(t, testsite.Options{Nodes: nodes, Network: network,
		Change: func(_ int, c *config.Config) {
			c.Address.NFS, c.Address.Portmap = "0.0.0.0:2049", "0.0.0.0:111"
		}})
	s.controlPlane = newControlPlane(t, switchAddress)

	s.shareFiles(t, images)
	s.bootWorker(t)
	onWorker(t, "bash /host/start.sh "+switchAddress+" "+workerAddress)
	s.is(t, "node/"+workerName, `.status.conditions[?(@.type=="Ready")].status`, "True")
	s.kubectl(t, "taint", "node", workerName, "node.kubernetes.io/not-ready-") // That controller is left out.
	if !*allPods {
		s.kubectl(t, "taint", "node", workerName, "no-controllers:NoSchedule")
	}
	t.Log(s.kubectl(t, "get", "nodes", "-o", "wide"))

	return s
}

// shareFiles puts what the worker needs into the shared directory.
func (p *controlPlane) shareFiles(t *testing.T, images string) {
	t.Helper()
	testsite.Must(t, os.CopyFS(shared, os.DirFS("testdata/worker")))
	put(t, shared+"/init", uml.Init)

	for name, from := range map[string]string{
		"inside":        program.BuildInside(t),
		"kubelet":       filepath.Join(*programs, "conda/bin/kubelet"),
		"kubeconfig":    p.file("kubelet"),
		"apiserver.crt": p.file("apiserver.crt"),
	} {
		put(t, filepath.Join(shared, name), read(t, from))
	}

	lan.Sh(t, "mount --bind --mkdir '%s' %s/images", images, shared)
	lan.Sh(t, "mount --bind --mkdir '%s' %s/logs", p.logs, shared)
}

// bootWorker starts the guest, and waits until it accepts commands.
func (p *controlPlane) bootWorker(t *testing.T) {
	t.Helper()
	dir := t.TempDir()
	disk := filepath.Join(dir, "containers")
	lan.Sh(t, `truncate -s 8G '%s'
ip tuntap add worker mode tap vnet_hdr
ip link set worker master switch up`, disk)

	guest := uml.Guest{Image: uml.FindImage(t, workerPackages), Name: workerName, Address: workerAddress, Number: 1,
		Memory: "3G", Dir: dir, Shared: shared, Tap: "worker", Disks: []string{disk}, Processor: uml.Processor(t, 1)}
	cmd := guest.Command()
	cmd.Env = append(cmd.Env, "TMPDIR=/run") // The guest's memory is a file, for which /dev/shm may be too small.
	p.start(t, "console", cmd)
	go uml.KeepTimerRunning(cmd.Process, t.Context().Done())
	p.showOnFailure(t, "containerd")
	p.showOnFailure(t, "kubelet")

	testsite.Must(t,
		local.Wait(t.Context(), "the worker to answer", waitLimit, func(ctx context.Context) (bool, error) {
			_, err := uml.Run(ctx, workerAddress, "true", io.Discard)
			return err == nil, err
		}))
}

// onWorker runs a shell command that has to succeed, and returns what it prints.
func onWorker(t *testing.T, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()

	var out strings.Builder
	if _, err := uml.Run(ctx, workerAddress, command, &out); err != nil {
		t.Fatalf("on the worker: %v\n%s", err, &out)
	}

	return strings.TrimSpace(out.String())
}
