package replica

import (
	"cmp"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// LimitPools keeps each pool within the space that the layers below it have, and renews the automatic sizes. It asks
// file systems for their free space, and has to be called about once a second, by one goroutine.
func (n *Store) LimitPools(layers map[ids.Pool]poolspace.Below) {
	pools, sharers := n.poolList(), map[string][]*pool{}

	for _, p := range pools {
		below, isSurveyed := layers[p.id]
		if !isSurveyed {
			continue
		}

		p.layers.Store(&below)
		p.boundThinVolume(below)

		if shared := cmp.Or(p.fileSystem, below.ThinPool); shared != "" && p.sizesItself() {
			sharers[shared] = append(sharers[shared], p)
		} else {
			p.siblings.Store(0)
		}
	}

	for _, group := range sharers {
		sizeTogether(group)

		for _, p := range group {
			p.siblings.Store(int64(len(group) - 1))
		}
	}

	for _, p := range pools {
		p.applyLimits()
	}
}

func (p *pool) below() poolspace.Below {
	return *cmp.Or(p.layers.Load(), &poolspace.Below{})
}

// applyLimits passes the bounds, the automatic size and the limit of the layers on to the disk.
func (p *pool) applyLimits() {
	p.limitsMu.Lock()
	defer p.limitsMu.Unlock()

	layer := p.below().Limit

	switch d := p.disk.(type) {
	case *vfs.BlockDisk:
		d.FS.SetLimit(layer)
		d.FS.SetMaxUsed(p.sizeBound())
	case vfs.OSDisk:
		d.SetLimits(vfs.DirectoryLimits{Bounds: p.bounds(), Layer: layer, Automatic: p.automaticSizeInForce(),
			Siblings: p.siblings.Load()})

		isLimited := layer.IsInForce(time.Now()) || p.bounds().IsSet()
		if isLimited {
			p.renewHeadroom(d)
		}
		p.isLimited.Store(isLimited)
	}
}

// sizeBound returns the smaller of the admin's size and the automatic one, or 0 if the pool has neither.
func (p *pool) sizeBound() int64 {
	named, automatic := p.bounds().Size, p.automaticSizeInForce()

	return min(cmp.Or(named, automatic), cmp.Or(automatic, named))
}

// renewHeadroom looks at the free space of a directory, and says how many bytes may be written before the next look.
// That is less than half of it, because a write can also save old bytes. The result tells whether it may be full.
func (p *pool) renewHeadroom(d vfs.OSDisk) (mayBeFull bool) {
	s, err := d.Space(p.path)
	p.headroom.Store((s.SureFree - vfs.LowSpaceBytes) / 2)

	return err == nil && s.SureFree == 0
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

	d := p.disk.(vfs.OSDisk) // Only a directory lacks headroom.
	if !p.renewHeadroom(d) || !r.needsSpace(c) {
		return nil
	}

	if size := p.sizeBound(); size > 0 {
		d.AwaitMeasurement(size)
	}

	if _, free, err := d.Usage(p.path); err != nil || free > 0 {
		return nil
	}

	return fmt.Errorf("%w: it has reached its size or its reserve, or the layer below it is full", peer.ErrNoSpace)
}

// fixedUsage returns the size and the free space that the pool has by its disk and the admin's size alone.
func (p *pool) fixedUsage() (size, free int64, err error) {
	if d, isDirectory := p.disk.(vfs.OSDisk); isDirectory {
		s, err := d.Space(p.path)
		return s.Size, s.Free, err
	}

	size, free, err = p.disk.Usage(p.path)
	if d, isDevice := p.disk.(*vfs.BlockDisk); isDevice {
		size, free = d.FS.Usage()
		size, free = poolspace.Within(p.bounds().Size, size-free, size, free)
	}

	return size, free, err
}

// nominalUsage is like fixedUsage, but also counts the automatic size.
func (p *pool) nominalUsage() (size, free int64, err error) {
	size, free, err = p.fixedUsage()
	automatic := p.automaticSizeInForce()
	if err != nil || automatic == 0 {
		return size, free, err
	}

	own := poolspace.Sample{Own: size - free}
	if d, isDirectory := p.disk.(vfs.OSDisk); isDirectory {
		own, err = d.Sample(p.sizeBound())

		history := p.automatic.record().History // A write may be refused before the next sample.
		automatic = max(automatic-history.Shrinkage(own, p.keptFree()), 1)

		if p.bounds().Size == 0 { // The free space of the file system must not count, because others take from it.
			free = size
		}
	}

	// Space that has become free since the last sample counts at once.
	_, realFree, _ := p.disk.Usage(p.path)
	size, free = poolspace.Within(automatic, own.Own, size, free)

	return max(size, own.Own+realFree), max(free, realFree), err
}

// nominalUsage is the figure by which snapshots are deleted for space. Neither a flood of others' data nor an estimate
// may destroy them.
func (r *replica) nominalUsage() (size, free int64, err error) {
	p := r.snapshots.maintainer.pool
	if p == nil {
		return r.disk.Usage(r.dir)
	}

	if d, isDirectory := p.disk.(vfs.OSDisk); isDirectory && p.sizeBound() > 0 {
		d.AwaitMeasurement(p.sizeBound())
	}

	return p.nominalUsage()
}
