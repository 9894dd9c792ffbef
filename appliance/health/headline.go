package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/internal/foresight"
	"github.com/pmsapp/pmsapp/internal/say"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Safety says how safe the service is.
type Safety uint8

// These are the degrees of safety.
const (
	Stopped Safety = iota // hosts wait, or their writes fail
	AtRisk                // something would stop if a node died, or will stop when a pool is full
	Safe                  // any one node may die
)

// Headline is what an admin reads first: what has stopped, and what would stop if any one node died now.
type Headline struct {
	Safety Safety
	Text   string
	Todo   string            // what to do about it; empty: nothing
	Deaths []foresight.Death // the nodes whose death would stop something that works now
}

// Headline judges the whole cluster.
func (f Facts) Headline() Headline {
	if h, has := f.whatHasStopped(); has {
		return h
	}
	if len(f.Volumes) == 0 {
		return Headline{Safety: Safe, Text: "There is no data yet.", Todo: "Create a volume for your hosts."}
	}
	now, deaths := f.atPresent().Look(), f.Outlook().Deaths()
	if len(now.Failing) > 0 {
		return f.cannotWrite(now.Failing, deaths)
	}
	h := f.whatMayStop(now, deaths)
	// What has failed is more important than what may fail next.
	if failed := f.poolNames(f.poolsWith(func(_ Volume, _ Replica, p Pool) bool { return !p.Works() })); failed != nil {
		h.Text = fmt.Sprintf("%s %s not work. %s", say.Capital(say.Names(failed)), say.Plural(failed, "does", "do"),
			h.Text)
	}
	return h
}

// whatHasStopped returns the headline for a cluster whose hosts wait, if they do.
func (f Facts) whatHasStopped() (h Headline, has bool) {
	stopped, held, changing := f.notServed()
	switch nfs := f.servesSharesInstead(); {
	case f.Leader.IsZero():
		h.Text = "No node leads: hosts wait."
		h.Todo = "What was written is safe. Start the nodes that are away; a warning tells how many are needed."
	case len(stopped)+len(held) > 0:
		h.Text, h.Todo = hostsWait(stopped, held), f.stoppedTodo(slices.Concat(stopped, held))
	case len(changing) > 0:
		h.Text = fmt.Sprintf("%s %s about to be served: hosts that use %s wait for a moment.", say.Names(changing),
			say.Plural(changing, "is", "are"), say.Plural(changing, "it", "them"))
		h.Todo = "This takes seconds. If it lasts, pmsapp volume show tells why."
	case len(f.Stranded) > 0:
		h.Text, h.Todo = hostsAreStranded(f.Stranded), say.Capital(f.Stranded[0].Todo(f.Virtual))+"."
	case nfs != "":
		leader := f.NodeName(f.Leader)
		h.Text = fmt.Sprintf("Clients cannot reach any share: %s leads, and does not serve shares, because "+
			"address.nfs is not set there.", leader)
		h.Todo = fmt.Sprintf("pmsapp leader transfer %s brings them back at once. Then set address.nfs on %s.", nfs,
			leader)
	default:
		return h, false
	}
	return h, true
}

// cannotWrite returns the headline for a cluster in which some volumes have a replica in a full pool.
func (f Facts) cannotWrite(volumes []string, deaths []foresight.Death) Headline {
	full := f.poolsWith(func(v Volume, r Replica, p Pool) bool {
		return r.State == InSync && p.isFull() && slices.Contains(volumes, v.Name)
	})
	h := Headline{Safety: Stopped, Todo: f.roomTodo(full[0]), Deaths: deaths,
		Text: fmt.Sprintf("Hosts can write nothing new to %s: %s full.", say.Names(volumes), f.poolsAre(full))}
	if len(deaths) > 0 {
		h.Text += " " + ifDies(deaths, " now")
	}
	return h
}

// whatMayStop returns the headline for a cluster in which all volumes work.
func (f Facts) whatMayStop(now foresight.Outcome, deaths []foresight.Death) Headline {
	h := Headline{Safety: AtRisk, Deaths: deaths}
	lost, faulty, lacking := f.lostWithLeader(), f.FaultyNodes(), f.lackSnapshots()
	low := f.poolsWith(func(_ Volume, r Replica, p Pool) bool { return r.State == InSync && p.isAlmostFull() })
	switch {
	case len(deaths) > 0:
		h.Text, h.Todo = ifAnyDies(deaths, " now", lost), cmp.Or(f.maintenanceTodo(), f.deathsTodo(deaths))
	case lost != "":
		h.Text, h.Todo = lost, "Change that in pmsapp.toml there, and restart the node: a warning tells more."
	case len(faulty) > 0:
		h.Text, h.Todo = notCounted(faulty), statesTodo
	case len(low) > 0:
		h.Text = say.Capital(f.poolsAre(low)) + " almost full. When no room is left, hosts can write nothing new."
		h.Todo = f.roomTodo(low[0])
	case len(lacking) > 0:
		h.Text = fmt.Sprintf("If any one node dies now, nothing stops. But snapshots of %s have fewer copies than "+
			"they should.", say.Names(lacking))
		h.Todo = "The leader copies them by itself. A warning tells if that waits for something."
	default:
		fewest := len(f.Nodes)
		for _, n := range now.Copies {
			fewest = min(fewest, n)
		}
		h.Safety, h.Text = Safe, fmt.Sprintf("All data is on %d nodes. If any one dies now, nothing stops.", fewest)
	}
	return h
}

// notServed names the volumes whose hosts wait. Those in stopped are not served, because something is missing. Those
// in held are served, but their I/O waits. Those in changing wait only while a node takes over. A node that does not
// lead knows of none.
func (f Facts) notServed() (stopped, held, changing []string) {
	for _, v := range f.Volumes {
		switch waits := f.Standstill(v) != Works; {
		case waits && v.Served():
			held = append(held, v.Name)
		case waits:
			stopped = append(stopped, v.Name)
		case v.Served(), v.State == controller.NotLeading && f.Self != f.Leader:
		case v.IsChangingServer():
			changing = append(changing, v.Name)
		default:
			stopped = append(stopped, v.Name)
		}
	}
	return stopped, held, changing
}

// IsChangingServer tells whether a volume is not served only because a node is taking it over.
func (v Volume) IsChangingServer() bool {
	return slices.Contains([]controller.State{controller.NotLeading, controller.TakingOver, controller.Opening,
		controller.Draining}, v.State)
}

// lackSnapshots names the volumes of which a replica that is in sync lacks snapshots.
func (f Facts) lackSnapshots() (volumes []string) {
	for _, v := range f.Volumes {
		if slices.ContainsFunc(v.Replicas, func(r Replica) bool { return r.Missed > 0 }) {
			volumes = append(volumes, v.Name)
		}
	}
	return volumes
}

// hostsWait says which volumes are not served, and which ones hold their I/O. It agrees with the list of volumes.
func hostsWait(stopped, held []string) string {
	var parts []string
	if len(stopped) > 0 {
		parts = append(parts, say.Names(stopped)+say.Plural(stopped, " is", " are")+" not served")
	}
	if len(held) > 0 {
		parts = append(parts, "the I/O of "+say.Names(held)+" waits")
	}
	if len(stopped) == 0 {
		parts[0] = say.Capital(parts[0])
	}
	return fmt.Sprintf("%s: hosts that use %s wait.", strings.Join(parts, ", and "),
		say.Plural(slices.Concat(stopped, held), "it", "them"))
}

// hostsAreStranded says which hosts cannot use which volumes.
func hostsAreStranded(all []Stranding) string {
	var hosts, volumes []string
	for _, s := range all {
		hosts, volumes = append(hosts, s.Hosts...), append(volumes, s.Volume)
	}
	slices.Sort(hosts)
	hosts = slices.Compact(hosts)
	return fmt.Sprintf("%s cannot use %s: %s no session with the node that serves %s.",
		say.Plural(hosts, "Host ", "Hosts ")+say.Names(hosts), say.Names(volumes),
		say.Plural(hosts, "it has", "they have"), say.Plural(volumes, "this volume", "these volumes"))
}

// notCounted says that some nodes have faulty state directories.
func notCounted(nodes []string) string {
	return fmt.Sprintf("Do not count on %s: the state %s of %s not work.", say.Names(nodes),
		say.Plural(nodes, "directory", "directories"), say.Plural(nodes, "that node does", "those nodes do"))
}

// poolsAre returns the beginning of a sentence about pools.
func (f Facts) poolsAre(pools []Pool) string {
	all := f.poolNames(pools)
	return say.Names(all) + say.Plural(all, " is", " are")
}

// poolNames names pools with their nodes.
func (f Facts) poolNames(pools []Pool) (all []string) {
	for _, p := range pools {
		all = append(all, fmt.Sprintf("pool %s of %s", p.Path, f.NodeName(p.Node)))
	}
	return all
}
