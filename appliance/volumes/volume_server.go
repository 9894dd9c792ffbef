package volumes

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file is about which node serves a volume. The leader does, unless an admin wants another node to, or the
// volume follows its hosts. The controller moves the volume; this file reports to admins whether their choice has taken
// effect.

// AwaitChosenServer is called when an admin has said which node is to serve a volume. It returns when that node serves
// the volume, or when an obstacle is found.
func (b *Backend) AwaitChosenServer(ctx context.Context, id ids.Volume) (api.Volume, error) {
	st := b.Cluster.State()
	v := st.Volumes[id]
	to := st.Nodes[cmp.Or(v.PreferredServer(), b.Cluster.Self())]
	if st.ServerOf(v) != to.ID {
		if lost := b.HostsWithoutSession(ctx, id, to.ID); len(lost) > 0 {
			out, err := b.VolumeByID(id)
			out.Hint = fmt.Sprintf("%s serves %s as soon as %s %s a session there, too: log in at %s. That needs "+
				"multipath.", to.Name, v.Name, humanize.Names(lost), humanize.Plural(lost, "has", "have"), to.Portal)
			if r := out.Reservation; r != nil && r.Type != "" {
				out.Hint += " The volume's SCSI reservation must admit that session, so register the host's key on it."
			}
			return out, err
		}
	}
	return b.awaitMove(ctx, id, to)
}

// CheckServerChoice returns an error if the volume cannot be assigned to the serving node n. That is the case for a
// share, and for a volume that a host uses only at the leader's address.
func CheckServerChoice(st *catalog.State, v catalog.Volume, n catalog.Node, virtual bool) error {
	if v.Share {
		return api.Errorf(api.ErrConflict.In("server"),
			"pmsapp leader transfer "+n.Name+" has it serve all volumes and shares",
			"%s is a share, and only the leader serves shares", v.Name)
	}
	hosts := health.WithOnePath(st, v.ID, virtual)
	if len(hosts) == 0 {
		return nil
	}
	var who []string
	for _, h := range hosts {
		who = append(who, h.Who())
	}
	return api.Errorf(api.ErrConflict.In("server"),
		"leave it with the leader, or have "+n.Name+" lead: pmsapp leader transfer "+
			n.Name+". "+humanize.Capital(hosts[0].UseAllNodes(v.Name)),
		"%s is used at one address only, where the leader is, by %s", v.Name, humanize.Names(who))
}

// HostsWithoutSession returns the hosts that would lose a volume if the node n served it: they use it now, and have no
// session with n that counts under its reservation. The controller does not move the volume to n while there are such
// hosts.
func (b *Backend) HostsWithoutSession(ctx context.Context, v ids.Volume, n ids.Node) (hosts []string) {
	shown, err := b.VolumeByID(v)
	if err != nil { // it was deleted
		return nil
	}
	st := b.Cluster.State()
	now := b.LUNs.ClusterSessions(ctx, st, time.Second)
	now.Sessions = b.LUNs.CountingSessions(st, v, shown.SessionsIn(now.Sessions))
	if st.IsRelayed(v) { // these hosts reach the volume's next serving node at the same address
		now.Sessions = slices.DeleteFunc(now.Sessions, func(s api.Session) bool { return s.Moving })
	}
	return withoutPath(shown, now, st.NodeName(n))
}

// withoutPath returns the hosts that use a volume and have no session for it with a node. If the node did not report
// its sessions, these are all hosts that use the volume. If the present serving node did not report its sessions, the
// hosts are unknown, and the result says so.
func withoutPath(v api.Volume, now api.Sessions, node string) []string {
	if v.ServedBy != node && slices.Contains(now.Silent, v.ServedBy) {
		return []string{"perhaps a host of " + v.ServedBy}
	}
	there := v.HostsUsing(slices.DeleteFunc(slices.Clone(now.Sessions), func(s api.Session) bool {
		return s.Node != node
	}))
	return slices.DeleteFunc(v.HostsUsing(now.Sessions), func(h string) bool { return slices.Contains(there, h) })
}

// awaitMove waits until the node n serves a volume, or until a reason is known why it does not. It describes the volume
// as it is then.
func (b *Backend) awaitMove(ctx context.Context, id ids.Volume, n catalog.Node) (api.Volume, error) {
	await.Within(ctx, lookup.MoveLimit, func() bool {
		st := b.Cluster.State()
		v, there := st.Volumes[id]
		return !there || st.ServerOf(v) == n.ID || b.serverObstacle(st, v) != ""
	})
	b.AwaitServed(ctx, id)
	out, err := b.VolumeByID(id)
	if err == nil && out.ServerReason != "" {
		out.Hint = fmt.Sprintf("%s serves %s as soon as it can. At present %s does, because %s.", n.Name, out.Name,
			cmp.Or(out.ServedBy, "no node"), out.ServerReason)
	}
	return out, err
}

// ShowServer adds to the description of a volume which node serves it, and which one should. r is the controller's
// status of the volume, which is available only on the leader.
func (b *Backend) ShowServer(st *catalog.State, v catalog.Volume, r controller.VolumeStatus, out *api.Volume) {
	server := st.ServerOf(v)
	if out.Served || !b.Cluster.IsLeader() && (server != st.Leader || server == b.Cluster.ServingLeader()) {
		out.ServedBy = st.NodeName(server)
	}
	wanted := cmp.Or(v.PreferredServer(), st.Leader)
	out.Follows = st.Nodes[v.Follows].Name
	if len(st.Homes) > 0 && st.CanFollow(v) {
		out.FollowWait = int64(math.Ceil(b.Hosts.FollowWait(v.ID).Seconds()))
	}
	if server == wanted || v.PreferredServer().IsZero() && server.IsZero() {
		return
	}
	name := st.NodeName(wanted)
	out.ServerReason = cmp.Or(b.serverObstacle(st, v), strings.Replace(r.NotPreferred, "that node", name, 1),
		name+" is about to serve it")
}

// serverObstacle says why the serving node that an admin has chosen for a volume cannot serve it now. It returns "" if
// no reason is known, or if no node was chosen.
func (b *Backend) serverObstacle(st *catalog.State, v catalog.Volume) string {
	if v.Server.IsZero() {
		return ""
	}
	if o, found := health.LastingObstacle(st, v, b.Hosts.HasVirtualAddress()); found {
		return o.Why()
	}
	name := st.NodeName(v.Server)
	switch {
	case v.Rollback != nil:
		return "it is being rolled back to a snapshot"
	case v.Server != b.Cluster.Self() && b.Cluster.Liveness()[v.Server] != cluster.Alive:
		return name + " cannot be reached"
	case !catalog.HasNode(v.InSync, v.Server):
		return "the replica on " + name + " is not in sync"
	}
	return ""
}
