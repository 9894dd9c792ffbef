package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// WriteCount tells how many times the catalog of a Raft identity was written durably ("Evidence, looked for before Raft
// starts" in cluster/DESIGN.md). The number only grows. If a catalog has a lower number than a record elsewhere, its
// disk was reverted to an earlier state (invariant 9). The zero value stands for no information.
type WriteCount struct {
	Node  ids.Node
	Count uint64
}
