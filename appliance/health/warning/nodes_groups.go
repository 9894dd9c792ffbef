package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

// NodeGroup is a way in which several nodes can be missing at once. Such nodes are one problem, which names them all.
type NodeGroup string

// These are the groups of nodes.
const (
	OfflineNodes      NodeGroup = "offline"
	nodesToRejoin     NodeGroup = "rejoin"
	nodesToJoinByHand NodeGroup = "join"
	supersededNodes   NodeGroup = "superseded"
)

// GroupOf returns the group of the node that a warning is about. It is empty if the advice fits only that node.
func GroupOf(w Warning) NodeGroup {
	if w.Kind == Superseded.Kind {
		return supersededNodes
	}

	a, isAbsent := w.Args.(Absence)
	switch {
	case !isAbsent:
		return ""
	case a.CanRejoin:
		return nodesToRejoin
	case a.NotJoined:
		return nodesToJoinByHand
	case a.UnreachableAt != "" || !a.WitnessSince.IsZero():
		return ""
	}

	return OfflineNodes
}

// Brief returns the Brief for two or more nodes of the group.
func (g NodeGroup) Brief(names []string) Brief {
	const notJoined = "have not joined the new cluster"

	all := humanize.Listed(names, "and")

	var b Brief
	switch g {
	case nodesToRejoin:
		b = NewBrief(notJoined, "Remove those that are gone for good. Start the others, and let each rejoin.",
			"pmsapp node rejoin NODE")
	case nodesToJoinByHand:
		b = NewBrief(notJoined, "Do not start pmsApp there as it is. Put their state directories aside, and let "+
			"them join.", "pmsapp node token")
	case supersededNodes:
		b = NewBrief("are superseded", "Let "+all+" rejoin, one after the other.", "pmsapp node rejoin", names[0])
	default:
		b = NewBrief("are offline", "Switch "+all+" on, check their network, and start pmsApp there.",
			"systemctl start pmsapp")
	}

	return b.WithSubject("nodes " + listNodes(names))
}

// maxNodeList is how many characters the names of nodes may take in a headline.
const maxNodeList = 100

// listNodes names all nodes, unless their names are too long for a headline.
func listNodes(names []string) string {
	all := humanize.Listed(names, "and")
	if len(all) > maxNodeList {
		return humanize.Names(names)
	}

	return all
}
