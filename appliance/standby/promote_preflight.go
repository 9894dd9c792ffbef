package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
)

// This file proves that a promotion will succeed, before it deletes the newer recovery points.

const (
	// preflightTimeout is how long a preflight goes on, and keeps its result, after a call has stopped waiting for it.
	preflightTimeout = time.Minute
	// verifyBytes is how much of a snapshot the leader reads at a time.
	verifyBytes = 1 << 20
)

// withoutDropping is the way out of each refusal of a preflight.
const withoutDropping = "or else promote without --drop-newer, and free space with pmsapp standby delete"

var (
	errChecking = fault.Named(fault.Checking, fault.Conflict,
		"the recovery point is still being checked, and nothing has changed yet",
		"repeat the call within a minute, or the check begins again")
	errStaysFull = fault.New(fault.Conflict, "a pool is too full for the rollback",
		"add that space, or delete newer points that are pinned, or clones of newer points; "+withoutDropping)
	errPointUnreadable = fault.New(fault.Conflict, "a replica cannot read the recovery point",
		"choose another point, or let pmsapp volume scrub repair it from another replica; "+withoutDropping)
	errNotExamined = fault.New(fault.Conflict, "a volume could not be examined",
		"repeat the command once pmsapp status shows that it is available; "+withoutDropping)
)

// preflight is the check of one promotion. It may take hours, so it outlives the calls that wait for it.
type preflight struct {
	key    string
	work   panicguard.Group
	cancel context.CancelFunc
	ended  <-chan struct{} // is closed when it is stopped or abandoned
	asked  chan struct{}   // gets a signal from each call
	done   chan struct{}
	// These are set when done is closed.
	estimate *api.RollbackEstimate
	err      error
}

// preflightKey is equal for calls that would roll back the same volumes, and delete the same points.
func preflightKey(st *catalog.State, point catalog.RecoveryPoint, w api.PromoteSite) string {
	return fmt.Sprint(st.Epoch, point.ID, idsOf(volumesToSuspend(st, point, w)),
		pointIDs(st.Pairing.PointsAfter(point.ID)))
}

// awaitPreflight returns an error unless each volume can be read at the point, and all rollbacks fit. The error is
// errChecking if that is not known yet. The caller holds Manager.changing.
func (m *Manager) awaitPreflight(ctx context.Context, p preparedPromotion, w api.PromoteSite) (*api.RollbackEstimate,
	error) {
	check := m.activePreflight()
	if check == nil || check.key != p.key {
		m.stopPreflight()
		check = m.startPreflight(ctx, p)
	}

	select {
	case check.asked <- struct{}{}:
	default:
	}

	select {
	case <-check.done:
	case <-time.After(estimateWait):
		return nil, errChecking
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	m.stopPreflight()
	if errors.Is(check.err, context.Canceled) || preflightKey(m.state(), p.point, w) != p.key {
		return nil, errChecking
	}

	return check.estimate, check.err
}

// activePreflight returns the preflight for whose result an admin waits, or nil. No run changes the volumes meanwhile.
func (m *Manager) activePreflight() *preflight {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.preflight == nil {
		return nil
	}

	select {
	case <-m.preflight.ended:
		return nil
	default:
		return m.preflight
	}
}

func (m *Manager) startPreflight(ctx context.Context, p preparedPromotion) *preflight {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	check := &preflight{key: p.key, cancel: cancel, ended: ctx.Done(), asked: make(chan struct{}, 1),
		done: make(chan struct{}), err: context.Canceled}

	check.work.Go(func() {
		defer close(check.done)

		estimate, err := m.runPreflight(ctx, p)
		check.estimate, check.err = estimate, cmp.Or(ctx.Err(), err)
	})
	check.work.Go(check.endIfAbandoned)

	m.mu.Lock()
	m.preflight = check
	m.mu.Unlock()

	if p.st.Pairing.Promotion == nil {
		m.restartStep() // It ends the run that is under way.
	}

	return check
}

func (check *preflight) endIfAbandoned() {
	for {
		select {
		case <-check.asked:
		case <-check.ended:
			return
		case <-time.After(estimateWait + preflightTimeout):
			check.cancel()
		}
	}
}

func (m *Manager) stopPreflight() {
	m.mu.Lock()
	check := m.preflight
	m.preflight = nil
	m.mu.Unlock()

	if check != nil {
		check.cancel()
		check.work.Wait()
	}
}

// runPreflight estimates first, because that is much quicker than reading.
func (m *Manager) runPreflight(ctx context.Context, p preparedPromotion) (*api.RollbackEstimate, error) {
	pending := pendingVolumes(p.st, p.point)
	await.Within(ctx, leaderWait, func() bool { // The estimate names those that are not served then.
		st := m.state()
		return !slices.ContainsFunc(pending, func(v pendingVolume) bool { return !isServed(st, v) })
	})

	volumes := m.estimateVolumes(ctx, p)
	if estimate, err := sumEstimates(p.st, volumes, m.cfg.Node.Pools(ctx), m.hinter(ctx)); err != nil {
		return estimate, err
	}

	err := inParallel(m.workers, volumes, func(v volumeEstimate) error { return m.verifyVolume(ctx, p, v) })
	if err != nil {
		return nil, err
	}

	// The free space may have changed meanwhile.
	return sumEstimates(p.st, volumes, m.cfg.Node.Pools(ctx), m.hinter(ctx))
}

// verifyVolume reads what the rollback of a volume will read. In a rollback in place, each replica reads its own copy.
func (m *Manager) verifyVolume(ctx context.Context, p preparedPromotion, v volumeEstimate) error {
	if v.bytes == 0 {
		return nil
	}
	if !m.isInPlace(v.bytes) {
		return explainPreflight(v.name, m.readDifferences(ctx, v.snapshot))
	}

	members, err := m.cfg.Node.EstimateRollback(ctx, v.snapshot, p.discarded(v.snapshot.Volume), true)
	if err != nil {
		return explainPreflight(v.name, err)
	}

	for _, member := range members {
		if member.Lacks() > 0 { // Then nothing was read.
			onNode := func(place catalog.Place) bool { return place.Node == member.Node }
			full, _ := find(p.st.Volumes[v.snapshot.Volume].InSync, onNode)

			return errTooFull(p.st, full, member.Lacks(), m.hinter(ctx))
		}
	}

	return nil
}

func (m *Manager) readDifferences(ctx context.Context, x catalog.Snapshot) error {
	d, err := m.cfg.Node.OpenSnapshot(ctx, x)
	if err != nil {
		return err
	}
	defer d.Close()

	buffer := make([]byte, verifyBytes)
	return d.Diff(ctx, ids.ID{}, 0, x.Size, func(r block.Extent) (err error) {
		for off, end := r.Off, r.Off+r.Len; off < end && err == nil; off += verifyBytes {
			// A read notices the end of ctx only while it waits for a node.
			err = cmp.Or(d.ReadAt(ctx, buffer[:min(verifyBytes, end-off)], off), ctx.Err())
		}

		return err
	})
}

// explainPreflight returns the refusal for the error of one volume, or nil.
func explainPreflight(volume string, err error) error {
	switch {
	case err == nil:
		return nil
	case isLost(err):
		return fault.Because(errPointUnreadable,
			"nothing was deleted, because %s cannot be read at this recovery point: %v", volume, err)
	}

	return fault.Because(errNotExamined, "nothing was deleted, because %s could not be examined: %v", volume, err)
}

// spaceHinter says how a pool gets so many more bytes.
type spaceHinter func(full catalog.Place, lacks int64) string

func (m *Manager) hinter(ctx context.Context) spaceHinter {
	return func(full catalog.Place, lacks int64) string {
		return m.cfg.Node.SpaceHint(ctx, []catalog.Place{full}, lacks)
	}
}

// errTooFull refuses to delete recovery points for a rollback that would not fit even then.
func errTooFull(st *catalog.State, full catalog.Place, lacks int64, spaceHint spaceHinter) error {
	return fault.Because(errStaysFull, "the rollback needs %s more than a pool of %s has free, even without the "+
		"newer recovery points; nothing was deleted; %s", humanize.Size(lacks), st.NodeName(full.Node),
		spaceHint(full, lacks))
}
