package api

// CatalogComparison is the result of comparing the catalogs of the nodes at one index of the log.
type CatalogComparison struct {
	Index uint64 `json:"index"`
	// Reference is the node with which the others were compared. It is one of the majority, if there is one. That does
	// not prove its catalog right.
	Reference   string              `json:"reference"`
	Nodes       []ComparedNode      `json:"nodes"`       // sorted by name
	Differences []CatalogDifference `json:"differences"` // empty if the compared catalogs are equal
}

// These are the values of ComparedNode.Result.
const (
	CatalogEqual       = "equal"
	CatalogDiffers     = "differs"
	CatalogNotCompared = "not-compared"
)

// ComparedNode says whether a node has the same catalog as the reference.
type ComparedNode struct {
	Name   string `json:"name"`
	Result string `json:"result"`        // "equal", "differs" or "not-compared"
	Why    string `json:"why,omitempty"` // why it was not compared, for people
}

// CatalogDifference says how a node differs from the reference, in one volume or in the rest of the catalog.
type CatalogDifference struct {
	Node   string `json:"node"`
	Volume string `json:"volume,omitempty"`  // absent: the difference belongs to no volume
	OnlyOn string `json:"only_on,omitempty"` // the one of the two nodes that has the volume, if the other lacks it
	// Parts names what differs, for people. Releases may change these words.
	Parts []string        `json:"parts"`
	Files []DifferingFile `json:"files,omitempty"` // at most 1000
	// MoreFiles says that Files may be incomplete.
	MoreFiles bool `json:"more_files,omitempty"`
}

// DifferingFile is a file whose name, attributes or extents differ between two nodes. Clients know a file by its inode
// number, so the two nodes may have different paths for it.
type DifferingFile struct {
	Inode         uint64 `json:"inode"`
	Path          string `json:"path,omitempty"`           // on the node that differs; absent: it lacks the file
	ReferencePath string `json:"reference_path,omitempty"` // on the reference; absent: it lacks the file
}

// CompareCatalogsEndpoint compares the catalogs of the nodes now. A difference is no error.
var CompareCatalogsEndpoint = declare[None, None, CatalogComparison](row{
	pattern: "POST /v1/catalog/compare", at: leaderAnyway, may: admin, names: "-",
	does:     "compares the catalogs of the nodes, and begins or ends the warning catalog-differs",
	client:   "CompareCatalogs",
	audit:    []string{"compared the catalogs of the nodes"},
	commands: []string{"catalog compare"},
})
