package replace

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/input"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Node is what a Manager needs from the leader on which it runs.
type Node interface {
	// Named finds a node by its name or id. StorageNode also checks that it has a pool.
	Named(name string) (catalog.Node, error)
	StorageNode(name string) (catalog.Node, error)
	// Gather returns what is known of the cluster now, and Space the free space of the pools that answer and work.
	Gather(ctx context.Context) health.Facts
	Space(ctx context.Context) []controller.Space
	// Measure asks the nodes for the space usage of the replicas of some volumes. It returns the known usage of all
	// replicas, updated with the answers.
	Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used
	// MakesReplicas reports whether the controller makes missing replicas by itself.
	MakesReplicas() bool
	// MayGiveUp returns an error if a node, or the given pool of it, must not be removed because it holds a replica
	// that is missing from a restored catalog. The result isKnown is false if the leader has not yet learnt which
	// replicas the pool contains.
	MayGiveUp(m catalog.Node, pool ids.Pool) (isKnown bool, err error)
	// PoolsOf asks a node about its pools.
	PoolsOf(ctx context.Context, n ids.Node) (pools []api.Pool, answers bool)
	// Inspect tells what is at a path on a node, or why the node would refuse it as a pool. It changes nothing.
	Inspect(ctx context.Context, m catalog.Node, path string) (replica.PathInfo, error)
	// SpareDisk returns a text that identifies the disk at a path among all disks of its node. It refuses a path at
	// which a node with an encrypted state would make no encrypted pool.
	SpareDisk(ctx context.Context, m catalog.Node, path string) (string, error)
	// AddPool makes a path a pool of a node. When it returns, the catalog has the pool.
	AddPool(ctx context.Context, m catalog.Node, path string) error
	// ClosePool makes a node stop using a pool. The result configured says that the node's configuration file still
	// names the pool.
	ClosePool(ctx context.Context, n ids.Node, pool ids.Pool) (configured bool, err error)
	// RemoveNode removes a node from the cluster.
	RemoveNode(ctx context.Context, request, name string) error
}

// Controller is the part of *controller.Controller that a Manager needs.
type Controller interface {
	Status() controller.Status
	MayRetire(v ids.Volume, n ids.Node) error
	AcceptLoss(v ids.Volume, p catalog.Place)
	AddReplica(ctx context.Context, req controller.AddReplica) error
}

// Config holds the dependencies of a Manager.
type Config struct {
	Node       Node
	Cluster    calls.Cluster
	Controller Controller
	Requests   requests.Proposer
	EventLog   *events.Log
	Log        *slog.Logger

	// Unplaceable returns the volumes for which the controller has no place, each with the reason.
	Unplaceable func() map[ids.Volume]string
}

// Manager decommissions pools and nodes. Its methods are safe for concurrent use.
type Manager struct {
	c         Config
	nodeLocks sync.Map // for each ids.Node, a channel that serves as its mutex (see lockNode)
	status    removalStatus
}

// New returns a Manager. Its Loops have to be run as well.
func New(c Config) *Manager { return &Manager{c: c} }

// gatherFacts collects the facts for planning how to empty a node or pool. The parameter yes is the admin's consent to
// drop replicas and to purge deleted volumes. The catalog state is read before the controller is asked about replicas.
// A plan's commands are based on that state, so the catalog rejects them if a volume has changed in the meantime.
func (m *Manager) gatherFacts(ctx context.Context, s scope, yes bool) (*catalog.State, health.Facts, decommission) {
	now, g := m.observe(ctx, s)
	g.dropNow = yes
	g.purge = yes && !g.isOffline // a node that is off may come back with the copy
	g.used = m.measure(ctx, now.State, g)
	return now.State, now, g
}

// observe is the part of gatherFacts that needs no consent, and measures no replica.
func (m *Manager) observe(ctx context.Context, s scope) (health.Facts, decommission) {
	space := m.c.Node.Space(ctx)
	now := m.c.Node.Gather(ctx)
	n, _ := now.Node(s.node.ID)
	g := decommission{scope: s, space: space, used: now.Used, controllerStatus: now.Controller,
		broken: now.BrokenPools(), isOffline: n.IsOffline(),
		autoReplaces: m.c.Node.MakesReplicas(), overSubscription: now.OverSubscription, pools: now.Space().Pools,
		mayRetire: func(v ids.Volume) error { return m.c.Controller.MayRetire(v, s.node.ID) }}
	g.followMoves(now.State)
	return now, g
}

// measure returns the space usage of the volumes that are degraded, or have a replica in the node or pool that is
// decommissioned. Before the drain has begun, all these volumes are measured again, because the check for free space
// needs current figures. Afterwards, only those are measured for which this leader has no figures.
func (m *Manager) measure(ctx context.Context, st *catalog.State, g decommission) capacity.Used {
	all := append(inTrash(st, g.scope), volumesWhere(st, func(v catalog.Volume) bool {
		return g.hasReplicaOf(v) || len(v.InSync) < max(v.Wanted, len(v.Replicas))
	})...)
	if g.isDrained(st) {
		all = slices.DeleteFunc(all, func(v catalog.Volume) bool {
			_, known := g.used.Allocated(v)
			return known
		})
	}
	if len(all) == 0 {
		return g.used
	}
	return m.c.Node.Measure(ctx, all)
}

// commit commits the commands of a plan, all or none. The result committed is false if a volume has changed since the
// plan was made. That is not an error: the next call makes a new plan.
func (m *Manager) commit(ctx context.Context, request string, all []catalog.Body) (committed bool, err error) {
	if len(all) == 0 {
		return true, nil
	}
	before := m.c.Cluster.State()
	err = m.c.Requests.Commit(ctx, request, all...)
	if isOutdated(err) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	for _, c := range all {
		switch c := c.(type) {
		case catalog.RetireReplica:
			m.c.EventLog.Add(event.Event{Kind: event.ReplicaLeaves, Volume: c.Volume, Node: c.Node})
		case catalog.PurgeVolume:
			t, _ := before.InTrash(c.Volume)
			m.c.EventLog.Add(event.Event{Kind: event.VolumePurged, Volume: c.Volume,
				Args: event.Args{Volume: t.Volume.Name}})
		}
	}
	return true, nil
}

// isOutdated reports whether the catalog has refused a command because it was made for an earlier state.
func isOutdated(err error) bool {
	return errors.Is(err, catalog.ErrVersion) || errors.Is(err, catalog.ErrEpoch) ||
		errors.Is(err, catalog.ErrNotServed) || errors.Is(err, catalog.ErrNoVolume)
}

// rehearse is a dry run: it returns the error with which the catalog would refuse the commands of a plan. An API call
// that changes something else before it commits the plan uses rehearse first, so that a refusal leaves everything
// unchanged.
func rehearse(st *catalog.State, all []catalog.Body) error {
	if err := st.DryRun(time.Now(), all...); !isOutdated(err) {
		return err
	}
	return nil
}

// commitPlan commits a plan, and returns it as the API describes it. The catalog commands in the parameter more are
// committed atomically with the plan.
func (m *Manager) commitPlan(ctx context.Context, request string, now health.Facts, g decommission, plan evacuation,
	more ...catalog.Body) (api.Emptying, error) {
	g.noteConsent(plan)

	committed, err := m.commit(ctx, request, append(plan.commands(now.State, g.scope), more...))
	if !committed {
		plan.drops, plan.trash.purges = nil, nil
	}
	return plan.toAPI(now, g), err
}

// addCopies asks the controller to add the replicas of a copy plan in the target scope (a node or a pool). If the
// parameter instead names a node, the new replicas replace those on that node. It returns how many replicas remain to
// be added. The provisioning limits do not apply, because no volume gets more replicas than configured. If a replica
// cannot be added now, the reason is appended to out.Obstacles, and the call does not fail.
func (m *Manager) addCopies(ctx context.Context, out *api.Emptying, g decommission, to scope, c copyPlan,
	instead ids.Node) (later int) {
	for _, x := range c.now {
		err := m.c.Controller.AddReplica(ctx, controller.AddReplica{Volume: x.volume.ID, Node: to.node.ID, Pool: x.pool,
			Instead: instead, Why: catalog.WhyAsked, Space: g.space})
		if err != nil {
			later++
		}
		isWaiting := errors.Is(err, controller.ErrBusy) || errors.Is(err, controller.ErrInProgress)
		if err != nil && !isWaiting && !isOpening(g.controllerStatus, x.volume.ID) {
			out.Obstacles = append(out.Obstacles, fmt.Sprintf("%s: %v", x.volume.Name, err))
		}
	}
	return later + c.later
}

// A replaced node or pool is gone from the catalog, but a repeated API call must still tell it from a mistyped name. So
// each replacement leaves a record: a no-op catalog command, whose request id the catalog remembers.

// recordID returns the id of the record about a node, or about a pool of it if pool is not empty. The id contains a
// line feed, so it cannot collide with the request id of an API call.
func recordID(node, pool string) string { return requests.Step("replaced\n", node+"\n"+pool) }

func isRecorded(st *catalog.State, id string) bool {
	return slices.ContainsFunc(st.Requests, func(r catalog.Request) bool { return r.ID == id })
}

// ensureRecord commits the record of a replacement (see recordID), unless it exists. The catalog forgets old request
// ids, so a repeated API call runs ensureRecord again.
func (m *Manager) ensureRecord(ctx context.Context, id string) error {
	if isRecorded(m.c.Cluster.State(), id) {
		return nil
	}
	_, _, err := calls.Propose(ctx, m.c.Cluster, catalog.Command{Request: id, Body: catalog.AddEvents{}}, nil)
	return err
}

// volumesWhere returns the volumes that match the predicate, including hidden ones, in the order of their names.
func volumesWhere(st *catalog.State, is func(catalog.Volume) bool) []catalog.Volume {
	return slices.DeleteFunc(st.AllVolumes(), func(v catalog.Volume) bool { return !is(v) })
}

// inTrash returns the volumes of State.Trash that have a replica in a scope.
func inTrash(st *catalog.State, s scope) (all []catalog.Volume) {
	for _, t := range st.Trash {
		if s.hasReplicaOf(t.Volume) {
			all = append(all, t.Volume)
		}
	}
	return all
}

// PoolOf finds a pool of a node by its path or id. Without a name it returns the zero id. It refuses an ambiguous path:
// two pools can have the same one, because a new disk may get the device name of a dead one.
func PoolOf(m catalog.Node, name string) (ids.Pool, error) {
	if name == "" {
		return ids.Pool{}, nil
	}

	name = input.DiskPath(name)
	i := slices.IndexFunc(m.Pools, func(p catalog.Pool) bool { return p.Path == name || p.ID.String() == name })
	if i < 0 {
		return ids.Pool{}, api.Errorf(api.ErrNotFound, "pmsapp pool list shows them", "%s has no pool %q", m.Name, name)
	}
	if k := slices.IndexFunc(m.Pools[i+1:], func(p catalog.Pool) bool { return p.Path == name }); k >= 0 {
		return ids.Pool{}, api.Errorf(api.ErrConflict,
			"name the one that you mean by its id; pmsapp pool list shows it",
			"two pools of %s have had the path %s: %s and %s", m.Name, name, m.Pools[i].ID, m.Pools[i+1+k].ID)
	}
	return m.Pools[i].ID, nil
}
