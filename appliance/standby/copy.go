package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/snapshot"
)

const (
	// checkpointEvery is how often a copy flushes its volume, and how often the progress of all is committed.
	checkpointEvery = 5 * time.Second
	// brokenStreamCost is added to the time that a copy has taken if its stream breaks off without progress. So a
	// volume whose stream always does so comes to stay behind, and does not stop the others.
	brokenStreamCost = 10 * time.Minute
)

// round has what the copies of one step share. Its methods are safe for concurrent use.
type round struct {
	m     *Manager
	epoch uint64
	line  Line
	limit *rate.Limiter // nil: there is none
	// committing is a semaphore, which is held while progress is proposed.
	committing chan struct{}

	mu          sync.Mutex                          // guards the fields below, and Manager.loop.spent
	progress    map[ids.Volume]catalog.CopyProgress // durable, but not yet in the catalog
	committedAt time.Time
}

func (m *Manager) newRound(st *catalog.State, line Line) *round {
	m.space.forgetAllowances()

	r := &round{m: m, epoch: st.Epoch, line: line, progress: map[ids.Volume]catalog.CopyProgress{},
		committedAt: time.Now(), committing: make(chan struct{}, 1)}
	if limit := st.Pairing.Limit; limit > 0 {
		r.limit = rate.NewLimiter(rate.Limit(limit), readBuffer)
	}
	return r
}

// note takes the progress of a copy. One command commits that of all copies, now or when it is due.
func (r *round) note(ctx context.Context, p catalog.CopyProgress, now bool) error {
	r.mu.Lock()
	r.progress[p.Volume] = p
	now = now || time.Since(r.committedAt) >= checkpointEvery
	r.mu.Unlock()
	if !now {
		return nil
	}
	return r.commit(ctx)
}

// commit commits the progress, also if the step was interrupted.
func (r *round) commit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shortCall)
	defer cancel()
	release, err := acquire(ctx, r.committing) // an earlier progress must not overtake a later one
	if err != nil {
		return err
	}
	defer release()
	r.mu.Lock()
	all := slices.Collect(maps.Values(r.progress))
	r.committedAt = time.Now()
	r.mu.Unlock()
	if len(all) == 0 {
		return nil
	}
	if err := r.m.propose(ctx, catalog.RecordCopies{Epoch: r.epoch, Copies: all}); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range all {
		if reflect.DeepEqual(r.progress[p.Volume], p) {
			delete(r.progress, p.Volume)
		}
	}
	return nil
}

// copyAll copies volumes, several at a time. It returns an error only for what concerns all of them: the line, the
// space, or the catalog. A volume with a trouble of its own stays behind.
func (r *round) copyAll(ctx context.Context, jobs []copyJob) error {
	if len(jobs) == 0 {
		return nil
	}
	r.m.observe(func(o *observations) { o.beginCopying(time.Now()) })

	var shortage, postponed atomic.Pointer[error]
	err := inParallel(r.m.workers, jobs, func(j copyJob) error {
		if shortage.Load() != nil && !awaitsReset(j.Standby.Copy) { // A reset may free the space that others lack.
			return nil
		}

		err := r.copyOne(ctx, j)
		switch {
		case errors.Is(err, errReserve):
			shortage.Store(&err)
		case errors.Is(err, errSpaceBorrowed): // The next step tries again, and nothing is deleted for it.
			err = fmt.Errorf("%s: %w", j.Standby.Name, err)
			postponed.Store(&err)
		default:
			return err
		}

		return nil
	})

	err = cmp.Or(err, r.commit(ctx))
	switch {
	case err != nil:
		return err
	case shortage.Load() != nil:
		r.m.dropFormerBases(ctx, r.epoch)
		return *shortage.Load()
	case postponed.Load() != nil:
		return *postponed.Load()
	}

	return nil
}

func (r *round) copyOne(ctx context.Context, j copyJob) error {
	own, began, was := ctx, time.Now(), j.Standby.Copy
	if j.limit > 0 {
		var cancel context.CancelFunc
		own, cancel = context.WithTimeout(ctx, j.limit)
		defer cancel()
	}
	c := &copier{round: r, v: j.Volume, Volume: j.ID, Lineage: j.Lineage,
		Snapshot: was.Of.ID, Stage: catalog.CopyRunning, Offset: was.Offset, Received: was.Received,
		Unreadable: was.Of.Unreadable}
	err := c.copy(own)
	took := time.Since(began)
	if errors.Is(err, errLine) && c.hasStream && c.Offset <= was.Offset && own.Err() == nil {
		took += brokenStreamCost
	}
	r.mu.Lock()
	r.m.loop.spent[was.Of.ID] += took
	r.mu.Unlock()
	switch {
	case err != nil && own.Err() != nil:
		return ctx.Err()
	case errors.Is(err, errLine), errors.Is(err, errReserve), errors.Is(err, errSpaceBorrowed),
		errors.Is(err, errOvertaken):
		return err
	case errors.Is(err, catalog.ErrBadCut) || errors.Is(err, errGone):
		c.Stage, c.Why = catalog.CopyFailed, explain(err)
		return r.note(ctx, c.CopyProgress, false)
	}
	r.m.noteOutcome(j.Standby.Source, err)
	return nil
}

// errOvertaken is returned if the leadership or a volume has changed since the step began.
var errOvertaken = fault.New(fault.Conflict, "the leader or a standby volume has changed during the run", "")

// openVolume returns the mirror of a standby volume, if nothing has changed since the step has read v. A mirror ends
// with its epoch and its volume's lineage. So what is written to it cannot reach a volume that is promoted later.
func (m *Manager) openVolume(ctx context.Context, epoch uint64, v catalog.Volume) (block.Device, error) {
	dev, err := m.cfg.Node.Device(ctx, v.ID)
	st := m.state()
	if now := st.Volumes[v.ID]; st.Epoch != epoch || now.Lineage != v.Lineage || now.Standby == nil ||
		now.Standby.Unsaved {
		return nil, errOvertaken
	}
	return dev, err
}

// copy brings the volume to the snapshot of its copy, from the committed offset on.
func (c *copier) copy(ctx context.Context) (err error) {
	was := c.v.Standby.Copy
	if err := c.prepare(ctx, was); err != nil {
		return err
	}
	if !was.Base.IsZero() && !c.NoBase {
		q := api.ChangesRequest{Base: was.Base, Offset: c.Offset, End: was.Of.Size}
		for _, r := range slices.Concat(was.Again, was.Of.Unreadable) {
			q.Again = append(q.Again, api.Range{Offset: r.Off, Length: r.Len})
		}
		if err = c.receive(ctx, q); errors.Is(err, errNoBase) {
			err = c.dropBase(ctx)
		}
	}
	for err == nil && c.Offset < was.Of.Size {
		err = c.receivePieces(ctx)
	}
	if err == nil && c.v.Standby.Share {
		err = c.checkTree(ctx, was.Of)
	}
	if err != nil {
		return err
	}
	c.Stage = catalog.CopyDone
	return c.note(ctx, c.CopyProgress, false)
}

// prepare opens the volume, and gives it the size and the content that the stream builds on.
func (c *copier) prepare(ctx context.Context, was catalog.StandbyCopy) (err error) {
	size := was.Of.Size
	if c.v.VisibleSize() < size {
		if err := c.m.cfg.Node.GrowVolume(ctx, c.v.ID, size); err != nil {
			return err
		}
	}
	if err := c.open(ctx); err != nil {
		return err
	}
	if !await.Within(ctx, shortCall, func() bool { return c.dev.Geometry().VisibleSize() >= size }) {
		return errors.New("its standby volume has not grown yet")
	}
	if c.Offset > 0 {
		return nil
	}
	if !was.Reset.IsZero() {
		x, has := c.m.state().SnapshotByID(c.v.ID, was.Reset)
		if has {
			err = c.reset(ctx, x)
		}
		if !has || errors.Is(err, snapshot.ErrLost) {
			err = c.dropBase(ctx)
		}
	}
	if beyond := c.v.VisibleSize() - size; err == nil && beyond > 0 && (was.Base.IsZero() || !was.Reset.IsZero()) {
		err = cmp.Or(c.zero(ctx, size, beyond), c.flush()) // a later growth of the original relies on these zeros
	}
	return err
}

// dropBase commits that the rest is copied by hashes, before that overwrites anything.
func (c *copier) dropBase(ctx context.Context) error {
	c.NoBase = true
	return c.note(ctx, c.CopyProgress, true)
}
