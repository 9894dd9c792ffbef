package capacity

import (
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// This file keeps the books of the moves of replicas. moves_check.go says whether one is possible.

// ErrMoveRefused is returned when a move of a replica could not finish.
var ErrMoveRefused = fault.New(fault.Conflict, "the replica cannot move there",
	"pmsapp pool rebalance --dry-run shows the moves that are possible now")

// Move is the move of a replica to another pool. Within a node, the volume's clones and parents move along.
type Move struct {
	Volume   ids.Volume
	From, To catalog.Place
	Reason   string // such as ReasonSpace
	Takes    int64  // bytes in the new pool
	Frees    int64  // bytes in the old pool
	// RoomsGained is by how many rooms the volume is spread wider afterwards: 1, 0 or -1.
	RoomsGained int

	promises int64 // the sizes of the volumes that move
	written  int64 // how much of that they have filled

	slowsDown bool // it leads from a fast disk to a slow one
}

// IsWithinNode tells whether the replica stays on its node.
func (m Move) IsWithinNode() bool { return m.From.Node == m.To.Node }

// Projection is the space of a cluster as it will be when the copies under way, and the moves added to it, have ended.
type Projection struct {
	c        Cluster
	view     *catalog.View
	volumes  map[ids.Volume]*catalog.Volume // those of the view
	unserved map[ids.Volume]bool
	parents  map[replicaIn]bool                            // the replicas whose data clones in their pool share
	families map[ids.Pool]map[ids.Volume][]*catalog.Volume // filled on demand

	// The fields below change with each move that is added.
	moves    []Move
	space    []placement.PoolSpace // in the order of c.Pools
	limits   Provisioning
	leaving  map[replicaIn]bool
	arriving map[ids.Volume][]catalog.Place // where the added moves between nodes take a volume
}

// Project returns the projection of the copies that are under way.
func (c Cluster) Project() *Projection {
	p := &Projection{c: c, view: c.State.View(), space: c.PlacementSpace(),
		limits:  Provisioning{Ratio: c.OverSubscription, Have: c.Used.Provisioned(c.State, ids.Volume{})},
		volumes: map[ids.Volume]*catalog.Volume{}, unserved: map[ids.Volume]bool{}, parents: map[replicaIn]bool{},
		families: map[ids.Pool]map[ids.Volume][]*catalog.Volume{}, leaving: map[replicaIn]bool{},
		arriving: map[ids.Volume][]catalog.Place{}}

	for _, list := range [][]catalog.Volume{p.view.Volumes, p.view.Trashed} {
		for i := range list {
			p.addVolume(&list[i])
		}
	}

	for _, v := range c.Controller.Volumes {
		p.unserved[v.Volume] = v.State != controller.Serving
	}

	for _, r := range spaceclaim.Resyncs(c.State, c.Used) {
		p.take(r.Pool, r.Bytes)
	}

	for _, m := range c.State.PoolMoves {
		if !m.IsWanted() {
			continue
		}

		for _, v := range p.view.MovingWith(m) {
			bytes := c.Used.AllocatedIn(v.ID, m.From)
			p.leaving[replicaIn{v.ID, m.From}] = true
			p.take(m.From, -bytes)
			p.take(m.To, max(bytes-c.Used.AllocatedIn(v.ID, m.To), 0))
		}
	}

	return p
}

// addVolume indexes a volume, and frees the space of its replicas that are leaving or have left.
func (p *Projection) addVolume(v *catalog.Volume) {
	p.volumes[v.ID] = v

	for _, r := range slices.Concat(v.Replicas, v.Retired) {
		if _, isLeaving := v.LeaveOf(r.Node); isLeaving || slices.Contains(v.Retired, r) {
			p.leaving[replicaIn{v.ID, r.Pool}] = true
			p.take(r.Pool, -p.c.Used.AllocatedIn(v.ID, r.Pool))
		}

		if v.Source != nil {
			p.parents[replicaIn{v.Source.Volume, r.Pool}] = true
		}
	}
}

// index returns the position of a pool in c.Pools, or -1 if it does not work.
func (p *Projection) index(pool ids.Pool) int {
	return slices.IndexFunc(p.c.Pools, func(q Pool) bool { return q.ID == pool })
}

// pool returns a pool with its projected free space.
func (p *Projection) pool(id ids.Pool) (q Pool) {
	if i := p.index(id); i >= 0 {
		q = p.c.Pools[i]
		q.Free = p.space[i].Free
	}

	return q
}

// slowsDown tells whether a move between two pools leads from a fast disk to a slow one.
func (p *Projection) slowsDown(from, to Pool) bool {
	isSlow := func(q Pool) bool {
		return placement.PoolSpace{Class: q.ClassIn(p.c.State), Rotates: q.Rotates}.IsSlow()
	}

	return isSlow(to) && !isSlow(from)
}

// take uses bytes of a pool, or frees them if they are negative. What it uses is also gone from the pools that share
// its layer.
func (p *Projection) take(pool ids.Pool, bytes int64) {
	taken := p.pool(pool)
	for i, q := range p.c.Pools {
		if q.ID == pool || q.sharesLayerWith(taken) {
			p.space[i].Free -= bytes
		}
	}
}

// Add checks a move against the space that the earlier ones leave, and adds it. It returns the move with its figures.
func (p *Projection) Add(m Move) (Move, error) {
	m, err := p.check(m)
	if err == nil {
		p.add(m)
	}

	return m, err
}

func (p *Projection) add(m Move) {
	p.moves = append(p.moves, m)
	p.book(m, 1)

	if !m.IsWithinNode() {
		p.arriving[m.Volume] = append(p.arriving[m.Volume], m.To)
	}
}

// undo takes back all but the first n moves.
func (p *Projection) undo(n int) {
	for _, m := range p.moves[n:] {
		p.book(m, -1)
		isUndone := func(to catalog.Place) bool { return to == m.To }
		p.arriving[m.Volume] = slices.DeleteFunc(p.arriving[m.Volume], isUndone)
	}

	p.moves = p.moves[:n]
}

// book enters the figures of a move, or with the sign -1 removes them. The old pool's provisioning limit gains nothing,
// because the catalog counts the old replica until it is deleted.
func (p *Projection) book(m Move, sign int64) {
	for _, v := range p.movingWith(m) {
		p.leaving[replicaIn{v.ID, m.From.Pool}] = sign > 0
	}

	p.take(m.From.Pool, -sign*m.Frees)
	p.take(m.To.Pool, sign*m.Takes)

	to := &p.space[p.index(m.To.Pool)]
	to.Promised += sign * m.promises
	to.Written += sign * m.written

	provisioned := p.limits.Have[m.To.Pool]
	provisioned.All += sign * m.promises
	p.limits.Have[m.To.Pool] = provisioned
}
