package storage

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/storage/rebalance"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/whatif"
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
	move := placement.Move{Volume: v.ID, From: catalog.PlaceOn(v.Replicas, n.ID),
		To: catalog.Place{Node: n.ID, Pool: to}}
	if move.From.Pool.IsZero() {
		return api.Errorf(api.ErrNotFound.In("instead"), "pmsapp volume show "+v.Name+" lists its replicas",
			"%s has no replica of %s", n.Name, v.Name)
	}

	plan := requests.Plan{Moves: []whatif.Move{{Volume: v.ID, From: move.From, To: move.To}}}
	if err := m.cfg.Requests.Judge(ctx, plan); err != nil {
		return err
	}

	if move.From == move.To {
		return m.cfg.Requests.Propose(ctx, catalog.Command{Request: request,
			Body: catalog.CancelPoolMove{Volume: v.ID, From: to}})
	}
	if err := m.mayMove(ctx, v, move); err != nil {
		return err
	}

	api.NoteTask(ctx, task.OfPoolMove(v.ID, n.Name, to))

	return m.cfg.Requests.Propose(ctx, catalog.Command{Request: request, Body: catalog.MoveToPool{Volume: v.ID,
		From: move.From.Pool, To: to, Why: catalog.WhyAsked, Limits: m.LimitsNow(ctx, w.OverSubscribe)}})
}

// mayMove returns an error if the planner refuses a move of a replica between two pools of a node.
func (m *Manager) mayMove(ctx context.Context, v catalog.Volume, move placement.Move) error {
	c := m.SpaceNow(ctx)
	c.OverSubscription = 0 // The catalog enforces that limit, unless the admin accepts exceeding it.

	plan := m.planMoves(ctx, c, placement.Moves{move})
	if len(plan.Refused) == 0 || hasBegun(c.State, v, move) {
		return nil
	}

	kind, hint := api.ErrConflict.In("pool"), "name another pool; pmsapp pool list shows the free space"
	switch plan.Refused[0].Why {
	case placement.PoolUnencrypted:
		return replace.UnencryptedTargetError(v)
	case placement.PoolOtherClass:
		hint = "name another class, and the volume moves by itself: pmsapp volume set " + v.Name + " --class CLASS"
	case placement.PoolOffline, placement.ReplicaOffline:
		kind, hint = api.ErrConflict, "pmsapp pool list shows why; for a dead disk: pmsapp pool replace"
	}

	return api.Errorf(kind, hint, "%s", describeRefusal(c.State, plan.Refused[0]))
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
			c.Used, c.Controller = m.Measure(ctx, concerned), m.cfg.Controller.Status()
		}
		plan := planner.Decide(c)
		if plan.IsFinal {
			m.nothingToMove.Store(c.State)
		} else {
			m.nothingToMove.Store(nil)
		}
		for _, body := range plan.Commands {
			if err := m.cfg.Requests.Propose(ctx, catalog.Command{Body: body}); err != nil {
				m.cfg.Log.Info("a move between two pools was not recorded; it is decided again", "err", err)
			}
		}
		if plan.CrossNode != nil {
			return m.moveToOtherNode(ctx, *plan.CrossNode)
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
