package admin

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/foresight"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// mostNamed is how many volumes or nodes a sentence names at most.
const mostNamed = 3

// headline has what safety needs besides the status.
type headline struct {
	room   func(api.Pool) string // says how to free space in a pool
	paused bool                  // an admin has paused all resyncs
	// returns says what to do for each volume that waits for room on its way back to a snapshot, by the volume's name.
	returns map[string]string
	// lost says that hosts lose their storage if the leader dies, although all volumes would be served. It comes from
	// lostWithLeader.
	lost string
	// nfs is a node that serves shares, while the leader does not. It comes from withoutNFS.
	nfs string
	// stranded has the volumes that some connected hosts cannot use.
	stranded []health.Stranding
}

// safety says what an admin reads first: what has stopped, and what would stop if any one node died now.
func safety(s api.Status, h headline) api.Safety {
	stopped, held, changing := notServed(s)
	switch {
	case s.Leader == "":
		return api.Safety{Level: "bad", Text: "No node leads: hosts wait.",
			Todo: "What was written is safe. Start the nodes that are away; a warning tells how many are needed."}
	case len(stopped)+len(held) > 0:
		return api.Safety{Level: "bad", Text: hostsWait(stopped, held),
			Todo: stoppedTodo(s, slices.Concat(stopped, held), h.returns)}
	case len(changing) > 0:
		return api.Safety{Level: "bad", Text: fmt.Sprintf("%s %s about to be served: hosts that use %s wait for a "+
			"moment.", names(changing), plural(changing, "is", "are"), plural(changing, "it", "them")),
			Todo: "This takes seconds. If it lasts, pmsapp volume show tells why."}
	case len(h.stranded) > 0:
		return strandedSafety(h.stranded, s.Virtual)
	case h.nfs != "":
		return api.Safety{Level: "bad", Text: fmt.Sprintf("Clients cannot reach any share: %s leads, and does not "+
			"serve shares, because address.nfs is not set there.", s.Leader),
			Todo: fmt.Sprintf("pmsapp leader transfer %s brings them back at once. Then set address.nfs on %s.", h.nfs,
				s.Leader)}
	case len(s.Volumes) == 0:
		return api.Safety{Level: "good", Text: "There is no data yet.", Todo: "Create a volume for your hosts."}
	}
	now, deaths, bad := present(s), outlook(s).Deaths(), faulty(s)
	out := api.Safety{Level: "warn"}
	for _, d := range deaths {
		out.IfDies = append(out.IfDies, api.IfDies(d))
	}
	low := poolsOfVolumes(s, volumeNames(s), isForHosts)
	switch {
	case len(now.Failing) > 0:
		full := poolsOfVolumes(s, now.Failing, isFull)
		out.Level = "bad"
		out.Text = fmt.Sprintf("Hosts can write nothing new to %s: %s full.", names(now.Failing), poolsAre(full))
		out.Todo = h.room(full[0])
		if len(deaths) > 0 {
			out.Text += " " + ifDies(deaths, " now")
		}
	case len(deaths) > 0:
		out.Text, out.Todo = ifAnyDies(deaths, " now", h.lost), deathsTodo(s, deaths, h.paused)
	case h.lost != "":
		out.Text, out.Todo = h.lost, "Change that in pmsapp.toml there, and restart the node: a warning tells more."
	case len(bad) > 0:
		out.Text, out.Todo = notCounted(bad), statesTodo
	case len(low) > 0:
		out.Text = capital(poolsAre(low)) + " almost full. When no room is left, hosts can write nothing new."
		out.Todo = h.room(low[0])
	case len(missingSnapshots(s)) > 0:
		out.Text = fmt.Sprintf("If any one node dies now, nothing stops. But snapshots of %s have fewer copies than "+
			"they should.", names(missingSnapshots(s)))
		out.Todo = "The leader copies them by itself. A warning tells if that waits for something."
	default:
		fewest := len(s.Nodes)
		for _, n := range now.Copies {
			fewest = min(fewest, n)
		}
		out.Level = "good"
		out.Text = fmt.Sprintf("All data is on %d nodes. If any one dies now, nothing stops.", fewest)
	}
	return out
}

// isForHosts tells whether only the last part of a pool is free, which copies leave to what hosts write. Then hosts
// may soon have no room, so the status is not good. The warning that a pool is almost full comes later (littleFree).
func isForHosts(p api.Pool) bool { return p.State == "ok" && p.Size > 0 && p.Free < p.Size/almostFull }

// notServed returns the volumes whose hosts wait. Those in stopped are not served, because something is missing. Those
// in held are served, but their I/O waits. Those in changing wait only while a node takes over. A node that does not
// lead knows of none.
func notServed(s api.Status) (stopped, held, changing []string) {
	for _, v := range s.Volumes {
		switch state := controller.State(v.State); {
		case standsStill(s, v) != "" && v.Served:
			held = append(held, v.Name)
		case standsStill(s, v) != "":
			stopped = append(stopped, v.Name)
		case v.Served, state == controller.NotLeading && s.Answered != s.Leader:
		case slices.Contains([]controller.State{controller.NotLeading, controller.TakingOver, controller.Opening,
			controller.Draining}, state):
			changing = append(changing, v.Name)
		default:
			stopped = append(stopped, v.Name)
		}
	}
	return stopped, held, changing
}

// hostsWait says which volumes are not served, and which ones hold their I/O. It agrees with the list of volumes.
func hostsWait(stopped, held []string) string {
	var parts []string
	if len(stopped) > 0 {
		parts = append(parts, names(stopped)+plural(stopped, " is", " are")+" not served")
	}
	if len(held) > 0 {
		parts = append(parts, "the I/O of "+names(held)+" waits")
	}
	if len(stopped) == 0 {
		parts[0] = capital(parts[0])
	}
	return fmt.Sprintf("%s: hosts that use %s wait.", strings.Join(parts, ", and "),
		plural(slices.Concat(stopped, held), "it", "them"))
}

// stoppedTodo says what to do for the hosts that wait. returns is that of headline.
func stoppedTodo(s api.Status, stopped []string, returns map[string]string) string {
	var away []string // dead nodes that have an in-sync replica of a stopped volume
	for _, v := range s.Volumes {
		for _, r := range v.Replicas {
			_, node := on(s.Nodes, r)
			if slices.Contains(stopped, v.Name) && r.State == "in sync" && node.State == "dead" &&
				!slices.Contains(away, r.Node) {
				away = append(away, r.Node)
			}
		}
	}
	if len(away) > 0 {
		return startThem(away)
	}
	for _, name := range stopped {
		if text := returns[name]; text != "" {
			return text
		}
	}
	return "The volume's page, or pmsapp volume show, tells what it waits for."
}

// statesTodo says what to do about faulty state directories.
const statesTodo = "A warning tells what to do."

// notCounted says that some nodes have faulty state directories.
func notCounted(nodes []string) string {
	return fmt.Sprintf("Do not count on %s: the state %s of %s not work.", names(nodes),
		plural(nodes, "directory", "directories"), plural(nodes, "that node does", "those nodes do"))
}

func startThem(away []string) string {
	return fmt.Sprintf("%s %s away: start %s.", names(away), plural(away, "is", "are"), plural(away, "it", "them"))
}

// ifDies says which nodes would stop something by their death, and what. when is " now" or empty. It names all such
// nodes, because an admin will think that the others can be restarted safely.
func ifDies(deaths []foresight.Death, when string) string {
	var all []string
	for _, d := range deaths {
		if d.Everything {
			all = append(all, d.Node)
		}
	}
	if len(all) > 0 {
		return fmt.Sprintf("If %s dies%s, everything stops until it is back.", listed(all, "or"), when)
	}
	var parts, volumes []string
	for _, d := range deaths {
		parts = append(parts, fmt.Sprintf("if %s dies%s, %s %s", d.Node, when, names(d.Volumes),
			plural(d.Volumes, "stops", "stop")))
		volumes = append(volumes, d.Volumes...)
	}
	return fmt.Sprintf("%s: no other node has %s data.", capital(strings.Join(parts, "; ")),
		plural(volumes, "its", "their"))
}

// deathsTodo says what to do so that any one node may die and nothing stops.
func deathsTodo(s api.Status, deaths []foresight.Death, paused bool) string {
	if !slices.ContainsFunc(deaths, func(d foresight.Death) bool { return d.Everything }) {
		return copiesTodo(s, paused)
	}
	var away []string
	voters := 0
	for _, n := range s.Nodes {
		if n.Voter {
			voters++
		}
		if n.Voter && n.State != "alive" {
			away = append(away, n.Name)
		}
	}
	const how = "the page's Nodes and pools, or pmsapp node token%s, has what %s with."
	switch {
	case len(away) > 0:
		return startThem(away)
	case len(faulty(s)) > 0:
		return notCounted(faulty(s)) + " " + statesTodo
	case voters == 1:
		return "Add a second node, and a witness: " + fmt.Sprintf(how, "", "they join")
	case voters == 2 && storageNodes(s.Nodes) < 2:
		return "Add a storage node. It gives the third vote, and room for second copies: " +
			fmt.Sprintf(how, "", "it joins")
	case voters == 2:
		return "Add a third vote: " + fmt.Sprintf(how, " --witness", "it joins")
	}
	return "Add a second storage node, for witnesses serve no volumes: " + fmt.Sprintf(how, "", "it joins")
}

// storageNodes counts the nodes that are no witnesses.
func storageNodes(nodes []api.Node) (n int) {
	for _, x := range nodes {
		if x.Role != "witness" {
			n++
		}
	}
	return n
}

// copiesTodo says how volumes with a single good copy get a second one. Perhaps it is being made, something prevents
// it, or an admin has to ask for it.
func copiesTodo(s api.Status, paused bool) string {
	copies := present(s).Copies
	coming := func(r api.Replica) bool { return slices.Contains([]string{"resync", "running", "queued"}, r.State) }
	for _, v := range s.Volumes {
		switch {
		case copies[v.Name] != 1 || !slices.ContainsFunc(v.Replicas, coming):
		case paused:
			return "No copies are made, since they are paused: pmsapp resync resume lets them go on. Keep that node " +
				"running until they are ready."
		default:
			return "Copies are being made. Keep that node running until they are ready."
		}
	}
	for _, v := range s.Volumes {
		if copies[v.Name] == 1 && max(v.Wanted, len(v.Replicas)) > 1 {
			return lacksCopy(s, v)
		}
	}
	return "Give what matters a second replica: on the volume's page, or by pmsapp volume replica add."
}

// lacksCopy says why a volume that should have several good replicas has only one, and what to do about it.
func lacksCopy(s api.Status, v api.Volume) string {
	for _, r := range v.Replicas {
		switch p, node := on(s.Nodes, r); {
		case node.Name != "" && node.State != "alive":
			return startThem([]string{node.Name})
		case p.Path != "" && !works(p):
			return fmt.Sprintf("Pool %s of %s does not work, and has the other copy of %s: look at its disk. If it "+
				"does not come back, pmsapp pool remove %s %s has the copies that were there made elsewhere.",
				p.Path, p.Node, v.Name, p.Node, p.Path)
		}
	}
	for _, n := range s.Nodes {
		if v.Missing() > 0 && n.Drained && !slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
			return r.Node == n.Name
		}) {
			return fmt.Sprintf("%s is to have %d copies, and %s gets none because it is being drained. If it is to "+
				"stay in use: pmsapp node drain %s --cancel. Otherwise add a node.", v.Name, v.Wanted, n.Name, n.Name)
		}
	}
	if nodes := s.NodesWithRoom(v); v.Missing() > 0 && len(nodes) > 0 {
		return fmt.Sprintf("%s is to have %d copies, and %s has room for the next one. The leader makes it within two "+
			"minutes, unless replace_after is 0. pmsapp volume replica add %s does so at once.", v.Name, v.Wanted,
			nodes[0], v.Name)
	}
	if v.Missing() > 0 {
		return fmt.Sprintf("%s is to have %d copies. The next one is made as soon as another node has room for it: "+
			"add a node or a pool, or delete what you do not need.", v.Name, v.Wanted)
	}
	return fmt.Sprintf("pmsapp volume show %s tells what its other copy waits for.", v.Name)
}

func volumeNames(s api.Status) (all []string) {
	for _, v := range s.Volumes {
		all = append(all, v.Name)
	}
	return all
}

// poolsAre returns the beginning of a sentence about pools. It names them with their nodes.
func poolsAre(pools []api.Pool) string {
	var all []string
	for _, p := range pools {
		all = append(all, fmt.Sprintf("pool %s of %s", p.Path, p.Node))
	}
	return names(all) + plural(all, " is", " are")
}

// names lists some volumes or nodes, and says how many more there are.
func names(all []string) string {
	if more := len(all) - mostNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:mostNamed], ", "), more)
	}
	return listed(all, "and")
}

// listed lists all names, with the word last before the last one.
func listed(all []string, last string) string {
	if n := len(all) - 1; n > 0 {
		return strings.Join(all[:n], ", ") + " " + last + " " + all[n]
	}
	return all[0]
}

func capital(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func plural(all []string, one, many string) string {
	if len(all) == 1 {
		return one
	}
	return many
}
