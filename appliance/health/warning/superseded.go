package warning

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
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

// rejoin returns a Brief that advises to let the superseded node rejoin.
func (a FormerCluster) rejoin(s Subject, summary, do string) Brief {
	if a.Here {
		do = fmt.Sprintf("On %s, let it rejoin.", a.successor())
	}
	return NewBrief(summary, do, "pmsapp node rejoin", s.Name)
}

func (a FormerCluster) reason(s Subject) string {
	if !a.Here || a.By == "" {
		return fmt.Sprintf("%s belongs to a superseded cluster, so it serves nothing", s)
	}
	return fmt.Sprintf("%s serves nothing, because %s has begun a newer cluster at %s", s, a.By, minute(a.Since))
}

// Superseded warns that a node of the former cluster still runs. Its subject is a node.
var Superseded = declare(declaration[FormerCluster]{
	Kind: "superseded", Level: Warn, Delay: 5, View: "nodes", Topic: service, Cases: []Case{
		{"A node of the former cluster runs, and serves nothing.", "[Let it rejoin](RECOVERY.md#a-superseded-node)."}},
	brief: func(s Subject, a FormerCluster) Brief { return a.rejoin(s, "is superseded", "Let it rejoin.") },
	text: func(s Subject, a FormerCluster) string {
		return fmt.Sprintf("%s; run pmsapp node rejoin %s%s", a.reason(s), s.Name,
			textIf(a.Here, " on "+a.successor(), ""))
	},
	remedy: func(s Subject, a FormerCluster) *Remedy {
		if a.Here {
			return nil
		}
		return &Remedy{Label: "Rejoin " + s.Name, Command: "pmsapp node rejoin " + s.Name,
			Path:   "/v1/nodes/" + url.PathEscape(s.Name) + "/rejoin",
			Effect: "The node restarts as a member of this cluster, and its replicas get a full resync."}
	},
	effect:   stopsNone + "That node serves nothing, and its replicas get no writes.",
	resolved: "%s no longer runs the former cluster",
	steps:    func(s Subject, a FormerCluster) []Step { return []Step{rejoinStep(s, a)} },
})

// SplitBrain warns that a node of the former cluster has diverged, or may still serve (split brain). Its subject is a
// node.
var SplitBrain = declare(declaration[FormerCluster]{
	Kind: "split-brain", Level: Critical, Delay: 1, View: "nodes", Topic: service, Cases: []Case{
		{"A superseded node has writes that the cluster lacks.", "[Choose a side](RECOVERY.md#a-split-brain)."},
		{"A node of the former cluster runs, and cannot be notified.", "[Stop it](RECOVERY.md#a-superseded-node)."}},
	Worse:    "The node cannot be notified that it is superseded.",
	severity: func(a FormerCluster) int { return severityIf(a.Unaware) },
	brief: func(s Subject, a FormerCluster) Brief {
		if a.Unaware {
			return NewBrief("runs the former cluster, and may serve old data (split brain)",
				"Stop pmsApp on "+s.Name+" now.", "systemctl disable --now pmsapp")
		}
		return a.rejoin(s, "has writes that "+textIf(a.Here, a.successor(), "this cluster")+" lacks (split brain)",
			"If this cluster has the data that you want, let the node rejoin.")
	},
	text: func(s Subject, a FormerCluster) string {
		if a.Unaware {
			return fmt.Sprintf("split brain: %s runs the former cluster, and cannot be notified that it is "+
				"superseded; stop pmsApp there now, and see \"A superseded node\" in /usr/share/doc/pmsapp/RECOVERY.md",
				s)
		}
		return fmt.Sprintf("split brain: %s; it has writes to %s that %s lacks, and keeps them until you choose a "+
			"side: see \"A split brain\" in /usr/share/doc/pmsapp/RECOVERY.md", a.reason(s), humanize.Names(a.Volumes),
			textIf(a.Here, a.successor(), "this cluster"))
	},
	effect:   "Guests that use the former cluster see other data, and one side's writes will be given up.",
	resolved: "the split brain with %s is over",
	buttons: func(_ Subject, a FormerCluster) []Button {
		return []Button{actionButton("rejoin").onlyIf(!a.Here && !a.Unaware)}
	},
	steps: func(s Subject, a FormerCluster) []Step {
		if a.Unaware {
			return []Step{
				step("Stop the guests that use the former cluster."),
				moveStateStep(s.Name),
				joinAgainStep(),
			}
		}

		return []Step{
			step("Both sides have their own data of " + strings.Join(a.Volumes,
				", ") + ". Nothing on " + s.Name + " changes until you choose a side."),
			step("Stop the guests that " + s.Name + " has served. Usually the newer cluster has the data that you " +
				"want."),
			rejoinStep(s, a),
			step("To keep the data of "+s.Name+" instead, stop all guests, and pmsApp on all other nodes. Then type "+
				"on "+s.Name+":", "pmsapp cluster force-quorum --new-cluster"),
		}
	},
})

func rejoinStep(s Subject, a FormerCluster) Step {
	where := textIf(a.Here, " in the web interface of "+cmp.Or(a.By, "the newer cluster")+", or type there", "")
	return step("Let "+s.Name+" rejoin"+where+":", "pmsapp node rejoin "+humanize.Word(s.Name))
}
