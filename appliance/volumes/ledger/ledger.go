// Package ledger knows how much of each pool's free space is promised to work that is under way, so that no two jobs
// are admitted to the same bytes. docs/adr/space-ledger.md has the argument.
package ledger

import (
	"context"
	"maps"
	"math"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/health/capacity"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/spaceclaim"
)

// Storage asks the nodes about their pools.
type Storage interface {
	SpaceNow(ctx context.Context) capacity.Cluster
	Measure(ctx context.Context, volumes []catalog.Volume) capacity.Used
}

// Catalog returns the newest state of the catalog.
type Catalog interface {
	State() *catalog.State
}

// Estimator finds out how many more bytes a job needs that a former leader has admitted.
type Estimator interface {
	RemainingBytes(ctx context.Context, work Work, v catalog.Volume) (bytes int64, isKnown bool)
}

// Demand asks for space in each pool that has an in-sync replica of a volume. The volume need not exist yet.
type Demand struct {
	Work   Work
	Volume catalog.Volume
	Bytes  int64
}

// Ledger has the reservations of the leader. Its methods are safe for concurrent use.
type Ledger struct {
	catalog   Catalog
	storage   Storage
	estimator Estimator

	mu           sync.Mutex // guards the fields below, and is never held during I/O
	reservations map[job]*reservation
	loans        map[*loan]bool
	admitted     uint64
}

// New makes a ledger without reservations.
func New(c Catalog, storage Storage, estimator Estimator) *Ledger {
	return &Ledger{catalog: c, storage: storage, estimator: estimator, reservations: map[job]*reservation{},
		loans: map[*loan]bool{}}
}

// Admit reserves space for a demand, unless check returns an error. check sees the claims that go before the demand,
// and must not block. The caller calls release when it has committed the job, or has given it up. The reservation then
// lasts as long as the catalog has the job.
func (l *Ledger) Admit(ctx context.Context, d Demand, check func(capacity.Cluster) error) (release func(), _ error) {
	space := l.measure(ctx, d.Work, d.Volume.ID)

	l.mu.Lock()
	defer l.mu.Unlock()

	l.refresh(&space)

	space.Claims = l.claimsBefore(space, job{d.Work, d.Volume.ID}, nil)
	if err := check(space); err != nil {
		return nil, err
	}

	r := l.reserve(d, space)
	r.isHeld = true

	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()

		r.isHeld = false
	}, nil
}

// SpaceSeenBy returns the space of the pools, with the claims that go before a work on a volume.
func (l *Ledger) SpaceSeenBy(ctx context.Context, work Work, v ids.Volume) capacity.Cluster {
	space := l.measure(ctx, work, ids.Volume{})
	asking := job{work, v}

	l.mu.Lock()
	defer l.mu.Unlock()

	l.refresh(&space)
	space.Claims = l.claimsBefore(space, asking, l.reservations[asking])

	return space
}

// Available returns how many more bytes an import or a restore may write to a volume, so that its pools keep their
// reserve for hosts. A pool that does not answer is ignored.
func (l *Ledger) Available(ctx context.Context, id ids.Volume) int64 {
	work := Restore
	if l.catalog.State().Volumes[id].Restoring.IsImport() {
		work = Import
	}

	space := l.SpaceSeenBy(ctx, work, id)
	available := int64(math.MaxInt64)

	for _, p := range space.Pools {
		if p.Has(space.State.Volumes[id].InSync) {
			available = min(available, space.Unclaimed(p))
		}
	}

	return available
}

// Hint says how a volume whose pools have run out of space gets so many more bytes (capacity.Cluster.Hint).
func (l *Ledger) Hint(ctx context.Context, id ids.Volume, lacks int64) string {
	space := l.SpaceSeenBy(ctx, Restore, id)

	return space.Hint(space.State.Volumes[id].InSync, capacity.Need{Volume: id, Lacks: lacks})
}

// RollbackClaims returns the claims that go before a resync. It asks no node unless a rollback is under way.
func (l *Ledger) RollbackClaims(ctx context.Context) spaceclaim.Claims {
	isUnderWay := l.hasLoans()
	for _, v := range l.catalog.State().Volumes {
		isUnderWay = isUnderWay || v.Rollback != nil
	}

	if !isUnderWay {
		return nil
	}

	return l.SpaceSeenBy(ctx, Resync, ids.Volume{}).Claims
}

// YieldingFlattens returns the clones whose flatten has to pause, because it would take space that a resync or a
// rollback needs.
func (l *Ledger) YieldingFlattens(ctx context.Context) map[ids.Volume]bool {
	space := l.measure(ctx, Flatten, ids.Volume{})

	l.mu.Lock()
	defer l.mu.Unlock()

	l.refresh(&space)

	urgent := l.claimsBefore(space, job{work: Rollback}, nil)
	yielding := map[ids.Volume]bool{}

	for j, r := range l.reservations {
		if j.work != Flatten {
			continue
		}

		space.Claims = l.claimsBefore(space, j, r)
		bytes, _ := r.remaining(space)

		for _, p := range space.Pools {
			if urgent[p.ID].Bytes > 0 && p.Has(space.State.Volumes[j.volume].InSync) && bytes > space.Unclaimed(p) {
				yielding[j.volume] = true
			}
		}
	}

	return yielding
}

// refresh gives space the newest catalog, and forgets the jobs that have ended. The caller holds the lock, so the
// catalog has each job whose reservation was released.
func (l *Ledger) refresh(space *capacity.Cluster) {
	space.State = l.catalog.State()

	maps.DeleteFunc(l.reservations, func(j job, r *reservation) bool {
		return !r.isHeld && !j.work.isUnderWay(space.State, space.State.Volumes[j.volume])
	})
}

// reserve records a demand. The caller holds the lock.
func (l *Ledger) reserve(d Demand, space capacity.Cluster) *reservation {
	l.admitted++

	r := &reservation{Demand: d, order: l.admitted}
	l.reservations[job{d.Work, d.Volume.ID}] = r

	_, exists := space.State.Volumes[d.Volume.ID]
	used, isKnown := space.Used.Allocated(d.Volume)

	switch {
	case !exists:
		r.baseline = new(int64)
	case isKnown:
		r.baseline = &used
	}

	return r
}

// measure returns the free space, and the present usage of the volumes with a claim and of one more. It asks in this
// order, so that bytes that are written meanwhile never count twice.
func (l *Ledger) measure(ctx context.Context, asking Work, also ids.Volume) capacity.Cluster {
	space := l.storage.SpaceNow(ctx)

	var jobs []job
	var volumes []catalog.Volume

	for _, v := range space.State.Volumes {
		before := len(jobs)
		for _, work := range []Work{Rollback, Flatten, Import} {
			if work.isUnderWay(space.State, v) {
				jobs = append(jobs, job{work, v.ID})
			}
		}

		if len(jobs) > before || v.ID == also || isResyncing(space, v) {
			volumes = append(volumes, v)
		}
	}

	if len(volumes) > 0 {
		space.Used = l.storage.Measure(ctx, volumes)
	}

	for _, j := range jobs {
		if j.work != Flatten || asking == Flatten { // Other work does not wait for the slow estimate of a flatten.
			l.adopt(ctx, j, space)
		}
	}

	return space
}

// adopt makes the reservation for a job that a former leader has admitted.
func (l *Ledger) adopt(ctx context.Context, j job, space capacity.Cluster) {
	if l.isReserved(j) {
		return
	}

	v := space.State.Volumes[j.volume]
	bytes, isKnown := l.estimator.RemainingBytes(ctx, j.work, v)

	l.mu.Lock()
	defer l.mu.Unlock()

	if isKnown && l.reservations[j] == nil {
		l.reserve(Demand{Work: j.work, Volume: v, Bytes: bytes}, space)
	}
}

func (l *Ledger) isReserved(j job) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.reservations[j] != nil
}
