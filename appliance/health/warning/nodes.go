package warning

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about nodes and their machines.

// Voters has the arguments of the warning TwoVoters.
type Voters struct {
	StorageNodes int `json:"storage_nodes"`
}

// TwoVoters warns that only two nodes vote, so that neither may fail. Its subject is the cluster.
var TwoVoters = declare(declaration[Voters]{
	Kind: "two-voters", Level: Warn, Delay: 15, View: "nodes", Topic: service,
	Means: "Only two nodes vote, so service stops if either fails.", Example: Voters{StorageNodes: 2},
	describe: func(_ Subject, a Voters) description {
		const text = "only two nodes vote, so all volumes stop while either of them is down"

		if a.StorageNodes < 2 {
			return description{
				summary: "has only one storage node",
				text:    text + ", and only one storage node can hold replicas",
				steps:   []Step{advise("Add a second one", "pmsapp node token")},
			}
		}

		return description{
			summary: "has two nodes and no witness",
			text:    text,
			steps:   []Step{advise("Add a witness", "pmsapp node token --witness")},
		}
	},
	effect:   noneSoFar + "If either node fails, the I/O of all guests is paused.",
	resolved: "the cluster no longer depends on exactly two votes",
	causes:   func(_ Subject, _ Voters, d Dependencies) []ID { return d.FaultsOfQuorum() },
	buttons: func(_ Subject, a Voters) []Button {
		if a.StorageNodes < 2 {
			return []Button{guideButton("Add a storage node…", "add-node", nil)}
		}

		return []Button{guideButton("Add a witness…", "add-node", choices{"witness": "1"})}
	},
})

// DescribeEvenVotes says that four or six votes are no better than one vote fewer. It returns "" for other numbers;
// two votes have a warning.
func DescribeEvenVotes(votes int) string {
	if votes != 4 && votes != 6 {
		return ""
	}

	return fmt.Sprintf("%d votes survive no more failures than %d. With a witness as one more vote, one more node may "+
		"fail.", votes, votes-1)
}

// Election has the arguments of the warning NoLeader.
type Election struct {
	Voters        int      `json:"voters"`
	Lacking       int      `json:"lacking"`              // how many more nodes have to answer
	Offline       []string `json:"away,omitempty"`       // the voting nodes that are dead
	PeerAddresses []string `json:"looked_for,omitempty"` // the addresses at which the node looks for the others
	Unfit         []Unfit  `json:"unfit,omitempty"`
	NoCatalog     bool     `json:"no_catalog,omitempty"` // no leader has sent the catalog to this node yet
	// LastSurvivor is set if this is a storage node of a cluster with three or more nodes, and it reaches none of the
	// others.
	LastSurvivor bool `json:"last,omitempty"`
	// Recovery says how the survivors go on if the missing nodes are gone for good.
	Recovery Recovery `json:"recovery,omitzero"`
}

// Unfit is a storage node that cannot lead.
type Unfit struct {
	Node  string `json:"node"`
	Error string `json:"error"`
}

// NoLeader warns that the cluster has no leader. Its subject is the cluster.
var NoLeader = declare(declaration[Election]{
	Kind: "no-leader", Level: Warn, Delay: 5, View: "nodes", Topic: service,
	Means:    "There is [no quorum](RECOVERY.md#no-quorum-half-of-the-nodes-or-more-are-dead), and so no leader.",
	describe: describeElection,
	isByHand: true,
	effect:   "The I/O of all guests is paused. What was written is safe.",
	resolved: "the cluster has a leader again",
	causes: func(_ Subject, a Election, _ Dependencies) []ID {
		if a.Lacking > 0 || len(a.Unfit) == 0 {
			return nil
		}

		return []ID{StateDisk.ID(Node(a.Unfit[0].Node))}
	},
	buttons: func(_ Subject, a Election) []Button {
		return []Button{
			guideButton("Force quorum…", "go-alone", nil).onlyIf(a.Recovery.mayForce()),
			guideButton("Enter new addresses…", "meet", nil).onlyIf(len(a.PeerAddresses) > 0),
		}
	},
})

func describeElection(_ Subject, a Election) description {
	d := a.describeWait()
	for _, u := range a.Unfit {
		d.text += fmt.Sprintf("; %s cannot lead: %s", u.Node, u.Error)
	}
	if a.NoCatalog {
		d.text += "; this node cannot list the volumes until there is a quorum"
	}

	return d
}

// describeWait says which nodes would bring the quorum back.
func (a Election) describeWait() description {
	text := fmt.Sprintf("no quorum: %d of %d voting nodes are needed", a.Voters/2+1, a.Voters)
	lookCloser := []Step{
		detail("Check that no firewall blocks the cluster port (address.cluster, by default 7460)"),
		readLogStep("this node"),
	}

	if a.Lacking == 0 || len(a.Offline) == 0 {
		wait := briefly("If this lasts, look for a firewall between them", "pmsapp check")

		return description{
			summary: "have not elected a leader",
			who:     "the nodes",
			text:    text,
			steps:   slices.Concat([]Step{wait}, lookCloser, a.Recovery.steps(step)),
		}
	}

	text += "; waiting for " + strings.Join(a.Offline, " or ")
	if a.Lacking > 1 {
		text += fmt.Sprintf(" (%d of them)", a.Lacking)
	}

	steps := []Step{briefly(humanize.Plural(a.Offline, "Switch it on, or check its network and firewall.",
		"Switch "+humanize.Listed(a.Offline, "and")+" on, or check the network and firewalls.") +
		" What was written is safe")}
	if len(a.PeerAddresses) > 0 {
		text += "; this node looks for the others at " + strings.Join(a.PeerAddresses, ", ")
		steps = append(steps, step("If the other nodes have got new addresses, name each of these here",
			"pmsapp cluster rediscover ADDRESS"))
	}

	return description{
		summary: humanize.Plural(a.Offline, "is", "are") + " offline",
		who:     humanize.Plural(a.Offline, "node ", "nodes ") + listNodes(a.Offline),
		text:    text,
		steps:   slices.Concat(steps, lookCloser, a.Recovery.steps(advise)),
	}
}

// Absence has the arguments of the warning NodeOffline.
type Absence struct {
	NotJoined bool `json:"not_joined,omitempty"` // the node belongs to the lineage that the cluster has left
	CanRejoin bool `json:"can_rejoin,omitempty"` // such a node will learn that it is superseded when it starts
	// QuorumForced says that the cluster which the node has not joined began with a forced quorum.
	QuorumForced bool `json:"quorum_forced,omitempty"`
	// WitnessSince is when the node went offline. It is set only if the node is a witness in a cluster with three
	// voters, and has been offline for at least a day.
	WitnessSince time.Time `json:"witness_since,omitzero"`
	// HasOnlyInSync is set if a volume waits for the node, because its other replicas are stale.
	HasOnlyInSync bool `json:"has_only_in_sync,omitempty"`
	// UnreachableAt is the node's address, if the node runs and calls the leader, which cannot connect to it.
	UnreachableAt string `json:"unreachable_at,omitempty"`
	// NoQuorum says that no majority is alive, so the node can be neither replaced nor removed.
	NoQuorum bool `json:"no_quorum,omitempty"`
	// ClusterFull says that no further node can join before one is removed.
	ClusterFull bool `json:"cluster_full,omitempty"`
}

// NodeOffline warns that a node is offline. Its subject is a node.
var NodeOffline = declare(declaration[Absence]{
	Kind: "node-away", Level: Warn, Delay: 5, View: "nodes", Topic: service,
	Means: "A node [is offline](RECOVERY.md#a-node-is-dead), runs but [cannot be " +
		"reached](REQUIREMENTS.md#ports-and-firewall), or [has not joined again](RECOVERY.md#a-superseded-node).",
	describe: describeAbsence,
	isByHand: true,
	effect: "Guests on other hosts keep running. If the whole host is down, so are its own guests, unless HA " +
		"restarts them. Data on this node has one replica less until it is back.",
	resolved: "%s is online again",
	causes: func(s Subject, a Absence, d Dependencies) []ID {
		if a.NotJoined {
			return []ID{SplitBrain.ID(s), Superseded.ID(s)}
		}

		return d.FaultsOfQuorum()
	},
	buttons: func(s Subject, a Absence) []Button {
		if a.NoQuorum {
			return nil
		}

		return []Button{replaceNodeButton(s.Name),
			guideButton("Remove "+s.Name+"…", "remove-node", choices{"node": s.Name})}
	},
})

func describeAbsence(s Subject, a Absence) description {
	remove := "pmsapp node remove " + s.Name

	switch {
	case a.NotJoined:
		return a.describeNotJoined(s)
	case a.UnreachableAt != "":
		return description{
			summary: "runs, but cannot be reached",
			text:    fmt.Sprintf("%s runs, but the leader cannot reach it at %s", s, a.UnreachableAt),
			steps: []Step{
				advise("Open "+a.UnreachableAt+" for TCP and UDP in its firewall, and check it there", "pmsapp check"),
				step("Or set address.cluster to an address that the other nodes reach without NAT, and restart the " +
					"node"),
				detail("Such an address is in the host's network for a container, or in a VPN"),
			},
		}
	case !a.WitnessSince.IsZero():
		return description{
			summary: "has been offline for more than a day",
			text: fmt.Sprintf("%s, the witness, has not answered since %s, so all volumes stop if another node "+
				"fails", s, minute(a.WitnessSince)),
			steps: []Step{
				advise("Switch this witness on, or else reinstall it", "pmsapp join --witness --reinstalled"),
				detail("If its machine runs, start pmsApp there", "systemctl start pmsapp"),
				readLogStep(s.Name),
				step("Or remove it, so that either of the other two can force quorum without a loss", remove),
			},
		}
	}

	text := s.String() + " is offline"
	steps := []Step{
		briefly("Switch "+s.Name+" on, check its network, and start pmsApp there", "systemctl start pmsapp"),
		detail("It rejoins by itself, and its replicas resync. If it does not, read its log", readLog),
	}

	switch {
	case a.NoQuorum:
		text += "; it can be replaced or removed only when the cluster has a quorum again"
	case a.HasOnlyInSync:
		text += ", and has the only in-sync replica of some volumes, which return with it"
		steps = append(steps, step("If it never comes back, go on without the newest writes",
			"pmsapp volume force VOLUME"))
	case a.ClusterFull:
		steps = append(steps, step("If it never comes back, remove it", remove), step("A new machine can then join"))
	default:
		steps = append(steps, step("If it never comes back, let a new machine join, and replace it",
			"pmsapp node replace "+s.Name+" NEW"))
	}

	return description{summary: "is offline", text: text, steps: steps}
}

func (a Absence) describeNotJoined(s Subject) description {
	const summary = "has not joined the new cluster"

	text := s.String() + " has not joined since " +
		textIf(a.QuorumForced, "the quorum was forced", "the catalog was restored")
	if a.CanRejoin {
		return description{
			summary: summary,
			text:    text,
			steps: []Step{
				advise("Start it where it reaches this node, and let it rejoin", "pmsapp node rejoin "+s.Name),
				step("If it has lost its state directory, let it join under its old name and with its pools"),
				step("If it is gone for good, remove it", "pmsapp node remove "+s.Name),
			},
		}
	}

	return description{
		summary: summary,
		text:    text + "; it cannot be notified that it is superseded, and could serve old data",
		steps: []Step{
			advise("Do not start pmsApp there before you have put its state directory aside. Then let it join",
				"pmsapp node token"),
			moveStateStep(s.Name),
			joinAgainStep(),
		},
	}
}
