package beside

import (
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/config"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// skew is by how much the clocks of nodes may differ.
const skew = 10 * time.Minute

// stayText says why the leadership stays on the present node for some time. It returns "" if this time is over, or if
// it seems to begin in the future, because a clock was wrong.
func stayText(s catalog.Beside, now time.Time) string {
	left := s.For - now.Sub(s.Kept)
	if s.Kept.IsZero() || left <= 0 || left > s.For+skew {
		return ""
	}
	spelt := config.Spell(max(left.Round(time.Minute), time.Minute))
	if s.Chosen {
		return "an admin has named the leader, which holds for another " + spelt + " (pmsapp leader beside on ends " +
			"that)"
	}
	return "the leadership has moved by itself lately, or has tried to, and stays for another " + spelt
}

// unsettled says what has to end before the leadership may move by itself: everything that a hand-over would delay, or
// that would make a failed hand-over worse. It is empty if there is nothing.
func unsettled(s api.Status, tasks []api.Task) string {
	for _, n := range s.Nodes {
		switch {
		case n.State != api.NodeAlive:
			return n.Name + " is away"
		case !n.Voter:
			return n.Name + " has not joined completely yet"
		case n.Drained || slices.ContainsFunc(n.Pools, func(p api.Pool) bool { return p.Drained }):
			return n.Name + " is being emptied"
		case n.Fault != "":
			return n.Name + " has a fault: " + n.Fault
		case n.Version != s.Nodes[0].Version:
			return "the nodes have different releases"
		}
	}
	if drill.IsUnderWay(s.Volumes) {
		return "a drill is under way"
	}
	for _, v := range s.Volumes {
		if !v.Served || v.Holding != "" {
			return "hosts cannot use " + v.Name + " at present"
		}
		for _, r := range v.Replicas {
			if r.State != api.ReplicaInSync || r.Missed > 0 {
				return "the replica of " + v.Name + " on " + r.Node + " is not complete"
			}
		}
	}
	if len(tasks) > 0 {
		return fmt.Sprintf("a %s of %s is under way", tasks[0].Kind, tasks[0].Volume)
	}
	return ""
}
