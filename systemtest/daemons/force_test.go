package daemons

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestForce: the only replica in sync is gone. An admin makes the volume go on with the stale replica, after the
// command has said what that means. When the node comes back, a snapshot keeps the data that only it had, and its
// replica is overwritten.
func TestForce(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	st, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	others := slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(n string) bool { return n == st.Leader })
	newest, stale := others[0], others[1]
	d := export(c, api.NewVolume{Size: 16 << 20, Replicas: 2, Nodes: others})
	if err := d.WriteAt(t.Context(), pattern(8192, 1), 0); err != nil {
		t.Fatal(err)
	}
	refused := func(replica, confirm string, kind error, words ...string) {
		t.Helper()
		_, err := c.Client().ForceVolume(t.Context(), "v", api.Force{Replica: replica, Confirm: confirm})
		if !errors.Is(err, kind) {
			t.Errorf("%v, not %v", err, kind)
		}
		for _, w := range words {
			if err == nil || !strings.Contains(err.Error(), w) {
				t.Errorf("%v does not say %q", err, w)
			}
		}
	}
	refused(stale, "v", api.ErrConflict, "the volume is served: there is nothing to force")
	c.Must(c.Kill(c.Index(stale)))
	if err := d.WriteAt(t.Context(), pattern(4096, 2), 4096); err != nil { // the stale replica does not get this write
		t.Fatal(err)
	}
	c.Must(c.Kill(c.Index(newest)))
	held := make(chan error, 1)
	got := make([]byte, 4096)
	go func() { held <- d.ReadAt(context.Background(), got, 4096) }()
	c.Must(c.Start(c.Index(stale)))
	c.AwaitStatus("status to name the node that it waits for", func(s api.Status) bool {
		return len(s.Volumes) == 1 && !s.Volumes[0].Served &&
			strings.Contains(s.Volumes[0].Reason+s.Volumes[0].Holding, newest)
	})
	var would api.Forced
	c.Retry("the stale replica to be reached", func(ctx context.Context) error {
		var err error
		would, err = c.Client().ForceVolume(ctx, "v", api.Force{Replica: stale})
		return err
	})
	if would.Done || !slices.Equal(would.MayServe, []string{newest}) ||
		!strings.Contains(would.Running, newest+" cannot be reached from here, and may still be serving it") ||
		!strings.Contains(would.Loss, "when the replica on "+stale+" left the in-sync set, is lost to the volume") ||
		!strings.Contains(would.Loss, "kept as a snapshot rescued-ID") {
		t.Errorf("%+v", would)
	}
	if i := slices.IndexFunc(would.Replicas, func(r api.ForceReplica) bool { return r.Recommended }); i < 0 ||
		would.Replicas[i].Node != stale ||
		!strings.Contains(would.Advice, "bring "+newest+" back") {
		t.Errorf("%+v", would)
	}
	c.Await("the waiting host to be named", func(ctx context.Context) (bool, error) {
		out, err := c.Client().ForceVolume(ctx, "v", api.Force{Replica: stale})
		return len(out.Hosts) == 1, err
	})
	refused(stale, "w", api.ErrInvalid, `"w" is not the name of the volume`)
	refused(newest, "v", api.ErrConflict, "cannot be adopted: its node or pool cannot be reached")
	refused(st.Leader, "v", api.ErrConflict, "cannot be adopted: there is none")
	bin := program.Build(t)
	// The leader can lose its session with a node and get it back at any time.
	c.Await("the command to ask, and to be content with no other name", func(ctx context.Context) (bool, error) {
		cmd := exec.CommandContext(ctx, bin, "volume", "force", "v", "--replica", stale, "--config",
			c.Nodes[c.Index(st.Leader)].File)
		cmd.Stdin = strings.NewReader("w\n")
		output, err := cmd.CombinedOutput()
		for _, w := range []string{newest + ": in sync, cannot be reached", stale + ": not in sync since ",
			would.Running, `this is not the name "v", so nothing was done`} {
			if err == nil || !strings.Contains(string(output), w) {
				return false, fmt.Errorf("%w: %s", err, output)
			}
		}
		return true, nil
	})
	c.Await("it to be forced", func(ctx context.Context) (bool, error) {
		out, err := c.Client().ForceVolume(ctx, "v", api.Force{Replica: stale, Confirm: "v"})
		return out.Done, err
	})
	select {
	case err := <-held:
		if !errors.Is(err, initiator.ErrSCSI) {
			t.Error("expected a refusal of the read that was held, got", err)
		}
	case <-time.After(local.Timeout):
		t.Fatal("a read is held although the volume was forced")
	}
	d = login(c, "v")
	check(t, d, 0, 8192, 1) // the newest write is lost
	if err := d.WriteAt(t.Context(), pattern(4096, 3), 0); err != nil {
		t.Fatal(err)
	}
	c.Must(c.Start(c.Index(newest)))
	settled(c)
	checkClone(t, c, awaitRescued(c, newest), map[int64]byte{0: 1, 4096: 2})
	if err := c.Kill(c.Index(stale)); err != nil { // the other replica must have the same data
		t.Fatal(err)
	}
	check(t, d, 0, 4096, 3)
	check(t, d, 4096, 4096, 1)
	events, err := c.Client().Events(t.Context(), 0, 1000)
	if err != nil || !slices.ContainsFunc(events, func(e api.Event) bool {
		return e.Kind == "volume-forced" && e.Volume == "v" && strings.Contains(e.Text, "goes on with the replica on "+
			stale)
	}) {
		t.Error("no event says so:", err)
	}
}

// TestForceLostDisks: one of three replicas was offline when the disks of the two others are lost. The volume goes on
// with that first replica. When one of the lost disks comes back with newer data, it gets a copy of the new history,
// and nothing of the old one is served.
func TestForceLostDisks(t *testing.T) {
	t.Parallel()
	c := testsite.New(t, testsite.Options{Nodes: 3})
	st, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	stale := c.Index(slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(n string) bool {
		return n == st.Leader
	})[0])
	d := export(c, api.NewVolume{Size: 16 << 20, Replicas: 3})
	if err := d.WriteAt(t.Context(), pattern(8192, 1), 0); err != nil {
		t.Fatal(err)
	}
	c.Must(c.Kill(stale))
	away := time.Now()
	if err := d.WriteAt(t.Context(), pattern(4096, 2), 4096); err != nil {
		t.Fatal(err)
	}
	var lost []int
	for i := range c.Nodes {
		if i != stale {
			lost = append(lost, i)
			c.Must(c.Kill(i))
		}
	}
	disk := func(i int, from, to string) {
		t.Helper()
		if p := c.Nodes[i].Config.Pools[0]; os.Rename(p+from, p+to) != nil {
			t.Fatal("the disk of", c.Nodes[i].Name)
		}
	}
	for _, i := range lost {
		disk(i, "", ".lost")
	}
	for i := range c.Nodes {
		c.Must(c.Start(i))
	}
	c.AwaitStatus("status to name the nodes that it waits for", func(s api.Status) bool {
		return s.Leader != "" && len(s.Volumes) == 1 && !s.Volumes[0].Served &&
			strings.Contains(s.Volumes[0].Reason, c.Nodes[lost[0]].Name) &&
			strings.Contains(s.Volumes[0].Reason, c.Nodes[lost[1]].Name)
	})
	name := c.Nodes[stale].Name
	var would api.Forced
	c.Await("it to be forced", func(ctx context.Context) (bool, error) {
		out, err := c.Client().ForceVolume(ctx, "v", api.Force{Replica: name})
		if err == nil {
			would = out
			out, err = c.Client().ForceVolume(ctx, "v", api.Force{Replica: name, Confirm: "v"})
		}
		return out.Done, err
	})
	i := slices.IndexFunc(would.Replicas, func(r api.ForceReplica) bool { return r.Node == name })
	if r := would.Replicas[i]; r.InSync || r.Incomplete || r.Reverted || r.LeftEpoch == 0 ||
		r.Left.Before(away.Add(-5*time.Second)) || r.Left.After(time.Now()) {
		t.Errorf("%+v", r)
	}
	d = login(c, "v")
	check(t, d, 0, 8192, 1)
	if err := d.WriteAt(t.Context(), pattern(4096, 3), 0); err != nil {
		t.Fatal(err)
	}
	back := lost[0]
	c.Must(c.Kill(back))
	disk(back, ".lost", "")
	c.Must(c.Start(back))
	c.AwaitStatus("the disk that came back to be in sync", bothInSync)
	if err := c.Kill(stale); err != nil { // the other one is alone now
		t.Fatal(err)
	}
	check(t, d, 0, 4096, 3)
	check(t, d, 4096, 4096, 1)
}

// TestForceInEpoch: both replicas of a volume with durability memory die, and one comes back. The other one stays
// offline; it may have had writes that were acknowledged but not flushed. The leader, which has no replica but a
// quorum, goes on leading in the same epoch with the volume open, and says which node it waits for. An admin makes the
// volume go on with the replica that is there, and hosts have to open it again.
//
// The two die within milliseconds. If the leader notices the second death first, it has already reduced the in-sync
// set to the other replica. That is a different case, so the test starts again.
func TestForceInEpoch(t *testing.T) {
	t.Parallel()
	for range 5 {
		heard := false
		if !t.Run("", func(t *testing.T) { heard = forceInEpoch(t) }) || heard {
			return
		}
	}
	t.Error("the leader heard of the second death first, each time")
}

// forceInEpoch runs the test once. It returns false if the leader did not notice the deaths in their order.
func forceInEpoch(t *testing.T) bool {
	c := testsite.New(t, testsite.Options{Nodes: 5})
	st, err := c.Client().Status(t.Context(), false)
	if err != nil {
		t.Fatal(err)
	}
	others := slices.DeleteFunc([]string{"node1", "node2", "node3"}, func(n string) bool { return n == st.Leader })[:2]
	here, away := c.Index(others[0]), c.Index(others[1])
	d := export(c, api.NewVolume{Size: 16 << 20, Replicas: 2, Nodes: others, Durability: api.Memory})
	if err := d.WriteAt(t.Context(), pattern(8192, 1), 0); err != nil {
		t.Fatal(err)
	}
	expect(c, "the members to be volatile", func(s api.Status) bool { return s.Leader != "" && s.Volumes[0].Cached })
	if err := d.WriteAt(t.Context(), pattern(4096, 2), 4096); err != nil {
		t.Fatal(err)
	}
	before := settled(c)
	for _, do := range []func(int) error{c.Pause, c.Kill} {
		for _, i := range []int{here, away} {
			if err := do(i); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.Must(c.Start(here))
	held := make(chan error, 1)
	go func() { held <- d.WriteAt(context.Background(), pattern(4096, 3), 0) }()
	shrunk := false
	expect(c, "the volume to wait for who may have what was not flushed", func(s api.Status) bool {
		shrunk = s.Leader != "" && s.Epoch > before.Epoch && s.Volumes[0].Served && s.Volumes[0].Losses == 1
		return shrunk || s.Leader == before.Leader && s.Epoch == before.Epoch && !s.Volumes[0].Served &&
			strings.Contains(s.Volumes[0].Reason+s.Volumes[0].Holding, others[1])
	})
	if shrunk {
		return false
	}
	c.Await("it to be forced", func(ctx context.Context) (bool, error) {
		out, err := c.Client().ForceVolume(ctx, "v", api.Force{Replica: others[0], Confirm: "v"})
		return out.Done, err
	})
	select {
	case err := <-held:
		if !errors.Is(err, initiator.ErrSCSI) {
			t.Error("expected a refusal of the write that was held, got", err)
		}
	case <-time.After(local.Timeout):
		t.Fatal("a write is held although the volume was forced")
	}
	expect(c, "it to be served by the same leader, and hosts to be told", func(s api.Status) bool {
		return s.Leader == before.Leader && s.Epoch > before.Epoch && s.Volumes[0].Served &&
			s.Volumes[0].Losses == 1 &&
			synced(s) == 1
	})
	d = login(c, "v")
	check(t, d, 0, 4096, 1)
	c.Must(d.WriteAt(t.Context(), pattern(4096, 3), 0))
	c.Must(c.Start(away))
	settled(c)
	c.Must(c.Kill(here))
	check(t, d, 0, 4096, 3)
	check(t, d, 4096, 4096, 2) // a killed process loses nothing that it has written
	return true
}
