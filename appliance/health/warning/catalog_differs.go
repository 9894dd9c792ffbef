package warning

import (
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// CatalogDiffers warns that a node's catalog is not the same as that of the others. Its subject is that node. Its alarm
// is the only record of the difference, and only a comparison ends it (appliance/admin/catalogcheck).
var CatalogDiffers = declare(declaration[None]{
	Kind: "catalog-differs", Level: Critical, Delay: 1, View: "nodes", Topic: service,
	Means: "A node has [other settings or files](RECOVERY.md#the-catalogs-differ) than the rest.",
	describe: func(s Subject, _ None) description {
		return description{
			summary: "has another catalog than the other nodes",
			text:    "the catalog of " + s.Name + " differs from that of other nodes",
			steps: []Step{
				advise("See which volumes and files differ", "pmsapp catalog compare"),
				detail("Find out whether " + s.Name +
					" has led since they differ. If so, its catalog may be the right one"),
				step("Keep one of the catalogs: " + seeManual("The catalogs differ", "RECOVERY")),
			},
		}
	},
	effect:   "Guests may get other files or older data when another node leads.",
	resolved: "the catalog of %s no longer differs",
})

// HasOddCatalog tells whether a state records that the catalog of a node differs from that of the others.
func HasOddCatalog(st *catalog.State, n ids.Node) bool {
	if len(st.Alarms) == 0 {
		return false
	}

	w := CatalogDiffers.About(Node(st.Nodes[n].Name), None{})

	return MatchAlarms([]Warning{w}, st)[0].Has != nil
}
