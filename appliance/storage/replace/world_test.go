package replace

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/events"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// world is a cluster in memory with three storage nodes, and stand-ins for their disks and for the controller. The
// volume vm has replicas on node2 and node3. What is decommissioned is on node3, and node1 and node2 take turns to
// lead.
type world struct {
	hasUnreadableBlocks bool // no replica gets in sync

	*memcluster.Cluster
	t        *testing.T
	managers []*Manager // by node
	leader   int
	old      catalog.Place // the pool of node3

	isPaused     bool // the controller copies nothing
	isBusy       bool // the controller lets no replica be retired
	rebuildsLost bool // the controller also replaces the replicas of a dead pool that is drained
	dead, closed map[ids.Pool]bool
	disks        map[string]string // the paths that lead to the disk of another path
	former       string            // the path of a disk with an unencrypted pool that the cluster has given up

	editStatus func(*controller.Status) // changes what the controller reports; nil: nothing does
	used       capacity.Used            // what the replicas take
}

func newWorld(t *testing.T) *world {
	w := &world{Cluster: memcluster.New(t, memcluster.Shape{Storage: 3}), t: t,
		dead: map[ids.Pool]bool{}, closed: map[ids.Pool]bool{}}
	log := slog.New(slog.DiscardHandler)
	for _, n := range w.Nodes {
		w.managers = append(w.managers, New(Config{Unplaceable: func() map[ids.Volume]string { return nil },
			Node: standIn{w, n}, Cluster: n, Controller: standIn{w, n},
			Requests: n.Requests(), EventLog: events.New(nil, n.State, log), Log: log}))
	}
	w.old = w.Volume("vm", 1<<20, w.Nodes[2], w.Nodes[1]).Replicas[0]
	if w.old.Node != w.Nodes[2].Self() {
		t.Fatalf("the first replica is not on node3")
	}
	w.Do(catalog.SetWanted{Volume: w.vm().ID, Wanted: 2})
	return w
}

func (w *world) manager() *Manager { return w.managers[w.leader] }

func (w *world) vm() catalog.Volume {
	v, _ := w.State().VolumeNamed("vm")
	return v
}

// hasOld reports whether the cluster still has the pool of node3.
func (w *world) hasOld() bool {
	_, has := w.State().Nodes[w.old.Node].PoolWithID(w.old.Pool)
	return has
}

func (w *world) isDrained() bool { return len(drainedScopes(w.State())) > 0 }

func (w *world) changeLeader() {
	w.leader = 1 - w.leader
	w.Elect(w.Nodes[w.leader])
}

// pass lets time pass, in which the leader's loop and the controller take turns. No client calls.
func (w *world) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		loop := w.manager().Loops()[0]
		if time.Sleep(loop.Every); loop.While() {
			if err := loop.Step(w.t.Context()); err != nil {
				w.t.Log(err)
			}
		}
		w.control()
	}
}

// before has f called just before the command with the number n, counted from 0, that any node proposes from now on.
func (w *world) before(n int, f func()) {
	w.BeforeNext(func(catalog.Command) {
		if n == 0 {
			f()
		} else {
			w.before(n-1, f)
		}
	})
}

// control does one step of the controller's work for each move and each volume.
func (w *world) control() {
	if w.isPaused {
		return
	}
	st := w.State()
	for _, m := range st.PoolMoves {
		switched := catalog.SwitchPool{Epoch: st.Epoch, Node: w.old.Node, From: m.From, To: m.To}
		for _, v := range st.View().MovingWith(m) {
			switched.Volumes = append(switched.Volumes, v.ID)
		}
		if m.IsWanted() && len(switched.Volumes) > 0 {
			w.Do(switched)
		} else {
			w.Do(catalog.EndPoolMove{Epoch: st.Epoch, Since: m.Since})
		}
	}
	st = w.State()
	for _, v := range st.AllVolumes() {
		if next := w.nextFor(st, v); next != nil {
			w.Do(next)
		}
	}
}

// nextFor returns the controller's next command for a volume, or nil.
func (w *world) nextFor(st *catalog.State, v catalog.Volume) catalog.Body {
	if v.LastServed != st.Epoch {
		return catalog.RecordServed{Epoch: st.Epoch, Volumes: []catalog.VolumeVersion{{Volume: v.ID,
			Version: v.Version}}}
	}
	if i := slices.IndexFunc(v.Retired, func(p catalog.Place) bool { return !w.dead[p.Pool] }); i >= 0 {
		return catalog.ForgetReplica{Epoch: st.Epoch, Volume: v.ID, Place: v.Retired[i]}
	}
	for _, p := range v.Replicas {
		l, leaves := v.LeaveOf(p.Node)
		isInSync, n := slices.Contains(v.InSync, p), st.Nodes[p.Node]
		switch isFree := leaves && (l.For.IsZero() || catalog.HasNode(v.InSync, l.For)); {
		case isFree && isInSync:
			return catalog.RemoveMember{Epoch: st.Epoch, Volume: v.ID, Version: v.Version, Node: p.Node,
				Reason: "leaves"}
		case isFree:
			return catalog.DropReplica{Epoch: st.Epoch, Volume: v.ID, Version: v.Version, Node: p.Node}
		case !leaves && !isInSync && w.hasUnreadableBlocks:
		case !leaves && !isInSync && !(w.rebuildsLost && w.dead[p.Pool]):
			return catalog.AddMember{Epoch: st.Epoch, Volume: v.ID, Version: v.Version, Node: p.Node}
		case !leaves && (w.rebuildsLost || !w.dead[p.Pool]) && len(st.PoolMoves) == 0 &&
			(n.Draining || scope{n, p.Pool}.isDrained(st)):
			to := st.Nodes[w.Nodes[0].Self()]
			return catalog.AddReplica{Epoch: st.Epoch, Volume: v.ID, Version: v.Version, Instead: p.Node,
				Place: catalog.Place{Node: to.ID, Pool: to.Pools[0].ID}, Why: catalog.WhyDrain}
		}
	}
	return nil
}

// standIn implements Node and Controller for one node of a world. Each pool has 1 TiB free.
type standIn struct {
	w *world
	n *memcluster.Node
}

func (s standIn) Named(name string) (catalog.Node, error) {
	for _, n := range s.n.State().Nodes {
		if n.Name == name || n.ID.String() == name {
			return n, nil
		}
	}
	return catalog.Node{}, api.Errorf(api.ErrNotFound, "", "there is no node %q", name)
}

func (s standIn) StorageNode(name string) (catalog.Node, error)           { return s.Named(name) }
func (s standIn) Measure(context.Context, []catalog.Volume) capacity.Used { return s.w.used }
func (standIn) MakesReplicas() bool                                       { return false }
func (standIn) MayGiveUp(catalog.Node, ids.Pool) (bool, error)            { return true, nil }
func (standIn) AcceptLoss(ids.Volume, catalog.Place)                      {}

func (s standIn) MayRetire(ids.Volume, ids.Node) error {
	if s.w.isBusy {
		return controller.ErrBusy
	}

	return nil
}

func (s standIn) Gather(context.Context) health.Facts {
	f := health.Facts{Now: time.Now(), State: s.n.State(), Controller: s.Status(), Self: s.n.Self(), Leading: true,
		Used: s.w.used}
	for _, c := range f.State.NodesByName() {
		n := health.Node{ID: c.ID, Name: c.Name, State: health.Alive, Votes: true}
		for _, p := range c.Pools {
			q := health.Pool{ID: p.ID, Node: c.ID, Path: p.Path, State: health.PoolOK}
			if s.w.dead[p.ID] {
				q.State = health.PoolFailed
			}
			n.Pools = append(n.Pools, q)
		}
		f.Nodes = append(f.Nodes, n)
	}
	return f
}

func (s standIn) Status() controller.Status {
	st := s.n.State()
	out := controller.Status{Leading: true, Epoch: peer.Epoch(st.Epoch)}
	for id, n := range st.Nodes {
		status := controller.NodeStatus{Node: id, Reachable: true}
		for _, p := range n.Pools {
			if !s.w.dead[p.ID] {
				status.Fenced = append(status.Fenced, p.ID)
			}
		}
		out.Nodes = append(out.Nodes, status)
	}
	for _, v := range st.AllVolumes() {
		status := controller.VolumeStatus{Volume: v.ID, State: controller.Serving, InSync: v.InSync}
		for _, p := range v.Replicas {
			if s.w.hasUnreadableBlocks && !slices.Contains(v.InSync, p) {
				status.SyncProblems = append(status.SyncProblems,
					controller.SyncProblem{Node: p.Node, Cause: controller.CauseUnreadable})
			}
		}
		if v.Corruption != nil {
			status.Kept = v.Retired
		}
		out.Volumes = append(out.Volumes, status)
	}
	if s.w.editStatus != nil {
		s.w.editStatus(&out)
	}
	return out
}

func (s standIn) Space(context.Context) (all []controller.Space) {
	for _, n := range s.n.State().NodesByName() {
		for _, p := range n.Pools {
			if !s.w.dead[p.ID] {
				all = append(all, controller.Space{Node: n.ID, Pool: p.ID, Free: 1 << 40})
			}
		}
	}
	return all
}

func (s standIn) PoolsOf(ctx context.Context, n ids.Node) (all []api.Pool, answers bool) {
	for _, p := range s.Space(ctx) {
		if p.Node == n {
			all = append(all, api.Pool{ID: p.Pool.String(), State: api.PoolOK})
		}
	}
	return all, true
}

func (s standIn) Inspect(_ context.Context, _ catalog.Node, path string) (replica.PathInfo, error) {
	found := replica.PathInfo{Size: 1 << 40, Free: 1 << 40}
	if path == s.w.former {
		found.Cluster, found.Pool, found.IsUnencrypted = s.w.State().Cluster, ids.Pool{1}, true
	}
	return found, nil
}

func (s standIn) SpareDisk(_ context.Context, _ catalog.Node, path string) (string, error) {
	return cmp.Or(s.w.disks[path], path), nil
}

func (s standIn) AddPool(_ context.Context, n catalog.Node, path string) error {
	s.w.putPools(append(slices.Clone(s.w.State().Nodes[n.ID].Pools), catalog.Pool{ID: ids.NewPool(), Path: path}))
	return nil
}

// putPools has node3 report its pools.
func (w *world) putPools(all []catalog.Pool) {
	n := w.State().Nodes[w.old.Node]
	n.Pools = all
	w.Do(catalog.PutNode{Node: n})
}

// ClosePool does not ask who leads, and neither does a real node.
func (s standIn) ClosePool(_ context.Context, _ ids.Node, pool ids.Pool) (bool, error) {
	s.w.closed[pool] = true
	return false, nil
}

func (s standIn) RemoveNode(ctx context.Context, request, name string) error {
	n, err := s.Named(name)
	if err != nil {
		return err
	}
	return s.n.Requests().Propose(ctx, catalog.Command{Request: request, Body: catalog.RemoveNode{Node: n.ID}})
}

func (s standIn) AddReplica(ctx context.Context, r controller.AddReplica) error {
	st := s.n.State()
	_, err := s.n.Propose(ctx, catalog.Command{Body: catalog.AddReplica{Epoch: st.Epoch, Volume: r.Volume,
		Version: st.Volumes[r.Volume].Version, Place: catalog.Place{Node: r.Node, Pool: r.Pool}, Instead: r.Instead,
		Why: r.Why}})
	return err
}
