package replica

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/diskqueue"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file connects pools to the queues of their disks (replication/diskqueue/DESIGN.md).

// takeTurn dispatches a command when its volume may use the disk. If the session ends while the command waits, it fails
// at once, so a fence never waits for it.
func (j job) takeTurn() {
	copies := j.c.Kind == peer.Zero && !j.c.KeepReserve && !j.c.Repair && j.r != nil && !j.r.isOldSaved(j.c)

	demand, takesTurns := diskqueue.DemandOf(&j.c.Command, copies)
	if takesTurns {
		if j.r != nil && j.c.Kind.ChangesData() {
			demand.Partners = diskqueue.Partners(j.r.partners.Load())
		}

		var hasTurn bool
		j.turn, hasTurn = j.p.queue.TryTurn(demand, j.began)
		if !hasTurn {
			j.queueForTurn(demand)
			return
		}
	}

	j.dispatch()
}

// endDiskTurn gives the turn of a command back, and returns its wait. Until the disks can be compared, the whole wait
// at a shared disk is excused.
func (j job) endDiskTurn() peer.DiskWait {
	wait := j.p.queue.EndTurn(j.turn)
	if wait.PerMB == 0 || j.p.formats.mayCompareDisks() {
		return wait
	}

	return peer.DiskWait{Took: wait.Took, Neighbour: wait.Neighbour, Excused: wait.Took}
}

// updatePartners derives the partners from the record of the other replicas. The ids of pools are random, so their sum
// tells the sets apart. The caller holds mu.
func (r *replica) updatePartners() {
	var sum uint64
	for _, other := range r.others.Others {
		if isPresent(other) {
			sum += binary.BigEndian.Uint64(other.ID.Pool[:])
		}
	}

	r.partners.Store(sum)
}

// queueForTurn is a function of its own, so that only a job that waits is moved to the heap.
func (j job) queueForTurn(demand diskqueue.Demand) {
	j.p.queue.QueueForTurn(j.s.ctx, demand, func(turn diskqueue.Turn) {
		if turn == (diskqueue.Turn{}) {
			j.end(j.s.Err())
			return
		}

		j.turn = turn
		j.dispatch()
	})
}

// startPaced is a function of its own, because its closure would move each job of its caller to the heap.
func (j job) startPaced(class peer.Class) {
	j.p.work.work.Go(func() { j.runPaced(class) })
}

// runPaced runs a background job when the disk's queue admits it (diskqueue.Queue.AwaitTurn). If the session ends while
// the job waits, its command fails at once, so a fence never waits for queued jobs.
func (j job) runPaced(c peer.Class) {
	done, err := j.p.queue.AwaitTurn(j.s.ctx, c)
	j.began = j.p.queue.Now()

	switch {
	case err != nil:
		j.run()
	case j.r != nil && j.r.isBatchedCopy(j.c, j.p):
		j.endTurn = done
		j.r.batches.add(j)
	default:
		defer done()
		j.run()
	}
}

// StateDiskWrote returns when the disk of Config.Dir, which has the catalog, is last known to have completed a write.
func (n *Store) StateDiskWrote() time.Time { return n.stateProber.queue.LastWrite() }

// isRecording reports whether the pool is recording an epoch.
func (p *pool) isRecording() bool {
	_, _, ok := p.acceptedEpochs()
	return !ok
}

// isProgressing reports whether the disk that stores a volume's replica is working through a queue, and has completed a
// request after the time since.
func (n *Store) isProgressing(v ids.Volume, since time.Time) bool {
	return slices.ContainsFunc(n.poolList(), func(p *pool) bool {
		return p.find(v) != nil &&
			p.queue.IsProgressing(since)
	})
}

// Stalled implements peer.DiskProgress. Among the pools in which the session has commands, it returns the longest time
// for which a disk has made no progress. The result waits is false if nothing waits for any of these disks.
func (s *Session) Stalled() (longest time.Duration, waits bool) {
	for _, p := range s.node.poolList() {
		s.mu.Lock()
		used := s.running[p.id] > 0
		s.mu.Unlock()
		if !used {
			continue
		}
		if d, ok := p.queue.Stalled(); ok {
			longest, waits = max(longest, d), true
		}
	}
	return longest, waits
}

var _ peer.DiskProgress = (*Session)(nil)
