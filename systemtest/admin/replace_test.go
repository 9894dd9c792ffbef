package admin

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// TestReplacing replaces a dead disk, a disk that works, and a dead node, each by one command, while there are
// snapshots, a clone and a volume in the trash. Commands that are refused change nothing.
func TestReplacing(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3})
	file := c.Nodes[2].File
	ok := func(args ...string) string {
		t.Helper()
		out, err := pmsapp(t, bin, file, append(args, "--token-file", c.TokenFile())...)
		if err != nil {
			t.Fatalf("pmsapp %s: %s", strings.Join(args, " "), out)
		}
		return out
	}
	want := content(8 << 20)
	for _, name := range []string{"v", "old"} {
		create(c, name, "--size", "8M", "--nodes", "node1,node2")
		ok("lun", "export", name, "--everybody", "--yes")
		d := login(c, name)
		if err := d.WriteAt(t.Context(), want, 0); err != nil {
			t.Fatal(err)
		}
		d.Close()
		ok("snapshot", "create", name, "--name", "s")
	}
	ok("clone", "create", "v", "s", "clone")
	ok("lun", "export", "clone", "--everybody", "--yes")
	ok("lun", "unexport", "old")
	ok("volume", "delete", "old", "--yes")
	ok("host", "add", "h", "--iqn", "iqn.2020-01.org.example:h")
	isWhole := func(nodes ...string) { // at once, because the commands wait for that
		t.Helper()
		s := c.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
		for _, v := range s.Volumes {
			if !hasReplicasOn(s, v.Name, nodes...) || slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
				return r.Missed > 0
			}) {
				t.Fatalf("%+v", v)
			}
		}
	}

	dead, second, third := c.Nodes[1].Config.Pools[0], t.TempDir(), t.TempDir()
	if err := errors.Join(c.Kill(1), os.Rename(dead, dead+".lost"), c.Start(1)); err != nil {
		t.Fatal(err)
	}
	c.AwaitStatus("node2 to be there, without its pool", func(s api.Status) bool {
		advisesReplacement := func(w string) bool { return strings.Contains(w, "pool replace node2") }

		return testsite.AllVote(s) && slices.ContainsFunc(s.Warnings, advisesReplacement)
	})
	settings := func() string {
		s := c.AwaitStatus("a leader", func(s api.Status) bool { return s.Leader != "" })
		var all []any
		for _, n := range s.Nodes {
			all = append(all, n.Drained, len(n.Pools), n.Pools[0].Drained)
		}
		for _, v := range s.Volumes {
			all = append(all, len(v.Replicas), v.Note, v.Server, v.Durability)
		}
		text, _ := json.Marshal(all)
		return string(text) + ok("host", "list")
	}
	before := settings()
	for _, args := range [][]string{
		{"pool", "replace", "node2", dead, "/no/such/disk"},
		{"pool", "remove", "node1", c.Nodes[0].Config.Pools[0] + "x", "--yes"},
		{"node", "replace", "node1", "nobody", "--yes"},
		{"node", "remove", "node1", "--yes"},
		{"volume", "set", "v", "--note", "x", "--server", "nobody"},
		{"volume", "set", "v", "--durability", "memory", "--label", strings.Repeat("k", 2000) + "=c", "--yes"},
		{"host", "set", "h", "--paths", "nodes", "--local-node", "nobody"},
	} {
		refused(t, bin, file, append(args, "--token-file", c.TokenFile()))
		if after := settings(); after != before {
			t.Fatalf("pmsapp %s has changed\n%s\nto\n%s", strings.Join(args, " "), before, after)
		}
	}

	ok("pool", "replace", "node2", dead, second)
	isWhole("node1", "node2")
	ok("pool", "replace", "node2", dead, second) // a repetition finds that all is done

	// The client is killed after its first call, and then another node leads.
	ok("resync", "pause")
	client := child.Start(t, exec.Command(bin, "pool", "replace", "node1", c.Nodes[0].Config.Pools[0], third,
		"--config", file, "--token-file", c.TokenFile()))
	c.AwaitStatus("the replacement to be a task", func(api.Status) bool {
		return strings.Contains(ok("task", "list"), "replacement of pool")
	})
	client.Kill()
	c.AwaitStatus("the status to name the replacement, and what it waits for", func(s api.Status) bool {
		checkHasSpace(t, s)
		return slices.ContainsFunc(s.Problems, func(p api.Problem) bool {
			return strings.Contains(p.Text, "of node1 is being replaced") && p.Command == "pmsapp resync resume"
		})
	})
	ok("pool", "replace", "node1", c.Nodes[0].Config.Pools[0], third, "--no-wait") // it only asks, and ends nothing
	ok("leader", "transfer", "--yes")
	ok("resync", "resume")
	c.AwaitStatus("the leader to remove the old pool", func(s api.Status) bool {
		checkHasSpace(t, s)
		return s.Leader != "" && len(s.Nodes[0].Pools) == 1 && s.Nodes[0].Pools[0].Path == third
	})
	ok("pool", "replace", "node1", c.Nodes[0].Config.Pools[0], third) // the leader was first
	isWhole("node1", "node2")

	if out := ok("event", "list", "--all", "--json"); strings.Contains(out, "cannot be moved") {
		t.Errorf("a replacement that went well has raised an alarm: %s", out)
	}

	// The volume in the trash has its only copy on node1 now. It moves, too.
	ok("node", "replace", "node1", "node3", "--keep")
	ok("node", "drain", "node1", "--cancel")
	c.Must(c.Kill(1))
	c.AwaitStatus("node2 to be missed", func(s api.Status) bool {
		return s.Leader != "" && slices.ContainsFunc(s.Nodes, func(n api.Node) bool { return n.State == "dead" })
	})
	ok("node", "replace", "node2", "node1", "--detach")
	c.AwaitStatus("the leader to remove node2", func(s api.Status) bool {
		checkHasSpace(t, s)
		return s.Leader != "" && len(s.Nodes) == 2
	})
	if out := ok("node", "replace", "node2", "node1"); !strings.Contains(out, "is no longer a node") {
		t.Errorf("%s", out)
	}
	isWhole("node1", "node3")
	ok("volume", "restore", "old")
	ok("lun", "export", "old", "--everybody", "--yes")
	compare(c, "old", want)
	compare(c, "clone", want)
}

// checkHasSpace fails the test if a status says that a replica has nowhere to go.
func checkHasSpace(t *testing.T, s api.Status) {
	t.Helper()
	for _, a := range s.Alerts {
		if _, d, is := warning.Decode(warning.Draining, a); is && len(d.NoSpace) > 0 {
			t.Errorf("a false warning: %s", a.Text)
		}
	}
}
