package rotsim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// This file has what an admin does, with the steps that package appliance takes for that.

// request sends a request to the leader. When it returns, the catalog has the outcome.
func (s *site) request(what string, send func(context.Context, *controller.Controller) error) error {
	if s.mirror() == nil {
		return controller.ErrNotServed
	}

	s.log("%s", what)

	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Minute)
	defer cancel()

	err := send(ctx, s.leader.controller)
	if err != nil {
		s.log("  it fails: %v", err)
		time.Sleep(time.Second)
	}

	return err
}

// snapshot makes a snapshot, and tells whether the catalog has got it.
func (s *site) snapshot() (catalog.Snapshot, bool) {
	group, requestedAt := ids.ID(s.rand.ID()), time.Now()
	name := fmt.Sprintf("s%.4s", group)

	// A leader that has died cannot say whether it has succeeded, so the catalog decides.
	_ = s.request("snapshot "+name+" is made", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.Snapshot(ctx, controller.Snapshot{Volumes: []ids.Volume{volumeID},
			Template: catalog.TakeSnapshot{Group: group, Name: name, By: catalog.ByPerson}})

		return err
	})

	for _, x := range s.allSnapshots() {
		if x.Group == group {
			s.log("  its point is %.4s, on %d replicas", x.ID, len(x.CompleteIn))

			if len(x.CompleteIn) == len(s.nodes) { // It proves nothing about a return that has come before it.
				s.oracle.noteWhole(len(s.nodes))
			}

			s.oracle.noteSnapshot(x.ID, name, requestedAt, len(x.CompleteIn))

			return x, true
		}
	}

	return catalog.Snapshot{}, false
}

func (s *site) deleteSnapshot(x catalog.Snapshot) {
	_ = s.request("snapshot "+x.Name+" is deleted", func(ctx context.Context, c *controller.Controller) error {
		return c.DropSnapshot(ctx, controller.DropSnapshot{Volume: volumeID, Snapshot: x.ID})
	})

	s.noticeDeletions()
}

func (s *site) noticeDeletions() {
	for id := range s.oracle.snapshots {
		if _, exists := s.catalog().SnapshotByID(volumeID, id); !exists {
			s.oracle.noteDeletion(id)
		}
	}
}

// rollBack rolls the volume back to a snapshot, after it has made a safety snapshot.
func (s *site) rollBack(x catalog.Snapshot) {
	before, isMade := s.snapshot()
	if isMade {
		s.runRollback(x, catalog.BeginRollback{Rollback: catalog.Rollback{To: x.ID, Before: before.ID}})
	}
}

// rollBackInPlace rolls the volume back to a snapshot, and deletes the newer ones.
func (s *site) rollBackInPlace(x catalog.Snapshot) {
	all := s.allSnapshots()
	newer := all[1+slices.IndexFunc(all, func(y catalog.Snapshot) bool { return y.ID == x.ID }):]

	err := s.request("the preflight for "+x.Name+" runs", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.CheckRollbackInPlace(ctx, x, newer, true)
		return err
	})
	if err != nil {
		return
	}

	begin := catalog.BeginRollback{Rollback: catalog.Rollback{To: x.ID, Before: x.ID, Discard: true}}
	for _, y := range newer {
		begin.Discarded = append(begin.Discarded, y.ID)
	}

	s.runRollback(x, begin)
}

// runRollback carries a rollback out. If that takes long, all nodes are started, because one may have what it needs.
func (s *site) runRollback(x catalog.Snapshot, begin catalog.BeginRollback) {
	begin.Epoch, begin.Volume = s.catalog().Epoch, volumeID
	if s.apply(begin) != nil {
		return
	}

	s.log("a rollback to %s begins, in place: %v", x.Name, begin.Rollback.Discard)
	s.noticeDeletions()

	hasEnded := func() bool {
		if s.mirror() != nil {
			s.leader.controller.StartRollback(volumeID)
		}

		return s.volume().Rollback == nil
	}

	if !s.await(3*time.Second, hasEnded) {
		s.startAll()
	}

	if !s.await(timeout, hasEnded) {
		s.fail("expected that the rollback ends, got %+v", s.leader.controller.Rollbacks())
	}

	s.mu.Lock()
	to := s.rolledBack
	s.mu.Unlock()

	if to != x.ID {
		s.stats[statNeedlessErrors]++
		s.fail("%s: expected a rollback to %s, but it was undone", verdictNeedlessError, x.Name)
	}

	s.log("  it has ended")
	s.oracle.noteRollback(s.oracle.snapshots[to])
	s.stats[map[bool]string{false: statRollbacks, true: statRollbacksInPlace}[begin.Rollback.Discard]]++
}

// scrub scrubs the volume and its snapshots.
func (s *site) scrub() {
	m := s.mirror()
	if m == nil {
		return
	}

	s.log("a scrub begins")

	err := m.StartScrub(mirror.ScrubRequest{Rate: 1 << 30, Now: time.Now()})
	if err != nil {
		s.log("  it is refused: %v", err)
	}

	time.Sleep(2 * time.Second)
}
