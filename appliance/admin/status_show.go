package admin

import (
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/reservations"
	"github.com/pmsapp/pmsapp/appliance/nodes/tune"
	"github.com/pmsapp/pmsapp/appliance/nodes/updates"
	"github.com/pmsapp/pmsapp/appliance/settings"
	"github.com/pmsapp/pmsapp/appliance/storage"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/joinedpath"
	"github.com/pmsapp/pmsapp/internal/whatif"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file converts the gathered health.Facts into the API's types for nodes, pools and volumes.

// These maps translate the states of package health into the strings of the API.
var (
	nodeStates = map[health.NodeState]string{health.Alive: api.NodeAlive, health.Suspect: api.NodeSuspect,
		health.Dead: api.NodeDead, health.NotJoined: api.NodeNotJoined}
	nodeRoles  = map[health.Role]string{health.Storage: api.RoleStorage, health.Witness: api.RoleWitness}
	poolStates = map[health.PoolState]string{health.PoolUnknown: api.PoolUnknown, health.PoolOK: api.PoolOK,
		health.PoolAbsent: api.PoolAbsent}
	replicaStates = map[health.ReplicaState]string{health.Stale: api.ReplicaStale, health.InSync: api.ReplicaInSync,
		health.Queued: api.ReplicaQueued, health.Starting: api.ReplicaRunning, health.Resyncing: api.ReplicaResync,
		health.ResyncFailed: api.ReplicaFailed, health.Unreachable: api.ReplicaUnreachable,
		health.NotKnown: api.ReplicaNotKnown}
	replicaFutures = map[health.ReplicaPlan]string{health.Moves: api.ReplicaMoving, health.Leaves: api.ReplicaLeaving}
)

// showHeadline converts the headline of `status` into the type that REST returns.
func showHeadline(h health.Headline) api.Safety {
	levels := map[health.Safety]string{health.Safe: api.SafetyGood, health.AtRisk: api.SafetyWarn,
		health.Stopped: api.SafetyBad}
	return api.Safety{Level: levels[h.Safety], Text: h.Text, Todo: h.Todo, Effect: h.Effect,
		Claim: string(h.Claim), IfDies: showIfDies(h.Deaths, h.Losses)}
}

// showRoomOutlook adds to the headline what stops if a room fails.
func showRoomOutlook(outlook health.RoomOutlook, out *api.Safety) {
	out.RoomsText = outlook.Text
	for _, impact := range outlook.Impacts {
		room := api.IfRoomFails{Room: impact.Room, Everything: impact.Everything, Volumes: impact.Volumes,
			VotesLeft: impact.VotesLeft}
		for _, loss := range outlook.Losses[impact.Room] {
			room.Hosts = append(room.Hosts, showHostLoss(loss))
		}

		out.IfRoomFails = append(out.IfRoomFails, room)
	}
}

func showHostLoss(loss whatif.PathLoss) api.HostLoss {
	return api.HostLoss{Host: loss.Host, Volume: loss.Volume, Path: string(loss.Kind), Certain: loss.IsCertain}
}

// showNode describes a node as the API has it.
func showNode(f health.Facts, n health.Node) api.Node {
	c := f.State.Nodes[n.ID] // empty if the node is known only from the catalog cache
	out := api.Node{ID: n.ID.String(), Name: n.Name, Role: nodeRoles[n.Role], State: nodeStates[n.State],
		Voter: n.Votes, Leader: n.ID == f.Leader, Address: c.Address, Portal: c.Portal, NFS: n.NFS, API: c.API,
		Version: n.Release, Pools: []api.Pool{}, Drained: n.Draining, Fault: n.Fault()}
	out.Links, out.Room = c.Links, c.Room
	out.Left, _ = volumes.CountReplicas(f.State, c)
	out.Maintenance = f.State.InMaintenance(n.ID)
	out.Updates = updates.ShowNode(f, n)
	for _, p := range n.Pools {
		out.Pools = append(out.Pools, api.Pool{ID: p.ID.String(), Node: n.Name, Path: p.Path, Size: p.Size,
			Repaired: p.Repaired, Overwritten: p.Overwritten, InMemory: p.IsInMemory,
			Free: p.Free, State: showPoolState(p), Since: p.Since, Warning: p.Warning, Drained: p.Draining,
			Promised: p.Provisioned, Trash: p.Trash, Unknown: p.UnknownReplicas, Snapshots: p.Snapshots,
			Growth:   p.Growth,
			Flush:    p.Flush,
			Bounds:   api.PoolBounds(p.Bounds),
			DaysLeft: p.DaysLeft, Class: p.Class, ClassNamed: f.State.Classes[p.ID].Named, Detected: p.Detected,
			RepairedBytes: p.Repairs.Bytes, Failing: health.KeepsNeedingRepairs(p.Repairs, f.Now),
			Joined: joinedpath.Is(p.Path), Title: f.DiskTitle(n.Name, p.Path)}.WithLayers(showLayers(p)).
			WithFindings(p.Findings))
	}
	return out
}

// showPoolState returns the text for api.Pool.State: the error message for a failed pool, and otherwise the name of the
// pool's state.
func showPoolState(p health.Pool) string {
	if p.State == health.PoolFailed {
		return p.Error
	}
	return poolStates[p.State]
}

// ShowVolume describes a volume as the API has it. r is the controller's status of the volume, which is
// available only on the leader. The parameter open is the volume's mirror, or nil if this node has none.
func (b *Backend) ShowVolume(st *catalog.State, v catalog.Volume, r controller.VolumeStatus,
	open controller.Mirror) api.Volume {
	return b.showVolume(st, v, r, b.gatherVolume(st, v, r, open))
}

// showVolume builds the API description of a volume. The parameter now is the volume's state, as gatherVolume has
// returned it.
func (b *Backend) showVolume(st *catalog.State, v catalog.Volume, r controller.VolumeStatus,
	now health.Volume) api.Volume {
	out := api.Volume{ID: v.ID.String(), Name: v.Name, Size: now.Size, State: string(now.State), Reason: now.Reason,
		Share: v.Share, Served: now.Served(), Epoch: v.LastServed, Replicas: []api.Replica{},
		Cached: v.Memory || len(v.Volatile) > 0, Losses: v.TimesLost(), Restored: v.Foreign, Dirty: now.Mirror.Dirty,
		Holding: now.PauseReason, Scrub: storage.ShowScrub(v, now.Mirror), Source: volumes.ShowCloneSource(st, v),
		Flatten: volumes.ShowFlatten(r), ScrubOverdue: v.IsScrubOverdue(time.Now()), Logical: v.Logical}
	settings.Show(st, v, &out)
	showCorruption(now.Corruption, &out)
	out.Used, out.Snapshots = b.Storage.UsedSpace().Of(v)
	if tree := st.Trees[v.ID]; tree != nil {
		out.ShareSpace = &api.ShareSpace{Used: tree.Used(), Files: tree.Files(),
			Available: min(tree.Size()-tree.Used(), b.Storage.WritableBytes(v.ID))}
	}
	out.BelongsTo, out.Guests = api.OwnerOf(v.Name, v.Labels), st.GuestsOn(v.ID)
	if all := st.SnapshotsOf(v.ID); len(all) > 0 {
		out.SnapshotCount, out.LastSnapshot = len(all), all[len(all)-1].Time
	}
	for _, fill := range b.Hooks.Volume {
		fill(st, v, &out)
	}
	if out.Demoted = v.Demoted; v.Standby != nil {
		out.StandbyOf = v.Standby.Name
	}
	b.Volumes.ShowServer(st, v, r, &out)
	for _, x := range now.Replicas {
		shown := showReplica(st, x)
		shown.Move = storage.ShowPoolMove(st, v.ID, x.Place, r.PoolMoves)
		out.Replicas = append(out.Replicas, shown)
	}
	for _, p := range v.Retired {
		out.Gone = append(out.Gone, api.Place{Node: st.NodeName(p.Node), Pool: lookup.PoolPath(st, p)})
	}
	if e, ok := st.Exports[v.ID]; ok {
		l := b.LUNs.ShowLUN(st, v, e)
		l.Timers = tune.ForPlugins(b.Node.Tunables().Timeouts, st, e.Initiators)
		out.LUN = &l
	}
	for _, m := range st.Maps[v.ID] {
		out.Maps = append(out.Maps, b.LUNs.ShowMap(st, v.ID, m))
	}
	out.Reservation = reservations.Show(st, v.ID)
	return out
}

func showReplica(st *catalog.State, r health.Replica) api.Replica {
	return api.Replica{Node: st.NodeName(r.Node), Pool: lookup.PoolPath(st, r.Place), State: replicaStates[r.State],
		Leaves: replicaFutures[r.Plan], Error: r.Error, Done: r.Done, Total: r.Total, Copied: r.Copied,
		Seconds: r.Seconds, Missed: r.Missed, MissedLeft: r.MissedLeft, Class: st.ClassOf(r.Pool)}
}

// showUnreachable corrects the description of a volume for in-sync replicas that cannot be used now. These are replicas
// on disks that fail and, if the I/O of the volume waits, replicas on dead nodes. They are still in the in-sync set,
// because a replica is removed from that set only while another member works. If no in-sync replica can be reached, the
// volume is shown as holding its I/O, even before a host sends any.
func showUnreachable(f health.Facts, v health.Volume, out *api.Volume) {
	ioState := f.IOPause(v)
	if ioState == health.WillWait {
		out.Holding = health.NoReplica + " (" + f.OutOfReach(v) + ")"
	}
	for i, r := range v.Replicas {
		shown := &out.Replicas[i]
		switch p, node := f.On(r.Place); {
		case r.State == health.Queued && r.Error == "" && len(f.AwaitedNodes(v)) > 0:
			shown.Error = "it may lack writes, which are lost if you go on with it (pmsapp volume force " + v.Name + ")"
		case r.State != health.InSync:
		case ioState != health.Works && node.State == health.Dead:
			shown.State, shown.Error = api.ReplicaUnreachable, "its node does not answer"
		case p.IsFailing():
			shown.State, shown.Error = api.ReplicaUnreachable, showPoolState(p)
		}
	}
}
