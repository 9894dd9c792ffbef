package catalogcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/appliance/monitor/notify"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file decides which nodes are odd, and records that in the alarms of the catalog.

// LogMessage is what the leader logs for each node whose catalog differs. The system tests look for it.
const LogMessage = "the catalog of a node differs"

// agree tells whether two nodes have equal summaries.
func (c *comparison) agree(a, b ids.Node) bool {
	return maps.EqualFunc(c.summaries[a].Digests, c.summaries[b].Digests, maps.Equal)
}

// compared returns the nodes that have a summary, by name.
func (c *comparison) compared() []catalog.Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n catalog.Node) bool { return c.skipped[n.ID] != "" })
}

// chooseReference picks the node with which the others have to agree. It returns false if all compared nodes were odd
// before, and are too few to change that.
func (c *comparison) chooseReference(wasOdd func(catalog.Node) bool) bool {
	const hasMajority, wasNotOdd, agreesWithLeader, leads = 8, 4, 2, 1

	best := -1

	for _, n := range c.compared() {
		rank := 0

		group := slices.DeleteFunc(c.compared(), func(o catalog.Node) bool { return !c.agree(n.ID, o.ID) })
		if len(group) > len(c.nodes)/2 {
			rank += hasMajority
		}
		if slices.ContainsFunc(group, func(o catalog.Node) bool { return !wasOdd(o) }) {
			rank += wasNotOdd
		}
		if c.agree(n.ID, c.Cluster.Self()) {
			rank += agreesWithLeader
		}
		if n.ID == c.Cluster.Self() {
			rank += leads
		}

		if rank > best {
			best, c.reference = rank, n
		}
	}

	return best >= wasNotOdd
}

// record begins the alarm of each node that differs from the reference, and ends that of each node that agrees.
func (c *Checker) record(ctx context.Context, round *comparison) error {
	st := c.Cluster.State()
	wasOdd := func(n catalog.Node) bool { return warning.HasOddCatalog(st, n.ID) }

	if !round.chooseReference(wasOdd) {
		return nil
	}

	var present, absent []warning.Warning

	for _, n := range round.nodes {
		isOdd := wasOdd(n)
		if round.skipped[n.ID] == "" {
			isOdd = !round.agree(n.ID, round.reference.ID)
		}

		w := warning.CatalogDiffers.About(warning.Node(n.Name), warning.None{})
		if !isOdd {
			absent = append(absent, w)
			continue
		}

		present = append(present, w)
		round.logDifference(n)
	}

	words := func() notify.Words { return c.Words(ctx) }
	if change, isNeeded := notify.SetAlarmsNow(st, words, present, absent, time.Now()); isNeeded {
		if _, _, err := calls.Propose(ctx, c.Cluster, catalog.Command{Body: change}, nil); err != nil {
			return fmt.Errorf("recording the result of the comparison: %w", err)
		}
	}

	return nil
}

func (c *comparison) logDifference(n catalog.Node) {
	if c.skipped[n.ID] != "" {
		return
	}

	var parts []string
	for _, d := range c.differencesOf(n) {
		parts = append(parts, fmt.Sprint(d.Volume, d.Parts))
	}

	c.Log.Error(LogMessage, "node", n.Name, "from", c.reference.Name, "index", c.index,
		"in", parts[:min(len(parts), 20)])
}
