package health

import (
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/foresight"
	"github.com/pmsapp/pmsapp/internal/say"
)

// This file has the second half of the headline: what an admin can do.

// statesTodo says what to do about faulty state directories.
const statesTodo = "A warning tells what to do."

func startThem(away []string) string {
	return fmt.Sprintf("%s %s away: start %s.", say.Names(away), say.Plural(away, "is", "are"),
		say.Plural(away, "it", "them"))
}

// stoppedTodo says what to do for the hosts that wait for some volumes.
func (f Facts) stoppedTodo(stopped []string) string {
	var away []string // dead nodes that have an in-sync replica of a stopped volume
	for _, v := range f.Volumes {
		for _, r := range v.Replicas {
			_, node := f.On(r.Place)
			if slices.Contains(stopped, v.Name) && r.State == InSync && node.State == Dead &&
				!slices.Contains(away, node.Name) {
				away = append(away, node.Name)
			}
		}
	}
	if len(away) > 0 {
		return startThem(away)
	}
	for _, v := range f.Volumes {
		if !v.WaitsForRoom || !slices.Contains(stopped, v.Name) {
			continue
		}
		if text := f.Space().ForRestore(f.State.Volumes[v.ID]); text != "" {
			return text
		}
	}
	return "The volume's page, or pmsapp volume show, tells what it waits for."
}

// deathsTodo says what to do so that any one node may die and nothing stops.
func (f Facts) deathsTodo(deaths []foresight.Death) string {
	if !stopEverything(deaths) {
		return f.copiesTodo()
	}
	const how = "the page's Nodes and pools, or pmsapp node token%s, has what %s with."
	switch away, faulty := f.VotersAway(), f.FaultyNodes(); {
	case len(away) > 0:
		return startThem(away)
	case len(faulty) > 0:
		return notCounted(faulty) + " " + statesTodo
	case len(f.Separated) > 0:
		return "Repair the network: " + f.separation() + "."
	case f.Votes == 1 && len(f.Nodes) > 1:
		return "Only one node votes. Another one gets its vote when it runs and has caught up."
	case f.Votes == 1:
		return "Add a second node, and a witness: " + fmt.Sprintf(how, "", "they join")
	case f.Votes == 2 && f.StorageNodes() < 2:
		return "Add a storage node. It gives the third vote, and room for second copies: " +
			fmt.Sprintf(how, "", "it joins")
	case f.Votes == 2:
		return "Add a third vote: " + fmt.Sprintf(how, " --witness", "it joins")
	}
	return "Add a second storage node, for witnesses serve no volumes: " + fmt.Sprintf(how, "", "it joins")
}

// copiesTodo says how volumes with a single good copy get a second one. Perhaps it is being made, something prevents
// it, or an admin has to ask for it.
func (f Facts) copiesTodo() string {
	copies := f.atPresent().Look().Copies
	coming := func(r Replica) bool { return r.State == Resyncing || r.State == Starting || r.State == Queued }
	for _, v := range f.Volumes {
		switch {
		case copies[v.Name] != 1 || !slices.ContainsFunc(v.Replicas, coming):
		case f.State.Resync.Paused:
			return "No copies are made, since they are paused: pmsapp resync resume lets them go on. Keep that node " +
				"running until they are ready."
		default:
			return "Copies are being made. Keep that node running until they are ready."
		}
	}
	for _, v := range f.Volumes {
		if copies[v.Name] == 1 && max(v.Wanted, len(v.Replicas)) > 1 {
			return f.lacksCopy(v)
		}
	}
	return "Give what matters a second replica: on the volume's page, or by pmsapp volume replica add."
}

// lacksCopy says why a volume that should have several good replicas has only one, and what to do about it.
func (f Facts) lacksCopy(v Volume) string {
	for _, r := range v.Replicas {
		switch p, node := f.On(r.Place); {
		case node.State != Alive && node.State != NodeUnknown:
			return startThem([]string{node.Name})
		case !p.Works():
			return fmt.Sprintf("Look at the disk of pool %[1]s of %[2]s: it has the other copy of %[3]s. If the "+
				"disk does not come back, run pmsapp pool replace %[2]s %[4]s NEW to rebuild its copies on a new disk.",
				p.Path, node.Name, v.Name, say.Word(p.Path))
		}
	}
	if v.Missing() == 0 {
		return fmt.Sprintf("pmsapp volume show %s tells what its other copy waits for.", v.Name)
	}
	for _, n := range f.Nodes {
		if _, has := v.replicaOn(n.ID); n.Draining && !has {
			return fmt.Sprintf("%s is to have %d copies, and %s gets none because it is being drained. If it is to "+
				"stay in use: pmsapp node drain %s --cancel. Otherwise add a node.", v.Name, v.Wanted, n.Name, n.Name)
		}
	}
	if nodes := f.NodesWithRoom(v); len(nodes) > 0 {
		return fmt.Sprintf("%s is to have %d copies, and %s has room for the next one. The leader makes it within two "+
			"minutes, unless replace_after is 0. pmsapp volume replica add %s does so at once.", v.Name, v.Wanted,
			nodes[0], v.Name)
	}
	return fmt.Sprintf("%s is to have %d copies. The next one is made as soon as another node has room for it: add a "+
		"node or a pool, or delete what you do not need.", v.Name, v.Wanted)
}
