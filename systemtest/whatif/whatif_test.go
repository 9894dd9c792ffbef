// Package whatif tests with real daemons that the predictions of status and of commands about the next failure are
// right.
package whatif

import (
	"context"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// cluster has two storage nodes and a witness. The volume both has replicas on node1 and node2, the volume one only on
// node2.
type cluster struct {
	*testsite.Site
	disks map[string]*initiator.Disk // the host's disks, by the name of the volume
}

// onNode2 is a shell on node2, with the admin's token.
func onNode2(c *local.Cluster, cmd *exec.Cmd) {
	testsite.OnNode(1)(c, cmd)
	cmd.Args = append(cmd.Args, "--token-file", c.TokenFile())
}

// TestWhatIf kills the nodes one after the other, and compares the predictions with what hosts see.
func TestWhatIf(t *testing.T) {
	if testing.Short() {
		t.Skip("starts daemons")
	}
	c := &cluster{testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Admin: onNode2}),
		map[string]*initiator.Disk{}}
	c.Run("volume", "create", "both", "--size", "8M", "--nodes", "node1,node2")
	c.Run("volume", "create", "one", "--size", "8M", "--nodes", "node2")
	for _, v := range []string{"both", "one"} {
		c.Run("lun", "export", v, "--everybody", "--yes")
		c.login(v)
	}
	s := c.awaitAndLogIn("all to be well", isHealthy)
	if !strings.Contains(s.Safety.Text, "If node2 dies now, one stops") {
		t.Errorf("%+v", s.Safety)
	}
	for _, w := range []api.WhatIf{{Command: api.IfNodeRemoved, Node: "node2"},
		{Command: api.IfReplicaRemoved, Node: "node2", Volume: "both"}} {
		if e, err := c.Client().WhatIf(t.Context(), w); err != nil || e.Copies["both"] != 1 || e.Copies["one"] != 0 ||
			!strings.Contains(e.Text, "one copy is left of both") {
			t.Errorf("%+v: %+v, %v", w, e, err)
		}
	}

	// This would be a mistake: the pool has the second replica of both volumes, and no other node could take them. So
	// the command is refused.
	pool := c.Nodes[1].Config.Pools[0]
	c.Run("volume", "replica", "add", "one", "--node", "node1")
	c.awaitAndLogIn("one to have two copies", func(s api.Status) bool {
		return isHealthy(s) && s.Safety.Level == "good"
	})
	c.Refuses("They stay where they are", "pool remove node2", pool, "--accept=cuts-host")
	if s = c.awaitAndLogIn("both copies to be there", isHealthy); !slices.ContainsFunc(s.Warnings, func(w string) bool {
		return strings.Contains(w, "no other node has space for those of both and one")
	}) {
		t.Errorf("%q", s.Warnings)
	}
	c.Run("pool", "evacuate", "node2", pool, "--cancel")
	c.Run("volume", "replica", "remove", "one", "--node", "node1")
	c.awaitAndLogIn("one to be on node2 alone", func(s api.Status) bool {
		return isHealthy(s) && len(s.Safety.IfDies) == 1
	})

	for _, dies := range []int{2, 1, 0} {
		c.dies(dies)
	}
}

// dies kills a node, compares the effect with the prediction, and starts the node again.
func (c *cluster) dies(i int) {
	c.T.Helper()
	name := c.Nodes[i].Name
	s := c.awaitAndLogIn("all to be well", isHealthy)
	c.kill(s, i)
	s = c.awaitAndLogIn(name+" to be missed", func(s api.Status) bool { return s.Leader != "" && isDead(s, name) })
	if i == 0 {
		c.Refuses("node3 is needed while node1 is offline", "node remove node3")
	}
	if i == 2 { // every vote is needed now
		if !strings.Contains(s.Safety.Text, "If node1 or node2 dies now, everything stops until it is back.") {
			c.T.Errorf("expected the prediction that everything stops if another node dies, got %+v", s.Safety)
		}
		c.kill(s, 0)
		c.Must(c.Start(0))
	}
	c.Must(c.Start(i))
}

// kill kills a node and writes to each volume as a host. Exactly those writes must succeed that the prediction says.
func (c *cluster) kill(s api.Status, i int) {
	c.T.Helper()
	name := c.Nodes[i].Name
	var then api.IfDies
	for _, d := range s.Safety.IfDies {
		if d.Node == name {
			then = d
		}
	}
	c.Must(c.Kill(i))
	for volume, d := range c.disks {
		stops, limit := then.Everything || slices.Contains(then.Volumes, volume), local.Timeout
		if stops {
			limit = 4 * time.Second // a takeover takes one second
		}
		ctx, cancel := context.WithTimeout(c.Ctx, limit)
		err := d.WriteAt(ctx, make([]byte, 4096), 0)
		cancel()
		if (err != nil) != stops {
			c.T.Errorf("%s dies: %s was to stop: %v; its host's write: %v", name, volume, stops, err)
		}
		if err != nil { // the writes that the host has under way will not be answered any more
			d.Close()
			delete(c.disks, volume)
		}
	}
}

// awaitAndLogIn waits for a status that fulfils f, and logs the hosts in to all volumes again.
func (c *cluster) awaitAndLogIn(what string, f func(api.Status) bool) api.Status {
	c.T.Helper()
	s := c.AwaitStatus(what, f)
	for _, v := range s.Volumes {
		if c.disks[v.Name] == nil && v.Served {
			c.login(v.Name)
		}
	}
	return s
}

func isHealthy(s api.Status) bool {
	return s.Leader != "" && len(s.Volumes) == 2 && !slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
		return n.State != "alive"
	}) && !slices.ContainsFunc(s.Volumes, func(v api.Volume) bool {
		return !v.Served || slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
			return r.State != "in sync" || r.Leaves != ""
		})
	})
}

func isDead(s api.Status, node string) bool {
	return slices.ContainsFunc(s.Nodes, func(n api.Node) bool { return n.Name == node && n.State == "dead" })
}

func (c *cluster) login(volume string) {
	c.T.Helper()

	withoutWitness := c.Portals()[:3]
	c.disks[volume] = c.Login(volume,
		initiator.DiskConfig{Portals: withoutWitness, Initiator: "iqn.2026-11.test:" + volume})
}
