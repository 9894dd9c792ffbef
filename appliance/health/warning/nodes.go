package warning

import (
	"fmt"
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
	Kind: "two-voters", Level: Warn, Delay: 15, View: "nodes", Topic: service, Cases: []Case{
		{"Only two nodes vote, so service stops if either fails.", "Add a witness, or a second storage node."}},
	brief: func(_ Subject, a Voters) Brief {
		if a.StorageNodes < 2 {
			return NewBrief("has only one storage node", "Add a second one.", "pmsapp node token")
		}
		return NewBrief("has two nodes and no witness", "Add a witness.", "pmsapp node token --witness")
	},
	text: func(_ Subject, a Voters) string {
		add := "a witness (pmsapp join --witness)"
		if a.StorageNodes < 2 {
			add = "a storage node (pmsapp join), which has the third vote and can hold second replicas"
		}
		return "only two nodes vote, so all volumes stop while either of them is down; add " + add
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
	Kind: "no-leader", Level: Warn, Delay: 5, View: "nodes", Topic: service, Cases: []Case{
		{"There is no quorum, and so no leader.", "Bring nodes back; look at `address.cluster` between them."}},
	Note: "If they are gone for good, " +
		"[force the quorum](RECOVERY.md#no-quorum-half-of-the-nodes-or-more-are-dead).",
	brief: func(_ Subject, a Election) Brief {
		if a.Lacking == 0 || len(a.Offline) == 0 {
			return NewBrief("have not elected a leader", "If this lasts, look for a firewall between them.",
				"pmsapp check").WithSubject("the nodes")
		}
		b := NewBrief(humanize.Plural(a.Offline, "is", "are")+" offline", humanize.Plural(a.Offline,
			"Switch it on, or check its network and firewall.",
			"Switch "+humanize.Listed(a.Offline, "and")+" on, or check the network and firewalls.")+
			" What was written is safe.").WithSubject(humanize.Plural(a.Offline, "node ", "nodes ") +
			listNodes(a.Offline))

		return a.Recovery.addTo(b)
	},
	text: func(_ Subject, a Election) string {
		text := fmt.Sprintf("no quorum: %d of %d voting nodes are needed", a.Voters/2+1, a.Voters)
		if a.Lacking > 0 && len(a.Offline) > 0 {
			text += "; waiting for " + strings.Join(a.Offline, " or ")
			if a.Lacking > 1 {
				text += fmt.Sprintf(" (%d of them)", a.Lacking)
			}
			if len(a.PeerAddresses) > 0 {
				text += fmt.Sprintf("; this node looks for the others at %s: if they have got new addresses, run "+
					"pmsapp cluster rediscover ADDRESS here, with the new address of each",
					strings.Join(a.PeerAddresses, ", "))
			}
		}
		if a.Recovery.Procedure != "" {
			text += "; " + a.Recovery.Advice()
		}
		for _, u := range a.Unfit {
			text += fmt.Sprintf("; %s cannot lead: %s", u.Node, u.Error)
		}
		if a.NoCatalog {
			text += "; this node cannot list the volumes until there is a quorum"
		}
		return text
	},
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
	steps: func(_ Subject, a Election) []Step {
		return append([]Step{
			step(a.firstStep()),
			step("Check the network between the nodes, and that no firewall blocks the cluster port " +
				"(address.cluster, by default 7460)."),
			readLogStep("this node"),
		}, a.Recovery.steps()...)
	},
})

// firstStep says which nodes would bring the quorum back.
func (a Election) firstStep() string {
	switch {
	case len(a.Offline) == 0:
		return "Wait for some seconds: the nodes may be electing a leader."
	case a.Lacking > 1:
		return fmt.Sprintf("Start at least %d of %s.", a.Lacking, humanize.Listed(a.Offline, "and"))
	}

	return "Start " + strings.Join(a.Offline, " or ") + "."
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
	Kind: "node-away", Level: Warn, Delay: 5, View: "nodes", Topic: service, Cases: []Case{
		{"A node is offline.", "See [A node is dead](RECOVERY.md#a-node-is-dead)"},
		{"A node runs, but cannot be reached.", "[Open its ports](REQUIREMENTS.md#ports-and-firewall)"}},
	Note: "The warning also names [superseded nodes](RECOVERY.md#a-superseded-node) that have not joined again.",
	brief: func(s Subject, a Absence) Brief {
		switch {
		case a.CanRejoin:
			return NewBrief("has not joined the new cluster",
				"Start it where it reaches this node. Then let it rejoin.",
				"pmsapp node rejoin", s.Name)
		case a.NotJoined:
			return NewBrief("has not joined the new cluster", "Do not start pmsApp there as it is. Put its state "+
				"directory aside, and let it join.", "pmsapp node token")
		case a.UnreachableAt != "":
			return NewBrief("runs, but cannot be reached", "Let the other nodes reach "+a.UnreachableAt+
				" by TCP and UDP, without NAT. Check its firewall there.", "pmsapp check")
		case !a.WitnessSince.IsZero():
			return NewBrief("has been offline for more than a day", "Switch this witness on, or else reinstall it.",
				"pmsapp join --witness --reinstalled")
		}
		return NewBrief("is offline", "Switch "+s.Name+" on, check its network, and start pmsApp there.",
			"systemctl start pmsapp")
	},
	text: func(s Subject, a Absence) string {
		if a.NotJoined {
			since := textIf(a.QuorumForced, "the quorum was forced", "the catalog was restored")
			return s.String() + " has not joined since " + since + textIf(a.CanRejoin,
				"; start it where it reaches this cluster, and run pmsapp node rejoin "+s.Name+
					" (a machine that has lost its state directory needs pmsapp join); if it is gone for good, run "+
					"pmsapp node remove "+s.Name,
				"; it cannot be notified that it is superseded, so do not start pmsApp there before you have put its "+
					"state directory aside")
		}
		if a.UnreachableAt != "" {
			return s.String() + " runs, but the leader cannot reach it at " + a.UnreachableAt + "; open that port " +
				"for TCP and UDP, or set address.cluster to an address that the other nodes reach without NAT"
		}
		if !a.WitnessSince.IsZero() {
			return fmt.Sprintf("%s, the witness, has not answered since %s, so all volumes stop if another node "+
				"fails; reinstall it (pmsapp join --witness --reinstalled), or run pmsapp node remove %s, so that "+
				"either of the other two can force quorum without a loss", s, minute(a.WitnessSince), s.Name)
		}
		if a.NoQuorum {
			return s.String() + " is offline; it can be replaced or removed only when the cluster has a quorum again"
		}
		if a.HasOnlyInSync {
			return s.String() + " is offline, and has the only in-sync replica of some volumes, which return with " +
				"it; if it never comes back, pmsapp volume force VOLUME goes on without the newest writes"
		}
		if a.ClusterFull {
			return fmt.Sprintf("%s is offline; if it never comes back, run pmsapp node remove %s, which makes room "+
				"for a new machine", s, s.Name)
		}
		return fmt.Sprintf("%s is offline; if it never comes back, let a new machine join, and run pmsapp node "+
			"replace %s NEW", s, s.Name)
	},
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
	steps: func(s Subject, a Absence) []Step {
		if a.CanRejoin {
			return []Step{
				step("Switch " + s.Name + " on, in a network where it reaches this node. It learns that it is " +
					"superseded, and serves nothing."),
				step("Press the button that then appears here, or type:", "pmsapp node rejoin "+humanize.Word(s.Name)),
				step("If it has lost its state directory, let it join under its old name and with its pools."),
			}
		}

		if a.NotJoined {
			return []Step{
				step("Do not start pmsApp on " + s.Name + " as it is: it cannot learn that it is superseded, and " +
					"could serve old data."),
				moveStateStep(s.Name),
				joinAgainStep(),
			}
		}

		if a.UnreachableAt != "" {
			return []Step{
				step("On "+s.Name+", open "+a.UnreachableAt+" for TCP and UDP in the firewall, and check it:",
					"pmsapp check"),
				step("If that address is behind NAT, give the node one that the others reach: the host's network " +
					"for a container, or a VPN. Write it into address.cluster, and restart the node."),
			}
		}

		return []Step{
			step("Check that the machine of " + s.Name + " is switched on, and that its network cable is plugged in."),
			step("Start pmsApp on "+s.Name+". It rejoins by itself, and its replicas resync.",
				"systemctl start pmsapp"),
			readLogStep(s.Name),
		}
	},
})
