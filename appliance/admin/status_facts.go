package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/admin/recovery"
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/backupstatus"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/poolspace"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// This file gathers the facts from which package health judges the cluster. It decides nothing.

// Facts returns what this node knows of the cluster now. The leader asks the other nodes, which takes at most a
// second.
func (b *Backend) Facts(ctx context.Context) health.Facts {
	st, self, voters := b.Cluster.State(), b.Cluster.Self(), b.Cluster.Voters()
	f := health.Facts{Now: time.Now(), State: st, Controller: b.Controller.Status(), Self: self, Leading: b.Leading(),
		PeerAddresses: b.Cluster.KnownPeerAddresses(), Virtual: b.virtualPortal(), Used: b.Storage.UsedSpace(),
		Partitions: partitionedPairs(NodeNamesIn(st, b.Node.CachedNodes), b.Node.Links())}
	f.OverSubscription = b.Storage.OverSubscription()
	if s, is := b.Cluster.Superseded(); is {
		f.Superseded = &health.Supersession{Name: b.Name, By: s.By, Diverged: s.Diverged}
	}
	f.Former, f.FloorWait = b.Cluster.FormerNodes(), b.FloorWait()
	if leader, known := st.Nodes[b.Cluster.ServingLeader()]; known {
		f.Leader = leader.ID
	}
	for _, votes := range voters {
		if votes {
			f.Votes++
		}
	}
	var reported nodeReports
	if f.Leading {
		f.Bound = b.VirtualAddress.Bound()
		f.HomeBound = b.Homes.AnyBound()
		var work panicguard.Group
		work.Go(func() { f.HostPaths, f.WithoutPath = b.gatherHostPaths(ctx, st) })
		reported = b.reports.get(st, func() nodeReports { return b.queryNodes(ctx) })
		work.Wait()
		f.HostsSeen = b.noteHostsSeen(f.Now, f.HostPaths)
		f.RemovalObstacles, f.DrainProgress = b.Storage.HeldUp(st), b.Storage.DrainProgress(st)
		f.HomeFaults = b.Homes.Faults()
		for _, add := range b.Hooks.LeaderFacts {
			add(&f)
		}
	} else {
		reported = nodeReports{pools: map[ids.Node][]api.Pool{self: b.Storage.OwnPools()},
			virtual: map[ids.Node]health.VirtualView{self: b.ownVirtual()},
			health:  map[ids.Node]health.Machine{self: b.OwnMachine()}}
		if b.lacksMajority() { // the survivors compare their logs
			reported.health, _ = b.queryMachines(ctx, time.Second)
		}
	}
	f.Nodes = b.gatherNodes(st, f.Controller, voters, reported)
	states, mirrors := volumes.StatusByVolume(f.Controller), b.Node.Mirrors()
	for v := range st.VisibleVolumes() {
		f.Volumes = append(f.Volumes, withGuests(st, v, b.gatherVolume(st, v, states[v.ID], mirrors[v.ID])))
	}
	f.FormerDiskNames = b.LatestFacts().FormerDiskNames
	f.FormerDiskNames = f.DiskNames()
	b.facts.Store(new(f))
	return f
}

// withGuests returns the facts x of volume v, with the names of its owner and its guests.
func withGuests(st *catalog.State, v catalog.Volume, x health.Volume) health.Volume {
	x.Guests = st.GuestsOn(v.ID)
	owner := api.OwnerOf(v.Name, v.Labels)
	if x.Owner = owner.Called(); owner.System == api.Proxmox {
		x.Guest = backupstatus.Owner{Prefix: owner.Scope, ID: owner.ID, Name: owner.Name}
	}
	return x
}

// LatestFacts returns what Facts has returned last. The leader calls that every ten seconds, for its alarms.
func (b *Backend) LatestFacts() *health.Facts { return cmp.Or(b.facts.Load(), &health.Facts{}) }

// FreshFacts returns the facts for health.Readiness. It bypasses the cache of the nodes' reports, and adds the
// running tasks.
func (b *Backend) FreshFacts(ctx context.Context) health.Facts {
	b.reports.invalidate()
	f := b.Facts(ctx)
	tasks, err := b.Tasks.AllTasks(ctx)
	if err != nil {
		return f
	}
	f.Work = interruptibleWork(tasks)
	if slices.ContainsFunc(f.State.VolumesByName(), func(v catalog.Volume) bool {
		return drill.IsCanary(b.ShowSettings(f.State, v))
	}) {
		f.Work.Titles = append(f.Work.Titles, "drill")
	}
	if b.Schedules.IsSnapshotDue() {
		f.Work.Titles = append(f.Work.Titles, "snapshot of a schedule")
	}
	return f
}

// noteHostsSeen records that the hosts of these paths have sessions now, and returns the times of the last hour. Of two
// concurrent calls one may be lost, and the next call makes up for it.
func (b *Backend) noteHostsSeen(now time.Time, paths []whatif.Path) map[string]time.Time {
	seen := map[string]time.Time{}
	if former := b.hostsSeen.Load(); former != nil {
		maps.Copy(seen, *former)
		maps.DeleteFunc(seen, func(_ string, at time.Time) bool { return now.Sub(at) > time.Hour })
	}

	for _, p := range paths {
		seen[p.Host] = now
	}

	b.hostsSeen.Store(&seen)

	return seen
}

// interruptibleWork returns the tasks that a hand-over would interrupt. It omits a task that failed to use a repository
// and is waiting to retry, because a repository may be unreachable for days.
func interruptibleWork(tasks []api.Task) *health.Work {
	w := &health.Work{}
	for _, t := range tasks {
		if !t.Retrying {
			w.Titles = append(w.Titles, t.Title)
		}
	}
	return w
}

// gatherNodes returns the nodes of the catalog with their reports. After a start, until a leader has sent this node the
// catalog, it returns the nodes as this node last knew them.
func (b *Backend) gatherNodes(st *catalog.State, r controller.Status, voters map[ids.Node]bool,
	reported nodeReports) (all []health.Node) {
	opinions := b.Cluster.Liveness()
	node := func(c catalog.Node) health.Node {
		n := health.Node{ID: c.ID, Name: c.Name, State: health.Dead, Votes: voters[c.ID], Room: c.Room}
		switch opinion := opinions[c.ID]; {
		case st.IsFormer(c.ID):
			n.State = health.NotJoined
		case c.ID == b.Cluster.Self() || opinion == cluster.Alive:
			n.State = health.Alive
		case opinion == cluster.Suspect:
			n.State = health.Suspect
		}
		if b.Cluster.IsUnreachable(c.ID) {
			n.UnreachableAt = c.Address
		}
		if c.Witness {
			n.Role = health.Witness
		}
		return n
	}
	if st.Cluster.IsZero() {
		for _, c := range withoutRemovedNodes(b.Node.CachedNodes(), voters) {
			all = append(all, node(c))
		}
		return all
	}
	var strays []recovery.Stray // finding them takes time, so it is done only if a pool is being emptied
	if recovery.AnyPoolDraining(st) {
		strays = recovery.FindStrays(st, r, b.Controller.ForceCandidates)
	}
	promised := b.Storage.UsedSpace().Provisioned(st, ids.Volume{})
	for _, c := range st.NodesByName() {
		n := node(c)
		n.Draining, n.NFS, n.Release, n.Pools = c.Draining, c.NFS, c.Release, gatherPools(c, reported.pools)
		for i := range n.Pools {
			p := &n.Pools[i]
			p.Provisioned, p.Trash, p.UnknownReplicas = promised[p.ID].All, promised[p.ID].Trash,
				recovery.CountUnlisted(strays,
					c.ID, p.ID)
			p.Class = cmp.Or(st.ClassOf(p.ID), p.Class)
			p.Repairs = b.Corruption.Repairs(p.ID)
		}
		n.IsSilent = reported.silent[c.ID] != nil
		if m, answered := reported.health[c.ID]; answered {
			n.Machine = &m
		}
		if v, answered := reported.virtual[c.ID]; answered {
			n.Virtual = &v
		}
		all = append(all, n)
	}
	return all
}

// withoutRemovedNodes leaves out the nodes that were removed from the cluster. The cached list of nodes may be older
// than the Raft log. The parameter members lists the cluster's nodes according to that log. If it is empty, no node is
// left out.
func withoutRemovedNodes(all []catalog.Node, members map[ids.Node]bool) []catalog.Node {
	return slices.DeleteFunc(all, func(n catalog.Node) bool {
		_, member := members[n.ID]
		return !member && len(members) > 0
	})
}

// gatherPools returns the pools that a node has in the catalog, with what the node has reported about them.
func gatherPools(c catalog.Node, reported map[ids.Node][]api.Pool) (all []health.Pool) {
	explained, answered := reported[c.ID]
	for _, p := range c.Pools {
		q := health.Pool{ID: p.ID, Node: c.ID, Path: p.Path, Size: -1, Free: -1}
		if i := slices.IndexFunc(explained, func(t api.Pool) bool { return t.ID == p.ID.String() }); i >= 0 {
			q = decodePool(catalog.Place{Node: c.ID, Pool: p.ID}, explained[i])
		} else if answered {
			q.State = health.PoolAbsent
		}
		q.Draining = p.Draining
		all = append(all, q)
	}
	return all
}

// decodePool decodes what a node has reported about one of its pools. Nodes of all releases answer with an api.Pool.
func decodePool(at catalog.Place, reported api.Pool) health.Pool {
	p := health.Pool{ID: at.Pool, Node: at.Node, Path: reported.Path, Size: reported.Size, Free: reported.Free,
		Repaired: reported.Repaired, Overwritten: reported.Overwritten, Layers: decodeLayers(reported),
		State: health.PoolOK, Since: reported.Since, Warning: reported.Warning, Snapshots: reported.Snapshots,
		Growth: reported.Growth, Bounds: poolspace.BoundsReport(reported.Bounds),
		Flush: reported.Flush, DaysLeft: reported.DaysLeft, Class: reported.Class, Detected: reported.Detected}
	p.Findings, p.IsInMemory = reported.AllFindings(), reported.InMemory
	if reported.State != api.PoolOK {
		p.State, p.Error = health.PoolFailed, reported.State
	}
	return p
}

// gatherVolume returns the present state of a volume. r is the controller's status of the volume, which is available
// only on the leader. The parameter open is the volume's mirror, or nil if this node has none.
func (b *Backend) gatherVolume(st *catalog.State, v catalog.Volume, r controller.VolumeStatus,
	open controller.Mirror) health.Volume {
	out := health.Volume{ID: v.ID, Name: v.Name, Size: v.VisibleSize(), Wanted: v.Wanted, Server: v.Server,
		Restored: v.Foreign, State: r.State, Reason: r.Reason, Corruption: b.Corruption.OfVolume(v.ID)}
	if out.State == "" {
		out.State = controller.NotLeading
	}
	if out.State == controller.NotLeading && b.Cluster.ServingLeader().IsZero() {
		out.Reason = "there is no leader"
	}
	if v.Foreign && st.IsQuorumForced() && b.Leading() {
		replicas, _ := b.Controller.ForceCandidates(v.ID) // without them, there is an objection
		_, objection := controller.AgreedReplica(&v, replicas, true)
		out.ReplicasAgree = objection == ""
	}
	if open != nil {
		if out.Mirror = open.Status(); out.Mirror.Holding {
			out.PauseReason = out.Mirror.HoldCause
		}
	}
	if back := b.Volumes.RollbackStatus(st, v); back != "" {
		out.PauseReason, out.WaitsForSpace = back, b.Controller.Rollbacks()[v.ID].Full
	}
	for _, p := range v.Replicas {
		x := gatherReplica(st, v, p, r, out.Mirror)
		if x.Total > 0 {
			resync := task.Progress{Done: x.Done, Total: x.Total, Seconds: x.Seconds}
			resync = resync.Within(b.Storage.UsedSpace().Data(st, v))
			x.Total, x.Seconds = resync.Total, resync.Seconds
		}

		out.Replicas = append(out.Replicas, x)
	}
	slices.SortStableFunc(out.Replicas, func(a, b health.Replica) int {
		return strings.Compare(st.NodeName(a.Node), st.NodeName(b.Node))
	})
	return out
}

// resyncStates translates the states in controller.ResyncStatus.
var resyncStates = map[string]health.ReplicaState{"queued": health.Queued, "running": health.Starting,
	"failed": health.ResyncFailed, "unreachable": health.Unreachable}

// gatherReplica returns the present state of a volume's replica in the pool that p identifies.
func gatherReplica(st *catalog.State, v catalog.Volume, p catalog.Place, r controller.VolumeStatus,
	m mirror.Status) health.Replica {
	out := health.Replica{Place: p, Seconds: -1}
	if slices.Contains(v.InSync, p) {
		out.State = health.InSync
		for _, x := range r.Missed {
			if x.Node == p.Node {
				if out.Missed = x.Snapshots; x.Left >= 0 {
					out.MissedLeft = &x.Left
				}
			}
		}
	} else {
		for _, s := range r.Resyncs {
			if s.Node == p.Node {
				out.State, out.Error = resyncStates[s.State], s.Err
				out.Done, out.Total, out.Seconds = s.Done, s.Total, float64(s.ETASeconds)
			}
		}
		if s := m.Resync; s != nil && s.Node == p.Node {
			out.State, out.Done, out.Total, out.Copied, out.Seconds = health.Resyncing, s.Done, s.Total, s.Copied, s.ETA
		}
	}
	if st.Resync.Paused {
		out.Seconds = -1 // nobody knows when a paused resync ends
	}
	if v.Foreign {
		out.State = health.NotKnown
	}
	if l, leaves := v.LeaveOf(p.Node); leaves && l.For.IsZero() {
		out.Plan = health.Leaves
	} else if leaves {
		out.Plan = health.Moves
	}
	return out
}
