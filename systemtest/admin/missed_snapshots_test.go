package admin

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestMissedSnapshots: while a node is offline, two snapshots are made, one of them is deleted, and another one is
// made. After the node's return both replicas have all snapshots completely, with the same content.
func TestMissedSnapshots(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	const size = 24 << 20
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	file := c.Nodes[2].File // node3 has no replica of this volume
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, file, args...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	create(c, "v", "--size", "24M", "--nodes", "node1,node2")
	ok("lun", "export", "v", "--everybody", "--yes")
	now, was := content(size), map[string][]byte{}
	d := login(c, "v")
	write := func(b []byte, off int) {
		t.Helper()
		copy(now[off:], b)
		if err := d.WriteAt(t.Context(), b, int64(off)); err != nil {
			t.Fatal(err)
		}
	}
	snap := func(name string, at int) {
		t.Helper()
		ok("snapshot", "create", "v", "--name", name)
		was[name] = bytes.Clone(now)
		write(bytes.Repeat([]byte(name+" is over"), 1<<16), at)
	}
	write(bytes.Clone(now), 0)
	snap("monday", 1<<20)
	ok("hand-over", "node1")
	c.Must(c.Kill(1))
	c.AwaitStatus("node2's replica to leave the set", func(s api.Status) bool {
		return s.Leader != "" && len(s.Volumes) == 1 && s.Volumes[0].Served && !synced(s)
	})
	snap("tuesday", 8<<20)
	snap("wednesday", 8<<20+1<<19)
	ok("snapshot", "delete", "v", "tuesday")
	delete(was, "tuesday")
	snap("thursday", 20<<20)
	c.Must(c.Start(1))
	c.AwaitStatus("every snapshot to be whole on both nodes", func(s api.Status) bool {
		var list []api.Snapshot
		out, err := pmsapp(t, bin, file, "--json", "snapshot", "list", "v")
		if s.Leader == "" || err != nil || json.Unmarshal([]byte(out), &list) != nil || len(list) != len(was) {
			return false
		}
		for _, x := range list {
			if len(x.Places) != 2 || len(x.Coming) != 0 {
				return false
			}
		}
		return synced(s)
	})
	d.Close()
	read := func(from string) {
		t.Helper()
		for name, want := range was {
			var reported bytes.Buffer
			cmd := exec.CommandContext(t.Context(), bin, "--config", file, "snapshot", "read", "v", name)
			cmd.Stderr = &reported
			got, err := cmd.Output()
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s is another on %s: %v: %s", name, from, err, reported.String())
			}
		}
	}
	read("node1")
	c.Must(c.Kill(0))
	c.AwaitStatus("node2 to be alone", func(s api.Status) bool {
		return s.Leader != "" && len(s.Volumes) == 1 && s.Volumes[0].Served && !synced(s)
	})
	read("node2")
}
