package admin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health/fullpool"
	"github.com/pmsapp/pmsapp/appliance/storage/giveway"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// This file finds out what deleted volumes use, and connects package giveway. The usual figures are up to a minute old
// (poolspace.go), and programs delete volumes that are younger. So a volume is measured when it is deleted.

// measureLimit is how long a call waits for nodes that measure replicas.
const measureLimit = time.Second

// usedWithTrash returns usedSpace, after it has had those deleted volumes measured of which a replica in one of these
// pools is not known.
func (b *Backend) usedWithTrash(ctx context.Context, pools []fullpool.Pool) fullpool.Used {
	used, unknown := b.usedSpace(), []catalog.Volume(nil)
	for _, t := range b.Cluster.State().AllTrash() {
		if slices.ContainsFunc(pools, func(p fullpool.Pool) bool {
			_, known := used.At(t.Volume.ID, p.ID)
			return !known && slices.Contains(t.Volume.Replicas, catalog.Place{Node: p.Node, Pool: p.ID})
		}) {
			unknown = append(unknown, t.Volume)
		}
	}
	if len(unknown) == 0 {
		return used
	}
	return b.measure(ctx, unknown)
}

// measure asks the nodes what the replicas of some volumes use now, and returns usedSpace with their answers.
func (b *Backend) measure(ctx context.Context, volumes []catalog.Volume) fullpool.Used {
	ctx, cancel := context.WithTimeout(ctx, measureLimit)
	defer cancel()
	var which []ids.Volume
	for _, v := range volumes {
		which = append(which, v.ID)
	}
	opinions := b.Cluster.Opinions()
	nodes := slices.DeleteFunc(calls.Others(b.Cluster), func(n ids.Node) bool {
		return calls.Dead(opinions, n) ||
			!slices.ContainsFunc(volumes, func(v catalog.Volume) bool { return catalog.HasNode(v.Replicas, n) })
	})
	own := make(chan []replica.Taken, 1)
	go func() { taken, _ := b.measureHere(ctx, which); own <- taken }()
	said, _ := calls.Ask[[]replica.Taken](ctx, b.Cluster, measureLimit, nodes, "space-of", which)
	said[b.Cluster.Self()] = <-own
	for {
		was, now := b.space.Load(), fullpool.Used{}
		if was != nil {
			maps.Copy(now, *was)
		}
		if maps.Copy(now, fullpool.UsedFrom(said)); b.space.CompareAndSwap(was, &now) {
			return now
		}
	}
}

// measureHere measures this node's replicas of some volumes, and corrects ownSpace by that. It does not wait longer for
// a disk that hangs than ctx allows.
func (b *Backend) measureHere(ctx context.Context, volumes []ids.Volume) ([]replica.Taken, error) {
	done := make(chan []replica.Taken, 1)
	go func() { done <- b.Node.TakenOf(volumes) }()
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case taken := <-done:
		for was := b.own.Load(); was != nil; was = b.own.Load() {
			others := slices.DeleteFunc(slices.Clone(was.replicas), func(t replica.Taken) bool {
				return slices.Contains(volumes, t.Volume)
			})
			if b.own.CompareAndSwap(was, &ownSpace{append(others, taken...), was.snapshots, was.used, was.sizes}) {
				break
			}
		}
		return taken, nil
	}
}

// GiveWay is controller.Deps.GiveWay.
func (b *Backend) GiveWay(ctx context.Context, p catalog.Place) bool {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return b.givingWay.GiveWay(ctx, trashOf{b}, p)
}

// trashOf implements giveway.Cluster.
type trashOf struct{ b *Backend }

func (t trashOf) Lacks(ctx context.Context, at catalog.Place) (bytes int64, known bool) {
	var said map[ids.Node][]api.Pool
	if at.Node == t.b.Cluster.Self() {
		said = map[ids.Node][]api.Pool{at.Node: t.b.ownPools()}
	} else {
		said, _ = calls.Ask[[]api.Pool](ctx, t.b.Cluster, 2*time.Second, []ids.Node{at.Node}, "pools", struct{}{})
	}
	for _, p := range answered(said) {
		if p.ID == at.Pool && p.Size > 0 {
			return p.ForHosts() - p.Free, true
		}
	}
	return 0, false
}

func (t trashOf) Candidates(ctx context.Context, at catalog.Place) (out []giveway.Candidate) {
	used := t.b.usedWithTrash(ctx, []fullpool.Pool{{Node: at.Node, ID: at.Pool}})
	st := t.b.Cluster.State()
	for _, x := range st.GivingWay() {
		if !slices.Contains(x.Volume.Replicas, at) || st.MayPurge(x, time.Now()) != nil {
			continue
		}
		c := giveway.Candidate{Trashed: x, Frees: map[ids.Pool]int64{}}
		for _, p := range x.Volume.Replicas {
			if takes, known := used.At(x.Volume.ID, p.Pool); known {
				c.Frees[p.Pool] = takes.Data + takes.Kept
			}
		}
		out = append(out, c)
	}
	return out
}

func (t trashOf) Purge(ctx context.Context, c giveway.Candidate, at catalog.Place) error {
	st, v := t.b.Cluster.State(), c.Volume
	if err := t.b.propose(ctx, catalog.Command{Body: catalog.PurgeForRoom{Volume: v.ID, Since: c.Since}}); err != nil {
		return err
	}
	t.b.EventLog.Add(event.Event{Kind: event.VolumePurged, Volume: v.ID, Args: event.Args{Case: event.ForSpace,
		Volume: v.Name}})
	t.b.EventLog.Add(event.Event{Kind: event.TrashGaveWay, Node: at.Node, Args: event.Args{Pool: poolPath(st, at),
		Volume: v.Name, Bytes: c.Frees[at.Pool]}})
	return nil
}
