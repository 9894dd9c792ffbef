package volumes

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/placement"
)

// This file explains why a replica has found no place, or why no more space can be provisioned in a pool.

// mayProvision returns an error if provisioning additional bytes (the parameter more) would exceed the
// over-subscription limit in one of the given pools.
func mayProvision(p capacity.Provisioning, places []catalog.Place, more int64) error {
	q, exceeded := p.Exceeded(places, more)
	if !exceeded {
		return nil
	}
	return overSubscribed(fmt.Sprintf("pool %s of node %s has %s, and its volumes would add up to %s", q.Path,
		p.State.NodeName(q.Node), humanize.Bytes(q.ProvisioningSize()), humanize.Bytes(p.Have[q.ID].All+more)),
		p.Ratio)
}

const raiseLimitHint = "or raise the limit: pmsapp cluster space --over-subscription TIMES; or use --over-subscribe, " +
	"and watch how full the pools are"

func overSubscribed(what string, ratio float64) *api.Error {
	return api.Errorf(api.ErrConflict.For(api.ReasonOverSubscribed).In("size"),
		"add a pool, or delete volumes (pmsapp pool list shows what is provisioned); "+raiseLimitHint,
		"%s: no pool may provision more than %g times its size (volumes.over_subscription)", what, ratio)
}

// explainPlacement adds the cause and a hint to the error of a failed placement of replicas. Causes include pools that
// are over-subscribed or being drained, and nodes that are offline. It returns an error unchanged if it knows no cause.
func (b *Backend) explainPlacement(err error) error {
	if errors.Is(err, controller.ErrOverProvisioned) || errors.Is(err, catalog.ErrOverProvisioned) {
		return overSubscribed("the pools cannot provision so much space", b.Storage.OverSubscription())
	}
	var e *controller.PlaceError
	if !errors.As(err, &e) {
		return err
	}
	what, end := describeDrains(b.Cluster.State(), e.Refused)
	bare := nodesWithoutPool(b.Cluster.State())
	if len(bare) > 0 && (len(e.Refused) == 0 || allNodesHaveReplica(e.Refused)) {
		return api.Errorf(api.ErrConflict.For(api.ReasonNoPlace), "add one: pmsapp pool add PATH --node "+bare[0],
			"%v; %s %s no pool", err, humanize.Names(bare), humanize.Plural(bare, "has", "have"))
	}
	if allNodesHaveReplica(e.Refused) {
		return api.Errorf(api.ErrConflict, "add a node: pmsapp node token; to use another pool of the same node N, "+
			"run pmsapp volume replica move V --from N --pool PATH",
			"%v", err)
	}
	has := func(why placement.Obstacle) bool {
		return slices.ContainsFunc(e.Refused, func(r placement.Refusal) bool { return r.Why == why })
	}
	if has(placement.PoolUnencrypted) {
		return api.Errorf(api.ErrConflict, placement.UnencryptedHint, "%v", err)
	}
	if len(what) == 0 && has(placement.PoolOtherClass) {
		return api.Errorf(api.ErrConflict, "pmsapp pool list shows the classes: add a pool, or name another class",
			"%v; only pools of the volume's class count", err)
	}
	if off := b.unreachableNodes(); len(what) == 0 && len(off) > 0 {
		return api.Errorf(api.ErrConflict.For(api.ReasonNoPlace), "start "+humanize.Plural(off, "that node",
			"those nodes")+
			", add a pool or a node, or name fewer replicas", "%v; %s cannot be reached", err, humanize.Names(off))
	}
	if len(what) == 0 {
		return err
	}
	return api.Errorf(api.ErrConflict, humanize.Listed(end, "or")+" ends that; or add a pool or a node",
		"%v; %s, and so gets no new replicas", err, humanize.Listed(what, "and"))
}

// nodesWithoutPool returns the names of the storage nodes that have no pool, and are not being drained.
func nodesWithoutPool(st *catalog.State) (names []string) {
	for _, n := range st.NodesByName() {
		if !n.Witness && !n.Draining && len(n.Pools) == 0 {
			names = append(names, n.Name)
		}
	}

	return names
}

// unreachableNodes returns the names of the storage nodes with which the leader has no session.
func (b *Backend) unreachableNodes() (names []string) {
	st := b.Cluster.State()
	for _, x := range b.Controller.NodeStatuses() {
		if n, is := st.Nodes[x.Node]; is && !x.Reachable && !n.Witness {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names
}

// explainCreateError explains why a new volume was not made. If the pools are over-subscribed, it names the largest
// size that the volume could have.
func (b *Backend) explainCreateError(ctx context.Context, req controller.CreateVolume, err error) error {
	explained := b.explainPlacement(err)
	var e *api.Error
	if !errors.Is(err, controller.ErrOverProvisioned) && !errors.Is(err, catalog.ErrOverProvisioned) ||
		!errors.As(explained, &e) {
		return explained
	}
	now := b.Storage.ProvisioningWithAbsent(ctx)
	now.Pools = slices.DeleteFunc(now.Pools, func(p capacity.Pool) bool {
		return !req.Volume.AllowsClass(p.ClassIn(now.State))
	})
	e = withLargerPool(now, req.Volume.Size, req.Replicas, e)
	n := now.LargestNew(req.Replicas, req.On, maxVolume)
	if n < minVolume {
		return e
	}
	return withLargestSize(n, e)
}

// explainResizeError adds the largest possible size to an error which says that a resize would over-subscribe the pools
// of a volume.
func (b *Backend) explainResizeError(ctx context.Context, v catalog.Volume, size int64, explained error) error {
	var e *api.Error
	if !errors.As(explained, &e) {
		return explained
	}
	now := b.Storage.ProvisioningNow(ctx, ids.Volume{})
	e = withLargerPool(now, size, len(v.Replicas), e)
	n := now.LargestGrown(v, maxVolume)
	if n <= v.Size {
		return api.Errorf(e, e.Hint, "%s; %s cannot become larger than it is", e.Message, v.Name)
	}
	return withLargestSize(n, e)
}

// withLargerPool corrects the hint of overSubscribed if a volume of this size is too large even for empty pools like
// the present ones, so that neither another such pool nor a deletion would help.
func withLargerPool(now capacity.Provisioning, size int64, replicas int, e *api.Error) *api.Error {
	disk, isNeeded := now.LargerDiskFor(size, replicas)
	if !isNeeded {
		return e
	}

	return api.Errorf(e, "add "+disk+" for each replica, or join disks: pmsapp pool join NODE DISK DISK; "+
		raiseLimitHint, "%s, and a replica lies in one pool", e.Message)
}

// withLargestSize adds to an error the largest size that a volume could have.
func withLargestSize(n int64, e *api.Error) error {
	return api.Errorf(e, "make it at most "+humanize.ExactSize(n)+" large; or "+e.Hint, "%s", e.Message)
}

// allNodesHaveReplica tells whether each node has a replica of the volume already, so that another pool does not help.
func allNodesHaveReplica(refused []placement.Refusal) bool {
	return len(refused) > 0 && !slices.ContainsFunc(refused, func(r placement.Refusal) bool {
		return r.Why != placement.NodeHasReplica
	})
}

// describeDrains says which pools got no replica because they or their nodes are being drained or in maintenance, and
// which CLI commands cancel the drain or end the maintenance.
func describeDrains(st *catalog.State, refused []placement.Refusal) (what, end []string) {
	for _, r := range refused {
		if r.Why != placement.PoolDraining && r.Why != placement.NodeInMaintenance {
			continue
		}
		n := st.Nodes[r.Place.Node]
		text, command := "", ""
		switch i := slices.IndexFunc(n.Pools, func(p catalog.Pool) bool { return p.ID == r.Place.Pool }); {
		case st.InMaintenance(n.ID):
			text = fmt.Sprintf("node %s is in maintenance", n.Name)
			command = fmt.Sprintf("pmsapp node maintenance %s --end", n.Name)
		case n.Draining:
			text = fmt.Sprintf("node %s is being drained", n.Name)
			command = fmt.Sprintf("pmsapp node drain %s --cancel", n.Name)
		case i >= 0 && n.Pools[i].Draining:
			text = fmt.Sprintf("pool %s of %s is being evacuated", n.Pools[i].Path, n.Name)
			command = fmt.Sprintf("pmsapp pool evacuate %s %s --cancel", n.Name, humanize.Word(n.Pools[i].Path))
		}
		if text != "" && !slices.Contains(what, text) {
			what, end = append(what, text), append(end, command)
		}
	}
	return what, end
}
