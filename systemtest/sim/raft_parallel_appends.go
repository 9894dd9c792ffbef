package sim

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file models a leader that sends commands while it writes them (cluster/DESIGN.md, "Parallel appends"), and has
// the faults that strike during such a write.

// These are the planted faults of parallel appends.
const (
	BreakEarlyCommit   PlantedFault = "9: an acknowledgement counts before the leader has written the entry"
	BreakFailedAppend  PlantedFault = "9: a failed write of the leader releases the acknowledgements"
	BreakSentIsDurable PlantedFault = "9: an entry that a leader has sent is taken for one on its disk"
	BreakSentForgotten PlantedFault = "9: a former leader does not take back the entries that it has sent"
)

const (
	statAppendsCut      = "power cuts during a parallel append"
	statAppendsFailed   = "parallel appends that failed"
	statCommitsReverted = "leaders that were reverted to just before a commit"
	statSentRecovered   = "starts that took sent entries back"
)

// appendFaultChance is how often each of the faults strikes a parallel append.
const appendFaultChance = 0.02

func parallelAppendFaults() []PlantedFault {
	return []PlantedFault{BreakEarlyCommit, BreakFailedAppend, BreakSentIsDurable, BreakSentForgotten}
}

// needsParallelAppends tells whether a planted fault shows only in runs with slow parallel appends.
func (b PlantedFault) needsParallelAppends() bool { return slices.Contains(parallelAppendFaults(), b) }

// appendsInParallel tells whether the leader sends an entry before it has written it.
func (r *raft) appendsInParallel(e entry) bool {
	isOtherVoter := func(p raftPeer) bool { return p.voter && p.id != r.d.id }

	return e.cmd != nil && slices.ContainsFunc(r.d.conf(), isOtherVoter)
}

// committable returns the index up to which the leader counts acknowledgements.
func (r *raft) committable() uint64 {
	if r.c.isPlanted(BreakEarlyCommit) {
		return uint64(len(r.d.log))
	}

	return uint64(len(r.d.log) - r.d.unwritten)
}

// writeInBackground has the last entry of the log written later. It joins a write that is under way.
func (r *raft) writeInBackground() {
	r.d.unwritten++
	if r.d.unwritten > 1 {
		return
	}

	longest := 3 * time.Millisecond
	if r.c.slowAppends {
		longest = 300 * time.Millisecond
	}

	r.write.Stop()
	r.write = r.proc.After(r.c.w.Rand.Long(time.Millisecond, longest, 0.2), r.endWrite)
}

// endWrite ends a parallel append, unless a later write has waited for it.
func (r *raft) endWrite() {
	c, n := r.c, r.c.nodes[r.host]
	mayStrike := c.slowAppends && r.d.unwritten > 0 && c.mayStrikeLeader(n)

	switch {
	case mayStrike && c.w.Rand.Chance(appendFaultChance):
		c.stats[statAppendsCut]++
		c.crash(n, true)
	case mayStrike && c.w.Rand.Chance(appendFaultChance):
		c.stats[statAppendsFailed]++
		r.failWrite()
	case r.d.unwritten > 0:
		before := r.d.clone()
		r.d.wrote()
		r.advanceCommit()

		if mayStrike && r.commit > uint64(len(before.log)) && c.w.Rand.Chance(5*appendFaultChance) {
			r.revertCommit(before)
		}
	default:
		r.advanceCommit()
	}
}

// mayStrikeLeader tells whether a fault may end a node's process now.
func (c *Cluster) mayStrikeLeader(n *node) bool {
	return len(c.clients) > 0 && !c.faultsEnded && !c.areFaultsPaused() && !n.isLongPaused && !c.isProtected(n.host)
}

// failWrite ends the leader's process, because its disk has refused the entries.
func (r *raft) failWrite() {
	n := r.c.nodes[r.host]
	if !r.c.isPlanted(BreakFailedAppend) {
		r.c.crash(n, false)
		return
	}

	// The node goes on until its followers have heard of the commit, and only then finds that the entries are missing.
	stored := r.d.clone()
	r.d.wrote()
	r.advanceCommit()

	r.proc.After(2*raftHeartbeat, func() {
		if r.d.term == stored.term && r.d.written == stored.written+1 && r.c.mayStrikeLeader(n) {
			r.c.crash(n, false)
			n.disk = stored
		}
	})
}

// revertCommit reverts the leader's disk to before the entries that it has just committed. No follower has heard of
// the commit. One that has acknowledged them is spared by faults until the node has started again.
func (r *raft) revertCommit(before *raftDisk) {
	c, n := r.c, r.c.nodes[r.host]
	if !c.allAreVoters(n) {
		return
	}

	for _, o := range c.nodes {
		isReachable := o.proc.Running() && c.net.Open(n.host, o.host) && c.net.Open(o.host, n.host)
		if o == n || !isReachable || r.match[o.id()] < r.commit {
			continue
		}

		c.crash(n, true)
		n.disk, n.earlierDisk = before, nil
		n.reverting, n.revertedCommit = true, r.commit
		c.protector, c.protected = o, n

		c.trace(n.host, "catalog: reverted to before its commit of %d", r.commit)
		c.stats[statCommitsReverted]++

		return
	}
}

// recordSent remembers what a leader's request has shown of its log.
func (r *raft) recordSent(from ids.Node, term, last, commit uint64) {
	r.leaderOf[term] = from

	if !r.c.isPlanted(BreakSentIsDurable) {
		last = min(last, commit)
	}

	r.recordProgress(from, term, last)
}

// sentEntries returns the entries of d's term that follow d's log, if d's node has led that term.
func (r *raft) sentEntries(d *raftDisk) (entries []entry) {
	if r.leaderOf[d.term] != d.id {
		return nil
	}

	for i := len(d.log); i < len(r.d.log) && r.d.log[i].term == d.term; i++ {
		entries = append(entries, r.d.log[i])
	}

	return entries
}

// recoverSentEntries appends entries that a peer has returned. It tells whether the log has everything again that a
// revert had taken from it.
func (n *node) recoverSentEntries(entries []entry) (isWhole bool) {
	if len(entries) > 0 && !n.c.isPlanted(BreakSentForgotten) {
		n.disk.log = append(n.disk.log, entries...)
		n.disk.wrote()
		n.c.stats[statSentRecovered]++
	}

	return n.revertedCommit > 0 && uint64(len(n.disk.log)) >= n.revertedCommit
}
