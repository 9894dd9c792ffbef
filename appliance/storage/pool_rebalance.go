package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file has the calls of `pool rebalance`. Package placement plans and checks the moves.

// busyWait is how long a move waits for another change of its volume, such as the move before it.
const busyWait = 10 * time.Second

func (m *Manager) registerPoolRebalance(r *subject.Registry) {
	r.AddCalls(
		api.Bind(api.PlanRebalanceEndpoint, m.PlanRebalance),
		api.Bind(api.RebalanceEndpoint, m.Rebalance),
	)
}

// PlanRebalance returns the moves that the status advises.
func (m *Manager) PlanRebalance(ctx context.Context) (api.Rebalance, error) {
	c := m.SpaceNow(ctx)
	if volumes := c.VolumesInSharedRooms(); len(volumes) > 0 { // The preview should have their present sizes.
		c.Used = m.Measure(ctx, volumes)
	}

	c.Used, _ = m.UsageAndGrowth(ctx, c)
	c.Controller = m.cfg.Controller.Status()

	return showMoves(c.State, c.PlanMoves()), nil
}

// Rebalance checks moves together, and begins them. It skips those that have begun, so it can be repeated.
func (m *Manager) Rebalance(ctx context.Context, _ string, plan api.Rebalance) (api.Rebalance, error) {
	if len(plan.Moves) == 0 || len(plan.Moves) > placement.MaxMoves {
		return api.Rebalance{}, api.Errorf(api.ErrInvalid.In("moves"), "send the answer of GET /v1/rebalance",
			"moves: %d is not 1 to %d", len(plan.Moves), placement.MaxMoves)
	}

	m.rebalanceMu.Lock()
	defer m.rebalanceMu.Unlock()

	moves, err := m.checkMoves(ctx, plan.Moves)
	if err != nil {
		return api.Rebalance{}, err
	}

	for i, move := range moves {
		if err := m.beginMove(ctx, move); err != nil {
			return api.Rebalance{}, fmt.Errorf("%d of %d moves have begun, and that of %s has not: %w", i, len(moves),
				m.cfg.Cluster.State().Volumes[move.Volume].Name, err)
		}
	}

	return showMoves(m.cfg.Cluster.State(), moves), nil
}

// checkMoves returns the moves that have not begun yet, or an error if one of them could not finish.
func (m *Manager) checkMoves(ctx context.Context, wanted []api.ReplicaMove) (moves []placement.Move, _ error) {
	var judged []whatif.Move

	for _, w := range wanted {
		v, move, err := m.resolveMove(w)
		if err != nil {
			return nil, err
		}

		if !hasBegun(m.cfg.Cluster.State(), v, move) {
			moves = append(moves, move)
			judged = append(judged, whatif.Move{Volume: v.ID, From: move.From, To: move.To})
		}
	}

	if err := m.cfg.Requests.Judge(ctx, requests.PlanOfMoves(m.cfg.Cluster.State(), judged...)); err != nil {
		return nil, err
	}

	c := m.SpaceNow(ctx)
	c.Controller = m.cfg.Controller.Status()

	plan := m.planMoves(ctx, c, moves)
	if len(plan.Refused) > 0 {
		return nil, api.Errorf(api.ErrConflict, "pmsapp pool rebalance --dry-run shows the moves that are possible now",
			"%s", describeRefusal(c.State, plan.Refused[0]))
	}

	return plan.Moves, nil
}

// planMoves measures the volumes of some moves with their families, and has the planner check the moves.
func (m *Manager) planMoves(ctx context.Context, c capacity.Cluster, moves placement.Moves) placement.Plan {
	view := c.State.View()

	var volumes []catalog.Volume
	for _, move := range moves {
		within := catalog.PoolMove{Volume: move.Volume, From: move.From.Pool, To: move.To.Pool}
		for _, v := range view.MovingWith(within) {
			volumes = append(volumes, *v)
		}
	}

	c.Used = m.Measure(ctx, volumes)

	return c.Placement().Plan(moves)
}

// describeRefusal says why a replica cannot move to a pool.
func describeRefusal(st *catalog.State, r placement.Refusal) string {
	why := string(r.Why)
	if r.Why == placement.PoolTooFull {
		why = "it takes " + humanize.Bytes(r.Need) + " with its snapshots and the volumes that move with it, and " +
			"that pool has space for " + humanize.Bytes(r.Free)
	}

	return fmt.Sprintf("%s cannot move to pool %s of %s: %s", st.Volumes[r.Volume].Name,
		poolPath(st, r.Place.Node, r.Place.Pool), st.NodeName(r.Place.Node), why)
}

// resolveMove looks up the names in a move.
func (m *Manager) resolveMove(w api.ReplicaMove) (v catalog.Volume, move placement.Move, err error) {
	if v, err = m.cfg.Admin.VolumeNamed(w.Volume); err != nil {
		return v, move, err
	}

	move = placement.Move{Volume: v.ID, Reason: w.Reason}
	if move.From, err = m.placeNamed(w.From, w.FromPool); err != nil {
		return v, move, err
	}

	move.To, err = m.placeNamed(w.To, w.ToPool)

	return v, move, err
}

func (m *Manager) placeNamed(node, pool string) (catalog.Place, error) {
	if node == "" || pool == "" {
		return catalog.Place{}, api.Errorf(api.ErrInvalid.In("moves"), "send the answer of GET /v1/rebalance",
			"moves: each needs from, from_pool, to and to_pool")
	}

	n, err := m.StorageNode(node)
	if err != nil {
		return catalog.Place{}, err
	}

	id, err := replace.PoolOf(n, pool)

	return catalog.Place{Node: n.ID, Pool: id}, err
}

// hasBegun tells whether a move is under way, or has ended.
func hasBegun(st *catalog.State, v catalog.Volume, move placement.Move) bool {
	if slices.Contains(v.Replicas, move.To) {
		_, isLeaving := v.LeaveOf(move.From.Node)
		return isLeaving || !slices.Contains(v.Replicas, move.From)
	}

	return slices.ContainsFunc(st.PoolMoves, func(other catalog.PoolMove) bool {
		return other.IsWanted() && other.Volume == v.ID && other.From == move.From.Pool && other.To == move.To.Pool
	})
}

// beginMove does what `volume replica move` does.
func (m *Manager) beginMove(ctx context.Context, move placement.Move) (err error) {
	if move.IsWithinNode() {
		api.NoteTask(ctx, task.OfPoolMove(move.Volume, m.cfg.Cluster.State().NodeName(move.To.Node), move.To.Pool))

		return m.cfg.Requests.Propose(ctx, catalog.Command{Body: catalog.MoveToPool{Volume: move.Volume,
			From: move.From.Pool, To: move.To.Pool, Why: catalog.WhyAsked, Limits: m.LimitsNow(ctx, false)}})
	}

	api.NoteTask(ctx, task.OfNodeMove(move.Volume, move.To.Node, move.From.Node))
	await.Within(ctx, busyWait, func() bool {
		err = m.moveToOtherNode(ctx, move)
		return !errors.Is(err, controller.ErrBusy) && !errors.Is(err, controller.ErrInProgress)
	})

	return err
}

func (m *Manager) moveToOtherNode(ctx context.Context, move placement.Move) error {
	return m.cfg.Admin.AddReplica(ctx, controller.AddReplica{Volume: move.Volume, Node: move.To.Node,
		Pool: move.To.Pool, Instead: move.From.Node, Why: catalog.WhyAsked})
}

func showMoves(st *catalog.State, moves []placement.Move) api.Rebalance {
	out := api.Rebalance{Moves: []api.ReplicaMove{}}
	for _, m := range moves {
		out.Moves = append(out.Moves, api.ReplicaMove{Volume: st.Volumes[m.Volume].Name, Bytes: m.Takes,
			From: st.NodeName(m.From.Node), FromPool: poolPath(st, m.From.Node, m.From.Pool),
			To: st.NodeName(m.To.Node), ToPool: poolPath(st, m.To.Node, m.To.Pool), Reason: m.Reason,
			JoinsRooms: m.RoomsGained < 0})
	}

	return out
}
