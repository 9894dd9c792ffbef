package api

// PoolBounds has what keeps a directory from filling its file system, and a thin volume its thin pool. Sizes are in
// bytes.
type PoolBounds struct {
	Size    int64 `json:"size,omitempty"`    // the most that the pool's own files may take; absent: no limit
	Reserve int64 `json:"reserve,omitempty"` // how much of the file system or thin pool it leaves free
	IsNamed bool  `json:"named,omitempty"`   // an admin has chosen them
	// Growable is by how much a larger size could raise the pool's free space.
	Growable int64 `json:"growable,omitempty"`
	// OnSystemDisk says that the pool shares its file system with the operating system or the node's state.
	OnSystemDisk bool `json:"on_system_disk,omitempty"`
	// OnThinVolume says that the pool is a thin volume of LVM.
	OnThinVolume bool `json:"on_thin_volume,omitempty"`
	// Automatic is the size that the pool has given itself: what it has, plus what is free below it outside the
	// reserve. It rises at once, and falls slowly.
	Automatic int64 `json:"automatic_size,omitempty"`
	// ProvisioningSize is the size by which over-provisioning is limited. It ignores the automatic size. If it is
	// absent, the pool's size counts.
	ProvisioningSize int64 `json:"provisioning_size,omitempty"`
}

// SetPoolBounds is the body of POST /v1/pools/bounds. A value that is absent stays as it is, and 0 removes it.
type SetPoolBounds struct {
	Node    string `json:"node" required:"false"` // name; empty: the node that is asked
	Pool    string `json:"pool" empty:"refused"`  // the pool's path or id
	Size    *int64 `json:"size,omitempty"`        // the most bytes that the pool's own files may take
	Reserve *int64 `json:"reserve,omitempty"`     // how many bytes the pool leaves free below it
}

func (b SetPoolBounds) namesNode() bool { return b.Node != "" }

var SetPoolBoundsEndpoint = post[SetPoolBounds, Pool](row{
	pattern: "POST /v1/pools/bounds", at: namedNode, may: admin, names: "-",
	does:     "changes the size or the reserve of a pool in a directory or on a thin volume",
	client:   "SetPoolBounds",
	audit:    []string{"changed the size or the reserve of the pool {.pool} of {.node}"},
	commands: []string{"pool set"},
})
