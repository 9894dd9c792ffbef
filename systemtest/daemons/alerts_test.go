package daemons

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/powerdisk"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// warning is a warning that status shows because of a fault.
type warning struct {
	site *testsite.Site
	kind string
	text string // a part of its text
}

func (w warning) is(s api.Status) bool {
	return slices.ContainsFunc(s.Alerts, func(a api.Alert) bool {
		return a.Kind == w.kind && strings.Contains(a.Text, w.text) && slices.Contains(s.Warnings, a.Text)
	})
}

func (w warning) wait(what string, is bool) {
	w.site.T.Helper()
	began := time.Now()
	w.site.AwaitStatus(fmt.Sprintf("%s: the warning %s %q", what, w.kind, w.text), func(s api.Status) bool {
		return s.Leader != "" && w.is(s) == is
	})
	w.site.T.Logf("%s: after %.1f s", what, time.Since(began).Seconds())
}

// comes waits until the warning appears, goes until it has disappeared.
func (w warning) comes() { w.site.T.Helper(); w.wait("it comes", true) }
func (w warning) goes()  { w.site.T.Helper(); w.wait("it goes", false) }

// faultyDisk returns a disk that can be made to fail and to hang.
func faultyDisk(t *testing.T) *powerdisk.Disk {
	t.Helper()
	if err := powerdisk.Usable(); err != nil {
		t.Skip(err)
	}
	d, err := powerdisk.New(powerdisk.Config{Ended: child.Fails(t),
		Server: program.BuildDisks(t), Dir: t.TempDir(), Size: 256 << 20})
	testsite.Must(t, err)
	t.Cleanup(func() { d.Close() })
	return d
}

// smallDisk returns the directory of a file system of 64 MiB.
func smallDisk(t *testing.T) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("file systems are mounted by root alone")
	}
	dir := t.TempDir()
	image, mount := filepath.Join(dir, "image"), filepath.Join(dir, "files")
	testsite.Must(t, errors.Join(os.Mkdir(mount, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, 64<<20)))
	for _, c := range [][]string{{"mkfs.ext4", "-q", "-m", "0", image}, {"mount", "-o", "loop", image, mount}} {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", c, err, out)
		}
	}
	t.Cleanup(func() { exec.Command("umount", "-l", mount).Run() })
	return mount
}

// keepFull keeps the file system of a directory full until freeSpace is called. To fill it once is not enough: a node
// takes some space for a moment when it tests whether there is any, and gives it back.
func keepFull(t *testing.T, dir string) (freeSpace func()) {
	t.Helper()
	ballast, err := os.Create(filepath.Join(dir, "ballast"))
	testsite.Must(t, err)
	ctx, stop := context.WithCancel(t.Context())
	var filling sync.WaitGroup
	filling.Go(func() {
		for zeros := make([]byte, 64<<10); ctx.Err() == nil; {
			if _, err := ballast.Write(zeros); err != nil {
				pause(ctx, 50*time.Millisecond)
			}
		}
	})
	freeSpace = sync.OnceFunc(func() {
		stop()
		filling.Wait()
		testsite.Must(t, errors.Join(ballast.Close(), os.Remove(ballast.Name())))
	})
	t.Cleanup(freeSpace)
	return freeSpace
}

// TestFailingDisksAreReported: when a pool's disk fails or hangs, status warns of it and names the volumes that have a
// replica there, even if no host writes. The same holds for a full state directory; the leader hands over in that
// case, and the service goes on.
func TestFailingDisksAreReported(t *testing.T) {
	t.Parallel()
	pool, state := faultyDisk(t), smallDisk(t)
	c := testsite.New(t, testsite.Options{Nodes: 3, Change: func(i int, cfg *config.Config) {
		if i == 0 {
			cfg.State = state
		}
		if i == 1 {
			cfg.Pools = []string{pool.Device()}
		}
	}})
	t.Cleanup(func() { pool.Fail() }) // otherwise the node could not end, as its I/O would hang
	ctx := t.Context()
	c.CreateVolume(api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}})
	settled(c)
	failed := warning{c, "pool-failed", "of node node2: the disk "}
	missing := warning{c, "replica-missing", "volume v is degraded: it has 1 of 2 replicas in sync"}
	for _, x := range []struct {
		how    string
		faults []powerdisk.Fault
	}{
		{"fails", []powerdisk.Fault{{Op: powerdisk.Write, Count: -1}, {Op: powerdisk.Flush, Count: -1}}},
		{"hangs", []powerdisk.Fault{{Op: powerdisk.Flush, Count: -1, Hang: true}}},
	} {
		t.Log("a disk that " + x.how)
		c.Must(pool.Fail(x.faults...))
		failed.text = "of node node2: the disk " + x.how
		failed.comes()
		missing.comes()
		c.Must(pool.Fail())
		failed.goes()
		missing.goes()
	}

	t.Log("a state directory that is full")
	c.Must(c.Client().Transfer(ctx, "node1"))
	c.AwaitStatus("node1 to lead", func(s api.Status) bool { return s.Leader == "node1" })
	freeSpace := keepFull(t, state)
	full := warning{c, "state-disk", "of node node1 is full"}
	full.comes()
	s := c.AwaitStatus("another node to lead", func(s api.Status) bool {
		return s.Leader != "" && s.Leader != "node1" && len(s.Volumes) == 1 && s.Volumes[0].Served
	})
	t.Logf("%s leads now", s.Leader)
	_, err := c.Client().CreateVolume(ctx, api.NewVolume{Name: "w", Size: 64 << 20, Replicas: 1, Nodes: []string{
		"node3"}})
	c.Must(err)
	freeSpace()
	full.goes()
}

// TestFullStateRefusesChanges: if no other node can lead, the service goes on with a full state directory. Changes are
// refused with a message that says what to do.
func TestFullStateRefusesChanges(t *testing.T) {
	t.Parallel()
	state := smallDisk(t)
	c := testsite.New(t, testsite.Options{Nodes: 1, Change: func(_ int, cfg *config.Config) { cfg.State = state }})
	freeSpace := keepFull(t, state)
	warning{c, "state-disk", "is full, so"}.comes() // The warning for little space says "when it is full".
	_, err := c.Client().CreateVolume(t.Context(), api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 1})
	if !errors.Is(err, api.ErrConflict) || !strings.Contains(err.Error(), "free some space there") {
		t.Error("a change: ", err)
	}
	freeSpace()
	warning{c, "state-disk", "is full"}.goes()
	_, err = c.Client().CreateVolume(t.Context(), api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 1})
	c.Must(err)
}

// TestUnboundAddressIsReported: status warns if another program uses the virtual address when a node becomes leader.
func TestUnboundAddressIsReported(t *testing.T) {
	t.Parallel()

	// Without an early election, the test has the time to take the address first.
	c := testsite.New(t, testsite.Options{Nodes: 3, Change: func(_ int, c *config.Config) {
		c.Timeouts.Cluster.Lease = c.Timeouts.Cluster.Heartbeat
	}})
	s := c.AwaitStatus("a leader with the virtual address", func(s api.Status) bool {
		return s.Bound
	})
	leader := c.Index(s.Leader)
	c.Must(c.Kill(leader))
	var l net.Listener
	c.Retry("the virtual address to be free", func(context.Context) (err error) {
		l, err = net.Listen("tcp", c.Virtual)
		return err
	})
	unbound := warning{c, "virtual-address", "virtual address " + c.Virtual}
	unbound.comes()
	l.Close()
	unbound.goes()
	away := warning{c, "node-away", "node " + s.Leader}
	away.comes()
	c.Must(c.Start(leader))
	away.goes()
}

// TestLostReplicaIsReported: after `node remove`, status warns that a volume has one replica instead of two until it
// has two again.
func TestLostReplicaIsReported(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	c.CreateVolume(api.NewVolume{Name: "v", Size: 64 << 20, Replicas: 2})
	settled(c)
	c.Must(c.Client().Transfer(t.Context(), "node1"))
	c.Must(c.Kill(1))
	c.Await("the node to be removed", func(ctx context.Context) (bool, error) {
		return c.Client().RemoveNode(ctx, "node2") == nil, nil
	})
	missing := warning{c, "replica-missing", "volume v is degraded: it has 1 of 2 replicas in sync"}
	missing.comes()
	c.Must(errors.Join(c.LoseState(1), os.RemoveAll(c.Nodes[1].Config.Pools[0]), os.Mkdir(c.Nodes[1].Config.Pools[0],
		0o700), os.Mkdir(c.Nodes[1].Config.State, 0o700)))
	c.Must(c.Join(t.Context(), 1))
	c.Must(program.RetryOnConflict(t.Context(), func(ctx context.Context) error {
		_, err := c.Client().AddReplica(ctx, "v", api.NewReplica{Node: "node2"})
		return err
	}))
	settled(c)
	missing.goes()
}

// TestOddProgramsAreReported: status warns of a node whose clock is wrong, and of one that runs another release.
func TestOddProgramsAreReported(t *testing.T) {
	t.Parallel()
	late, other := altered(t, "clock"), altered(t, "release")
	c := testsite.New(t, testsite.Options{Nodes: 3})
	for _, x := range []struct{ kind, bin, text string }{
		{"clock", late, "the clock of node node2 is 1h0m0s behind the others'"},
		{"releases", other, "on node2"},
	} {
		w := warning{c, x.kind, x.text}
		for _, bin := range []string{x.bin, ""} {
			c.Must(c.Terminate(1, local.Timeout))
			c.Nodes[1].Binary = bin
			c.Must(c.Start(1))
			if bin != "" {
				w.comes()
			} else {
				w.goes()
			}
		}
	}
}

// TestPoolInMemoryIsReported: status warns of a pool whose directory is in memory.
func TestPoolInMemoryIsReported(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("file systems are mounted by root alone")
	}
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { exec.Command("umount", "-l", dir).Run() })
	c := testsite.New(t, testsite.Options{Nodes: 1, Change: func(_ int, cfg *config.Config) {
		cfg.Pools = append(cfg.Pools, dir)
	}})
	warning{c, "pool-place", "pool " + dir + " of node node1: its files are in memory"}.comes()
}
