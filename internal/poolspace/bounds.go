package poolspace

// Bounds keep a directory from filling its file system, and a thin volume its thin pool (docs/adr/layers.md). The zero
// value bounds nothing.
type Bounds struct {
	Size    int64 // the most that the pool's own files may take; 0: no limit
	Reserve int64 // how much of the file system or thin pool the pool leaves free
	IsNamed bool  // an admin has chosen them
}

// BoundsReport is what a node reports about the bounds of a pool.
type BoundsReport struct {
	Size, Reserve int64
	IsNamed       bool
	Growable      int64 // by how much a larger Size could raise the pool's free space
	OnSystemDisk  bool  // the pool shares its file system with the operating system or the state directory
	OnThinVolume  bool
	Automatic     int64 // the size that the pool has given itself; 0: none
	// ProvisioningSize is the pool's size without Automatic, by which over-provisioning is limited; 0: its size.
	ProvisioningSize int64
}

// DefaultReserve returns the reserve of a new pool that shares its space. It leaves the pool half of what is free.
func DefaultReserve(size, free int64) int64 {
	const most, unit = 16 << 30, 1 << 20

	return min(max(size/10, 2*StateReserve(size)), most, free/2) / unit * unit
}

// IsSet tells whether anything is bounded.
func (b Bounds) IsSet() bool { return b.Size > 0 || b.Reserve > 0 }

// FreeWithinSize returns what the size leaves to a directory whose files take own bytes. It ignores the file system.
func (b Bounds) FreeWithinSize(own int64) int64 { return max(b.Size-boundMargin(b.Size)-own, 0) }

// OutsideReserve returns what the reserve leaves of the size and the free space of the file system.
func (b Bounds) OutsideReserve(size, free int64) (usableSize, usableFree int64) {
	return max(size-b.KeptFree(), 1), max(free-b.KeptFree(), 0)
}

// KeptFree returns the free space of the file system at which a directory refuses new data.
func (b Bounds) KeptFree() int64 { return b.Reserve + boundMargin(b.Reserve) }

// Margin returns how much a directory that refuses new data can still take without passing a bound.
func (b Bounds) Margin() int64 {
	if b.Size > 0 && b.Reserve > 0 {
		return boundMargin(min(b.Size, b.Reserve))
	}

	return boundMargin(max(b.Size, b.Reserve))
}

// boundMargin is how long before a bound new data is refused. Repairs and the writes in flight take from it.
func boundMargin(bound int64) int64 { return min(bound/32, 128<<20) }
