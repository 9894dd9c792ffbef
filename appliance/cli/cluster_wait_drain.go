package cli

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// pendingDrain waits through the pauses of a drain, in which all replicas are in sync: before the leader begins a move,
// and before it removes the old replica. A replica may find no place, so the wait ends if the drain has made no
// progress within moveStartTimeout.
type pendingDrain struct {
	epoch uint64    // the wait starts again under a new leader
	left  string    // what was left to drain at the last poll
	since time.Time // when the drain last made progress
}

// awaited describes the replicas that a drain has yet to move. It returns "" if there are none, or if the drain has
// stalled. The parameter isInSync says that all nodes are online and all replicas are in sync.
func (d *pendingDrain) awaited(s api.Status, isInSync bool, now time.Time) string {
	left := leftToDrain(s)
	if left != d.left || s.Epoch != d.epoch || !isInSync || movingToPool(s) != "" {
		d.epoch, d.left, d.since = s.Epoch, left, now
	}

	if now.Sub(d.since) >= moveStartTimeout {
		return ""
	}

	return left
}

// leftToDrain says how many replicas are still on nodes and in pools that are being drained, or returns "".
func leftToDrain(s api.Status) string {
	var all []string
	for _, n := range s.Nodes {
		if count := replicasToDrain(s, n); count > 0 {
			all = append(all, fmt.Sprintf("%d on %s", count, n.Name))
		}
	}

	if len(all) == 0 {
		return ""
	}

	return "a drain has replicas left to move, " + humanize.Listed(all, "and")
}

func replicasToDrain(s api.Status, n api.Node) (count int) {
	if n.Drained {
		return n.Left // It includes the deleted volumes that are kept for their clones.
	}

	for _, v := range s.Volumes {
		for _, r := range v.Replicas {
			isDrained := func(p api.Pool) bool { return p.Drained && p.Path == r.Pool }
			if r.Node == n.Name && slices.ContainsFunc(n.Pools, isDrained) {
				count++
			}
		}
	}

	return count
}

// unfinishedDrain returns a sentence if `cluster wait` ends although a drain has not.
func unfinishedDrain(s api.Status) []string {
	left := leftToDrain(s)
	if left == "" {
		return nil
	}

	return []string{"But " + left + ": pmsapp status shows what they wait for."}
}
