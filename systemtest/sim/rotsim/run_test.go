package rotsim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// timeout is how long the product may take for anything, once all nodes run. It repeats some work only after minutes.
const timeout = 20 * time.Minute

// run has some rounds. In each, the disk of one node corrupts blocks during random steps, and then all is repaired.
func (s *site) run() {
	for range 3 {
		s.victim = pick(s, s.nodes)
		s.log("---- the disk of %s is bad ----", s.victim.name)

		switch s.rand.Weighted([]int{3, 5, 2}) {
		case 1:
			s.makeOrDeleteSnapshot()
		case 2:
			s.snapshotAroundCrash()
		}

		if s.rand.Chance(0.25) {
			s.leaveVictimAlone()
		}

		for range 6 + s.rand.Intn(24) {
			s.step()
		}

		s.log("---- the faults end ----")
		s.awaitRecovery()
		s.checkAll()
		s.cleanUp()
	}
}

// snapshotAroundCrash leaves one snapshot, which the victim has missed, or has made before it has verified its hints.
func (s *site) snapshotAroundCrash() {
	for _, x := range s.snapshots() {
		s.deleteSnapshot(x)
	}

	s.writeSomewhere()
	s.stop(s.victim, powerCut)

	if s.rand.Chance(0.5) {
		s.start(s.victim)
	}

	s.snapshot()
	s.awaitRecovery()

	// A restart ends the newest undo log, which can then be merged.
	if s.rand.Chance(0.7) {
		s.stop(s.victim, orderly)
		s.awaitRecovery()
		s.writeSomewhere()
	}

	s.rest()
}

// awaitRecovery starts all nodes, and waits until each replica is in sync, and has all snapshots.
func (s *site) awaitRecovery() {
	s.startAll()

	isServedByAll := func() bool {
		m := s.mirror()

		return m != nil && m.Status().Opened && s.isWhole()
	}

	// A member may yet be removed for what it has lost.
	for range 2 {
		time.Sleep(time.Second)

		if !s.await(timeout, isServedByAll) {
			s.fail("%s: expected that all are in sync, got %v", verdictKeptOut, s.namesOf(s.volume().InSync))
		}
	}

	s.oracle.noteWhole(len(s.nodes))

	isIncomplete := func(x catalog.Snapshot) bool { return len(x.CompleteIn) < len(s.nodes) }
	if !s.await(timeout, func() bool { return !slices.ContainsFunc(s.snapshots(), isIncomplete) }) {
		s.fail("expected that each replica gets all snapshots, got %+v", s.leader.controller.Snapshots(volumeID))
	}
}

// checkAll reads everything as hosts and backups do, and from each replica before and after a scrub.
func (s *site) checkAll() {
	s.checkSnapshotsOfReplicas()

	if !s.read(0, blocks) {
		s.fail("expected that a host can read the volume")
	}

	for _, x := range s.snapshots() {
		if !s.readSnapshot(x) {
			s.fail("expected that a backup can read snapshot %s", x.Name)
		}
	}

	// A block that copy-on-write could not read is repaired only once a newer snapshot has ended its undo log.
	newer, isMade := s.snapshot()
	if !isMade {
		s.fail("expected that a snapshot can be made")
	}

	time.Sleep(5 * time.Second)
	s.scrub()
	s.oracle.isScrubbed = true

	s.checkSnapshotsOfReplicas()
	s.checkReplicas(&s.oracle.live, ids.ID{})
	s.deleteSnapshot(newer)
}

func (s *site) checkSnapshotsOfReplicas() {
	for _, x := range s.snapshots() {
		s.checkReplicas(s.oracle.snapshots[x.ID], x.ID)
	}
}

func (s *site) checkReplicas(c *content, snapshot ids.ID) {
	for _, n := range s.nodes {
		from := source{name: n.name, read: s.leader.replicaReader(n.id, snapshot), isReplica: true}
		if !s.check(c, from, 0, blocks) {
			s.fail("expected that %s answers reads of %s", n.name, c.name)
		}
	}
}

// cleanUp gets rid of what is lost, so that the next round begins with good copies of everything.
func (s *site) cleanUp() {
	o := s.oracle

	for _, x := range s.allSnapshots() {
		mayBeWrong := func(f *fault) bool { return o.mayBeWrong(o.snapshots[x.ID], f.block) }
		if s.isMadeByCluster(x) || s.mayHaveLostBlocks(x) || slices.ContainsFunc(o.faults, mayBeWrong) {
			s.deleteSnapshot(x)
		}
	}

	for b := range blocks {
		off := int64(b) * blockSize
		if (o.mayFail(&o.live, b) || o.mayBeWrong(&o.live, b)) && !s.write(off, o.newData(off, blockSize)) {
			s.fail("expected that a host can overwrite the lost block %d", b)
		}
	}

	if !s.rest() {
		s.fail("expected that the volume comes to rest, got %+v", s.mirror().Status())
	}

	o.noteRepaired()
}

// rest waits until all replicas are in sync, and no region is active. It tells whether that has happened.
func (s *site) rest() bool {
	time.Sleep(time.Second)

	isAtRest := s.await(time.Minute, func() bool {
		m := s.mirror()
		if m == nil || !s.isWhole() {
			return true
		}

		status := m.Status()

		return status.Opened && status.Active == 0 && status.Dirty == 0
	})
	if !isAtRest || s.mirror() == nil || !s.isWhole() {
		return false
	}

	s.log("all is at rest")
	s.oracle.noteWhole(len(s.nodes))
	s.oracle.noteRest()

	return true
}
