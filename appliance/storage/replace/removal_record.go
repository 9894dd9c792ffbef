package replace

import (
	"context"
	"encoding/json"
	"reflect"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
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

// isLocked reports whether a step is under way, so that the catalog may show only a part of it.
func (m *Manager) isLocked(n ids.Node) bool {
	taken, isKnown := m.nodeLocks.Load(n)

	return isKnown && len(taken.(chan struct{})) > 0
}

// recordTimeout is how long a call tries to record its removal after its client has gone.
const recordTimeout = 10 * time.Second

// recordRemoval updates the recorded removal in the catalog after an API call was accepted. r is what the call asks
// for, before is the state that it has found, and out is its response. The newest call wins.
func (m *Manager) recordRemoval(ctx context.Context, request string, before *catalog.State, r catalog.Removal,
	out api.Emptying) (api.Emptying, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	if request != "" { // a call that arrives again after a cancellation must not record the removal again
		request = requests.Step(request, "finish")
	}

	var repeated time.Time
	if _, has := before.RemovalOf(r.Node, r.Pool); has {
		repeated = time.Now()
	}

	err := m.updateRemoval(ctx, request, r, true, out)

	st := m.c.Cluster.State()
	recorded, has := st.RemovalOf(r.Node, r.Pool)
	out.Finishes = has && !recorded.Keep

	switch {
	case has:
		m.status.recordStep(r, out, nil, repeated)
		api.NoteTask(ctx, removalKey(recorded))
	case r.Keep && !out.Done && !r.Replace && (scope{st.Nodes[r.Node], r.Pool}).isDrained(st) && !r.Pool.IsZero():
		api.NoteTask(ctx, drainKey(r.Node, r.Pool))
	}

	return out, err
}

// updateRemoval records, updates or ends the removal r in the catalog, after a step with the outcome out. Only a call
// may record a new one. The command that ends a removal that is done also has the result of its task.
func (m *Manager) updateRemoval(ctx context.Context, request string, r catalog.Removal, isCall bool,
	out api.Emptying) error {
	st := m.c.Cluster.State()
	was, has := st.RemovalOf(r.Node, r.Pool)
	r.Closing = was.Closing
	put := catalog.PutRemoval{Removal: r}
	end := catalog.Batch{catalog.EndRemoval{Node: r.Node, Pool: r.Pool}}

	// A drain needs no record to go on. A removal can be recorded only once its pool is drained.
	isDrain := r.Keep && !r.Replace && r.By.IsZero()
	isWanted := !out.Done && !isDrain && (isCall || has) && st.DryRun(time.Now(), put) == nil

	switch {
	case isWanted && has && reflect.DeepEqual(was, r):
		return nil
	case isWanted:
		return m.c.Requests.Propose(ctx, catalog.Command{Request: request, Body: put})
	case out.Done && st.MayWrite(catalog.TaskResultsSince) == nil: // The removal of a node has dropped its record.
		details, _ := json.Marshal(out.After(m.status.lastStepOf(r).out)) // It can always be encoded.
		end = append(end, catalog.EndTask{Key: removalKey(r), State: api.TaskDone, Details: string(details)})
	case !has:
		return nil
	}

	return m.c.Requests.Propose(ctx, catalog.Command{Body: end})
}

// asAsked returns the removal that a call asks for. One that only repeats a recorded removal without `finish` does not
// take that back.
func asAsked(st *catalog.State, r catalog.Removal, finish bool) catalog.Removal {
	was, has := st.RemovalOf(r.Node, r.Pool)
	r.Keep = !finish && (!has || was.Keep || !hasSameTarget(was, r))

	return r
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
