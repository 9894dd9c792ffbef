package catalog

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// SpareDisk is an admin's order to replace a pool by a spare disk once all state directories are encrypted
// (docs/adr/conversion.md). A pool has at most one such order. Starting or cancelling a drain of the pool cancels the
// order.
type SpareDisk struct {
	Node    ids.Node `json:"Node"`
	Pool    ids.Pool `json:"Pool"`
	Path    string   `json:"Path"` // the pool's path, for the time when the catalog does not have the pool any more
	NewPath string   `json:"NewPath"`
	Disk    string   `json:"Disk"` // identifies the disk that was at NewPath when the admin named it
	// RemovalStarted says that the replacement has begun, and is now tracked by a Removal. This record then only
	// reminds the admin of the old disk, until the keys of the cluster are changed.
	RemovalStarted bool `json:"Taken,omitempty"`
}

// PutSpare records a SpareDisk, in place of a former one for the same pool.
type PutSpare struct {
	Spare SpareDisk `json:"Spare"`
}

func (b PutSpare) apply(s *State, _ Command) (Result, error) {
	x := b.Spare
	n, isKnown := s.Nodes[x.Node]
	switch p, hasPool := n.PoolWithID(x.Pool); {
	case !isKnown:
		return Result{}, ErrNoNode
	case !s.DiskEncryption.IsOn() || !hasPool || x.NewPath == "" || len(x.Path+x.NewPath+x.Disk) > 3*4096:
		return Result{}, invalid("a spare disk needs an encrypted cluster, a pool of %s, and short names", n.Name)
	case p.Draining && !x.RemovalStarted:
		return Result{}, fault.Because(ErrInUse, "%s of %s is being emptied", p.Path, n.Name)
	}
	s.dropSpares(func(o SpareDisk) bool { return o.Pool == x.Pool })
	if len(s.DiskEncryption.Spares) >= MaxNodes*MaxPools {
		return Result{}, fault.Because(ErrLimit, "%d spare disks are recorded", len(s.DiskEncryption.Spares))
	}
	s.DiskEncryption.Spares = append(s.DiskEncryption.Spares, x)
	return Result{}, nil
}

func (s *State) dropSpares(is func(SpareDisk) bool) {
	if s.DiskEncryption.Spares = slices.DeleteFunc(slices.Clone(s.DiskEncryption.Spares),
		is); len(s.DiskEncryption.Spares) == 0 {
		s.DiskEncryption.Spares = nil
	}
}

// HasPoolOf tells whether the pool that a spare is to replace is still there.
func (s *State) HasPoolOf(x SpareDisk) bool {
	_, has := s.Nodes[x.Node].PoolWithID(x.Pool)
	return has
}

// WaitingSpares returns the spares whose replacements are still to begin.
func (s *State) WaitingSpares() []SpareDisk {
	return slices.DeleteFunc(slices.Clone(s.DiskEncryption.Spares), func(x SpareDisk) bool {
		return x.RemovalStarted ||
			!s.HasPoolOf(x)
	})
}
