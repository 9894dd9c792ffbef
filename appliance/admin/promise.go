package admin

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// tooMuch tells whether a pool of this size would promise too much. A ratio of 0 means that there is no limit.
func tooMuch(promised, size int64, ratio float64) bool {
	return ratio > 0 && size > 0 && promised > most(size, ratio)
}

// most returns how many bytes a pool of this size may promise.
func most(size int64, ratio float64) int64 { return int64(math.Floor(float64(size) * ratio)) }

// promises has what the pools that answer may promise, and what they have promised. It does not judge other pools,
// because nothing can be written to them either.
type promises struct {
	st    *catalog.State
	ratio float64 // 0: there is no limit
	pools map[ids.Node][]api.Pool
	have  map[ids.Pool]catalog.Promise // deleted volumes count with what they use
}

// promisesNow asks the nodes for their pools. The deleted volume back counts as restored; it may be zero.
func (b *Backend) promisesNow(ctx context.Context, back ids.Volume) promises {
	pools := b.poolsOf(ctx, 2*time.Second)
	used := b.usedWithTrash(ctx, answered(pools))
	st := b.Cluster.State()
	return promises{st: st, ratio: b.overSubscription(), pools: pools, have: used.promised(st, back)}
}

// unlimited tells whether a call may promise any amount. over says that it asks for that, which a plugin does in vain:
// it would take from all others what the pools may promise.
func (b *Backend) unlimited(ctx context.Context, over bool) bool {
	return over && !api.CallerOf(ctx).IsPlugin() || b.overSubscription() <= 0
}

// limitsNow returns the limits for a command that promises more. over is as in unlimited.
func (b *Backend) limitsNow(ctx context.Context, over bool) []catalog.Limit {
	if b.unlimited(ctx, over) {
		return nil
	}
	return b.promisesNow(ctx, ids.Volume{}).limits()
}

// limits returns the limits for the catalog, which does not know what deleted volumes use ("Space" in
// internal/catalog/DESIGN.md).
func (p promises) limits() (out []catalog.Limit) {
	if p.ratio <= 0 {
		return nil
	}
	bySize, live := p.st.Promised(), p.st.MayWrite(catalog.SpaceSince) == nil
	for _, pools := range p.pools {
		for _, q := range pools {
			id, err := ids.Parse(q.ID)
			if err != nil || q.Size <= 0 {
				continue
			}
			l := catalog.Limit{Pool: ids.Pool(id), Most: most(q.Size, p.ratio), Live: live}
			if live {
				l.Most -= p.have[l.Pool].Trash
			} else {
				l.Most += bySize[l.Pool].All - p.have[l.Pool].All
			}
			out = append(out, l)
		}
	}
	return out
}

// allow checks that each pool at places may promise more bytes than now.
func (p promises) allow(places []catalog.Place, more int64) error {
	for _, at := range places {
		for _, q := range p.pools[at.Node] {
			if all := p.have[at.Pool].All + more; q.ID == at.Pool.String() && tooMuch(all, q.Size, p.ratio) {
				return overSubscribed(fmt.Sprintf("pool %s of node %s has %s, and its volumes would add up to %s",
					q.Path,
					q.Node, room(q.Size), room(all)), p.ratio)
			}
		}
	}
	return nil
}

// room returns a number of bytes as text: in MiB if it is below 10 GiB, and otherwise in GiB.
func room(n int64) string {
	if n < 10<<30 {
		return fmt.Sprintf("%d MiB", n>>20)
	}
	return gib(n)
}

func gib(n int64) string { return fmt.Sprintf("%.1f GiB", float64(n)/(1<<30)) }

func overSubscribed(what string, ratio float64) *api.Error {
	return api.Errorf(api.ErrConflict.For(api.ReasonOverSubscribed).In("size"),
		"add a pool, or delete volumes (pmsapp pool list shows what is promised); "+
			"or raise the limit: pmsapp cluster space --over-subscription TIMES; or say --over-subscribe, and watch "+
			"how "+
			"full the pools are",
		"%s: no pool may promise more than %g times its size (volumes.over_subscription)", what, ratio)
}

// toldPlaces explains the error of a request that looked for places for replicas, if the pools have promised too much,
// or if an admin has some of them emptied.
func (b *Backend) toldPlaces(err error) error {
	if errors.Is(err, controller.ErrPromised) || errors.Is(err, catalog.ErrPromised) {
		return overSubscribed("the pools cannot promise so much space", b.overSubscription())
	}
	var e *controller.PlaceError
	if !errors.As(err, &e) {
		return err
	}
	what, end := beingEmptied(b.Cluster.State(), e.Refused)
	if allHaveOne(e.Refused) {
		return api.Errorf(api.ErrConflict, "add a node: pmsapp node token; to use another pool of the same node N, "+
			"first pmsapp volume replica remove V --node N, then pmsapp volume replica add V --node N --pool PATH",
			"%v", err)
	}
	if len(what) == 0 {
		return err
	}
	return api.Errorf(api.ErrConflict, listed(end, "or")+" ends that; or add a pool or a node",
		"%v; %s, and so gets no new replicas", err, listed(what, "and"))
}

// toldSize explains why a new volume was not made. If the pools have promised too much, it names the largest size that
// the volume could have.
func (b *Backend) toldSize(ctx context.Context, req controller.CreateVolume, err error) error {
	told := b.toldPlaces(err)
	var e *api.Error
	if !errors.Is(err, controller.ErrPromised) && !errors.Is(err, catalog.ErrPromised) || !errors.As(told, &e) {
		return told
	}
	n := b.promisesNow(ctx, ids.Volume{}).largestNew(req)
	if n < minVolume {
		return told
	}
	return atMost(n, e)
}

// toldGrowth adds to the error told, which says that the pools of a volume would promise too much if it became so
// large, the largest size that it could have.
func (b *Backend) toldGrowth(ctx context.Context, v catalog.Volume, told error) error {
	var e *api.Error
	if !errors.As(told, &e) {
		return told
	}
	n := b.promisesNow(ctx, ids.Volume{}).largestGrown(v)
	if n <= v.Size {
		return api.Errorf(e, e.Hint, "%s; %s cannot become larger than it is", e.Message, v.Name)
	}
	return atMost(n, e)
}

// atMost adds to an error the largest size that a volume could have.
func atMost(n int64, e *api.Error) error {
	return api.Errorf(e, "make it at most "+exactSize(n)+" large; or "+e.Hint, "%s", e.Message)
}

// largestGrown returns the largest size that a volume could have so that none of its pools promises too much.
func (p promises) largestGrown(v catalog.Volume) int64 {
	size := int64(maxVolume)
	for _, at := range v.Replicas {
		for _, q := range p.pools[at.Node] {
			if q.ID == at.Pool.String() && q.Size > 0 {
				size = min(size, v.Size+most(q.Size, p.ratio)-p.have[at.Pool].All)
			}
		}
	}
	return wholeUnits(size)
}

// largestNew returns the largest size that a new volume could have, with all its replicas, so that no pool promises too
// much. The size is a whole number of GiB or, if it is small, of MiB.
func (p promises) largestNew(req controller.CreateVolume) int64 {
	var best []int64 // how much the best pool of each node may still promise
	for id, all := range p.pools {
		n := p.st.Nodes[id]
		if n.Draining || len(req.On) > 0 && !slices.Contains(req.On, id) {
			continue
		}
		left := int64(0)
		for _, pool := range n.Pools {
			i := slices.IndexFunc(all, func(q api.Pool) bool { return q.ID == pool.ID.String() })
			if i >= 0 && !pool.Draining && all[i].State == "ok" && all[i].Free > 0 {
				left = max(left, most(all[i].Size, p.ratio)-p.have[pool.ID].All)
			}
		}
		best = append(best, left)
	}
	if len(best) < req.Replicas || req.Replicas < 1 {
		return 0
	}
	slices.Sort(best)
	return wholeUnits(min(best[len(best)-req.Replicas], maxVolume))
}

// wholeUnits rounds a size down to a whole number of GiB or, if it is small, of MiB.
func wholeUnits(size int64) int64 {
	unit := int64(1 << 20)
	if size >= 10<<30 {
		unit = 1 << 30
	}
	return size / unit * unit
}

// allHaveOne tells whether each node has a replica of the volume already, so that another pool does not help.
func allHaveOne(refused []controller.Refusal) bool {
	return len(refused) > 0 && !slices.ContainsFunc(refused, func(r controller.Refusal) bool {
		return r.Why != controller.NodeHasOne
	})
}

// beingEmptied says which pools got no replica because an admin has them or their nodes emptied, and which commands end
// that.
func beingEmptied(st *catalog.State, refused []controller.Refusal) (what, end []string) {
	for _, r := range refused {
		if r.Why != controller.PoolEmptied {
			continue
		}
		n := st.Nodes[r.Place.Node]
		text, command := "", ""
		switch i := slices.IndexFunc(n.Pools, func(p catalog.Pool) bool { return p.ID == r.Place.Pool }); {
		case n.Draining:
			text = fmt.Sprintf("node %s is being drained", n.Name)
			command = fmt.Sprintf("pmsapp node drain %s --cancel", n.Name)
		case i >= 0 && n.Pools[i].Draining:
			text = fmt.Sprintf("pool %s of %s is being evacuated", n.Pools[i].Path, n.Name)
			command = fmt.Sprintf("pmsapp pool evacuate %s %s --cancel", n.Name, n.Pools[i].Path)
		}
		if text != "" && !slices.Contains(what, text) {
			what, end = append(what, text), append(end, command)
		}
	}
	return what, end
}
