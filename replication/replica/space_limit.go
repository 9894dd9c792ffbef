package replica

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// LimitPool makes a pool take no new data beyond a limit. For a directory it asks the file system for its free space,
// and has to be called about once a second.
func (n *Store) LimitPool(id ids.Pool, limit poolspace.Limit) {
	for _, p := range n.poolList() {
		if p.id != id {
			continue
		}

		switch d := p.disk.(type) {
		case *vfs.BlockDisk:
			d.FS.SetLimit(limit)
		case vfs.OSDisk:
			d.SetLimit(limit)
			p.hasLayerLimit.Store(limit.IsInForce(time.Now()))
			p.renewHeadroom()
		}
	}
}

// renewHeadroom looks at the free space of a directory, and says how many bytes may be written before the next look.
// That is less than half of it, because a write can also save old bytes. The result tells whether nothing is free.
func (p *pool) renewHeadroom() (isFull bool) {
	isLimited := p.hasLayerLimit.Load() || p.bounds().IsSet()
	if isLimited {
		_, free, err := p.disk.Usage(p.path)
		p.headroom.Store((free - vfs.LowSpaceBytes) / 2)
		isFull = err == nil && free == 0
	}

	p.isLimited.Store(isLimited)

	return isFull
}

// takeHeadroom tells whether so many bytes can be written without a look at the free space.
func (p *pool) takeHeadroom(bytes int64) bool {
	return !p.isLimited.Load() || p.headroom.Add(-bytes) >= 0
}

// checkLimit refuses a write that needs space in a directory which has reached its limit or a bound. The writes in
// flight may exceed these, for which they leave a margin.
func (r *replica) checkLimit(c *peer.Call) error {
	const chunks = 1 << 20 // Even a small write may copy whole chunks.

	p := r.snapshots.maintainer.pool
	if p == nil || c.Repair || p.takeHeadroom(c.Len+chunks) {
		return nil
	}

	if p.renewHeadroom() && r.needsSpace(c) {
		return fmt.Errorf("%w: it has reached its size or its reserve, or the layer below it is full", peer.ErrNoSpace)
	}

	return nil
}

// nominalUsage returns the size and the free space that the pool has without its limit and its reserve.
func (p *pool) nominalUsage() (size, free int64, err error) {
	if d, isDirectory := p.disk.(vfs.OSDisk); isDirectory {
		s, err := d.Space(p.path)
		return s.Size, s.Free, err
	}

	size, free, err = p.disk.Usage(p.path)
	if d, isDevice := p.disk.(*vfs.BlockDisk); isDevice {
		size, free = d.FS.Usage()
	}

	return size, free, err
}

// nominalUsage is the figure by which snapshots are deleted for space. Whoever else fills the layer below the pool must
// not be able to destroy them.
func (r *replica) nominalUsage() (size, free int64, err error) {
	if p := r.snapshots.maintainer.pool; p != nil {
		return p.nominalUsage()
	}

	return r.disk.Usage(r.dir)
}
