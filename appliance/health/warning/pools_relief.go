package warning

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/humanize"
)

// Relief is a part of the arguments of the warnings about space. It says how the pool gets more space without a
// deletion. Package capacity decides that, and has checked it against the commands.
type Relief struct {
	Outgrown
	Writable int64 `json:"writable"`        // how many more bytes the pool's volumes can write
	Moves    int   `json:"moves,omitempty"` // how many replicas `pool rebalance` would move out of the pool
	// DiskSize is how many bytes a new disk must have. It is 0 if no new disk is needed.
	DiskSize int64 `json:"disk_size,omitempty"`
	// Snapshots is how many bytes the snapshots of the volume that has outgrown the pool take, if they matter.
	Snapshots int64 `json:"snapshot_bytes,omitempty"`
	// Bound names the size or the reserve at which the pool stops, as in "its size of 200 GiB". It may be empty.
	Bound string `json:"bound,omitempty"`

	Do      string `json:"todo,omitempty"`    // as in Brief
	Command string `json:"command,omitempty"` // as in Brief
}

// Outgrown names a volume that fills a pool, and that can take more than the pool has, with its snapshots. A replica
// cannot span pools, so another pool of that size would not help.
type Outgrown struct {
	Volume  string `json:"outgrown_by,omitempty"` // empty: there is no such volume
	CanJoin bool   `json:"can_join,omitempty"`    // the node's empty disks, if joined, could take the replicas
	// CanRebuild says that the node has an empty pool, and that other nodes have the volumes of the full one.
	CanRebuild bool `json:"can_rebuild,omitempty"`
}

// Brief returns the Brief of a pool that needs more space.
func (r Relief) Brief(summary string) Brief { return r.describe(summary, "").brief() }

// describe describes a pool that needs more space. The parameter text says how full it is.
func (r Relief) describe(summary, text string) description {
	if r.Writable >= 1<<20 {
		text += "; its volumes can write " + humanize.Bytes(r.Writable) + " more"
	}

	if r.Bound != "" {
		text += "; it stops at " + r.Bound
	}

	if r.Volume != "" {
		text += "; volume " + r.Volume + " cannot span pools"
	}

	if r.Snapshots > 0 {
		text += ", and its snapshots take " + humanize.Bytes(r.Snapshots) +
			", which you can delete if its files are intact"
	}

	needsDisks := r.DiskSize > 0 || r.CanJoin || r.CanRebuild
	d := description{summary: summary, text: text, guide: textIf(needsDisks, "add-disk", "")}
	if r.Do != "" {
		d.steps = []Step{advise(r.Do, r.Command)}
	}

	return d
}

func (r Relief) buttons(pool Subject) []Button {
	return slices.Concat([]Button{actionButton("rebalance").onlyIf(r.Moves > 0)}, freeSpaceButtons(pool),
		[]Button{actionButton("pool-bounds").onlyIf(r.Bound != "")})
}
