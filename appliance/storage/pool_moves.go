package storage

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/storage/rebalance"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
)

func (m *Manager) registerPoolMoves(r *subject.Registry) {
	r.AddLoops(m.rebalanceLoop())
}

// MoveToPool starts moving a volume's replica to another pool of the same node. If the request names the pool that the
// replica is in now, a pending move is cancelled instead.
func (m *Manager) MoveToPool(ctx context.Context, request string, v catalog.Volume, w api.NewReplica) error {
	if again, err := m.cfg.Requests.Applied(ctx, request); again || err != nil {
		return err
	}
	n, err := m.StorageNode(w.Instead)
	if err != nil {
		return err
	}
	to, err := replace.PoolOf(n, w.Pool)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(v.Replicas, func(p catalog.Place) bool { return p.Node == n.ID })
	if i < 0 {
		return api.Errorf(api.ErrNotFound.In("instead"), "pmsapp volume show "+v.Name+" lists its replicas",
			"%s has no replica of %s", n.Name, v.Name)
	}
	move := catalog.PoolMove{Volume: v.ID, From: v.Replicas[i].Pool, To: to, Why: catalog.WhyAsked}
	if move.From == to {
		return m.cfg.Requests.Propose(ctx, catalog.Command{Request: request,
			Body: catalog.CancelPoolMove{Volume: v.ID, From: to}})
	}
	if err := m.mayMove(ctx, v, n, move); err != nil {
		return err
	}
	return m.cfg.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.MoveToPool{Volume: v.ID,
		From: move.From, To: to, Why: move.Why, Limits: m.LimitsNow(ctx, w.OverSubscribe)}})
}

// mayMove returns an error if a move of a replica between two pools of the node n could not complete, for example for
// lack of space. It also refuses a target pool outside the volume's class, because the leader would move the replica
// back.
func (m *Manager) mayMove(ctx context.Context, v catalog.Volume, n catalog.Node, move catalog.PoolMove) error {
	c := m.SpaceNow(ctx)
	view := c.State.View()
	if !v.AllowsClass(view.ClassOf(move.To)) {
		return api.Errorf(api.ErrConflict.In("pool"), "name another class, and the volume moves by itself: pmsapp "+
			"volume set "+v.Name+" --class CLASS", "%s is to lie in pools of class %s, and %s of %s is none", v.Name,
			v.Class, view.PoolPath(move.To), n.Name)
	}
	if (placement.EncryptionRule{Unencrypted: view.UnencryptedPools, From: move.From}).Forbids(move.To) {
		return replace.UnencryptedTargetError(v)
	}
	var to capacity.Pool
	for _, id := range []ids.Pool{move.From, move.To} {
		i := slices.IndexFunc(c.Pools, func(p capacity.Pool) bool { return p.ID == id })
		if i < 0 {
			return api.Errorf(api.ErrConflict, "pmsapp pool list shows why; for a dead disk: pmsapp pool replace",
				"pool %s of %s does not work, or does not answer", view.PoolPath(id), n.Name)
		}
		to = c.Pools[i]
	}
	var moving []catalog.Volume
	for _, x := range view.MovingWith(move) {
		moving = append(moving, *x)
	}
	used, needs := m.Measure(ctx, moving), int64(0)
	for _, x := range moving {
		t, _ := used.At(x.ID, move.From)
		needs += t.Data + t.Undo
	}
	isBegun := slices.ContainsFunc(view.PoolMoves, func(o catalog.PoolMove) bool {
		return o.IsWanted() && o.Volume == move.Volume && o.To == move.To
	})
	if available := max(to.Free-to.HostReserve(), 0); needs > available && !isBegun {
		return api.Errorf(api.ErrConflict.In("pool"), "name another pool; pmsapp pool list shows the free space",
			"%s takes %s with its snapshots and the volumes that share data with it, and pool %s of %s has space "+
				"for %s",
			v.Name, humanize.Bytes(needs), to.Path, n.Name, humanize.Bytes(available))
	}
	return nil
}

// rebalanceInterval is how often the leader checks whether it should rebalance replicas between pools.
const rebalanceInterval = 2 * time.Second

// rebalanceLoop moves replicas into the classes of their volumes, and out of pools that are filling up.
func (m *Manager) rebalanceLoop() base.Loop {
	var planner rebalance.Planner
	step := func(ctx context.Context) error {
		if !rebalance.MayApply(m.cfg.Cluster.State()) {
			return nil
		}
		c := m.SpaceNow(ctx)
		if concerned := rebalance.VolumesToMeasure(c); len(concerned) > 0 {
			c.Used = m.Measure(ctx, concerned)
		}
		plan := planner.Decide(c)
		for _, body := range plan.Commands {
			if err := m.cfg.Requests.Propose(ctx, catalog.Command{Body: body}); err != nil {
				m.cfg.Log.Info("a move between two pools was not recorded; it is decided again", "err", err)
			}
		}
		if l := plan.CrossNode; l != nil { // it moves to a node with a pool of its class
			req := controller.AddReplica{Volume: l.Volume, Instead: l.Node, Why: catalog.WhyAsked}
			return m.cfg.Admin.AddReplica(ctx, req)
		}
		return nil
	}
	return base.Loop{Name: "rebalancing", Every: rebalanceInterval, While: base.Leading(m.cfg.Cluster),
		Begin: func() { planner = rebalance.Planner{} }, Step: step}
}

// ShowPoolMove describes the move of a volume's replica out of its pool. It returns nil if there is none.
func ShowPoolMove(st *catalog.State, v ids.Volume, at catalog.Place, under []controller.PoolMoveStatus) *api.PoolMove {
	var out *api.PoolMove
	for _, m := range st.PoolMoves {
		i := slices.IndexFunc(under, func(s controller.PoolMoveStatus) bool { return s.Since == m.Since })
		if m.From != at.Pool || m.Cancelled || i < 0 && m.Volume != v && !m.Volume.IsZero() {
			continue
		}
		out = &api.PoolMove{To: poolPath(st, at.Node, m.To), Reason: m.Why,
			State: "waiting", Why: "others come first, or one of the two pools does not answer"}
		switch {
		case m.Failed != "":
			out.State, out.Why = "failed", m.Failed
		case i >= 0:
			out.State, out.Why, out.Done, out.Total = "running", under[i].Waits, under[i].Done, under[i].Total
			if out.Why != "" {
				out.State = "waiting"
			}
			return out
		}
	}
	return out
}
