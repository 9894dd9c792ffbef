package warning

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// This file defines the warnings about the nodes of a cluster that a forced quorum or a restore has superseded.

// FormerCluster has the arguments of the warnings Superseded and SplitBrain.
type FormerCluster struct {
	// The field Here is set if the superseded node itself reports the warning. In that case the field By names the node
	// on which the newer cluster began, and Since is when it began. These two fields are empty if the superseded node's
	// record of the newer cluster is corrupt.
	Here  bool      `json:"here,omitempty"`
	By    string    `json:"by,omitempty"`
	Since time.Time `json:"since,omitzero"`
	// Volumes lists the volumes for which the node has writes that the newer cluster lacks.
	Volumes []string `json:"volumes,omitempty"`
	Unaware bool     `json:"unaware,omitempty"` // the node runs, and cannot be notified that it is superseded
}

func (a FormerCluster) successor() string { return textIf(a.By == "", "the newer cluster", a.By) }

func (a FormerCluster) reason(s Subject) string {
	if !a.Here || a.By == "" {
		return fmt.Sprintf("%s belongs to a superseded cluster, so it serves nothing", s)
	}
	return fmt.Sprintf("%s serves nothing, because %s has begun a newer cluster at %s", s, a.By, minute(a.Since))
}

// Superseded warns that a node of the former cluster still runs. Its subject is a node.
var Superseded = declare(declaration[FormerCluster]{
	Kind: "superseded", Level: Warn, Delay: 5, View: "nodes", Topic: service,
	Means: "A [node of the former cluster](RECOVERY.md#a-superseded-node) runs, and serves nothing.",
	describe: func(s Subject, a FormerCluster) description {
		rejoin := advise(textIf(a.Here, "On "+a.successor()+", let it rejoin", "Let it rejoin"),
			"pmsapp node rejoin "+s.Name)
		if !a.Here {
			rejoin = rejoin.withRemedy(Remedy{Label: "Rejoin " + s.Name, Path: pathOf("nodes", s) + "/rejoin",
				Effect: "The node restarts as a member of this cluster, and its replicas get a full resync."})
		}

		return description{summary: "is superseded", text: a.reason(s), steps: []Step{rejoin}}
	},
	isByHand: true,
	effect:   stopsNone + "That node serves nothing, and its replicas get no writes.",
	resolved: "%s no longer runs the former cluster",
})

// SplitBrain warns that a node of the former cluster has diverged, or may still serve (split brain). Its subject is a
// node.
var SplitBrain = declare(declaration[FormerCluster]{
	Kind: "split-brain", Level: Critical, Delay: 1, View: "nodes", Topic: service,
	Means: "A superseded node has [writes that the cluster lacks](RECOVERY.md#a-split-brain), or runs and [cannot " +
		"be notified](RECOVERY.md#a-superseded-node).",
	Worse:    "It cannot be notified.",
	severity: func(a FormerCluster) int { return severityIf(a.Unaware) },
	describe: describeSplitBrain,
	isByHand: true,
	effect:   "Guests that use the former cluster see other data, and one side's writes will be given up.",
	resolved: "the split brain with %s is over",
	buttons: func(_ Subject, a FormerCluster) []Button {
		return []Button{actionButton("rejoin").onlyIf(!a.Here && !a.Unaware)}
	},
})

func describeSplitBrain(s Subject, a FormerCluster) description {
	if a.Unaware {
		return description{
			summary: "runs the former cluster, and may serve old data (split brain)",
			text: "split brain: " + s.String() +
				" runs the former cluster, and cannot be notified that it is superseded",
			steps: []Step{
				detail("Stop the guests that use the former cluster"),
				advise("Stop pmsApp on "+s.Name+" now", "systemctl disable --now pmsapp"),
				step("Then " + seeManual("A superseded node", "RECOVERY")),
				moveStateStep(s.Name),
				joinAgainStep(),
			},
		}
	}

	newer := textIf(a.Here, a.successor(), "this cluster")

	return description{
		summary: "has writes that " + newer + " lacks (split brain)",
		text: fmt.Sprintf("split brain: %s; it has writes to %s that %s lacks, and keeps them until you choose a "+
			"side", a.reason(s), humanize.Names(a.Volumes), newer),
		steps: []Step{
			step("First " + seeManual("A split brain", "RECOVERY")),
			detail("Stop the guests that " + s.Name +
				" has served. Usually the newer cluster has the data that you want"),
			advise("If "+newer+" has the data that you want, let the node rejoin"+textIf(a.Here, " there", ""),
				"pmsapp node rejoin "+s.Name),
			detail("To keep the data of "+s.Name+" instead, stop all guests, and pmsApp on all other nodes. Then "+
				"type on "+s.Name, "pmsapp cluster force-quorum --new-cluster"),
		},
	}
}
