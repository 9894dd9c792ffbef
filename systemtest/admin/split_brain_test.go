package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/program"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// warns waits until the status on the machine with a number has a warning of this kind about each of the nodes.
func (s site) warns(machine int, kind string, nodes ...string) {
	s.T.Helper()
	s.Await("the warning "+kind, func(context.Context) (bool, error) {
		var st api.Status
		out, err := pmsapp(s.T, s.Binary, s.Nodes[machine].File, "status", "--json")
		if err == nil {
			err = json.Unmarshal([]byte(out), &st)
		}
		return err == nil && !slices.ContainsFunc(nodes, func(node string) bool {
			return !slices.ContainsFunc(st.Alerts, func(a api.Alert) bool {
				return a.Kind == kind && a.Subject.Name == node
			})
		}), err
	})
}

// servesNothing waits until the machine with a number takes no connection of a host.
func (s site) servesNothing(machine int) {
	s.T.Helper()
	s.AwaitTrue("a closed portal", func() bool {
		conn, err := net.Dial("tcp", s.Nodes[machine].Config.Address.Portal)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
}

// TestSplitBrain: node1 loses its state, and begins a new cluster from a backup. While it is off, the two other nodes
// start, and acknowledge a write. They stop when it is back, and their write is kept over the rejoin.
func TestSplitBrain(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts daemons")
	}
	bin := program.Build(t)
	c := testsite.New(t, testsite.Options{Binary: bin, Nodes: 3, Witness: true})
	s := site{c}
	ours, theirs := content(4096), bytes.Repeat([]byte{7}, 4096)
	s.newLUN("v", 8<<20)
	s.newLUN("idle", 8<<20)
	s.write("v", 0, ours)
	s.write("idle", 0, ours)
	s.settled("v")
	s.settled("idle")
	backup := filepath.Join(t.TempDir(), "catalog")
	s.admin("catalog backup %s", backup)
	sheet := saveCatalogSheet(c)
	for i := range c.Nodes {
		s.Must(c.Kill(i))
	}

	s.Must(c.LoseState(0))
	s.Must(c.Restore(t.Context(), backup, "--sheet", sheet))
	for _, v := range []string{"v", "idle"} {
		s.Must(program.RetryOnConflict(t.Context(), func(context.Context) error {
			_, err := pmsapp(t, bin, c.Nodes[0].File, "volume", "force", v, "--replica", "node1", "--yes")
			return err
		}))
	}
	compare(c, "v", ours)
	s.Must(c.Kill(0))
	s.Must(c.Start(1))
	s.Must(c.Start(2))
	s.write("v", 0, theirs)

	s.Must(c.Start(0))
	s.warns(0, "split-brain", "node2")
	s.warns(1, "split-brain", "node2")
	s.warns(2, "superseded", "node3")
	s.servesNothing(1)
	compare(c, "v", ours)
	refused(t, bin, c.Nodes[1].File, strings.Fields("cluster force-quorum --yes"), "superseded")
	refused(t, bin, c.Nodes[1].File, strings.Fields("node rejoin node2"), "run the command on node1")
	refused(t, bin, c.Nodes[0].File, strings.Fields("node rejoin node2"), "keeps what it has of v.", "--yes")
	s.admin("node rejoin node2 --yes")
	s.admin("node rejoin node3")
	s.settled("v")
	s.settled("idle")
	compare(c, "v", ours)

	all, err := c.Client().Snapshots(t.Context(), "v", api.Page{Prefix: "rescued-"})
	s.Must(err)
	if len(all) != 1 {
		t.Fatalf("the snapshots of the volume that has diverged: %+v", all)
	}
	var got bytes.Buffer
	s.run(&got, bin, "snapshot", "read", "v", all[0].Name, "--length", "4096", "--config", c.Nodes[0].File)
	if !bytes.Equal(got.Bytes(), theirs) {
		t.Error("the snapshot lacks the write of the former cluster")
	}
}
