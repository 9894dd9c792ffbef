// Package memcluster is a cluster in memory, against which the calls and loops of a subject are tested. Its catalog is
// the real one: commands are encoded and applied as on a node. It has no Raft, no sockets and no disks, so it runs in
// virtual time (synctest.Test).
//
// All nodes that are alive see each command at once. A test that needs a node whose catalog lags uses real daemons.
package memcluster

import (
	"cmp"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Shape describes a new cluster. The zero value is two storage nodes and no witness, at the newest version.
type Shape struct {
	Storage int  // the number of storage nodes, which are named node1, node2 and so on, and have one pool each
	Witness bool // there is also a node named witness
}

// Cluster is a cluster in memory. Its methods are safe for concurrent use.
type Cluster struct {
	Nodes []*Node // the storage nodes in the order of their names, then the witness

	t      testing.TB
	mu     sync.Mutex // guards the fields below, and those of the nodes that change
	state  *catalog.State
	leader *Node // nil: nobody leads
	lose   int   // how many of the next proposals lose their answer
	before func(catalog.Command)
}

// New returns a cluster without volumes, in which node1 leads.
func New(t testing.TB, s Shape) *Cluster {
	t.Helper()
	c := &Cluster{t: t, state: catalog.Empty()}
	c.Do(catalog.Bootstrap{Cluster: ids.NewCluster(), Lineage: ids.NewLineage(), Admin: make([]byte, 32)})
	for i := range cmp.Or(s.Storage, 2) {
		c.add(catalog.Node{Name: fmt.Sprint("node", i+1), Pools: []catalog.Pool{{ID: ids.NewPool(), Path: "/pool"}}})
	}
	if s.Witness {
		c.add(catalog.Node{Name: "witness", Witness: true})
	}
	c.Do(catalog.FinishUpgrade{To: catalog.Version})
	c.Elect(c.Nodes[0])
	return c
}

func (c *Cluster) add(n catalog.Node) {
	c.t.Helper()
	host := fmt.Sprint("192.0.2.", len(c.Nodes)+1)
	n.ID, n.Version, n.Address, n.API = ids.NewNode(), catalog.Version, host+":7946", host+":7443"
	if !n.Witness {
		n.Portal, n.PeerPortal = host+":3260", host+":3260"
	}
	c.Do(catalog.PutNode{Node: n})
	c.Nodes = append(c.Nodes, &Node{Name: n.Name, c: c, id: n.ID, isWitness: n.Witness,
		handlers: map[string]cluster.Handler{}})
}

// State returns the newest state of the catalog.
func (c *Cluster) State() *catalog.State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// Do commits catalog commands directly, regardless of which node leads. The test fails if the catalog refuses a
// command.
func (c *Cluster) Do(commands ...catalog.Body) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, body := range commands {
		if _, err := c.apply(catalog.Command{Body: body}); err != nil {
			c.t.Fatalf("%T: %v", body, err)
		}
	}
}

// apply encodes a command and applies it to the catalog. The caller holds mu.
func (c *Cluster) apply(cmd catalog.Command) (r catalog.Result, err error) {
	if cmd.Time.IsZero() {
		cmd.Time = time.Now()
	}
	entry, err := c.state.Encode(cmd)
	if err == nil {
		c.state, r, err = catalog.Apply(c.state, c.state.Index+1, entry)
	}
	return r, err
}

// Elect makes a node the leader, or nobody if n is nil. If n is a storage node, it also commits its take-over, and all
// volumes are recorded as served.
func (c *Cluster) Elect(n *Node) {
	c.t.Helper()
	c.mu.Lock()
	c.leader = n
	c.mu.Unlock()
	if n != nil && !n.isWitness {
		c.Do(catalog.TakeOver{Node: n.id, Epoch: c.State().Epoch + 1})
		c.serve()
	}
}

func (c *Cluster) serve() {
	c.t.Helper()
	st := c.State()
	served := catalog.RecordServed{Epoch: st.Epoch}
	for _, v := range st.Volumes {
		served.Volumes = append(served.Volumes, catalog.VolumeVersion{Volume: v.ID, Version: v.Version})
	}
	if len(served.Volumes) > 0 {
		c.Do(served)
	}
}

// Volume creates a volume that is served, with a replica in the first pool of each given node.
func (c *Cluster) Volume(name string, size int64, on ...*Node) catalog.Volume {
	c.t.Helper()
	st := c.State()
	v := catalog.Volume{ID: ids.NewVolume(), Lineage: ids.NewLineage(), Name: name, Size: size, Region: 1 << 20,
		Logical: 512}
	for _, n := range on {
		v.Replicas = append(v.Replicas, catalog.Place{Node: n.id, Pool: st.Nodes[n.id].Pools[0].ID})
	}
	c.Do(catalog.CreateVolume{Epoch: st.Epoch, Volume: v})
	c.serve()
	return c.State().Volumes[v.ID]
}

// LoseAnswers simulates lost responses: the next n proposals take effect, but return cluster.ErrUnknown.
func (c *Cluster) LoseAnswers(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lose = n
}

// BeforeNext has f called once, just before the next proposal of a node is applied. So a test can commit another
// command between a decision and its proposal.
func (c *Cluster) BeforeNext(f func(catalog.Command)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.before = f
}
