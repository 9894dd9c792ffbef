package csi

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pmsapp/pmsapp/plugin/csi/csitest"
)

// fakeNetwork is the network of a node. The portal answers with answer or with err.
type fakeNetwork struct {
	answer string
	err    error
	asked  []string // the portals
}

func (f *fakeNetwork) observedAddress(_ context.Context, portal string) (netip.Addr, error) {
	f.asked = append(f.asked, portal)
	a, _ := netip.ParseAddr(f.answer)
	return a, f.err
}

func watchOf(t *testing.T, n *Node, f *fakeNetwork) *nodeMonitor {
	w := newNodeMonitor(n, "198.51.100.10:7443", filepath.Join(t.TempDir(), "plugins", Name, "csi.sock"),
		slog.New(slog.DiscardHandler))
	w.network = f
	return w
}

// TestWatchAddress: the node's id has the address that the cluster sees, and the orchestrator is told of each change.
func TestWatchAddress(t *testing.T) {
	n, h := newHost(t, &disk{})
	h.Login = func(_, _, _, _ string) (csitest.Disk, error) { return nil, errors.New("refused") }
	f, before := &fakeNetwork{}, ""
	w := watchOf(t, n, f)
	for _, step := range []struct {
		what  string
		now   fakeNetwork
		login bool
		want  string
	}{
		{"at first", fakeNetwork{answer: "192.0.2.1"}, false, "192.0.2.1"},
		{"a new address", fakeNetwork{answer: "192.0.2.2"}, false, "192.0.2.2"},
		{"a cable is pulled", fakeNetwork{err: errLost}, false, "192.0.2.2"},
		{"behind a router", fakeNetwork{answer: "192.0.2.3"}, false, "192.0.2.3"},
		{"a login at another portal", fakeNetwork{answer: "192.0.2.3"}, true, "192.0.2.3"},
	} {
		if *f = step.now; step.login {
			if _, err := n.attach(t.Context(), lunAt("target", "serial")); err == nil {
				t.Fatal("the login has succeeded")
			}
		}
		w.checkOnce(t.Context())
		reported := n.addressState.wasReported()
		id := must[*csi.NodeGetInfoResponse](t)(n.NodeGetInfo(t.Context(), &csi.NodeGetInfoRequest{})).NodeId
		if !strings.HasSuffix(id, "/"+step.want) || reported != (id == before) || len(f.asked) == 0 {
			t.Errorf("%s: the id is %s, and counts as told: %t; the watch has asked %q", step.what, id, reported,
				f.asked)
		}
		before = id
	}
	if f.asked[0] != "192.0.2.10:3260" {
		t.Errorf("the watch asks %s, and not the portal of the login", f.asked[0])
	}
}

// TestRestartWithoutPortal: a node service that starts while the portal is offline does not report its own address.
// Behind a router that address is wrong, and the controller would move the exports of running pods to it.
func TestRestartWithoutPortal(t *testing.T) {
	for _, hasLUN := range []bool{true, false} {
		d := &disk{strings.Repeat("1", 32), 8 << 20}
		n, h := newHost(t, d)
		if hasLUN {
			must[string](t)(n.attach(t.Context(), lunAt("target", d.serial)))
		}
		n, f := NewNode(n.id, h), &fakeNetwork{err: errLost}
		w := watchOf(t, n, f)
		id := func() (string, codes.Code) {
			w.checkOnce(t.Context())
			info, err := n.NodeGetInfo(t.Context(), &csi.NodeGetInfoRequest{})
			return info.GetNodeId(), status.Code(err)
		}
		if got, code := id(); code != codes.Unavailable || n.addressState.wasReported() {
			t.Errorf("before the portal has answered, the id is %q: %v", got, code)
		}
		w.began = w.began.Add(-guessAfter)
		if got, code := id(); (code == codes.Unavailable) != hasLUN {
			t.Errorf("much later the id is %q: %v; the node has a LUN: %t", got, code, hasLUN)
		}
		f.answer, f.err = "192.0.2.3", nil
		if got, code := id(); !strings.HasSuffix(got, "/192.0.2.3") {
			t.Errorf("after the portal has answered, the id is %q: %v", got, code)
		}
	}
}

// TestLiftTimeouts: the sessions of pods have no time limits, whoever has set them, and other sessions keep theirs.
func TestLiftTimeouts(t *testing.T) {
	for _, multipath := range []bool{false, true} {
		d := &disk{strings.Repeat("1", 32), 8 << 20}
		n, h := newHost(t, d)
		h.Multipath = multipath
		limits := func(session, disk, want string) {
			t.Helper()
			got := must[string](t)(readSysfs(h.Path("/sys/class/iscsi_session/"+session+"/recovery_tmo"))) + " " +
				must[string](t)(readSysfs(h.Path("/sys/block/"+disk+"/device/timeout")))
			if got != want {
				t.Errorf("%s has the limits %q instead of %q; multipath: %t", session, got, want, multipath)
			}
		}
		must[string](t)(n.attach(t.Context(), lunAt("new", d.serial)))
		limits("session1", "sdab", "off 86400")

		for _, user := range []string{"a/older", "admin"} { // an older driver logs in, and then somebody else
			for _, step := range []string{"--op new", "--op update --name node.session.auth.authmethod --value CHAP " +
				"--name node.session.auth.username --value " + user, "--login"} {
				must[string](t)(h.Run(t.Context(), "iscsiadm",
					strings.Fields("--portal 192.0.2.10:3260 --targetname "+user+" "+step)...))
			}
		}
		f := &fakeNetwork{err: errLost}
		watchOf(t, NewNode(n.id, h), f).checkOnce(t.Context())
		limits("session2", "sdac", "off 86400")
		limits("session3", "sdad", map[bool]string{false: "120 30", true: "5 30"}[multipath])
		if f.asked[0] != "192.0.2.10:3260" {
			t.Errorf("a new node service asks %s, and not the portal of its sessions", f.asked[0])
		}
	}
}

// TestRegisterAgain: kubelet, which watches its directory, sees the registrar's socket appear.
func TestRegisterAgain(t *testing.T) {
	kubelet := t.TempDir()
	dir, name := filepath.Join(kubelet, "plugins_registry"), Name+"-reg.sock"
	socket := newNodeMonitor(&Node{}, "192.0.2.10", filepath.Join(kubelet, "plugins", Name, "csi.sock"),
		nil).registration
	if err := errors.Join(os.Mkdir(dir, 0o700), registerAgain(socket)); err != nil {
		t.Fatal("before the registrar runs:", err)
	}
	events := must[int](t)(unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC))
	defer unix.Close(events)
	must[int](t)(unix.InotifyAddWatch(events, dir, unix.IN_MOVED_TO))
	for _, there := range []string{name, "." + name} { // the second one is left by a process that has died
		file, seen := filepath.Join(dir, there), make([]byte, 4096)
		if err := errors.Join(os.WriteFile(file, nil, 0o600), os.Chtimes(file, time.Time{}, time.Unix(1, 0)),
			registerAgain(socket)); err != nil {
			t.Fatal(err)
		}
		must[int](t)(unix.Read(events, seen))
		if there == name {
			err := registerAgain(socket)
			if _, none := unix.Read(events, make([]byte, 4096)); err != nil || !errors.Is(none, unix.EAGAIN) {
				t.Errorf("kubelet gets no time to register the driver: %v, %v", err, none)
			}
		}
		left := must[[]os.DirEntry](t)(os.ReadDir(dir))
		if !strings.Contains(string(seen), "\x00"+name+"\x00") || len(left) != 1 || os.Remove(socket) != nil {
			t.Errorf("with %s: kubelet has not seen the socket appear, or %v is left", there, left)
		}
	}
}
