package maintenance

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/foresight"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
)

// Refusal returns why the maintenance of a node cannot begin, or nil. f are the facts of the leader.
func Refusal(f health.Facts, id ids.Node) error {
	if other := f.State.Maintenance; !other.IsZero() && other != id {
		name := f.NodeName(other)
		return api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp node maintenance %s --end waits until it is back, and "+
			"ends that", name), "%s is in maintenance, and only one node can be at a time", name)
	}
	n, _ := f.Node(id)
	if why, todo := needed(f, n); why != "" {
		return api.Errorf(api.ErrConflict, todo, "%s", why)
	}
	return nil
}

// needed says what would stop without a node, and what to do about it. why is empty if nothing would.
func needed(f health.Facts, n health.Node) (why, todo string) {
	now, silent := outlook(f, n)
	then := now.Dead(n.Name)
	if then.Look().Leaderless {
		why = fmt.Sprintf("without %s no node could lead, and all hosts would wait", n.Name)
		if len(silent) > 0 {
			return fmt.Sprintf("%s: the cluster cannot count on %s", why, say.Names(silent)),
				"pmsapp status tells what is wrong; pmsapp cluster wait ends when all nodes are there"
		}
		return why, "join another storage node (pmsapp node token), or stop the guests and type pmsapp cluster shutdown"
	}
	if stops := now.Stops(then); len(stops) > 0 {
		return fmt.Sprintf("%s has the only good copy of %s, whose hosts would wait", n.Name, say.Names(stops)),
			"pmsapp cluster wait ends when the other copies are in sync; a volume with one replica needs another: " +
				"pmsapp volume replica add " + say.Word(stops[0])
	}
	if n.ID != f.Leader {
		return "", ""
	}
	for _, next := range f.Nodes {
		if next.ID == n.ID || next.Role != health.Storage || !answers(next) {
			continue
		}
		if misfit := health.Misfit(n, next, len(f.State.Shares) > 0); misfit != "" {
			return fmt.Sprintf("hosts would lose their storage if %s led: %s", next.Name, misfit),
				"mend that in pmsapp.toml, and restart the node that was changed"
		}
	}
	return "", ""
}

// answers tells whether a node has just answered the leader.
func answers(n health.Node) bool { return n.State == health.Alive && n.Machine != nil }

// outlook returns the cluster as it will be when n has handed its vote over, if it has to. It does not count on the
// other nodes that have not answered. silent names them, and those whose state directories are faulty.
func outlook(f health.Facts, n health.Node) (c foresight.Cluster, silent []string) {
	f.Nodes = slices.Clone(f.Nodes)
	for i, o := range f.Nodes {
		switch {
		case o.ID == n.ID:
			f.Nodes[i].Votes = o.Votes && f.Votes != 2
		case !answers(o):
			f.Nodes[i].State, silent = health.Dead, append(silent, o.Name)
		case o.Faulty():
			silent = append(silent, o.Name)
		}
	}
	return f.Outlook(), silent
}
