package rotsim

import (
	"bytes"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// This file has the random steps of a run.

// These statistics show that the steps do what they are made for.
const (
	statUnfinishedWrites = "unfinished writes"
	statRollbacks        = "rollbacks"
	statRollbacksInPlace = "rollbacks in place"
)

const maxSnapshots = 4

// step takes one random step.
func (s *site) step() {
	steps := []struct {
		weight int
		take   func()
	}{
		{24, s.writeSomewhere},
		{4, s.writeStreams},
		{10, s.readSomewhere},
		{10, s.corruptBlock},
		{5, s.loseWrite},
		{7, s.stopNode},
		{2, s.leaveVictimAlone},
		{5, s.crashVictim},
		{4, s.planCrash},
		{2, s.blackOut},
		{10, s.startNode},
		{2, s.changeLeader},
		{7, s.makeOrDeleteSnapshot},
		{4, s.readSomeSnapshot},
		{3, s.rollBackSomehow},
		{1, s.scrub},
		{3, s.pause},
	}

	var weights []int
	for _, x := range steps {
		weights = append(weights, x.weight)
	}

	steps[s.rand.Weighted(weights)].take()
	time.Sleep(s.rand.Long(2*time.Millisecond, 500*time.Millisecond, 0.2))

	s.noticeEnds()
	if s.isWhole() {
		s.oracle.noteWhole(len(s.nodes))
	}
}

func pick[T any](s *site, all []T) T { return all[s.rand.Intn(len(all))] }

// someBlock returns a corrupt block, one beside it, or a hot one.
func (s *site) someBlock() int {
	var corrupt []int
	for b, f := range s.oracle.live.faults {
		if f != nil {
			corrupt = append(corrupt, b)
		}
	}

	if len(corrupt) == 0 || s.rand.Chance(0.5) {
		return pick(s, s.hot)
	}

	return min(max(pick(s, corrupt)+pick(s, []int{0, 0, 0, 1, -1, 4, -4, 8}), 0), blocks-1)
}

func (s *site) writeSomewhere() {
	b := s.someBlock()
	off := int64(b) * blockSize

	switch s.rand.Weighted([]int{12, 2, 2, 1, 3}) {
	case 0:
		s.write(off, s.oracle.newData(off, blockSize))
	case 1:
		s.write(off, s.oracle.newData(off, min(int64(2+s.rand.Intn(6))*blockSize, volumeSize-off)))
	case 2:
		off += int64(s.rand.Intn(blockSize/sectorSize)) * sectorSize
		s.write(off, s.oracle.newData(off, sectorSize))
	case 3:
		s.write(off, make([]byte, blockSize))
	default: // Only these bytes can match an old checksum.
		s.write(off, pick(s, s.oracle.former[b]))
	}
}

func (s *site) readSomewhere() {
	b := s.someBlock()
	s.read(b, min(1+s.rand.Intn(4), blocks-b))
}

// mayCorrupt tells whether the victim is a member, and whether a block of it was spared so far.
func (s *site) mayCorrupt(b int) bool {
	isCorrupted := func(f *fault) bool { return f.block == b && f.node == s.victim.id }

	return catalog.HasNode(s.volume().InSync, s.victim.id) && s.oracle.live.faults[b] == nil &&
		!slices.ContainsFunc(s.oracle.faults, isCorrupted)
}

// corruptBlock lets a block of the victim rot, makes it unreadable, or gives it bytes that it has had before.
func (s *site) corruptBlock() {
	b := min(pick(s, s.hot)+pick(s, []int{0, 0, 4}), blocks-1)
	if !s.mayCorrupt(b) {
		return
	}

	if s.rand.Chance(0.15) {
		s.victim.disk.spoilSector(replicaFile("data"), int64(b)*blockSize)
		s.noteFault(badSector, b)

		return
	}

	kind, data := formerBytes, pick(s, s.oracle.former[b])

	stored := s.victim.disk.read(replicaFile("data"), int64(b)*blockSize, blockSize)
	if bytes.Equal(data, stored) || s.rand.Chance(0.3) {
		kind, data = rot, stored
		data[s.rand.Intn(blockSize)] ^= 1 << s.rand.Intn(8)
	}

	s.victim.disk.corrupt(replicaFile("data"), int64(b)*blockSize, data)
	s.noteFault(kind, b)
}

// loseWrite has a host write a block, of which the victim's disk then loses the data or the checksum.
func (s *site) loseWrite() {
	b, m := pick(s, s.hot), s.mirror()
	if m == nil || !s.mayCorrupt(b) || !s.victim.isOn() {
		return
	}

	at := int64(b) * blockSize
	kind, name, off, n := lostWrite, replicaFile("data"), at, int64(blockSize)

	// The checksums of other blocks must not change meanwhile.
	if m.Status().Resync == nil && s.oracle.firstCrashAt[s.victim.id].IsZero() && s.rand.Chance(0.4) {
		kind, name, off, n = lostChecksum, replicaFile(checksum.FileName), 0, -1
		time.Sleep(50 * time.Millisecond)
	}

	before := s.victim.disk.read(name, off, n)
	if !s.write(at, s.oracle.newData(at, blockSize)) || !s.mayCorrupt(b) || !s.victim.isOn() {
		return
	}

	s.victim.disk.corrupt(name, off, before)
	s.noteFault(kind, b)

	// The checksum log has the right checksum until the region is clean.
	if s.rand.Chance(0.6) {
		time.Sleep(3 * s.tunables.IntentExpiry)
		s.makeOrDeleteSnapshot()
	}
}

func (s *site) noteFault(kind faultKind, b int) {
	s.log("FAULT at block %d of %s, among the %s", b, s.victim.name, kind)
	s.oracle.noteFault(kind, s.victim.id, b)
}

func (s *site) stopNode() {
	running := s.running()
	if len(running) > 1 || (len(running) == 1 && s.rand.Chance(0.3)) {
		s.stop(pick(s, running).node, pick(s, []ending{powerCut, powerCut, powerCut, killed, orderly}))
	}
}

func (s *site) leaveVictimAlone() {
	for _, n := range s.nodes {
		if n != s.victim {
			s.stop(n, pick(s, []ending{powerCut, orderly}))
		}
	}
}

// crashVictim cuts the victim's power soon after a write, and often starts it again after a further one.
func (s *site) crashVictim() {
	s.writeSomewhere()
	s.stop(s.victim, powerCut)

	if s.rand.Chance(0.7) {
		s.writeSomewhere()
		s.start(s.victim)
	}
}

// planCrash has a node crash in the middle of whatever it does next.
func (s *site) planCrash() {
	if running := s.running(); len(running) > 0 {
		pick(s, running).mount.endAfter(1+s.rand.Intn(16), pick(s, []ending{powerCut, powerCut, killed}))
	}
}

// blackOut cuts the power of all nodes during a write, and starts one of them.
func (s *site) blackOut() {
	for _, p := range s.running() {
		p.mount.endAfter(1+s.rand.Intn(8), powerCut)
	}

	s.writeSomewhere()

	for _, n := range s.nodes {
		s.stop(n, powerCut)
	}

	s.startNode()
}

func (s *site) startNode() {
	off := slices.DeleteFunc(slices.Clone(s.nodes), (*node).isOn)
	if len(off) > 0 {
		s.start(pick(s, off))
		s.elect()
	}
}

// startAll starts all nodes, and cancels the crashes that are planned.
func (s *site) startAll() {
	for _, p := range s.running() {
		p.mount.spare()
	}

	for _, n := range s.nodes {
		s.start(n)
	}

	s.elect()
}

func (s *site) changeLeader() {
	if s.leader != nil {
		s.leader.controller.Follow()
		s.leader = nil
		time.Sleep(10 * time.Millisecond)
	}

	s.elect()
}

func (s *site) makeOrDeleteSnapshot() {
	all := s.snapshots()
	if len(all) >= maxSnapshots || (len(all) > 0 && s.rand.Chance(0.15)) {
		s.deleteSnapshot(pick(s, all))
		return
	}

	s.snapshot()
}

func (s *site) readSomeSnapshot() {
	if all := s.snapshots(); len(all) > 0 {
		s.readSnapshot(pick(s, all))
	}
}

// rollBackSomehow rolls back to a snapshot that must be readable.
func (s *site) rollBackSomehow() {
	readable := slices.DeleteFunc(slices.Clone(s.snapshots()), s.mayHaveLostBlocks)

	switch {
	case len(readable) == 0:
	case s.rand.Chance(0.4):
		s.rollBackInPlace(pick(s, readable))
	default:
		s.rollBack(pick(s, readable))
	}
}

func (s *site) mayHaveLostBlocks(x catalog.Snapshot) bool {
	return slices.ContainsFunc(s.oracle.faults, func(f *fault) bool {
		return s.oracle.mayFail(s.oracle.snapshots[x.ID], f.block)
	})
}

func (s *site) pause() {
	if !s.isWhole() || !s.rest() {
		time.Sleep(s.rand.Between(0, 5*time.Second))
	}
}
