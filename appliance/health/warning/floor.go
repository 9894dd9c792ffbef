package warning

import "github.com/pmsapp/pmsapp/internal/humanize"

// FloorWait has the arguments of the warning UpgradeWaits.
type FloorWait struct {
	// Nodes lists the other nodes that last ran a release which is too old for the raise of the catalog. If there are
	// none, the raise waits for a leader with this release.
	Nodes []string `json:"nodes,omitempty"`
}

// Reason says why the node serves nothing.
func (a FloorWait) Reason() string {
	const cause = "the catalog is too old for this release, and its upgrade waits for "
	if len(a.Nodes) == 0 {
		return cause + "a leader that has this release"
	}

	return cause + humanize.Names(a.Nodes)
}

// Advice says how the wait ends.
func (a FloorWait) Advice() string { return clauses(a.steps()) }

func (FloorWait) steps() []Step {
	return []Step{
		advise("Install this release on all nodes, and start them"),
		step("If the other nodes still serve, finish their last upgrade there instead, which stops no guest"),
		step("If one is dead, " + seeManual("If a node is dead", "UPGRADE")),
	}
}

// UpgradeWaits warns that the catalog is below catalog.Floor. Its subject is the cluster.
var UpgradeWaits = declare(declaration[FloorWait]{
	Kind: "upgrade-waits", Level: Critical, Delay: 1, View: "nodes", Topic: service,
	Means: "The catalog is [too old for this release](UPGRADE.md#from-an-older-release).",
	describe: func(_ Subject, a FloorWait) description {
		awaited := "a leader that has this release"
		if len(a.Nodes) > 0 {
			awaited = humanize.Names(a.Nodes)
		}

		return description{summary: "waits for " + awaited, who: "the upgrade", text: a.Reason(), steps: a.steps()}
	},
	effect:   "Nodes with this release serve nothing until the catalog is upgraded.",
	resolved: "the catalog is new enough for this release",
})
