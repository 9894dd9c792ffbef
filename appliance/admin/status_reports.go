package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/appliance/hosts/singlepath/hostpaths"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file has the reports that the leader gathers from the nodes for the status. A node of an older release does not
// know a new method, and then counts as one that did not respond.

func (b *Backend) registerRPC(r *subject.Registry) {
	r.AddRPC(
		calls.BindReport(hostpaths.ReportMethod, b.ownHostPaths),
		calls.Bind(pathHistoryMethod, b.ownPathHistory),
		calls.BindReport(nodes.HealthMethod, b.OwnMachine),
		calls.BindReport(virtualMethod, b.ownVirtual),
	)
}

// nodeReports has what the nodes report about themselves. Nodes that did not respond are missing.
type nodeReports struct {
	pools   map[ids.Node][]api.Pool         // the pools of each node
	virtual map[ids.Node]health.VirtualView // what each node knows of the virtual address
	health  map[ids.Node]health.Machine     // the health of each node's machine, including witnesses
	silent  map[ids.Node]error              // why a node has not reported that
}

// excusingLate returns the reports without the silence of nodes that are only late, and were well at the query before.
// Such a node is probably busy, and still votes.
func (r nodeReports) excusingLate(before nodeReports) nodeReports {
	maps.DeleteFunc(r.silent, func(id ids.Node, err error) bool {
		m, hasAnswered := before.health[id]
		isLate := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)

		return errors.Is(err, context.Canceled) || (isLate && hasAnswered && m.Fault == "")
	})

	return r
}

// queryNodes requests all parts of nodeReports from the nodes in parallel.
func (b *Backend) queryNodes(ctx context.Context) (t nodeReports) {
	var work panicguard.Group
	work.Go(func() { t.virtual = b.queryVirtual(ctx, time.Second) })
	work.Go(func() { t.health, t.silent = b.queryMachines(ctx, time.Second) })
	t.pools = b.Storage.PoolsOf(ctx, time.Second)
	work.Wait()
	return t
}

// reportCache keeps the reports of the nodes for a moment, because the status is asked for often.
type reportCache struct {
	generation atomic.Uint64 // counts the calls of invalidate

	mu       sync.Mutex  // guards what follows
	askedIn  uint64      // the generation in which the nodes were asked
	at       time.Time   // when they answered
	poolsKey string      // the pools that the catalog had at that time
	last     nodeReports // the answers
}

// reportMaxAge is how long the reports can be reused.
const reportMaxAge = 2 * time.Second

// get returns reports that were requested after the latest call of invalidate.
func (r *reportCache) get(st *catalog.State, ask func() nodeReports) nodeReports {
	return r.since(r.generation.Load(), st, ask)
}

// recent is like get, but ignores invalidate. It is for estimates within changes: otherwise each change of a series
// would wait for a node that hangs.
func (r *reportCache) recent(st *catalog.State, ask func() nodeReports) nodeReports {
	return r.since(0, st, ask)
}

func (r *reportCache) since(generation uint64, st *catalog.State, ask func() nodeReports) nodeReports {
	of := ""
	for _, n := range st.NodesByName() {
		of += fmt.Sprint(n.ID, n.Pools)
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.last.pools == nil || r.askedIn < generation || r.poolsKey != of || time.Since(r.at) > reportMaxAge {
		r.askedIn = r.generation.Load()
		r.last, r.at, r.poolsKey = ask().excusingLate(r.last), time.Now(), of
	}

	return r.last
}

// invalidate makes the next call of get ask the nodes again. It does not wait for a query that is under way.
func (r *reportCache) invalidate() { r.generation.Add(1) }
