package replace

import (
	"context"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/requests"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file records in State.Removals the removals that admins have ordered. removal_loop.go carries them out.

// lockNode takes the leader's per-node lock, which serializes the steps and cancellations of drains, removals and
// replacements. The caller unlocks it by calling the returned function.
func (m *Manager) lockNode(ctx context.Context, node string) (end func(), err error) {
	n, _ := m.c.Node.Named(node) // all unknown names share one lock
	stored, _ := m.nodeLocks.LoadOrStore(n.ID, make(chan struct{}, 1))
	taken := stored.(chan struct{})
	select {
	case taken <- struct{}{}:
		return func() { <-taken }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// recordTimeout is how long a call tries to record its removal after its client has gone.
const recordTimeout = 10 * time.Second

// recordRemoval updates the recorded removal in the catalog after an API call was accepted. r is what the call asks
// for, and out is its response. The newest call wins. If it asks for something other than the recorded removal, the
// recorded one is cancelled or, if the parameter finish is set, replaced by r.
func (m *Manager) recordRemoval(ctx context.Context, request string, r catalog.Removal, finish bool,
	out api.Emptying) (api.Emptying, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if request != "" { // a call that arrives again after a cancellation must not record the removal again
		request = requests.Step(request, "finish")
	}
	err := m.updateRemoval(ctx, request, r, finish, out.Done)
	if _, out.Finishes = m.c.Cluster.State().RemovalOf(r.Node, r.Pool); out.Finishes {
		m.status.recordStep(r, out, nil, time.Now())
	}
	return out, err
}

// updateRemoval records, updates or ends the removal r in the catalog. The parameter finish asks that the leader
// completes the removal by itself; only then is a new removal recorded. A recorded removal ends if the parameter done
// is set, or if r has another destination and finish is not set.
func (m *Manager) updateRemoval(ctx context.Context, request string, r catalog.Removal, finish, done bool) error {
	st := m.c.Cluster.State()
	was, has := st.RemovalOf(r.Node, r.Pool)
	r.Closing = was.Closing
	isWanted := !done && (finish || has && hasSameTarget(was, r))
	switch put := (catalog.PutRemoval{Removal: r}); {
	case isWanted && has && was == r:
		return nil
	case isWanted && st.DryRun(time.Now(), put) == nil: // not before the pool is drained
		return m.c.Requests.Propose(ctx, catalog.Command{Request: request, Body: put})
	case has:
		return m.c.Requests.Propose(ctx, catalog.Command{Body: catalog.EndRemoval{Node: r.Node, Pool: r.Pool}})
	}
	return nil
}

// hasSameTarget reports whether two removals of one pool or node send its replicas to the same place.
func hasSameTarget(a, b catalog.Removal) bool {
	return a.By == b.By && a.Replace == b.Replace &&
		(a.NewPath == b.NewPath || !a.NewPool.IsZero() && a.NewPool == b.NewPool)
}

// removalOfGone finds the removal of a pool that its node does not have any more, by the pool's former path or its id.
func removalOfGone(st *catalog.State, n ids.Node, name string) (catalog.Removal, bool) {
	i := slices.IndexFunc(st.Removals, func(r catalog.Removal) bool {
		_, isThere := st.Nodes[n].PoolWithID(r.Pool)
		return r.Node == n && !r.Pool.IsZero() && !isThere && (r.Path == name || r.Pool.String() == name)
	})
	if i < 0 {
		return catalog.Removal{}, false
	}
	return st.Removals[i], true
}
