package admin

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/health/fullpool"
	"github.com/pmsapp/pmsapp/appliance/storage/blockdev"
	"github.com/pmsapp/pmsapp/appliance/storage/pools"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/say"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// replaceNode implements replace.Node.
type replaceNode struct{ b *Backend }

func (n replaceNode) Named(name string) (catalog.Node, error)       { return n.b.named(name) }
func (n replaceNode) StorageNode(name string) (catalog.Node, error) { return n.b.storageNode(name) }
func (n replaceNode) Gather(ctx context.Context) health.Facts       { return n.b.gather(ctx) }
func (n replaceNode) Space(ctx context.Context) []controller.Space  { return n.b.Space(ctx) }

func (n replaceNode) Measure(ctx context.Context, volumes []catalog.Volume) fullpool.Used {
	return n.b.measure(ctx, volumes)
}

func (n replaceNode) MakesReplicas() bool { return n.b.Node.Tunables().Timeouts.ReplaceAfter > 0 }

func (n replaceNode) MayGiveUp(m catalog.Node, pool ids.Pool) (isKnown bool, err error) {
	st, r := n.b.Cluster.State(), n.b.Controller.Status() // both checks use the same status
	return lookedInto(st, r, m.ID, pool), mayGiveUp(findStrays(st, r, n.b.Controller.Candidates), m, pool)
}

func (n replaceNode) PoolsOf(ctx context.Context, id ids.Node) (all []api.Pool, answers bool) {
	all, answers = n.b.poolsOf(ctx, 2*time.Second)[id]
	return all, answers
}

func (n replaceNode) RemoveNode(ctx context.Context, request, name string) error {
	return n.b.RemoveNode(ctx, request, name)
}

// closed is a node's answer to the question close-pool.
type closed struct{ Configured bool }

func (n replaceNode) ClosePool(ctx context.Context, id ids.Node, pool ids.Pool) (configured bool, err error) {
	var did closed
	if id == n.b.Cluster.Self() {
		did, err = n.b.closeOwnPool(ctx, pool)
	} else {
		err = n.b.Cluster.Call(ctx, id, "close-pool", pool, &did)
	}
	return did.Configured, err
}

func (b *Backend) closeOwnPool(ctx context.Context, pool ids.Pool) (closed, error) {
	configured, err := b.Pools.Remove(ctx, pool)
	return closed{configured}, err
}

// newPool is the question new-pool: could a path become a pool? With Add, it is to become one.
type newPool struct {
	Path string
	Add  bool
}

// newPoolAnswer has what is at the path, or why the node refuses it.
type newPoolAnswer struct {
	Found     replica.Found
	Why, Hint string
}

// newPoolLimit is how long a node may take to look at a path, or to make a pool there.
const newPoolLimit = 20 * time.Second

func (n replaceNode) Inspect(ctx context.Context, m catalog.Node, path string) (replica.Found, error) {
	if checkPath(path) != nil {
		return replica.Found{}, api.Errorf(api.ErrInvalid.In("by"), "", "by: %.200q is neither a pool of %s nor a "+
			"clean absolute path, as in /srv/pool2", path, m.Name)
	}
	return n.askNewPool(ctx, m, newPool{Path: path})
}

func (n replaceNode) AddPool(ctx context.Context, m catalog.Node, path string) error {
	found, err := n.askNewPool(ctx, m, newPool{Path: path, Add: true})
	if err == nil { // the plan that follows needs the pool's free space
		await.Within(ctx, 2*time.Second, func() bool {
			return slices.ContainsFunc(n.b.Space(ctx), func(s controller.Space) bool { return s.Pool == found.Pool })
		})
	}
	return err
}

func (n replaceNode) askNewPool(ctx context.Context, m catalog.Node, q newPool) (replica.Found, error) {
	var a newPoolAnswer
	var err error
	if m.ID == n.b.Cluster.Self() {
		a, err = n.b.newPoolHere(ctx, q)
	} else {
		said, failed := calls.Ask[newPoolAnswer](ctx, n.b.Cluster, newPoolLimit, []ids.Node{m.ID}, "new-pool", q)
		a, err = said[m.ID], failed[m.ID]
	}
	switch {
	case err != nil:
		return a.Found, api.Errorf(api.ErrNoLeader, "repeat the command", "%s has not told about %s: %v", m.Name,
			q.Path, err)
	case a.Why != "":
		return a.Found, api.Errorf(api.ErrConflict.In("by"), a.Hint, "%s cannot be a pool of %s: %s", q.Path, m.Name,
			a.Why)
	}
	return a.Found, nil
}

// newPoolHere answers the question new-pool. It does not wait for a disk that hangs.
func (b *Backend) newPoolHere(ctx context.Context, q newPool) (newPoolAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, newPoolLimit)
	defer cancel()
	type result struct {
		found replica.Found
		err   error
	}
	done := make(chan result, 1)
	go func() {
		found, err := b.tryPool(ctx, q)
		done <- result{found, err}
	}()
	select {
	case <-ctx.Done():
		return newPoolAnswer{}, ctx.Err()
	case r := <-done:
		var told *api.Error
		switch {
		case r.err == nil || errors.Is(r.err, api.ErrNoLeader):
			return newPoolAnswer{Found: r.found}, r.err
		case errors.As(r.err, &told):
			return newPoolAnswer{Why: told.Message, Hint: told.Hint}, nil
		}
		return newPoolAnswer{Why: r.err.Error(), Hint: "name an empty directory or a blank device; " +
			"pmsapp pool format " + say.Word(q.Path) + " --wipe on that machine erases a device"}, nil
	}
}

func (b *Backend) tryPool(ctx context.Context, q newPool) (replica.Found, error) {
	if q.Add {
		p, err := b.AddPool(ctx, "", api.NewPool{Path: q.Path})
		id, _ := ids.Parse(p.ID)
		return replica.Found{Pool: ids.Pool(id)}, err
	}
	var found replica.Found
	var err error
	await.Within(ctx, time.Second, func() bool { // the search for a missing pool opens devices for a moment
		if found, err = replica.Inspect(q.Path); err == nil && !b.knownPool(found.Pool) {
			err = pools.InUse(q.Path)
		}
		return !errors.Is(err, replica.ErrInUse)
	})
	if err == nil && !b.knownPool(found.Pool) {
		err = b.mayOpen(ctx, q.Path)
	}
	return found, cmp.Or(err, notOnItself(b.Cluster.State(), q.Path, blockdev.Under("/", q.Path).LUNs()))
}
