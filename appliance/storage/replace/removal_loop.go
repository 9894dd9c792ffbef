package replace

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// This file lets the leader finish a removal after the admin's client has disconnected. It uses the same functions as
// the calls, but never says Yes. It gives up only what a call has given up.

// clientGracePeriod is how long after a repeated call the leader waits before it advances the removal by itself. Some
// results are returned only once, such as that the node's configuration still names the pool, so a client that waits by
// repeating its call should take the steps itself.
const clientGracePeriod = 5 * time.Second

// advanceRemovals takes the next step of each removal that no client is driving.
func (m *Manager) advanceRemovals(ctx context.Context) (failed error) {
	m.status.forgetEnded(m.c.Cluster.State())
	for _, r := range m.c.Cluster.State().Removals {
		failed = errors.Join(failed, m.advanceRemoval(ctx, r))
	}
	return failed
}

func (m *Manager) advanceRemoval(ctx context.Context, r catalog.Removal) error {
	end, err := m.lockNode(ctx, r.Node.String())
	if err != nil {
		return err
	}
	defer end()
	st := m.c.Cluster.State()
	r, isWanted := st.RemovalOf(r.Node, r.Pool) // it may have been cancelled or changed meanwhile
	if !isWanted || time.Since(m.status.lastStepOf(r).called) < clientGracePeriod {
		return nil
	}
	if isObsolete(st, r) {
		return m.c.Requests.Propose(ctx, catalog.Command{Body: catalog.EndRemoval{Node: r.Node, Pool: r.Pool}})
	}
	out, next, err := m.removalStep(ctx, st.Nodes[r.Node], r)
	if m.status.recordStep(r, out, err, time.Time{}); err != nil {
		return err
	}
	if out.Done && !r.Keep {
		to := r.NewPath + st.Nodes[r.By].Name // one of them is empty
		m.c.EventLog.Add(event.Event{Kind: event.RemovalDone,
			Args: event.Args{Name: st.Nodes[r.Node].Name, Pool: r.Path, To: to}})
	}
	return m.updateRemoval(ctx, "", next, false, out)
}

// isObsolete reports whether an admin has added the old pool again, or has removed the new one. Continuing the removal
// would undo the admin's change.
func isObsolete(st *catalog.State, r catalog.Removal) bool {
	old, hasOld := st.Nodes[r.Node].PoolWithID(r.Pool)
	_, hasNew := st.Nodes[r.Node].PoolWithID(r.NewPool)
	return hasOld && !old.Draining || !r.NewPool.IsZero() && !hasNew
}

// removalStep takes the next step of a recorded removal, as a repeated API call of the admin would. The result next is
// the updated removal, which the caller records in the catalog.
func (m *Manager) removalStep(ctx context.Context, n catalog.Node, r catalog.Removal) (out api.Emptying,
	next catalog.Removal,
	err error) {
	for _, id := range doneRecordsOf(n, r) {
		if err := m.ensureRecord(ctx, id); err != nil {
			return out, r, err
		}
	}
	request := rand.Text()
	old := scope{node: n}
	if _, isThere := n.PoolWithID(r.Pool); isThere {
		old.pool = r.Pool
	}
	switch {
	case r.Pool.IsZero():
		out, err = m.replaceNode(ctx, request, n, n.Name, api.ReplaceNode{By: r.By.String(), Remove: !r.Keep},
			r.Consent)
	case r.Replace:
		var s poolReplacement
		out, s, err = m.replacePool(ctx, request,
			poolReplaceRequest{old: old, by: newPoolName(n, r), recorded: true, keep: r.Keep, consent: r.Consent})
		if !s.to.pool.IsZero() {
			r.NewPool = s.to.pool
		}
	case old.pool.IsZero(): // another leader has removed it, and has died before it could end the removal
		out.Done = true
	default:
		out, err = m.removePool(ctx, request, old, api.RemovePool{}, r.Consent)
	}
	if lacksConsent(err) {
		m.rebuildMeanwhile(ctx, r, old)
	}
	return out, r, err
}

// doneRecordsOf returns the ids of the records (see recordID) that tell a returning client whether the removal is done,
// whether the client uses a path or an id. The record with a node's name is not included, because the last step of the
// node's replacement makes it.
func doneRecordsOf(n catalog.Node, r catalog.Removal) []string {
	if r.Pool.IsZero() {
		return []string{recordID(n.ID.String(), "")}
	}
	all := []string{leaderRecordID(n.Name, r.Path), leaderRecordID(n.Name, r.Pool.String()),
		pathRecordID(n.ID, r.Path, r.Pool)}
	if r.Replace {
		all = append(all, recordID(n.Name, r.Path), recordID(n.Name, r.Pool.String()))
	}
	return all
}

// leaderRecordID returns the id of the record (see recordID) which says that the leader has worked on a pool's removal
// by itself. With it, a repeated RemovePool call succeeds although the pool is gone.
func leaderRecordID(node, pool string) string { return recordID(node, pool+"\nby the leader") }

// newPoolName returns a name that currently refers to the new pool. The recorded path may be outdated, because the
// disk's device name can change.
func newPoolName(n catalog.Node, r catalog.Removal) string {
	if id, _ := PoolOf(n, r.NewPath); r.NewPool.IsZero() || id == r.NewPool {
		return r.NewPath
	}
	return r.NewPool.String()
}
