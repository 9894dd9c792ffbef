package ledger

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// The contested pool holds one job above its reserve for hosts, and not two.
const (
	poolSize = 1000
	poolFree = 350
	jobBytes = 200
)

var (
	contested = catalog.Place{Node: ids.Node{1}, Pool: ids.Pool{1}}
	elsewhere = catalog.Place{Node: ids.Node{2}, Pool: ids.Pool{2}}

	workNames = map[Work]string{Resync: "resync", Rollback: "rollback", Flatten: "flatten", Import: "import",
		Restore: "restore", Standby: "standby"}
)

// rig is a cluster with one contested pool.
type rig struct {
	*Ledger
	t     *testing.T
	state *catalog.State
	free  int64
	usage []replica.SpaceUsage
	now   time.Time
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, state: catalog.Empty(), free: poolFree, now: time.Unix(1000, 0)}
	r.Ledger = New(r, r, r)

	return r
}

func (r *rig) State() *catalog.State { return r.state }

func (r *rig) SpaceNow(context.Context) capacity.Cluster {
	pool := capacity.Pool{Node: contested.Node, ID: contested.Pool, Size: poolSize, Free: r.free}
	return capacity.Cluster{State: r.state, Pools: []capacity.Pool{pool}, Now: r.now}
}

func (r *rig) Measure(context.Context, []catalog.Volume) capacity.Used {
	return capacity.UsedFrom(map[ids.Node][]replica.SpaceUsage{contested.Node: r.usage})
}

func (r *rig) RemainingBytes(_ context.Context, work Work, _ catalog.Volume) (int64, bool) {
	return jobBytes, work != Import
}

func newVolume(number byte) catalog.Volume {
	places := []catalog.Place{contested}
	return catalog.Volume{ID: ids.Volume{number}, Name: fmt.Sprint("vm", number), Replicas: places, InSync: places}
}

func checkFits(space capacity.Cluster) error {
	if space.Unclaimed(space.Pools[0]) < jobBytes {
		return errors.New("the job does not fit")
	}

	return nil
}

// begin starts a job as its subject does, and tells whether it has got the space.
func (r *rig) begin(work Work, number byte) bool {
	v := newVolume(number)

	if work == Rollback || work == Flatten || work == Import {
		release, err := r.Admit(r.t.Context(), Demand{Work: work, Volume: v, Bytes: jobBytes}, checkFits)
		if err != nil {
			return false
		}
		defer release()
	} else if !r.hasSpace(work, number) {
		return false
	}

	switch work {
	case Resync:
		v.Replicas = []catalog.Place{contested, elsewhere}
		v.InSync = []catalog.Place{elsewhere}
		r.usage = append(r.usage, replica.SpaceUsage{Volume: v.ID, Pool: elsewhere.Pool, Data: jobBytes})
	case Rollback:
		v.Rollback = &catalog.Rollback{}
	case Flatten:
		v.Flatten = true
		v.Source = &catalog.CloneSource{}
	case Import:
		v.Restoring = &catalog.RestoreState{Import: &catalog.ImportState{Active: r.now}}
	}

	r.state.Volumes[v.ID] = v

	return true
}

// hasSpace tells whether a job could still write all its bytes.
func (r *rig) hasSpace(work Work, number byte) bool {
	ctx, id := r.t.Context(), ids.Volume{number}

	switch work {
	case Resync:
		space := r.SpaceNow(ctx)
		space.Claims = r.RollbackClaims(ctx)

		return checkFits(space) == nil
	case Flatten:
		return !r.YieldingFlattens(ctx)[id]
	case Standby:
		space := r.SpaceSeenBy(ctx, work, id)
		return space.Unclaimed(space.Pools[0])-r.Borrowed(contested.Pool) >= jobBytes
	case Import:
		return r.Available(ctx, id) >= jobBytes
	}

	return checkFits(r.SpaceSeenBy(ctx, work, id)) == nil
}

func (r *rig) expectClaimed(want int64, when string) {
	r.t.Helper()

	got := r.SpaceSeenBy(r.t.Context(), Restore, ids.Volume{}).Claims[contested.Pool].Bytes
	if got != want {
		r.t.Errorf("%s, %d bytes are claimed, want %d", when, got, want)
	}
}
