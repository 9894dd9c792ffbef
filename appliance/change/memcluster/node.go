package memcluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Node is the cluster as one node sees it. Its methods do what those of *cluster.Cluster with the same names do.
type Node struct {
	Name string

	c         *Cluster
	id        ids.Node
	isWitness bool
	handlers  map[string]cluster.Handler
	last      *catalog.State // the state when the node died; nil: it is alive
}

// Handle makes the node handle the calls of other nodes. Unknown methods fail, as an older release does.
func (n *Node) Handle(questions map[string]cluster.Handler) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	maps.Copy(n.handlers, questions)
}

// HandleRPC makes the node answer the calls that a subject registers.
func (n *Node) HandleRPC(register func(*subject.Registry)) {
	var r subject.Registry
	register(&r)
	n.Handle(r.RPCHandlers())
}

// Requests returns a requests.Proposer that commits the catalog commands of API calls through this node.
func (n *Node) Requests() requests.Proposer {
	return requests.Proposer{Cluster: n, Settle: func(context.Context) {}}
}

// Run runs loops until the test ends.
func (n *Node) Run(loops []base.Loop) {
	var work sync.WaitGroup
	work.Go(func() { looptest.Run(n.c.t.Context(), loops) })
	n.c.t.Cleanup(work.Wait)
}

// Kill cuts the node off. It does not answer, and learns nothing. If it led, nobody leads until Cluster.Elect.
func (n *Node) Kill() {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.last = n.c.state; n.c.leader == n {
		n.c.leader = nil
	}
}

// Revive reconnects a node that Kill has cut off. It does not restore the node's leadership.
func (n *Node) Revive() {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	n.last = nil
}

// Self returns the id of the node.
func (n *Node) Self() ids.Node { return n.id }

// ID returns the id of the cluster.
func (n *Node) ID() ids.Cluster { return n.State().Cluster }

// Witness tells whether the node is a witness.
func (n *Node) Witness() bool { return n.isWitness }

// Secret derives a key that all nodes have.
func (n *Node) Secret(purpose string) []byte {
	sum := sha256.Sum256([]byte(n.ID().String() + purpose))
	return sum[:]
}

// State returns the newest state that the node has applied.
func (n *Node) State() *catalog.State {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.last != nil {
		return n.last
	}
	return n.c.state
}

// Leader returns the leader that the node knows, or the zero value.
func (n *Node) Leader() ids.Node {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	if n.c.leader == nil || n.last != nil {
		return ids.Node{}
	}
	return n.c.leader.id
}

// ServingLeader is the same as Leader, because in this fake cluster nothing prevents a leader from serving.
func (n *Node) ServingLeader() ids.Node { return n.Leader() }

// IsLeader tells whether the node was elected.
func (n *Node) IsLeader() bool { return n.Leader() == n.id }

// Confirmed is the same as IsLeader, because this fake cluster has no deposed leaders that still believe they lead.
func (n *Node) Confirmed(context.Context) bool { return n.IsLeader() }

// Voters returns all nodes of the catalog. Each of them votes.
func (n *Node) Voters() map[ids.Node]bool {
	all := map[ids.Node]bool{}
	for id := range n.State().Nodes {
		all[id] = true
	}
	return all
}

// Liveness says which nodes are alive. A node that was killed takes all others for dead.
func (n *Node) Liveness() map[ids.Node]cluster.Liveness {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	all := map[ids.Node]cluster.Liveness{}
	for _, m := range n.c.Nodes {
		if all[m.id] = cluster.Dead; n.reaches(m) {
			all[m.id] = cluster.Alive
		}
	}
	return all
}

// reaches tells whether n can call m: they are the same node, or neither was killed. The caller holds Cluster.mu.
func (n *Node) reaches(m *Node) bool { return n == m || n.last == nil && m.last == nil }

// Propose commits a command if the node leads.
func (n *Node) Propose(_ context.Context, cmd catalog.Command) (catalog.Result, error) {
	c := n.c
	c.mu.Lock()
	before := c.before
	c.before = nil
	c.mu.Unlock()
	if before != nil {
		before(cmd)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != n {
		return catalog.Result{}, cluster.ErrNotLeader
	}
	r, err := c.apply(cmd)
	if c.lose > 0 {
		c.lose--
		return catalog.Result{}, cluster.ErrUnknown
	}
	return r, err
}

// CallLeader calls a method on the leader.
func (n *Node) CallLeader(ctx context.Context, method string, in, out any) error {
	leader := n.Leader()
	if leader.IsZero() {
		return cluster.ErrNoLeader
	}
	return n.Call(ctx, leader, method, in, out)
}

// Call calls a method on another node. The request and the response travel as JSON.
func (n *Node) Call(ctx context.Context, to ids.Node, method string, in, out any) error {
	handler, err := n.handler(to, method)
	if err != nil {
		return err
	}
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := handler(ctx, n.id, text)
	if err != nil || out == nil {
		return err
	}
	if text, err = json.Marshal(answer); err != nil {
		return err
	}
	return json.Unmarshal(text, out)
}

func (n *Node) handler(to ids.Node, method string) (cluster.Handler, error) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	for _, m := range n.c.Nodes {
		switch {
		case m.id != to:
		case !n.reaches(m):
			return nil, fmt.Errorf("node %s cannot be reached", m.Name)
		case m.handlers[method] == nil:
			return nil, fmt.Errorf("node %s does not know the question %q", m.Name, method)
		default:
			return m.handlers[method], nil
		}
	}
	return nil, fmt.Errorf("node %s: %w", to, catalog.ErrNoNode)
}
