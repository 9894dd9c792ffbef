package catalogcheck

import (
	"context"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file has the leader's part in a comparison: it collects the summaries of the nodes at one index.

// briefCallLimit bounds the calls that a node answers at once.
const briefCallLimit = 3 * time.Second

// comparison is one comparison of the catalogs.
type comparison struct {
	*Checker
	id      ids.ID
	nodes   []catalog.Node // all nodes, by name
	holders []catalog.Node // those that hold states for it

	index     uint64
	summaries map[ids.Node]summary
	skipped   map[ids.Node]string // why each other node has no summary
	// hasFailures says that a node was skipped although it seems to run, and to have this release.
	hasFailures bool

	reference catalog.Node
}

func (c *Checker) newComparison() *comparison {
	return &comparison{Checker: c, id: ids.New(), nodes: calls.Nodes(c.Cluster.State()), skipped: map[ids.Node]string{}}
}

// collect gets the summaries. It fails unless it gets this node's.
func (c *comparison) collect(ctx context.Context) error {
	opinions := c.Cluster.Liveness()

	// A silent node delays the others, whose histories may fill meanwhile. So they begin again without it.
	for asked := c.nodes; ; asked = c.holders {
		c.holdStates(ctx, asked)
		if len(c.holders) == len(asked) {
			break
		}
	}

	var failures map[ids.Node]error
	c.summaries, failures = askAll(ctx, c, c.holders, holdLimit, summaryMethod, query{Index: c.index}, c.summarize)

	for id, err := range failures {
		c.skipped[id] = "it has failed to read its catalog at that index: " + err.Error()
	}

	for _, n := range c.nodes {
		if _, isSkipped := c.skipped[n.ID]; isSkipped && n.Release == c.Release && !calls.IsDead(opinions, n.ID) {
			c.hasFailures = true
			c.Log.Warn("a node's catalog could not be compared", "node", n.Name, "why", c.skipped[n.ID])
		}
	}

	if why, isSkipped := c.skipped[c.Cluster.Self()]; isSkipped {
		return api.Errorf(api.ErrConflict, "repeat the command", "the leader cannot compare the catalogs: %s", why)
	}

	return nil
}

// holdStates makes some nodes keep their states, and chooses the lowest index that all of them will have.
func (c *comparison) holdStates(ctx context.Context, nodes []catalog.Node) {
	answers, _ := askAll(ctx, c, nodes, briefCallLimit, holdMethod, query{}, c.hold)
	c.holders, c.index = nil, 0

	for _, n := range nodes {
		a, hasAnswered := answers[n.ID]

		switch {
		case hasAnswered && a.Release == c.Release:
			c.holders, c.index = append(c.holders, n), max(c.index, a.Index)
		case hasAnswered || n.Release != c.Release:
			c.skipped[n.ID] = "it has another release than the leader"
		default:
			c.skipped[n.ID] = "it does not answer"
		}
	}
}

// release lets the nodes drop their states. One that misses the call drops its state later.
func (c *comparison) release(ctx context.Context) {
	askAll(context.WithoutCancel(ctx), c, c.holders, briefCallLimit, releaseMethod, query{}, c.Checker.release)
}

// askAll sends a query to some nodes at once. Unlike in calls.CallNodes, this node's own answer, which the function
// local gives, is not made after the others: it takes as long, and its history is short.
func askAll[A any](ctx context.Context, c *comparison, nodes []catalog.Node, limit time.Duration,
	method calls.Method[query, A], q query, local func(context.Context, query) (A, error),
) (map[ids.Node]A, map[ids.Node]error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	q.Comparison = c.id
	answers, failures := map[ids.Node]A{}, map[ids.Node]error{}

	ask := func(n ids.Node) (A, error) {
		if n == c.Cluster.Self() {
			return local(ctx, q)
		}

		return cluster.Call(ctx, c.Cluster, n, method, q)
	}

	var (
		mu   sync.Mutex // guards answers and failures
		work panicguard.Group
	)

	for _, n := range nodes {
		work.Go(func() {
			a, err := ask(n.ID)

			mu.Lock()
			defer mu.Unlock()

			if err != nil {
				failures[n.ID] = err
			} else {
				answers[n.ID] = a
			}
		})
	}

	work.Wait()

	return answers, failures
}
