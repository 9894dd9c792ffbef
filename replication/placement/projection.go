package placement

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps the books of a plan: what the copies under way, and the moves that were added, do to pools and
// volumes.

// planner is a plan in the making. In its Pools, Free is what a further copy may use. Space that moves free does not
// count there, because all copies run at the same time.
type planner struct {
	Cluster
	result Plan

	today    []PoolSpace                                   // Pools as they were reported
	whole    *catalog.View                                 // with the volumes
	parents  map[replicaIn]bool                            // the replicas whose data clones in their pool share
	families map[ids.Pool]map[ids.Volume][]*catalog.Volume // filled on demand

	// The fields below change with each move that is added.
	volumes     map[ids.Volume]*catalog.Volume // as the catalog will have them when the moves between nodes have begun
	freed       map[ids.Pool]int64             // what a pool regains when all copies have ended
	provisioned map[ids.Pool]int64             // the sizes of the volumes that the plan brings to a pool
	leaving     map[replicaIn]bool
}

type replicaIn struct {
	volume ids.Volume
	pool   ids.Pool
}

// project returns a planner that has booked the copies under way.
func (c Cluster) project() *planner {
	p := &planner{Cluster: c}
	if c.State == nil {
		return p
	}

	// The nodes answer in any order, and equal pools must not make the plan change.
	p.today = c.PoolsWithPromises()
	slices.SortFunc(p.today, func(a, b PoolSpace) int { return slices.Compare(a.Pool[:], b.Pool[:]) })

	p.Pools, p.whole = slices.Clone(p.today), c.State.View()
	p.parents, p.leaving = map[replicaIn]bool{}, map[replicaIn]bool{}
	p.families, p.volumes = map[ids.Pool]map[ids.Volume][]*catalog.Volume{}, map[ids.Volume]*catalog.Volume{}
	p.freed, p.provisioned = map[ids.Pool]int64{}, map[ids.Pool]int64{}

	for _, list := range [][]catalog.Volume{p.whole.Volumes, p.whole.Trashed} {
		for i := range list {
			p.addVolume(&list[i])
		}
	}

	for pool, bytes := range c.Used.Incoming(c.State) {
		p.take(pool, bytes, 0)
	}

	for _, m := range c.State.PoolMoves {
		if !m.IsWanted() {
			continue
		}

		for _, v := range p.whole.MovingWith(m) {
			bytes := c.Used.AllocatedIn(v.ID, m.From)
			p.leaving[replicaIn{v.ID, m.From}] = true
			p.take(m.From, 0, bytes)
			p.take(m.To, max(bytes-c.Used.AllocatedIn(v.ID, m.To), 0), 0)
		}
	}

	return p
}

// addVolume indexes a volume, and frees the space of its replicas that are leaving or have left.
func (p *planner) addVolume(v *catalog.Volume) {
	p.volumes[v.ID] = v

	for _, r := range slices.Concat(v.Replicas, v.Retired) {
		if _, isLeaving := v.LeaveOf(r.Node); isLeaving || slices.Contains(v.Retired, r) {
			p.leaving[replicaIn{v.ID, r.Pool}] = true
			p.take(r.Pool, 0, p.Used.AllocatedIn(v.ID, r.Pool))
		}

		if v.Source != nil {
			p.parents[replicaIn{v.Source.Volume, r.Pool}] = true
		}
	}
}

// take books the bytes that a pool loses now, and those that it regains later. Both also count for the pools that share
// its layer.
func (p *planner) take(pool ids.Pool, loses, regains int64) {
	i := p.index(pool)
	if i < 0 {
		return
	}

	for k, s := range p.Pools {
		if s.sharesSpaceWith(p.Pools[i]) {
			p.Pools[k].Free -= loses
			p.freed[s.Pool] += regains
		}
	}
}

// later returns a working pool as it will be when all copies have ended.
func (p *planner) later(pool ids.Pool) PoolSpace {
	s := p.Pools[p.index(pool)]
	s.Free += p.freed[pool]

	return s
}

// add makes a move part of the plan.
func (p *planner) add(m Move) {
	p.result.Moves = append(p.result.Moves, m)
	p.book(m, 1)

	if m.IsWithinNode() {
		return
	}

	v := *m.volumes[0]
	v.Replicas = append(slices.Clip(v.Replicas), m.To)
	v.Leaving = append(slices.Clip(v.Leaving), catalog.LeavingReplica{Node: m.From.Node, For: m.To.Node})
	p.volumes[v.ID] = &v
}

// undo takes back all but the first n moves.
func (p *planner) undo(n int) {
	for _, m := range slices.Backward(p.result.Moves[n:]) {
		p.book(m, -1)
		if !m.IsWithinNode() {
			p.volumes[m.Volume] = m.volumes[0]
		}
	}

	p.result.Moves = p.result.Moves[:n]
}

// book enters the figures of a move, or with the sign -1 removes them. The old pool's provisioning limit gains nothing,
// because the catalog counts the old replica until it is deleted.
func (p *planner) book(m Move, sign int64) {
	for _, v := range m.volumes {
		p.leaving[replicaIn{v.ID, m.From.Pool}] = sign > 0
	}

	p.take(m.From.Pool, 0, sign*m.Frees)
	p.take(m.To.Pool, sign*m.Takes, 0)

	to := &p.Pools[p.index(m.To.Pool)]
	to.Promised += sign * m.promises
	to.Written += sign * m.written
	p.provisioned[m.To.Pool] += sign * m.promises
}

// parentOf returns the volume whose snapshot is the source of a clone, or nil.
func (p *planner) parentOf(v *catalog.Volume) *catalog.Volume {
	if v.Source == nil {
		return nil
	}

	return p.volumes[v.Source.Volume]
}

func (p *planner) countAncestors(v *catalog.Volume) (count int) {
	for ; v != nil && v.Source != nil; v = p.parentOf(v) {
		count++
	}

	return count
}

// poolsOfParent returns the pools in which the parent of a clone keeps or gets a replica. A new replica of the clone
// there waits for its source, and shares its data.
func (p *planner) poolsOfParent(clone *catalog.Volume) (pools []ids.Pool) {
	if parent := p.parentOf(clone); parent != nil {
		for _, r := range parent.StayingPlaces() {
			pools = append(pools, r.Pool)
		}
	}

	return pools
}

// Relieved returns the pools that have enough space when the moves under way have ended.
func (c Cluster) Relieved() (pools []ids.Pool) {
	p := c.project()
	for _, s := range p.today {
		free, isAlmostFull := p.later(s.Pool).Free, s.Free < s.Reserved
		if free > s.Free && free >= s.WorkingFree() && (isAlmostFull || free >= s.FreeAt(QuietFill)) {
			pools = append(pools, s.Pool)
		}
	}

	return pools
}
