package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestSnapshots does what an admin does with a snapshot: a host reads it, a backup program reads it, and the volume is
// rolled back to it while the leader fails.
func TestSnapshots(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	const size = 64 << 20
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	file := c.Nodes[0].File
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, file, args...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	refused := func(why string, args ...string) {
		t.Helper()
		if out, err := pmsapp(t, bin, file, args...); err == nil || !strings.Contains(out, why) {
			t.Errorf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
	}
	read := func(snapshot string) []byte {
		t.Helper()
		path := filepath.Join(t.TempDir(), "copy")
		f, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		var reported bytes.Buffer
		cmd := exec.CommandContext(t.Context(), bin, "--config", file, "snapshot", "read", "v", snapshot)
		cmd.Stdout, cmd.Stderr = f, &reported
		if err := cmd.Run(); err != nil {
			t.Fatalf("snapshot read: %v: %s", err, reported.String())
		}
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	create(c, "v", "--size", "64M", "--replicas", "3")
	ok("lun", "export", "v", "--everybody", "--yes")
	due := nextMinute()
	ok("schedule", "create", "daily", "--volumes", "v", "--every", "1d", "--at", due.Format("15:04"), "--zone", "UTC",
		"--keep-last", "7")
	monday, now := content(size), content(size)
	for off := 0; off < size; off += 8 << 20 { // change a third of the data
		copy(now[off:off+8<<20/3], bytes.Repeat([]byte("changed!"), 8<<20/24))
	}
	d := login(c, "v")
	if err := d.WriteAt(t.Context(), monday, 0); err != nil {
		t.Fatal(err)
	}
	ok("snapshot", "create", "v", "--name", "monday")
	if err := d.WriteAt(t.Context(), now, 0); err != nil {
		t.Fatal(err)
	}

	if !bytes.Equal(read("monday"), monday) {
		t.Error("what was read is not the snapshot")
	}
	var diff api.Difference
	if err := json.Unmarshal([]byte(ok("snapshot", "diff", "v", "monday")), &diff); err != nil || diff.Size != size ||
		len(diff.Ranges) == 0 {
		t.Errorf("%+v: %v", diff, err)
	}
	refused("no such snapshot", "snapshot", "read", "v", "tuesday")
	refused("iqn.2026-11.test:admin", "snapshot", "restore", "v", "monday")

	var lun api.SnapshotLUN
	if err := json.Unmarshal([]byte(ok("--json", "snapshot", "export", "v", "monday")), &lun); err != nil {
		t.Fatal(err)
	}
	refused("exported", "volume", "delete", "v")
	ok("lun", "verify")
	if out := ok("snapshot", "show", "v", "monday"); !strings.Contains(out, lun.Target) {
		t.Errorf("snapshot show does not tell who can read it: %s", out)
	}
	ctx, cancel := context.WithTimeout(t.Context(), local.Timeout)
	defer cancel()
	s, err := initiator.OpenDisk(ctx, initiator.DiskConfig{Portals: lun.Portals, Initiator: "iqn.2026-11.test:backup",
		Target: lun.Target, LUN: int(lun.Number), Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	whole := func() {
		t.Helper()
		b := make([]byte, size)
		if err := s.ReadAt(t.Context(), b, 0); err != nil || !bytes.Equal(b, monday) {
			t.Error("what a host reads is not the snapshot:", err)
		}
	}
	whole()
	if err := s.WriteAt(ctx, monday[:4096], 0); err == nil {
		t.Error("a snapshot was written")
	}

	// The clone is flattened while the leader fails.
	web := bytes.Clone(monday)
	copy(web[3<<20+512:], bytes.Repeat([]byte("website!"), 1<<10))
	ok("clone", "create", "v", "monday", "web", "--export")
	w := login(c, "web")
	if err := w.WriteAt(t.Context(), web[3<<20:3<<20+16<<10], 3<<20); err != nil {
		t.Fatal(err)
	}
	w.Close()
	ok("clone", "flatten", "web")

	d.Close()
	var back api.RollbackResult
	if err := json.Unmarshal([]byte(ok("--json", "snapshot", "restore", "v", "monday")), &back); err != nil ||
		back.Bytes < size/3 || back.Before == "" {
		t.Fatalf("%+v: %v", back, err)
	}
	st := c.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
	c.Must(c.Kill(c.Index(st.Leader)))
	file = c.Nodes[(c.Index(st.Leader)+1)%3].File
	compare(c, "web", web)
	compare(c, "v", monday) // the read waits until the rollback is complete
	whole()
	if !bytes.Equal(read(back.Before), now) {
		t.Error("what the volume was before is lost")
	}
	ok("snapshot", "unexport", "v", "monday")
	waitForScheduledSnapshot(t, c, "v", "daily", due)
}
