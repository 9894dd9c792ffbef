// Package forcequorum carries out an admin's command to force the quorum: one of two nodes becomes the only voter, or
// the last of three or more starts a new cluster (new_cluster.go). It finds out whether the others answer, and what
// this node's disks have. From these facts package internal/twonodes decides whether the quorum may be forced.
package forcequorum

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/internal/twonodes"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Disks are the pools of a node.
type Disks interface {
	// Describe returns the state of a volume's replica in a pool, and the epochs that the pool has accepted.
	// *replica.Store implements it.
	Describe(ids.Pool, ids.Volume) (peer.FencedReplica, []peer.EpochRange, bool)
}

// Cluster is the part of *cluster.Cluster that this package needs.
type Cluster interface {
	Self() ids.Node
	IsLeader() bool
	ForceQuorum(context.Context, cluster.ForceQuorumRequest) (twonodes.Plan, error)
	PlanNewCluster(context.Context, cluster.ForceQuorumRequest) (twonodes.NewClusterPlan, *catalog.State, error)
}

// Node has the parts of a node that the command needs.
type Node struct {
	Name    string
	Cluster Cluster
	// Virtual is the portal at the virtual address, if the leader puts that address on an interface; otherwise empty.
	Virtual string
	Disks   Disks
	Status  func() controller.Status
	Event   func(event.Event)

	Encrypted bool // the cluster encrypts its disks

	Dir string // the state directory
	Process
}

// Process is what starting a new cluster needs of the node's process.
type Process interface {
	// LastLeader returns when this node last had a leader that served volumes, or zero if it does not know.
	LastLeader() time.Time
	// Restart stops the node a moment later, so that pending responses can still be sent, and starts it again.
	Restart()
}

// takeOverLimit is how long GoAlone waits until the node leads, and has taken the volumes over.
const takeOverLimit = 20 * time.Second

// GoAlone forces the quorum on this node or, if the request asks for that, orders a new cluster. Unless g.OtherIsOff is
// set, it is only a dry run.
func (n Node) GoAlone(ctx context.Context, g api.GoAlone) (api.Alone, error) {
	if g.Anew {
		return n.orderNewCluster(ctx, g)
	}
	plan, err := n.Cluster.ForceQuorum(ctx, cluster.ForceQuorumRequest{AnswersAt: n.reachableAddress,
		Replica: n.inspectReplica,
		Partly:  g.Partly,
		Check:   !g.OtherIsOff})
	if err != nil {
		return api.Alone{}, err
	}
	out := api.Alone{Done: g.OtherIsOff, Node: n.Name, Without: plan.Without.Name,
		Waiting: waitingVolumes(plan.Waiting)}
	if !g.OtherIsOff {
		return out, nil
	}
	ctx, cancel := context.WithTimeout(ctx, takeOverLimit)
	defer cancel()
	await.True(ctx, n.hasTakenOver)
	if !plan.Already {
		n.Event(event.Event{Kind: event.QuorumForced, Node: n.Cluster.Self(),
			Args: event.Args{From: plan.Without.Name, Count: int64(len(plan.Waiting))}})
	}
	if !n.Cluster.IsLeader() {
		return api.Alone{}, api.Errorf(api.ErrNoLeader, "pmsapp status shows when it does",
			"%s has the only vote now, but does not lead yet", n.Name)
	}
	return out, nil
}

func waitingVolumes(all []twonodes.WaitingVolume) (out []api.WaitingVolume) {
	for _, l := range all {
		out = append(out, api.WaitingVolume{Volume: l.Volume, Reason: string(l.Why)})
	}
	return out
}

// hasTakenOver tells whether this node leads, and serves each volume or knows that it cannot.
func (n Node) hasTakenOver() bool {
	s := n.Status()
	isPending := func(v controller.VolumeStatus) bool {
		return v.State == controller.NotLeading || v.State == controller.TakingOver || v.State == controller.Opening
	}
	return n.Cluster.IsLeader() && s.Epoch != 0 && !slices.ContainsFunc(s.Volumes, isPending)
}

// reachableAddress returns an address at which the other node accepts connections, or "". Even if the link between the
// nodes has failed, the other node may be reachable in the networks of hosts or admins, or at the virtual address if it
// leads.
func (n Node) reachableAddress(ctx context.Context, other catalog.Node) string {
	return firstOpen(ctx, append(n.addressesOf(other), n.Virtual))
}

func (n Node) addressesOf(other catalog.Node) []string {
	all := []string{other.Address, other.API, other.Portal, other.PeerPortal}
	if n.Encrypted { // a locked node answers only on its key server, and may be unlocked at any moment
		all = append(all, other.KeyServerFor(other)...)
	}
	return all
}

// firstOpen dials all addresses in parallel, and returns the first that accepts the connection, or "".
func firstOpen(ctx context.Context, addrs []string) (open string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var first sync.Once
	var all panicguard.Group
	for _, addr := range slices.DeleteFunc(addrs, func(a string) bool { return a == "" }) {
		all.Go(func() {
			if conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr); err == nil {
				conn.Close()
				first.Do(func() { open = addr; cancel() })
			}
		})
	}
	all.Wait()
	return open
}

// inspectReplica tells whether a volume can be served from this node's replica alone. The replica must have the
// volume's lineage and at least its size. If the volume was ever served, the pool must have accepted the epoch that the
// catalog expects. A take-over checks the same when no other member answers (invariant 14).
func (n Node) inspectReplica(v *catalog.Volume, pool ids.Pool) twonodes.Replica {
	r, accepted, ok := n.Disks.Describe(pool, v.ID)
	return twonodes.Replica{Incarnation: r.Incarnation,
		Sound: ok && !r.Foreign && v.Owns(pool, r.Spec.Lineage) && r.Spec.Size >= v.Size &&
			(v.LastServed == 0 || peer.ContainsEpoch(accepted, v.EpochOf(pool)))}
}

// Hint says what an admin can do while no node leads. It returns "" if the admin can only wait.
func Hint(servers twonodes.Servers, self ids.Node, isWitness bool) string {
	votes, listed := servers[self]
	switch {
	case len(servers) != 2 || !listed || isWitness:
		return ""
	case !votes:
		return "start the other node, which has the only vote"
	case servers.Partner(self).IsZero():
		return ""
	}
	return "both nodes are needed, so start the other one; if it is gone for good, make sure that it is switched " +
		"off, and force quorum on this one: pmsapp cluster force-quorum"
}
