package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pmsapp/pmsapp/appliance/site"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/panicguard"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// pointTime is the format of the time in the name of a recovery point.
const pointTime = "2006-01-02T15:04:05Z"

// maxPointVolumes bounds the volumes that all recovery points name. One that has not arrived needs no snapshot, so the
// limit of snapshots does not keep a false primary from filling the catalog with their names.
const maxPointVolumes = 1 << 17

// run takes the standby one step on: it asks for a cut if one is due, copies the volumes that a recovery point waits
// for, and makes that point. Then the volumes that have stayed behind catch up until the next cut is due.
func (m *Manager) run(ctx context.Context, st *catalog.State) error {
	if err := m.checkPrimaryRelease(st); err != nil {
		return err
	}

	line, err := m.lineTo(st.Pairing.Primary.Peer)
	if err != nil {
		return err
	}
	isPromoting := st.Pairing.Promotion != nil
	if !isPromoting && untilNextCut(&st.Pairing, m.cfg.Date()) <= 0 && !time.Now().Before(m.loop.askAt) {
		if _, err := m.fetchCut(ctx, st, line); err != nil {
			return err
		}
	}
	if st = m.state(); st.Pairing.Cut == nil || st.Pairing.Primary == nil {
		return nil
	}
	r := m.newRound(st, line)
	if err := r.begin(ctx); err != nil {
		return err
	}
	prompt, _ := m.unfinished(isPromoting)
	if err := r.copyAll(ctx, prompt); err != nil {
		return err
	}
	if err := m.makePoint(ctx); err != nil || isPromoting {
		return err
	}
	if len(prompt) > 0 { // the report must not repeat what has stopped an earlier step
		m.observe(func(o *observations) { o.trouble = "" })
	}
	if m.report(ctx); len(copiesToBegin(m.state())) > 0 && len(prompt) > 0 {
		return nil // the point is of an earlier cut, and the newest one is more urgent
	}
	_, late := m.unfinished(false)
	if len(late) == 0 {
		return r.verify(ctx)
	}
	// They get a part of each interval even if the others need all of it.
	slice := max(untilNextCut(&st.Pairing, m.cfg.Date()), time.Duration(st.Pairing.Primary.Every)*time.Second/4)
	until, cancel := context.WithTimeout(ctx, slice)
	defer cancel()
	if err := r.copyAll(until, late); err != nil && until.Err() == nil {
		return err
	}
	return m.makePoint(ctx)
}

// unfinished returns the copies to work on now, except those that have just failed.
func (m *Manager) unfinished(noneIsLate bool) (prompt, late []copyJob) {
	st, spent := m.state(), map[ids.ID]time.Duration{}
	for _, v := range st.StandbyVolumes() { // This also forgets the copies that are over.
		spent[v.Standby.Copy.Of.ID] = m.loop.spent[v.Standby.Copy.Of.ID]
	}
	m.loop.spent = spent
	prompt, late = unfinishedCopies(st, spent, m.isPaused)
	if noneIsLate {
		prompt, late = append(prompt, late...), nil
		for i := range prompt {
			prompt[i].limit = 0
		}
	}
	return prompt, late
}

// begin creates the standby volumes that are missing, and begins the copies of the saved cut.
func (r *round) begin(ctx context.Context) error {
	st := r.m.state()
	standby, isComing := st.StandbyVolumes(), comingTemplates(st, r.m.isPaused)
	var missing []catalog.CutVolume
	for _, w := range st.Pairing.Cut.Volumes {
		if _, has := standby[w.ID]; !has && !w.Snapshot.ID.IsZero() && !r.m.isPaused(w.ID) && !isComing[w.Template] {
			missing = append(missing, w)
		}
	}
	err := inParallel(r.m.workers, missing, func(w catalog.CutVolume) error {
		r.m.noteOutcome(w.ID, r.create(ctx, st, w, sourceFor(st, standby[w.Template], w)))
		return ctx.Err()
	})
	if err != nil {
		return err
	}

	return r.beginCopies(ctx)
}

// beginCopies begins no copy in a pool that is down to its reserve, except for a failback, whose resets may free space.
func (r *round) beginCopies(ctx context.Context) error {
	st := r.m.state()
	begin := copiesToBegin(st)
	if len(begin) == 0 {
		return nil
	}

	demand := spaceDemand{}
	for _, id := range begin {
		demand.add(st.Volumes[id], 1)
	}
	if !isFailingBack(st) {
		if err := r.m.checkSpace(ctx, demand, reserveOf(st)); err != nil {
			return err
		}
	}

	return r.m.propose(ctx, catalog.BeginCopies{Epoch: r.epoch, Cut: st.Pairing.Cut.ID, Volumes: begin})
}

func (r *round) create(ctx context.Context, st *catalog.State, w catalog.CutVolume, source *catalog.CloneSource) error {
	id := site.IDFor(st, w.ID)
	if own, has := st.Volumes[id]; has {
		return fault.Because(errOwnVolume, "%s has the id of this site's own volume %s", w.Name, own.Name)
	}

	pools, reserve := r.m.cfg.Node.Pools(ctx), reserveOf(st)
	if spareSpace(pools, reserve) <= newVolumeCost {
		var places []catalog.Place
		for _, p := range pools {
			places = append(places, p.Place)
		}

		return fault.Because(errReserve, "it is not copied, so that %d %% of the pools of a node stay free; %s",
			reserve, r.m.adviceForSpace(ctx, places, newVolumeCost))
	}

	v := catalog.Volume{ID: id, Name: catalog.StandbyName(id), Logical: w.Logical, Source: source,
		Standby: &catalog.StandbyVolume{Source: w.ID, Name: w.Name, Share: w.Share}}
	if source != nil && r.m.cfg.Node.CreateVolume(ctx, v, w.Snapshot.Size, nil) == nil {
		return nil
	}

	v.Source = nil // A full copy is better than none.
	on := nodesFor(pools, r.m.state().NodesView(), reserve, boundedBytes(w.Used))

	return r.m.cfg.Node.CreateVolume(ctx, v, w.Snapshot.Size, on)
}

var errOwnVolume = fault.New(fault.Conflict, "the primary has a volume with the id of one of this site's own",
	"no run overwrites it; delete it, or pair the sites again")

// inParallel calls do for each item, in their order, in n goroutines. A goroutine ends at its first error, and one of
// these errors is returned.
func inParallel[T any](n int, items []T, do func(T) error) error {
	var next atomic.Int64
	var work panicguard.Group
	failures := make([]error, min(n, len(items)))
	for k := range failures {
		work.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(items)); i = next.Add(1) - 1 {
				if failures[k] = do(items[i]); failures[k] != nil {
					return
				}
			}
		})
	}
	work.Wait()
	return cmp.Or(failures...)
}

// makePoint makes a recovery point if copies have finished, and then prunes the points.
func (m *Manager) makePoint(ctx context.Context) error {
	st := m.state()
	done := finishedCopies(st, m.isPaused)
	if len(done) == 0 {
		return nil
	}
	entries := len(st.Pairing.Cut.Volumes)
	for _, x := range st.Pairing.Points {
		entries += len(x.Volumes)
	}
	if entries > maxPointVolumes {
		return fmt.Errorf("%w volumes in all recovery points: delete some with pmsapp standby delete", catalog.ErrLimit)
	}

	// A finished copy gets its point even in the reserve, because older points are pruned only then.
	if err := m.checkSpace(ctx, demandOf(done, snapshotCost), moveReservePercent); err != nil {
		m.dropFormerBases(ctx, st.Epoch)
		return err
	}

	var newest time.Time
	for _, v := range done {
		if t := v.Standby.Copy.Of.Time; t.After(newest) {
			newest = t
		}
	}
	template := catalog.TakeSnapshot{Group: ids.New(), By: catalog.ByRecoveryPoint,
		Name: pointName(st, "point", newest, done)}
	err := m.cfg.Node.Snapshot(ctx, idsOf(done), template)
	if blamed, ok := errors.AsType[*controller.VolumesError](err); ok {
		for _, v := range done {
			if slices.Contains(blamed.Volumes, v.ID) { // The next step makes the point without it.
				m.noteOutcome(v.Standby.Source, err)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("making the recovery point: %w", err)
	}
	m.loop.reportAt = time.Time{} // The line works again, so the report of this point need not wait.
	for _, v := range done {
		m.noteOutcome(v.Standby.Source, nil)
	}
	return m.prune(ctx)
}

// pointName returns a name that no recovery point has, and no snapshot of these volumes.
func pointName(st *catalog.State, prefix string, at time.Time, volumes []catalog.Volume) string {
	first := prefix + "-" + at.UTC().Format(pointTime)
	for n, name := 2, first; ; n, name = n+1, fmt.Sprintf("%s-%d", first, n) {
		_, err := st.Pairing.PointNamed(name)
		if err != nil && !slices.ContainsFunc(volumes, func(v catalog.Volume) bool {
			_, err := st.SnapshotOf(v.ID, name)
			return err == nil
		}) {
			return name
		}
	}
}
