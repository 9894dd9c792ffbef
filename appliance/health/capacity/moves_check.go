package capacity

import (
	"cmp"
	"slices"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file has the check of a move. The command that moves and the advice that names it both use it. An obstacle is a
// clause for the admin, or "" if there is none.

// check returns a move with its figures, or why it could not finish.
func (p *Projection) check(m Move) (Move, error) {
	m, why := p.measure(m)
	if why == "" {
		why = cmp.Or(p.sourceObstacle(m), p.targetObstacle(m))
	}
	if why == "" {
		return m, nil
	}

	st := p.c.State

	return m, fault.Because(ErrMoveRefused, "%s cannot move from %s to pool %s of %s: %s",
		st.Volumes[m.Volume].Name, st.NodeName(m.From.Node), p.view.PoolPath(m.To.Pool), st.NodeName(m.To.Node), why)
}

// family returns the volumes of a pool that share data with v, which is one of them. It is empty if v is not there.
func (p *Projection) family(pool ids.Pool, v ids.Volume) []*catalog.Volume {
	if p.families[pool] == nil {
		p.families[pool] = map[ids.Volume][]*catalog.Volume{}
		for _, family := range p.view.Families(pool) {
			for _, member := range family {
				p.families[pool][member.ID] = family
			}
		}
	}

	return p.families[pool][v]
}

// movingWith returns the volumes that a move copies.
func (p *Projection) movingWith(m Move) []*catalog.Volume {
	if m.IsWithinNode() {
		return p.family(m.From.Pool, m.Volume)
	}

	if v := p.volumes[m.Volume]; v != nil && v.HasReplicaIn(m.From.Pool) {
		return []*catalog.Volume{v}
	}

	return nil
}

// measure fills in the figures of a move, or says why they are not known.
func (p *Projection) measure(m Move) (_ Move, why string) {
	moving := p.movingWith(m)
	if len(moving) == 0 || p.index(m.From.Pool) < 0 {
		return m, "its replica is not in a working pool there"
	}

	m.Frees, m.promises, m.written = 0, 0, 0
	for _, v := range moving {
		used, isKnown := p.c.Used.At(v.ID, m.From.Pool)
		if !isKnown {
			return m, "its data has not been measured yet"
		}

		m.Frees += used.Data + used.Undo
		m.promises += v.Size
		m.written += used.Data
	}

	m.Takes, m.RoomsGained = m.Frees, p.roomsGained(m)
	if m.IsWithinNode() {
		return m, ""
	}

	if v := moving[0]; v.Source != nil { // Away from its source, a clone gets all of its data.
		size := p.c.Used.CopySize(p.c.State, *v)
		if m.RoomsGained > 0 && p.getsSource(v, m.To) {
			size.SourcePools = []ids.Pool{m.To.Pool}
		}

		m.Takes = max(m.Frees, size.In(m.To.Pool)+m.Frees-m.written)
	}

	if p.parents[replicaIn{m.Volume, m.From.Pool}] { // Its clones keep its data in the old pool.
		m.Frees = 0
	}

	return m, ""
}

// sourceObstacle looks at the volume and its replica.
func (p *Projection) sourceObstacle(m Move) string {
	st := p.c.State
	v, isListed := st.Volumes[m.Volume]
	isLeaving := func(moving *catalog.Volume) bool { return p.leaving[replicaIn{moving.ID, m.From.Pool}] }

	switch {
	case !isListed || v.Hidden != nil:
		return "it is deleted"
	case st.InMaintenance(m.From.Node) || !takesReplicas(st.Nodes[m.From.Node], Pool{ID: m.From.Pool}):
		return "its pool is being emptied, or its node is in maintenance"
	case slices.ContainsFunc(p.movingWith(m), isLeaving):
		return "its replica is leaving already"
	case m.IsWithinNode():
		return ""
	case p.unserved[v.ID] || v.IsSuspended() && m.RoomsGained <= 0 || v.Restoring != nil || v.Rollback != nil:
		return "it is not served, or is being restored or rolled back"
	case !slices.Contains(v.InSync, m.From):
		return "its replica is not in sync"
	case len(v.Replicas)+len(p.arriving[v.ID]) >= catalog.MaxPlaces:
		return "another one of its replicas has to finish its move first"
	case p.parents[replicaIn{v.ID, m.From.Pool}] && m.RoomsGained <= 0:
		return "its clones would keep its data in the old pool"
	}

	return ""
}

// targetObstacle looks at the new pool, by the rules of the controller and of the provisioning limit.
func (p *Projection) targetObstacle(m Move) string {
	i := p.index(m.To.Pool)
	if i < 0 || m.To == m.From {
		return "that is no other working pool"
	}

	if p.c.State.InMaintenance(m.To.Node) {
		return "that node is in maintenance"
	}

	if catalog.HasNode(p.arriving[m.Volume], m.To.Node) {
		return "another one of its replicas moves to that node"
	}

	for _, v := range p.movingWith(m) {
		if o := p.option(v, m); o.Obstacle != "" {
			return "placement rules that pool out (" + string(o.Obstacle) + ")"
		}
	}

	// Space that other moves free there does not count, because all copies run at the same time.
	to := p.c.Pools[i]
	if available := max(min(to.Free-p.incoming(to), p.space[i].Free)-to.HostReserve(), 0); m.Takes > available {
		return "it takes " + humanize.Bytes(m.Takes) + ", and there is space for " + humanize.Bytes(available)
	}

	if p.limits.WouldExceed(to, m.promises) {
		return "that pool would provision more than volumes.over_subscription allows"
	}

	return ""
}

// incoming returns how many bytes the added moves copy into a pool.
func (p *Projection) incoming(to Pool) (bytes int64) {
	for _, m := range p.moves {
		if m.To.Pool == to.ID {
			bytes += m.Takes
		}
	}

	return bytes
}

// option returns the new pool of a move as the controller sees it for the volume v.
func (p *Projection) option(v *catalog.Volume, m Move) placement.Option {
	st := p.c.State
	members := []catalog.Node{st.Nodes[m.To.Node]}
	node := p.c.Controller.PlacementNodes(members, *v, m.From.Pool)[0]
	node.Encryption.Unencrypted = p.view.UnencryptedPools
	node.Up = false // The pools work, so each former replica there is still to be deleted.
	for i, pool := range node.Pools {
		node.Pools[i].Class = st.ClassOf(pool.ID)
	}

	subject := *v
	if m.IsWithinNode() { // The replica that leaves is no obstacle.
		subject.Replicas = nil
	}

	for _, o := range placement.Options(&subject, []placement.Node{node}, p.space) {
		if o.Pool == m.To.Pool {
			o.IsSameClass = o.Class == p.pool(m.From.Pool).ClassIn(st)
			o.SharesRoom = !m.IsWithinNode() && p.view.Rooms.Shares(m.To.Node, p.placesBeside(m))

			return o
		}
	}

	return placement.Option{Obstacle: placement.PoolOffline}
}
