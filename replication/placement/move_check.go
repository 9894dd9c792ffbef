package placement

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file checks the move of a working replica. The commands that move, and the goals that look for moves, all use
// it.

// These obstacles concern the replica that is to move.
const (
	ReplicaOffline    Obstacle = "its replica is not in a working pool there"
	replicaUnmeasured Obstacle = "its data has not been measured yet"
	replicaDrained    Obstacle = "its pool is being emptied, or its node is in maintenance"
	replicaLeaving    Obstacle = "its replica is leaving already"
	replicaStale      Obstacle = "its replica is not in sync"
	replicaShared     Obstacle = "its clones would keep its data in the old pool"
	volumeDeleted     Obstacle = "it is deleted"
	volumeUnserved    Obstacle = "it is not served, or is being restored or rolled back"
	volumeMoving      Obstacle = "another one of its replicas has to finish its move first"
)

// Moves is the goal to make the moves that an admin has named. Of each, Volume, From, To and Reason are read. The plan
// has them with their figures, or a refusal for the first one that could not finish.
type Moves []Move

func (g Moves) plan(p *planner) {
	for _, m := range g {
		m, to := p.check(m)
		if to.obstacle != "" {
			p.result = Plan{Refused: []Refusal{to.refusal(m.Volume)}}
			return
		}

		p.add(m)
	}
}

// check returns a move with its figures, and its new pool with the obstacle that keeps the move from finishing, if any.
// An admin's move within a node may be unmeasured or replace a pending one, and its node may be in maintenance.
func (p *planner) check(m Move) (Move, option) {
	m, why := p.measure(m)
	switch {
	case why == "" && !m.IsWithinNode():
		why = p.sourceObstacle(m)
	case why == replicaUnmeasured && m.IsWithinNode() && !m.isAutomatic():
		why = ""
	}
	if why != "" {
		return m, refused(m, why)
	}

	return m, p.target(m)
}

func refused(m Move, why Obstacle) option {
	return option{Node: m.To.Node, Pool: m.To.Pool, obstacle: why}
}

// family returns the volumes of a pool that share data with v, which is one of them. It is empty if v is not there.
func (p *planner) family(pool ids.Pool, v ids.Volume) []*catalog.Volume {
	if p.families[pool] == nil {
		p.families[pool] = map[ids.Volume][]*catalog.Volume{}
		for _, family := range p.whole.Families(pool) {
			for _, member := range family {
				p.families[pool][member.ID] = family
			}
		}
	}

	return p.families[pool][v]
}

// movingWith returns the volumes that a move copies.
func (p *planner) movingWith(m Move) []*catalog.Volume {
	family := p.family(m.From.Pool, m.Volume)
	hasClass := slices.ContainsFunc(family, func(v *catalog.Volume) bool { return v.Class != "" })

	switch {
	case len(family) == 0:
		return nil
	case !m.IsWithinNode():
		return []*catalog.Volume{p.volumes[m.Volume]}
	case len(family) > 1 && hasClass && !m.To.Pool.IsZero(): // Classes can split a family.
		return p.whole.MovingWith(catalog.PoolMove{Volume: m.Volume, From: m.From.Pool, To: m.To.Pool, Why: m.Reason})
	}

	return family
}

// measure fills in the figures of a move, or says why they are not known.
func (p *planner) measure(m Move) (_ Move, why Obstacle) {
	m.volumes = p.movingWith(m)
	if len(m.volumes) == 0 || p.index(m.From.Pool) < 0 {
		return m, ReplicaOffline
	}

	m.Takes, m.Frees, m.promises, m.written = 0, 0, 0, 0
	isCounted := map[ids.Volume]bool{}

	for _, v := range m.volumes {
		written, isKnown := p.Used.WrittenIn(v.ID, m.From.Pool)
		if !isKnown {
			why = replicaUnmeasured
		}

		m.Frees += p.Used.AllocatedIn(v.ID, m.From.Pool)
		m.promises += v.Size
		m.written += written

		// A clone that leaves its ancestors behind needs their data, too.
		for ; v != nil && !isCounted[v.ID]; v = p.parentOf(v) {
			m.Takes += p.Used.AllocatedIn(v.ID, m.From.Pool)
			isCounted[v.ID] = true
		}
	}

	if m.IsWithinNode() || why != "" {
		return m, why
	}

	v := m.volumes[0]
	m.Takes, m.RoomsGained = m.Frees, p.roomsGained(m)
	if v.Source != nil {
		size := p.Used.CopySize(p.State, *v)
		if m.RoomsGained > 0 {
			size.SourcePools = slices.Concat(size.SourcePools, p.poolsOfParent(v))
		}

		m.Takes = max(m.Frees, size.In(m.To.Pool)+m.Frees-m.written)
	}

	if p.parents[replicaIn{m.Volume, m.From.Pool}] { // Its clones keep its data in the old pool.
		m.Frees = 0
	}

	return m, ""
}

// sourceObstacle says why the planner itself would not move a replica.
func (p *planner) sourceObstacle(m Move) Obstacle {
	v, n := p.volumes[m.Volume], p.State.Nodes[m.From.Node]
	pool, _ := n.PoolWithID(m.From.Pool)
	isLeaving := func(moving *catalog.Volume) bool { return p.leaving[replicaIn{moving.ID, m.From.Pool}] }
	isForSpace := m.RoomsGained <= 0 && m.Reason != catalog.WhyClass

	switch {
	case p.State.InMaintenance(n.ID) || n.Draining || pool.Draining:
		return replicaDrained
	case slices.ContainsFunc(m.volumes, isLeaving):
		return replicaLeaving
	case m.IsWithinNode():
		return ""
	case p.isDeleted(v):
		return volumeDeleted
	case p.IsUnserved != nil && p.IsUnserved(v.ID) || v.IsSuspended() && isForSpace || v.IsBeingOverwritten():
		return volumeUnserved
	case !slices.Contains(v.InSync, m.From):
		return replicaStale
	case len(v.Replicas) >= catalog.MaxPlaces:
		return volumeMoving
	case p.parents[replicaIn{v.ID, m.From.Pool}] && isForSpace:
		return replicaShared
	}

	return ""
}

func (p *planner) isDeleted(v *catalog.Volume) bool {
	_, isInTrash := p.State.Trash[v.ID]

	return isInTrash || v.Hidden != nil
}

// target returns the new pool of a measured move, with the first obstacle that it has for any of the volumes.
func (p *planner) target(m Move) (to option) {
	for _, v := range m.volumes {
		options := p.options(NewReplicas{Volume: v, Size: CopySize{Full: m.Takes}, Nodes: []ids.Node{m.To.Node},
			Pool: m.To.Pool, AllowsMaintenance: m.IsWithinNode(), Instead: m.From.Node, MayStay: true})
		if len(options) == 0 {
			return refused(m, PoolOffline)
		}

		if to = options[0]; to.obstacle != "" {
			return to
		}
	}

	to.isSameClass = to.Class == p.later(m.From.Pool).Class

	// The leader's own moves within a node keep guests running, which counts more than the provisioning limit.
	isLimited := p.WouldExceed != nil && !(m.isAutomatic() && m.IsWithinNode())
	if isLimited && p.WouldExceed(to.Pool, p.provisioned[to.Pool]+m.promises) {
		to.obstacle = PoolOverprovisioned
	}
	if !to.holdsCopy { // Unlike a rebuild, a move does not count on the data of a kept replica.
		to.obstacle = cmp.Or(to.obstacle, PoolTooFull)
	}

	return to
}

// roomsGained returns Move.RoomsGained. It is 0 while the move has no target.
func (p *planner) roomsGained(m Move) int {
	if p.View.Rooms == nil || m.IsWithinNode() || m.To.Node.IsZero() {
		return 0
	}

	others := slices.DeleteFunc(p.volumes[m.Volume].StayingPlaces(), func(r catalog.Place) bool { return r == m.From })
	roomsWith := func(at catalog.Place) int { return p.View.Rooms.Count(append(slices.Clip(others), at)) }

	return roomsWith(m.To) - roomsWith(m.From)
}
