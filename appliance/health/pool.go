package health

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
)

// PoolState says whether a pool works.
type PoolState uint8

// These are the states of a pool.
const (
	PoolUnknown PoolState = iota // its node has not answered
	PoolOK
	PoolAbsent // its node has answered, but does not report this pool
	PoolFailed // it cannot be opened, or its disk fails or hangs
)

// Pool is a pool of the catalog, with the state that its node reports.
type Pool struct {
	ID         ids.Pool
	Node       ids.Node
	Path       string
	Size, Free int64 // in bytes; -1: not known
	State      PoolState
	Error      string    // what is wrong with a pool in the state PoolFailed
	Since      time.Time // when its disk began to fail or hang; zero: it does neither
	Warning    string    // why its directory is a bad location, although the pool works
	IsInMemory bool      // its replicas are no durable copies
	Draining   bool      // its replicas are being moved to other nodes
	Class      string    // according to the catalog, or else to its node; empty: it is not known
	Detected   string    // the class of its disks, as the kernel reports it

	// Provisioned is the sum of the full sizes of the pool's replicas, in bytes. A deleted volume contributes only the
	// space that it actually uses. Trash is the part of Provisioned that comes from deleted volumes.
	Provisioned, Trash int64
	// UnknownReplicas is the number of replicas in the pool that a restored catalog does not list. It is counted only
	// while some pool is being emptied.
	UnknownReplicas int
	// Snapshots is the number of bytes that are kept only for snapshots. Growth is the pool's fill rate in bytes per
	// day. DaysLeft is the number of days until the pool is full at that rate, or -1 for more than a year. Each of them
	// is nil if it is not known.
	Snapshots, Growth, DaysLeft *int64
	// Flush is how many seconds a small durable write takes; 0: not known.
	Flush float64

	Bounds poolspace.BoundsReport // Size and Free count them already

	Layers []warning.Layer // what lies below the pool; Size and Free leave out the space that these lack

	Findings []warning.PoolFinding // the settings of its machine that endanger it, or keep it closed

	Repairs catalog.PoolRepairs // of corrupt data, from other replicas

	Repaired    bool   // its node has repaired what another program had overwritten, and a scrub is due
	Overwritten string // what another program has written onto the pool's device; empty: nothing
}

// Works tells whether a pool works. A pool of which the state is not known counts as working.
func (p Pool) Works() bool { return p.State == PoolOK || p.State == PoolUnknown }

// isDiscouraged tells whether the pool is in a bad location, or shares its disk with the system.
func (p Pool) isDiscouraged() bool { return p.Warning != "" || p.Bounds.OnSystemDisk }

// IsFailing tells whether the pool's disk fails or hangs. The replicas in such a pool still count as in sync as long as
// no host writes to their volumes.
func (p Pool) IsFailing() bool { return !p.Since.IsZero() }
