// Package kubernetes tests the CSI driver with the real control plane of Kubernetes, the real sidecars, and a cluster
// of daemons. It follows docs/KUBERNETES.md. There is no kubelet: the test starts the programs of pods, and plays the
// nodes.
//
// The package has no tests unless it gets the flag -kubernetes, as from make test-kubernetes.
package kubernetes

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

var (
	wanted      = flag.Bool("kubernetes", false, "run the tests, with the programs of Kubernetes from PATH")
	snapshotter = flag.String("snapshotter", "", "the `directory` with the source of external-snapshotter")
	logs        = flag.String("logs", "", "keep the logs of Kubernetes' programs and of the driver in this `directory`")
)

// insideVar is an environment variable that the process in the namespaces has.
const insideVar = "PMSAPP_TEST_KUBERNETES"

func TestMain(m *testing.M) {
	flag.Parse()
	switch {
	case !*wanted:
	case os.Getenv(insideVar) != "":
		m.Run()
	default:
		if err := apart(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
}

// apart runs the tests in a process with namespaces of its own. So they can reach no other Kubernetes, and all
// programs that they start end with them.
func apart() error {
	if err := lacking(); err != nil {
		return err
	}
	runtime.LockOSThread() // Pdeathsig comes when the thread ends
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Env = append(os.Environ(), insideVar+"=1")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("running the tests in namespaces of their own: %w", err)
	}
	return nil
}

// settle prepares the namespaces.
func settle(t *testing.T) {
	t.Helper()
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil {
		t.Fatal("mounting /proc:", err)
	}
	if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("ip link: %v: %s", err, out)
	}
}

// lacking returns an error that names all that the tests need and do not have.
func lacking() error {
	var all []error
	var absent []string
	for _, name := range []string{"ip", "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler",
		"kubectl", "csi-provisioner", "csi-attacher", "csi-resizer", "csi-snapshotter", "snapshot-controller"} {
		if _, err := exec.LookPath(name); err != nil {
			absent = append(absent, name)
		}
	}
	if len(absent) > 0 {
		all = append(all, fmt.Errorf("these programs are not in PATH: %s", strings.Join(absent, ", ")))
	}
	if _, err := os.Stat(filepath.Join(*snapshotter, "client/config/crd")); err != nil {
		all = append(all, errors.New("SNAPSHOTTER does not name a directory with the source of external-snapshotter"))
	}
	if os.Getuid() != 0 {
		all = append(all, errors.New("only root can make the namespaces"))
	}
	if len(all) > 0 {
		all = append(all, errors.New("docs/dev/TESTING.md says what make test-kubernetes needs"))
	}
	return errors.Join(all...)
}
