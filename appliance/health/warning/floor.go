package warning

import (
	"github.com/pmsapp/pmsapp/internal/humanize"
)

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
func (FloorWait) Advice() string {
	return "install this release on all nodes, and start them; if one is dead, see \"If a node is dead\" in " +
		"/usr/share/doc/pmsapp/UPGRADE.md"
}

// UpgradeWaits warns that the catalog is below catalog.Floor. Its subject is the cluster.
var UpgradeWaits = declare(declaration[FloorWait]{
	Kind: "upgrade-waits", Level: Critical, Delay: 1, View: "nodes", Topic: service, Cases: []Case{
		{"The catalog is too old for this release.", "[Upgrade all nodes](UPGRADE.md#from-an-older-release)."}},
	brief: func(_ Subject, a FloorWait) Brief {
		summary := "waits for a leader that has this release"
		if len(a.Nodes) > 0 {
			summary = "waits for " + humanize.Names(a.Nodes)
		}

		return byFirstStep(summary).WithSubject("the upgrade")
	},
	text:     func(_ Subject, a FloorWait) string { return a.Reason() + ": " + a.Advice() },
	effect:   "Nodes with this release serve nothing until the catalog is upgraded.",
	resolved: "the catalog is new enough for this release",
	steps: func(Subject, FloorWait) []Step {
		return []Step{
			step("Install this release on all nodes, and start them. The leader then upgrades the catalog."),
			step("If a node is dead, install the former release again, and remove that node. Then upgrade the others."),
		}
	},
})
