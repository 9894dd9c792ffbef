package capacity

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// Cluster is what is known of the space in a cluster at one moment.
type Cluster struct {
	State *catalog.State
	Pools []Pool // the pools that answer and work
	Used  Used
	Now   time.Time
	// Claims is what other work will take of the free space. Package ledger sets it for the work that asks.
	Claims spaceclaim.Claims

	// The fields below restrict the moves that are advised.
	Controller       controller.Status
	OverSubscription float64 // as Provisioning.Ratio
}

// Pool is a pool as its node describes it.
type Pool struct {
	Node        ids.Node
	ID          ids.Pool
	Path        string
	Size, Free  int64  // in bytes; -1: the node does not know
	Failed      bool   // it does not work
	BadLocation bool   // it works, but is in memory or on the system's disk
	Class       string // the class that its node reports
	Rotates     bool   // it lies on a rotating disk
	IsLimited   bool   // Free is what a layer below it has left, less a margin

	Layer  Layer                  // the one that limits it, if IsLimited
	Bounds poolspace.BoundsReport // Size and Free count them already
}

// Layer is a thin pool or a zpool below a pool.
type Layer struct {
	Name          string // such as "pve/data"
	Title         string // such as "thin pool pve/data"
	IsZpool       bool
	LacksMetadata bool // its metadata will be full before its data
}

// IsDevice tells whether the path of a pool names a block device.
func IsDevice(pool string) bool {
	return strings.HasPrefix(pool, "/dev/") && !strings.HasPrefix(pool, "/dev/shm/")
}

func (p Pool) isDevice() bool { return IsDevice(p.Path) }

// ClassIn returns the class of the pool: the one in the catalog, or else the one that its node reports.
func (p Pool) ClassIn(st *catalog.State) string { return cmp.Or(st.ClassOf(p.ID), p.Class) }

const fullBelow = placement.FullBelow

// ProvisioningSize returns the size by which the pool's over-provisioning is limited.
func (p Pool) ProvisioningSize() int64 { return cmp.Or(p.Bounds.ProvisioningSize, p.Size) }

// HostReserve returns the space that the pool reserves for the writes of hosts.
func (p Pool) HostReserve() int64 { return poolspace.HostReserve(p.Size) }

// Writable returns how many more bytes hosts can write to the pool.
func (p Pool) Writable() int64 { return writableBytes(p.Free) }

// StillWritable is like Writable, but also right for a pool that a layer limits.
func (p Pool) StillWritable() int64 { return p.writableAfter(0) }

// IsFull tells whether a pool has no space for anything new that hosts write.
func (p Pool) IsFull() bool { return p.Size > 0 && p.Free < fullBelow }

// IsAlmostFull tells whether less space is free than the reserve for hosts. In that case the writes of hosts may soon
// fail.
func (p Pool) IsAlmostFull() bool { return p.Size > 0 && p.Free < p.HostReserve() }

// Has tells whether this pool is among the given replica locations.
func (p Pool) Has(places []catalog.Place) bool {
	return slices.ContainsFunc(places, func(r catalog.Place) bool { return r.Pool == p.ID })
}

// Fullest returns the fullest of the pools that store the given replicas, comparing free space in whole MiB. That pool
// limits the volume, because a write needs space in every replica's pool. Ties are always broken in the same way, so
// that the status does not alternate between pools.
func Fullest(replicas []catalog.Place, pools []Pool) (full Pool, known bool) {
	for _, p := range pools {
		order := cmp.Or(cmp.Compare(p.Free>>20, full.Free>>20), slices.Compare(p.ID[:], full.ID[:]))
		if p.Has(replicas) && (!known || order < 0) {
			full, known = p, true
		}
	}
	return full, known
}

// Shortage says why an operation is refused for lack of space.
type Shortage struct {
	Text string // what is refused, with the numbers
	Todo string // how to free space, in full sentences
}

// nodeOf returns the name of a pool's node, or its id if the catalog does not know the node.
func (c Cluster) nodeOf(p Pool) string { return cmp.Or(c.State.Nodes[p.Node].Name, p.Node.String()) }
