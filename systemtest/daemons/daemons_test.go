package daemons

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// export creates a volume, exports it as a LUN, and logs in to it like a host that tries all portals.
func export(c *testsite.Site, v api.NewVolume) *initiator.Disk {
	c.T.Helper()

	v.Name = "v"
	c.CreateVolume(v)
	c.Export(api.NewLUN{Volume: "v"})

	return login(c, "v")
}

// login opens the LUN of an exported volume. It knows every portal.
func login(c *testsite.Site, volume string) *initiator.Disk {
	c.T.Helper()
	return c.Login(volume, initiator.DiskConfig{Timeouts: initiator.PeerTimeouts()})
}

// settled waits until the cluster is healthy, and has exactly one volume.
func settled(c *testsite.Site) api.Status {
	c.T.Helper()

	return c.AwaitStatus("all replicas to be in sync", func(s api.Status) bool {
		return len(s.Volumes) == 1 && testsite.IsHealthy(s)
	})
}

// bothInSync tells whether the only volume is served with two in-sync replicas. The count alone is not enough: a node
// that has just started answers from its old catalog, in which its own replica is still in sync.
func bothInSync(s api.Status) bool {
	return len(s.Volumes) == 1 && s.Volumes[0].Served && synced(s) == 2
}

func synced(s api.Status) (n int) {
	for _, r := range s.Volumes[0].Replicas {
		if r.State == "in sync" {
			n++
		}
	}
	return n
}

func pattern(n int, b byte) []byte { return bytes.Repeat([]byte{b}, n) }

func check(t testing.TB, d *initiator.Disk, off int64, n int, b byte) {
	t.Helper()

	// A read of an unavailable volume waits without a limit.
	ctx, cancel := context.WithTimeout(t.Context(), 5*local.Timeout)
	defer cancel()

	got := make([]byte, n)
	if err := d.ReadAt(ctx, got, off); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, pattern(n, b)) {
		t.Fatalf("%d bytes at %d are not all %#x", n, off, b)
	}
}

// TestOnlyReplicaOffline: the node with the only replica is gone. I/O is held and does not fail, and status and the
// event log say what the volume waits for. The held write succeeds when the node is back (invariant 5).
func TestOnlyReplicaOffline(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	st, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	holder := "node3"
	if st.Leader == holder {
		holder = "node2"
	}
	d := export(c, api.NewVolume{Size: 64 << 20, Replicas: 1, Nodes: []string{holder}})
	if err := d.WriteAt(t.Context(), pattern(8192, 1), 0); err != nil {
		t.Fatal(err)
	}
	c.Must(c.Kill(c.Index(holder)))
	ended := make(chan error, 1)
	go func() { ended <- d.WriteAt(context.Background(), pattern(4096, 2), 4096) }()
	c.AwaitStatus("status to name the node", func(s api.Status) bool {
		return len(s.Volumes) == 1 && !s.Volumes[0].Served && strings.Contains(s.Volumes[0].Reason+s.Volumes[0].Holding,
			holder)
	})
	c.Await("an event that says so", func(ctx context.Context) (bool, error) {
		events, err := c.Client().Events(ctx, 0, 1000)
		for _, e := range events {
			if (e.Kind == "volume-waits" || e.Kind == "volume-holds") && e.Volume == "v" {
				return true, nil
			}
		}
		return false, err
	})
	select {
	case err := <-ended:
		t.Fatalf("the write ended while its only replica was away: %v", err)
	case <-time.After(2 * time.Second):
	}
	c.Must(c.Start(c.Index(holder)))
	select {
	case err := <-ended:
		if err != nil {
			t.Fatal("the write that was held failed:", err)
		}
	case <-time.After(local.Timeout):
		t.Fatal("the write is held although the node is back")
	}
	check(t, d, 0, 4096, 1)
	check(t, d, 4096, 4096, 2)
}

// mount makes a file system for a pool and returns the directory where it is mounted. It needs root.
func mount(t *testing.T, dir, name, size string) string {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root, to mount a file system")
	}
	at, image := filepath.Join(dir, name), filepath.Join(dir, name+".image")
	for _, cmd := range [][]string{{"truncate", "-s", size, image}, {"mkfs.ext4", "-q", "-m", "0", image},
		{"mkdir", at},
		{"mount", "-o", "loop", image, at}, {"rm", "-r", filepath.Join(at, "lost+found")}} {
		if out, err := exec.Command(cmd[0], cmd[1:]...).CombinedOutput(); err != nil {
			if cmd[0] == "mount" {
				t.Skipf("this machine mounts no image: %v: %s", err, out)
			}
			t.Fatalf("%v: %v: %s", cmd, err, out)
		}
		if cmd[0] == "mount" {
			t.Cleanup(func() {
				if out, err := exec.Command("umount", at).CombinedOutput(); err != nil {
					t.Errorf("umount: %v: %s", err, out)
				}
			})
		}
	}
	return at
}

// TestHungDisk: a replica's disk hangs while its node goes on answering, first on a follower, then on the leader. I/O
// stops for little more than recovery_timeout, and no write fails. When the disk works again, the replica comes back.
func TestHungDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pools := []string{mount(t, dir, "pool1", "256M"), mount(t, dir, "pool2", "256M")}
	freeze := func(i int, f string) {
		t.Helper()
		if out, err := exec.Command("fsfreeze", f, pools[i]).CombinedOutput(); err != nil {
			t.Fatalf("fsfreeze %s: %v: %s", f, err, out)
		}
	}
	frozen := -1
	t.Cleanup(func() { // otherwise processes could wait for the disk for ever
		if frozen >= 0 {
			exec.Command("fsfreeze", "-u", pools[frozen]).Run()
		}
	})
	c := testsite.New(t, testsite.Options{Nodes: 3, Dir: filepath.Join(dir, "cluster"),
		Pool: testsite.Pools(pools...)})
	d := export(c, api.NewVolume{Size: 64 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}})
	for round, hangs := range []int{1, 0} {
		settled(c)
		if err := c.Client().Transfer(t.Context(), "node1"); err != nil {
			t.Fatal(err)
		}
		// One write goes to a region that is marked already, so that the write itself hangs on the disk. The other one
		// has to mark its region first.
		if err := d.WriteAt(t.Context(), pattern(4096, 1), 0); err != nil {
			t.Fatal(err)
		}
		frozen = hangs
		freeze(hangs, "-f")
		began := time.Now()
		for i := range 8 {
			ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
			err := d.WriteAt(ctx, pattern(4096, byte(0x10+round)), int64(i)*(5<<20))
			cancel()
			if err != nil {
				t.Fatalf("the disk of %s hangs, and a write failed: %v", c.Nodes[hangs].Name, err)
			}
		}
		if took := time.Since(began); took < 2*time.Second {
			t.Errorf("the disk of %s hung: the writes took %v", c.Nodes[hangs].Name, took)
		} else {
			t.Logf("the disk of %s hung: I/O stood still for %v", c.Nodes[hangs].Name, took)
		}
		st, err := c.Client().Status(t.Context(), false)
		if err != nil || synced(st) != 1 {
			t.Fatalf("%d members are in sync: %v", synced(st), err)
		}
		freeze(hangs, "-u")
		frozen = -1
		settled(c)
		for i := range 8 {
			check(t, d, int64(i)*(5<<20), 4096, byte(0x10+round))
		}
	}
}

// TestFullPool: a write for which a replica's pool has no space fails with DATA PROTECT 27h/07h, and no replica is
// removed. The old data stays, and writes succeed when there is free space again (invariant 16).
func TestFullPool(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	small := mount(t, dir, "small", "128M")
	c := testsite.New(t, testsite.Options{Nodes: 3, Dir: filepath.Join(dir, "cluster"),
		Change: func(i int, cfg *config.Config) {
			if i == 1 {
				cfg.Pools = []string{small}
			}
		}})
	d := export(c, api.NewVolume{Size: 256 << 20, Replicas: 2, Nodes: []string{"node1", "node2"}, OverSubscribe: true})
	const chunk = 1 << 20
	full := int64(-1)
	for off := int64(0); off < 256<<20; off += chunk {
		ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
		err := d.WriteAt(ctx, pattern(chunk, byte(off/chunk+1)), off)
		cancel()
		if err == nil {
			continue
		}
		var refused *initiator.StatusError
		if !errors.As(err, &refused) {
			t.Fatalf("writing at %d: %v", off, err)
		}
		if s := refused.Sense; s.Key != 7 || s.ASC != 0x27 || s.ASCQ != 7 {
			t.Fatalf("writing at %d: sense %x", off, refused.Sense)
		}
		full = off
		break
	}
	if full < 32<<20 {
		t.Fatalf("full at %d", full)
	}
	st, err := c.Client().Status(t.Context(), false)
	if err != nil || synced(st) != 2 {
		t.Fatalf("a full pool removed a member: %+v, %v", st.Volumes, err)
	}
	for off := int64(0); off < full; off += chunk {
		check(t, d, off, chunk, byte(off/chunk+1))
	}
	if err := local.Wait(t.Context(), "an event that says that the pool fills up", local.Timeout,
		func(ctx context.Context) (bool, error) {
			events, err := c.Client().Events(ctx, 0, 100)
			return slices.ContainsFunc(events, func(e api.Event) bool {
				return e.Kind == "pool-filling" && e.Node == "node2"
			}), err
		}); err != nil {
		t.Error(err)
	}
	if err := d.Zero(t.Context(), 0, 16<<20); err != nil {
		t.Fatal("freeing space:", err)
	}
	if err := d.WriteAt(t.Context(), pattern(chunk, 0xee), full); err != nil {
		t.Fatal("writing after space was freed:", err)
	}
	check(t, d, 0, chunk, 0)
	check(t, d, full, chunk, 0xee)
	if st := settled(c); synced(st) != 2 {
		t.Fatal(st.Volumes)
	}
}

// TestPortalThatDoesNotServe: a node that does not serve the LUN accepts the login and answers INQUIRY. It answers NOT
// READY 04h/0Bh to every command that needs the medium.
func TestPortalThatDoesNotServe(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	export(c, api.NewVolume{Size: 64 << 20, Replicas: 2})
	st := settled(c)
	for i, n := range c.Nodes {
		if n.Name == st.Leader {
			continue
		}
		var s *initiator.Session
		// The node may not know the export yet. It refuses the login in that case (03/01), and the login is tried
		// again.
		c.Retry("the login", func(ctx context.Context) error {
			var err error
			s, err = initiator.Dial(ctx, initiator.Config{Portal: c.Nodes[i].Config.Address.Portal,
				Initiator: "iqn.2026-11.app.pmsapp:test",
				Target:    st.Volumes[0].LUN.Target, Log: slog.New(slog.DiscardHandler)})
			return err
		})
		run := func(cdb []byte, in int) *initiator.Command {
			ended := make(chan struct{})
			cmd := &initiator.Command{LUN: uint64(st.Volumes[0].LUN.Number) << 48, CDB: cdb, DataIn: make([]byte, in),
				Done: func(*initiator.Command) { close(ended) }}
			s.Submit(cmd)
			<-ended
			return cmd
		}
		if cmd := run([]byte{0x12, 0, 0, 0, 96, 0}, 96); cmd.Err != nil || cmd.Status != 0 ||
			!bytes.HasPrefix(cmd.DataIn[8:], []byte("PMSAPP")) {
			t.Errorf("INQUIRY: %v, status %#x, %q", cmd.Err, cmd.Status, cmd.DataIn)
		}
		read := []byte{0x28, 0, 0, 0, 0, 0, 0, 0, 8, 0}
		var cmd *initiator.Command
		for range 5 { // the first answers are unit attentions
			if cmd = run(read, 4096); cmd.Err != nil || initiator.ParseSense(cmd.Sense).Key !=
				initiator.KeyUnitAttention {
				break
			}
		}
		if got := initiator.ParseSense(cmd.Sense); cmd.Err != nil || got.Key != initiator.KeyNotReady || got.ASC != 4 ||
			got.ASCQ != 0x0b {
			t.Errorf("READ: %v, status %#x, sense %x", cmd.Err, cmd.Status, cmd.Sense)
		}
		s.Close()
		<-s.Done()
	}
}

// TestShutdown: after `cluster shutdown` the nodes start in the opposite order, and nothing has to be copied.
// One event reports the outage.
func TestShutdown(t *testing.T) {
	t.Parallel()
	began := time.Now()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	d := export(c, api.NewVolume{Size: 64 << 20, Replicas: 3})
	if err := d.WriteAt(t.Context(), pattern(1<<20, 7), 0); err != nil {
		t.Fatal(err)
	}
	if err := c.Client().ShutdownCluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.Await("the daemons to end", func(context.Context) (bool, error) {
		for _, n := range c.Nodes {
			if n.Running() {
				return false, nil
			}
		}
		return true, nil
	})
	off := time.Now()
	c.Must(pause(t.Context(), time.Second)) // a shorter outage gets no event
	for i := range slices.Backward(c.Nodes) {
		c.Must(c.Start(i))
		if i > 0 { // they start one after another, like real machines; two are a quorum and do not wait for the third
			if err := pause(t.Context(), 300*time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
	}
	settled(c)
	check(t, d, 0, 1<<20, 7)
	if a := outageOver(c, off); a.Case != event.AllOff || a.Since.Before(began) || a.Count != 1 {
		t.Errorf("all nodes were off at %v: %+v", off, a)
	}
	events, err := c.Client().Events(t.Context(), 0, 1000)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events { // the last node may have to join again, but without copying anything
		if e.Kind == "resync-done" && e.Time.After(off) && program.Args(e).Bytes > 0 {
			t.Error(e.Text)
		}
	}
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestWitness: a cluster has two storage nodes and a witness. When the leader dies, the other storage node takes over,
// and the witness never leads.
func TestWitness(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true})
	d := export(c, api.NewVolume{Size: 64 << 20, Replicas: 2})
	for round := range 2 {
		st := settled(c)
		if err := d.WriteAt(t.Context(), pattern(4096, byte(round+1)), int64(round)*4096); err != nil {
			t.Fatal(err)
		}
		i := c.Index(st.Leader)
		c.Must(c.Kill(i))
		next := c.AwaitStatus("the other storage node to serve", func(s api.Status) bool {
			return s.Leader != "" && s.Leader != st.Leader && len(s.Volumes) == 1 && s.Volumes[0].Served
		})
		if next.Leader == c.Nodes[2].Name {
			t.Fatal("the witness serves")
		}
		for k := range round + 1 {
			check(t, d, int64(k)*4096, 4096, byte(k+1))
		}
		c.Must(c.Start(i))
	}
	st := settled(c)
	for _, n := range st.Nodes {
		if want := map[bool]string{true: "witness", false: "storage"}[n.Name == c.Nodes[2].Name]; n.Role != want {
			t.Errorf("%s is a %s", n.Name, n.Role)
		}
	}
}
