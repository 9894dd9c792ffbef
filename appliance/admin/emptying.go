package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/place"
)

// This file gives up pools and nodes. Each call does what can be done now, and the client repeats it until everything
// is done. All that has to last is in the catalog, so the leader may change between two calls.

// emptying says what happens to the replicas on a node, or in one of its pools, when that is given up.
type emptying struct {
	left  int              // how many replicas are there, with former ones whose data is not deleted yet
	gone  []catalog.Volume // volumes with data of a former replica there
	drops []catalog.Volume // volumes whose replicas leave now, although no other node has room for them
	stays []catalog.Volume // volumes whose replicas stay until another node has room for them
	fewer []catalog.Volume // volumes whose replicas leave before the controller makes them in another pool of the node
	waits []string         // the names of nodes that are away, and might have room
}

// giveUp says which node or pool is given up, and under which conditions.
type giveUp struct {
	node catalog.Node // the node that is given up, or has the pool
	pool ids.Pool     // zero: all pools of the node
	// by is the node that replaces it. It takes over the replicas of all volumes of which it has none itself. by is
	// zero if no node replaces it.
	by     ids.Node
	space  []controller.Space // the free space of pools that answer and work
	known  controller.Status  // what the controller knows of the nodes
	broken map[ids.Pool]bool  // pools that do not work or whose nodes are dead; a slow answer is no reason
	off    bool               // the node is dead; its replicas are of use again when it comes back
	now    bool               // an admin has allowed good replicas to go before there are others
	makes  bool               // the controller makes missing replicas by itself (timeouts.replace_after)
}

// isDead tells whether a node is dead.
func isDead(f health.Facts, id ids.Node) bool {
	n, _ := f.Node(id)
	return n.State == health.Dead
}

// has tells whether a place is given up.
func (g giveUp) has(p catalog.Place) bool {
	return p.Node == g.node.ID && (g.pool.IsZero() || p.Pool == g.pool)
}

// works tells whether one of the replicas that a volume gives up can be used now.
func (g giveUp) works(v catalog.Volume) bool {
	return slices.ContainsFunc(v.Replicas, func(p catalog.Place) bool { return g.has(p) && !g.broken[p.Pool] })
}

// others returns how many good replicas a volume has elsewhere, and how many of these are in pools that work (sound).
func (g giveUp) others(v catalog.Volume) (all, sound int) {
	for _, p := range v.InSync {
		if !g.has(p) && !v.Leaves(p.Node) {
			all++
			if !g.broken[p.Pool] {
				sound++
			}
		}
	}
	return all, sound
}

// mayGo returns an error if a volume would give up a replica that works while its other good replicas cannot be
// reached. Its hosts would have to wait.
func (g giveUp) mayGo(v catalog.Volume) error {
	if all, sound := g.others(v); !g.works(v) || all == 0 || sound > 0 {
		return nil // if no other replica is good, the controller refuses
	}
	return api.Errorf(api.ErrConflict, "start the nodes and mend the pools that are away; pmsapp volume show "+
		inCommands(v)+" tells which",
		"only the replica of %s on %s can be reached now: hosts would wait without it", v.Name, g.node.Name)
}

// planEmptying decides what happens to each replica of a node or a pool that is given up. It returns an error if a
// volume would lose its last good replica. A replica that works stays until there is another one, unless an admin has
// allowed it to go now. The same is true of a replica whose node is off, because the node may come back. A replica
// whose pool does not work is of no use, so it may go.
func planEmptying(st *catalog.State, g giveUp) (e emptying, err error) {
	m, pool := g.node, g.pool
	there := g.has
	good := func(v catalog.Volume) bool {
		all, _ := g.others(v)
		return all > 0
	}
	for _, t := range st.Trash {
		// A pool can be removed from the catalog only when it has no replicas, and replicas of volumes in the trash do
		// not move. If the whole node is removed, its replicas are dropped with it, which is fine if the volume has
		// another good replica.
		v := t.Volume
		if slices.ContainsFunc(slices.Concat(v.Replicas, v.Gone), there) && !(pool.IsZero() && good(v)) {
			return e, api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp volume purge %s gives it up, pmsapp volume "+
				"restore %s brings it back", v.Name, v.Name),
				"a replica of %s, which is in the trash, is there: what is in the trash is not moved", v.Name)
		}
	}
	for _, v := range st.AllVolumes() {
		if slices.ContainsFunc(v.Gone, there) {
			e.left++
			e.gone = append(e.gone, v)
		}
		if !slices.ContainsFunc(v.Replicas, there) {
			continue
		}
		e.left++
		if v.Foreign {
			return e, api.Errorf(api.ErrConflict,
				"pmsapp volume force "+inCommands(v)+" tells which replicas there are",
				"%s waits for volume force since the catalog was restored", v.Name)
		}
		if leavesAlready(v, m.ID) || !g.by.IsZero() && !catalog.HasNode(v.Replicas, g.by) {
			continue
		}
		works := g.works(v)
		useful := works || g.off
		_, sound := g.others(v)
		takers := place.Foresee(v, g.known.Sites(st.NodesByName(), v), g.space)
		switch {
		case len(takers.Room) > 0:
		case g.now && g.mayGo(v) != nil:
			return e, g.mayGo(v)
		case useful && g.now && good(v):
			e.drops = append(e.drops, v)
		case works && g.movesWithin(v, sound):
			e.fewer = append(e.fewer, v)
		case len(takers.Waits) > 0:
			e.waits = withNames(e.waits, st, takers.Waits)
		case useful && good(v):
			e.stays = append(e.stays, v)
		case good(v):
			e.drops = append(e.drops, v)
		default:
			return e, g.isLast(st, v)
		}
	}
	return e, nil
}

// isLast returns the error for a volume whose last good replica would be given up. If the volume has other replicas,
// the hint says how these become good again. Nobody should delete a volume because a node is off.
func (g giveUp) isLast(st *catalog.State, v catalog.Volume) error {
	var away, coming []string
	for _, p := range v.Replicas {
		switch {
		case g.has(p) || v.Leaves(p.Node):
		case g.broken[p.Pool]:
			away = append(away, st.Nodes[p.Node].Name)
		default:
			coming = append(coming, st.Nodes[p.Node].Name)
		}
	}
	why := api.Errorf(api.ErrConflict, "", "the last good replica of %s is there, and no other node has room for it",
		v.Name)
	tells := "; pmsapp volume show " + inCommands(v) + " tells how far it is"
	switch {
	case len(away) > 0:
		why.Hint = fmt.Sprintf("start %s first, or mend its pool, and wait until the replica there is in sync",
			listed(away, "or")) + tells
	case len(coming) > 0:
		why.Hint = fmt.Sprintf("wait until the replica on %s is in sync", listed(coming, "or")) + tells
	case v.Hidden != nil:
		why.Hint = fmt.Sprintf("add a node or a pool with %s free elsewhere, or flatten what needs it (%s), and then: "+
			"pmsapp volume purge %s", gib(v.Size), names(namesOf(clonesOf(st, v.ID))), v.ID)
	default:
		why.Hint = fmt.Sprintf("add a node or a pool with %s free elsewhere; if nobody needs the volume any more: "+
			"pmsapp volume delete %s", gib(v.Size), v.Name)
	}
	return why
}

// movesWithin tells whether the controller moves a volume's replica to another pool of the same node. A node has only
// one replica of a volume, so the old one has to leave first. Meanwhile two other good replicas must be there.
func (g giveUp) movesWithin(v catalog.Volume, sound int) bool { return sound >= 2 && g.roomBeside(v) }

// roomBeside tells whether the controller makes a volume's replica anew in another pool of the same node, after it has
// left the pool that is given up.
func (g giveUp) roomBeside(v catalog.Volume) bool {
	if !g.makes || g.pool.IsZero() || v.Wanted == 0 {
		return false
	}
	_, found := place.Beside(&v, g.known.Sites([]catalog.Node{g.node}, v)[0], g.pool, g.space, v.Size)
	return found
}

// said returns the plan as the API describes it.
func (e emptying) said(now health.Facts, g giveUp) api.Emptying {
	again := slices.DeleteFunc(slices.Concat(e.stays, e.drops, e.fewer),
		func(v catalog.Volume) bool { return !g.roomBeside(v) })
	return api.Emptying{Left: e.left, Waits: e.waits, Stays: volumesNamed(e.stays), Fewer: volumesNamed(e.fewer),
		OtherPool: volumesNamed(again), Unreadable: now.OnlyCopies(g.node.ID, g.pool)}
}

func volumesNamed(all []catalog.Volume) (names []string) {
	for _, v := range all {
		names = append(names, v.Name)
	}
	return names
}

// drop removes the replicas on a node for which no other node has room. The volumes are still to have as many replicas
// as before, so they get new ones when there is room. It returns the names of these volumes.
func (b *Backend) drop(ctx context.Context, volumes []catalog.Volume, n ids.Node) (fewer []string, err error) {
	for _, v := range volumes {
		err := b.Controller.RemoveReplica(ctx, controller.RemoveReplica{Volume: v.ID, Node: n, Why: catalog.WhyDrain})
		if errors.Is(err, controller.ErrBusy) {
			continue // the next call tries it again
		}
		if err != nil {
			return fewer, fmt.Errorf("%s: %w", v.Name, err)
		}
		fewer = append(fewer, v.Name)
	}
	return fewer, nil
}

// RemovePool implements api.Backend.
func (b *Backend) RemovePool(ctx context.Context, request, name string, w api.RemovePool) (api.Emptying, error) {
	removed := step(request, "removed "+name+" "+w.Pool)
	again, err := b.applied(ctx, removed)
	if again || err != nil { // the call is repeated; the pool may have been added again since
		return api.Emptying{Done: again}, err
	}
	m, err := b.named(name)
	if err != nil {
		return api.Emptying{}, err
	}
	if w.Pool == "" {
		return api.Emptying{}, api.Errorf(api.ErrInvalid.In("pool"), "pmsapp pool list shows them",
			"pool: name its path")
	}
	pool, err := poolOf(m, w.Pool)
	if err != nil {
		return api.Emptying{}, err
	}
	st, r := b.Cluster.State(), b.Controller.Status()
	if err := mayGiveUp(findStrays(st, r, b.Controller.Candidates), m, pool); err != nil {
		return api.Emptying{}, err
	}
	now := b.gather(ctx)
	g := giveUp{node: m, pool: pool, space: b.Space(ctx), broken: now.BrokenPools(), off: isDead(now, m.ID),
		known: now.Controller, now: w.Yes, makes: b.Node.Tunables().Timeouts.ReplaceAfter > 0}
	plan, err := planEmptying(b.Cluster.State(), g)
	if err != nil {
		return api.Emptying{}, err
	}
	if err := b.keepEmpty(ctx, request, m, pool); err != nil {
		return plan.said(now, g), err
	}
	// Until the drain was recorded in the catalog, new replicas could still be placed here. So the plan is made again,
	// now that no more can come.
	if plan, err = planEmptying(b.Cluster.State(), g); err != nil {
		return api.Emptying{}, err
	}
	out := plan.said(now, g)
	dropped, err := b.drop(ctx, plan.drops, m.ID)
	if out.Fewer = append(out.Fewer, dropped...); err != nil || plan.left > len(plan.gone) {
		return out, err
	}
	// Both checks below use the same status. A pool that the leader has not looked into may contain anything.
	st, r = b.Cluster.State(), b.Controller.Status()
	if err := mayGiveUp(findStrays(st, r, b.Controller.Candidates), m, pool); err != nil {
		return out, err
	}
	if len(plan.gone) > 0 || !lookedInto(st, r, m.ID, pool) {
		pools, answers := b.poolsOf(ctx, 2*time.Second)[m.ID]
		wait, err := deletes(m, pool, pools, answers, calls.Dead(b.Cluster.Opinions(), m.ID))
		if wait || err != nil {
			return out, err
		}
		if err := b.forget(ctx, plan.gone, catalog.Place{Node: m.ID, Pool: pool}); err != nil {
			return out, err
		}
	}
	if out.Configured, err = b.closePool(ctx, m, pool); err != nil {
		return out, err
	}
	out.Done, out.Left = true, 0
	if err := b.propose(ctx, catalog.Command{Request: removed, Body: catalog.AddEvents{}}); err != nil {
		b.Log.Debug("a pool is removed, and a repeated call will not know that", "pool", w.Pool, "err", err)
	}
	return out, nil
}

// deletes tells whether a node will delete the data of former replicas in a pool, and report what else is in it. If
// the pool's disk does not work, it will not. said has the node's pools, if the node answers. If the node is dead, the
// result is an error, because there is no use in waiting for it.
func deletes(m catalog.Node, pool ids.Pool, said []api.Pool, answers, dead bool) (will bool, err error) {
	if !answers && dead {
		return false, cannotClose(m, errors.New("it does not answer"))
	}
	works := func(p api.Pool) bool { return p.ID == pool.String() && p.State == api.PoolOK }
	return !answers || slices.ContainsFunc(said, works), nil
}

// cannotClose returns the error for a node that has to stop using a pool, but could not be told.
func cannotClose(m catalog.Node, why error) error {
	return api.Errorf(api.ErrConflict, "start it, with the release that the others have, and repeat the command; one "+
		"that never comes back: pmsapp node remove "+m.Name,
		"the pool is empty, and %s could not be told to do without it: %v", m.Name, why)
}

// keepEmpty makes everything on a node, or in one of its pools, move elsewhere, and keeps new replicas away.
func (b *Backend) keepEmpty(ctx context.Context, request string, m catalog.Node, pool ids.Pool) error {
	if pool.IsZero() && m.Draining || slices.ContainsFunc(m.Pools, func(p catalog.Pool) bool {
		return p.ID == pool && p.Draining
	}) {
		return nil
	}
	return b.propose(ctx, catalog.Command{Request: request, Body: catalog.SetDrain{Node: m.ID, Pool: pool, On: true}})
}

// forget removes the former replicas in a pool from the catalog, but not their data. The pool's disk does not answer,
// so nobody can delete the data.
func (b *Backend) forget(ctx context.Context, volumes []catalog.Volume, at catalog.Place) error {
	for _, v := range volumes {
		if err := b.propose(ctx, catalog.Command{Body: catalog.ForgetReplica{Epoch: b.Cluster.State().Epoch,
			Volume: v.ID, Place: at}}); err != nil {
			return err
		}
	}
	return nil
}

// closePool makes a node stop using a pool, and then removes the pool from the catalog. configured says that the
// node's configuration file still names the pool.
func (b *Backend) closePool(ctx context.Context, m catalog.Node, pool ids.Pool) (configured bool, err error) {
	var did closed
	if m.ID == b.Cluster.Self() {
		did, err = b.closeOwnPool(ctx, pool)
	} else {
		err = b.Cluster.Call(ctx, m.ID, "close-pool", pool, &did)
	}
	if err != nil {
		return false, cannotClose(m, err)
	}
	path := ""
	for range 3 { // the node may have reported its old list of pools in between
		n := b.Cluster.State().Nodes[m.ID]
		i := slices.IndexFunc(n.Pools, func(p catalog.Pool) bool { return p.ID == pool })
		if i < 0 {
			return did.Configured, nil
		}
		path, n.Pools = n.Pools[i].Path, slices.Delete(slices.Clone(n.Pools), i, i+1)
		if err := b.propose(ctx, catalog.Command{Body: catalog.PutNode{Node: n}}); err != nil {
			return did.Configured, err
		}
	}
	// The catalog refuses to remove a pool that has a replica. So a replica must have been placed there meanwhile.
	return did.Configured, api.Errorf(api.ErrConflict, fmt.Sprintf("pmsapp pool add %s --node %s, then repeat the "+
		"command", say.Word(path), m.Name), "a replica came to %s while it was being closed", path)
}

// closed is a node's answer to the question close-pool.
type closed struct{ Configured bool }

func (b *Backend) closeOwnPool(ctx context.Context, pool ids.Pool) (closed, error) {
	configured, err := b.Pools.Remove(ctx, pool)
	return closed{configured}, err
}

// ReplaceNode implements api.Backend.
func (b *Backend) ReplaceNode(ctx context.Context, request, name string, w api.ReplaceNode) (api.Emptying, error) {
	m, err := b.named(name)
	if err != nil {
		return api.Emptying{}, err
	}
	by, err := b.storageNode(w.By)
	switch {
	case err != nil:
		return api.Emptying{}, err
	case by.ID == m.ID:
		return api.Emptying{}, api.Errorf(api.ErrInvalid, "name another node", "%s cannot replace itself", m.Name)
	case m.Witness:
		return api.Emptying{}, api.Errorf(api.ErrConflict, "join the new one as a witness, then pmsapp node remove "+
			m.Name, "%s is a witness: it holds nothing", m.Name)
	case by.Draining:
		return api.Emptying{}, api.Errorf(api.ErrConflict, "pmsapp node drain "+by.Name+" --cancel",
			"%s is being drained", by.Name)
	}
	space, limits := b.Space(ctx), b.limitsNow(ctx, false)
	now := b.gather(ctx)
	g := giveUp{node: m, by: by.ID, space: space, broken: now.BrokenPools(), off: isDead(now, m.ID),
		known: now.Controller, now: w.Yes}
	plan, err := planEmptying(b.Cluster.State(), g)
	if err != nil {
		return api.Emptying{}, err
	}
	out := plan.said(now, g)
	out.Done = plan.left == 0
	moves, later, err := planReplacing(b.Cluster.State(), g, by)
	if err != nil {
		return out, err
	}
	for _, x := range moves {
		err := b.Controller.AddReplica(ctx, controller.AddReplica{Volume: x.volume.ID, Node: by.ID, Pool: x.pool,
			Instead: m.ID, Why: catalog.WhyAsked, Space: space, Limits: limits})
		if errors.Is(err, controller.ErrBusy) {
			later++
		} else if err != nil {
			return out, fmt.Errorf("%s: %w", x.volume.Name, b.toldPlaces(err))
		}
	}
	if later > 0 {
		return out, nil // the next call moves the rest; a drain would let them go to any node
	}
	// The new node cannot take replicas of volumes of which it has one already. These move to other nodes, and nothing
	// new comes to the old node.
	if err := b.keepEmpty(ctx, request, m, ids.Pool{}); err != nil {
		return out, err
	}
	dropped, err := b.drop(ctx, plan.drops, m.ID)
	out.Fewer = append(out.Fewer, dropped...)
	return out, err
}

// ForgoReplicas implements api.Backend.
func (b *Backend) ForgoReplicas(ctx context.Context, request, name string) (api.Volume, error) {
	v, err := b.volumeNamed(name)
	if err != nil {
		return api.Volume{}, err
	}
	if v.Missing() > 0 {
		if err := b.propose(ctx, catalog.Command{Request: request, Body: catalog.SetWanted{Volume: v.ID,
			Wanted: max(v.Staying(), 1)}}); err != nil {
			return api.Volume{}, err
		}
	}
	return b.show(v.ID)
}
