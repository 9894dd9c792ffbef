package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// This file models Raft: logs, terms, votes and configurations as in the paper, with messages that are lost, late or
// duplicated, and with durable writes that take no time, except for those in raft_parallel_appends.go. The model has
// everything that the product can notice of hashicorp/raft: a former leader that does not know yet that it was deposed,
// proposals of unknown outcome that are committed later or never, applied indexes that lag, and transfers of the
// leadership. Tests in package cluster show that the real implementation behaves like this.

const (
	raftHeartbeat = 60 * time.Millisecond
	raftElection  = 400 * time.Millisecond // shortest election timeout; the longest is twice that
)

// entry is one entry of a Raft log.
type entry struct {
	term uint64
	cmd  []byte     // nil if the entry is a no-op or a configuration
	conf []raftPeer // a new configuration, or nil
}

// raftPeer is a member of a Raft configuration.
type raftPeer struct {
	id    ids.Node
	host  int
	voter bool
}

// raftDisk is the content of a node's catalog disk.
type raftDisk struct {
	id    ids.Node
	term  uint64
	voted ids.Node // the node that got the vote in this term
	log   []entry  // log[0] has index 1
	// written is the number of durable transactions.
	written uint64
	// unwritten is how many entries at the end of log are only in memory, because a parallel append is under way.
	unwritten int
}

// wrote counts a durable transaction. It has waited for the parallel append before it.
func (d *raftDisk) wrote() {
	d.written++
	d.unwritten = 0
}

// dropUnwritten removes the entries that are only in memory.
func (d *raftDisk) dropUnwritten() {
	d.log = slices.Clip(d.log[:len(d.log)-d.unwritten])
	d.unwritten = 0
}

// peerProgress records what a node has heard from another identity, as in package cluster. term is the highest term
// that the identity has named. within is the newest term in which it has named an index, and index is the highest index
// of that term.
type peerProgress struct{ term, index, within uint64 }

// provesRevert tells whether the disk d lacks something that its identity is known to have had.
func (k peerProgress) provesRevert(d *raftDisk) bool {
	li, _ := d.last()
	return k.term > d.term || k.index > li && k.within >= d.term
}

// clone returns a copy of what is on the disk.
func (d *raftDisk) clone() *raftDisk {
	c := *d
	c.log = slices.Clone(d.log)
	c.dropUnwritten()
	return &c
}

func (d *raftDisk) last() (index, term uint64) {
	if n := len(d.log); n > 0 {
		return uint64(n), d.log[n-1].term
	}
	return 0, 0
}

// logEpoch returns the highest epoch in the log.
func (d *raftDisk) logEpoch(c *Cluster) peer.Epoch {
	m := c.newStateMachine()
	for i, x := range d.log {
		if x.cmd != nil {
			m.apply(uint64(i+1), x.cmd)
		}
	}
	return m.view.Epoch
}

// conf returns the newest configuration in the log.
func (d *raftDisk) conf() []raftPeer {
	for _, v := range slices.Backward(d.log) {
		if v.conf != nil {
			return v.conf
		}
	}
	return nil
}

// raftUser is the node that uses a raft.
type raftUser interface {
	// apply applies a command to the state machine of the node.
	apply(index uint64, cmd []byte) any
	// onLeading is called when the node leads and everything that was committed before is applied.
	onLeading()
	// onFollowing is called when the node ceases to lead.
	onFollowing()
	// campaigns tells whether the node stands for election, and how much later than other nodes.
	campaigns() (later time.Duration, ok bool)
}

// raft is a running Raft node.
type raft struct {
	c    *Cluster
	host int
	proc *simworld.Proc
	d    *raftDisk
	user raftUser

	role    raftRole
	leader  ids.Node
	heard   time.Duration // when this node last heard from a leader
	commit  uint64
	applied uint64
	votes   map[ids.Node]bool
	next    map[ids.Node]uint64        // by node, the next index to send
	match   map[ids.Node]uint64        // by node, the highest index that it is known to have
	contact map[ids.Node]time.Duration // by node, when it last answered
	// pending has the functions to call when the entries with these indexes are applied.
	pending  map[uint64]func(any, error)
	first    uint64   // the index of this term's no-op; the node leads when it is applied
	transfer ids.Node // the node that the leadership is being transferred to
	election *simworld.Timer
	beat     *simworld.Timer
	write    *simworld.Timer // ends a parallel append
	applying bool
	closed   bool
	known    map[ids.Node]peerProgress // what this node has heard from others: the evidence for invariant 9
	leaderOf map[uint64]ids.Node       // by term, the node whose entries this one has received

	slowUntil time.Duration // a follower applies no entry before this time on its clock
}

type raftRole uint8

const (
	follower raftRole = iota
	candidate
	leader
)

func newRaft(c *Cluster, host int, proc *simworld.Proc, d *raftDisk, user raftUser) *raft {
	r := &raft{c: c, host: host, proc: proc, d: d, user: user, heard: -raftElection, known: map[ids.Node]peerProgress{}}
	r.pending = map[uint64]func(any, error){}
	r.leaderOf = map[uint64]ids.Node{}
	r.armElectionTimer()
	return r
}

func (r *raft) armElectionTimer() {
	r.election.Stop()
	wait := r.c.w.Rand.Between(raftElection, 2*raftElection)
	if later, ok := r.user.campaigns(); ok {
		wait += later
	}
	r.election = r.proc.After(wait, r.onElectionTimeout)
}

// send runs fn on the raft that runs at host when the message arrives.
func (r *raft) send(host int, fn func(*raft)) {
	n := r.c.nodes[host]
	r.c.net.Datagram(r.host, host, n.currentProc(), func() {
		if n.raft != nil && !n.raft.closed {
			fn(n.raft)
		}
	})
}

func (r *raft) recordProgress(id ids.Node, term, index uint64) {
	k := r.known[id]
	k.term = max(k.term, term)
	switch {
	case index == 0 || term < k.within:
	case term > k.within:
		k.index, k.within = index, term
	default:
		k.index = max(k.index, index)
	}
	r.known[id] = k
}

func (r *raft) isVoter(id ids.Node) bool {
	for _, p := range r.d.conf() {
		if p.id == id {
			return p.voter
		}
	}
	return false
}

func (r *raft) hostOf(id ids.Node) (int, bool) {
	for _, p := range r.d.conf() {
		if p.id == id {
			return p.host, true
		}
	}
	return 0, false
}

// onElectionTimeout is called by the election timer.
func (r *raft) onElectionTimeout() {
	r.armElectionTimer()
	if _, ok := r.user.campaigns(); !ok || r.role == leader || !r.isVoter(r.d.id) {
		return
	}
	r.campaign(false)
}

func (r *raft) campaign(forced bool) {
	if r.role == leader {
		return
	}
	r.role = candidate
	r.leader = ids.Node{}
	r.d.term++
	r.d.voted = r.d.id
	r.d.wrote()
	r.votes = map[ids.Node]bool{r.d.id: true}
	term := r.d.term
	r.c.trace(r.host, "raft: stands for term %d", term)
	li, lt := r.d.last()
	me, myHost := r.d.id, r.host
	for _, p := range r.d.conf() {
		if p.voter && p.id != me {
			to := p.id
			r.send(p.host, func(v *raft) { v.onVote(to, me, myHost, term, li, lt, forced) })
		}
	}
	r.countVotes()
}

func (r *raft) onVote(to, cand ids.Node, host int, term, li, lt uint64, forced bool) {
	if r.d.id != to {
		return
	}
	r.recordProgress(cand, term, 0)
	if !forced && r.role != leader && r.proc.Now()-r.heard < raftElection || !forced && r.role == leader &&
		term <= r.d.term {
		return // this node hears a leader
	}
	if term > r.d.term {
		r.stepDown(term)
	}
	mi, mt := r.d.last()
	grant := term == r.d.term && (r.d.voted == (ids.Node{}) || r.d.voted == cand) &&
		(lt > mt || lt == mt && li >= mi)
	if grant {
		r.d.voted = cand
		r.d.wrote()
		r.armElectionTimer()
	}
	myTerm, me := r.d.term, r.d.id
	r.send(host, func(c *raft) { c.onVoted(cand, me, myTerm, grant) })
}

func (r *raft) onVoted(to, from ids.Node, term uint64, grant bool) {
	if r.d.id != to {
		return
	}
	if term > r.d.term {
		r.stepDown(term)
		return
	}
	if grant {
		r.recordProgress(from, term, 0)
	}
	if grant && term == r.d.term && r.role == candidate {
		r.votes[from] = true
		r.countVotes()
	}
}

func (r *raft) quorum(has func(ids.Node) bool) bool {
	n, got := 0, 0
	for _, p := range r.d.conf() {
		if p.voter {
			n++
			if has(p.id) {
				got++
			}
		}
	}
	return n > 0 && got > n/2
}

func (r *raft) countVotes() {
	if r.role != candidate || !r.quorum(func(id ids.Node) bool { return r.votes[id] }) {
		return
	}
	r.role, r.leader = leader, r.d.id
	r.transfer = ids.Node{}
	r.next, r.match, r.contact = map[ids.Node]uint64{}, map[ids.Node]uint64{}, map[ids.Node]time.Duration{}
	li, _ := r.d.last()
	for _, p := range r.d.conf() {
		r.next[p.id] = li + 1
		r.contact[p.id] = r.proc.Now()
	}
	r.c.trace(r.host, "raft: leads term %d", r.d.term)
	r.c.noteLeader(r)
	r.first = r.append(entry{term: r.d.term})
	r.heartbeat()
}

func (r *raft) append(e entry) uint64 {
	r.d.log = append(r.d.log, e)
	if r.appendsInParallel(e) {
		r.writeInBackground()
	} else {
		r.d.wrote()
	}
	i := uint64(len(r.d.log))
	if e.conf != nil {
		for _, p := range e.conf {
			if _, ok := r.next[p.id]; !ok {
				r.next[p.id], r.contact[p.id] = 1, r.proc.Now()
			}
		}
	}
	r.advanceCommit()
	return i
}

// heartbeat sends the leader's log entries, or an empty message, to all nodes. The leader steps down if it has not
// heard from a quorum for the time of the lease.
func (r *raft) heartbeat() {
	r.beat.Stop()
	if r.role != leader {
		return
	}
	now := r.proc.Now()
	if !r.quorum(func(id ids.Node) bool { return id == r.d.id || now-r.contact[id] < r.c.plan.lease }) {
		r.c.trace(r.host, "raft: no quorum, steps down")
		r.stepDown(r.d.term)
		return
	}
	for _, p := range r.d.conf() {
		if p.id != r.d.id {
			r.replicate(p)
		}
	}
	r.beat = r.proc.After(raftHeartbeat, r.heartbeat)
}

func (r *raft) replicate(p raftPeer) {
	term, me, myHost, to, commit := r.d.term, r.d.id, r.host, p.id, r.commit
	prev := min(r.next[p.id], uint64(len(r.d.log))+1) - 1
	var prevTerm uint64
	if prev > 0 {
		prevTerm = r.d.log[prev-1].term
	}
	more := slices.Clone(r.d.log[prev:])
	r.send(p.host, func(f *raft) { f.onAppend(to, me, myHost, term, prev, prevTerm, more, commit) })
}

func (r *raft) onAppend(to, from ids.Node, host int, term, prev, prevTerm uint64, more []entry, commit uint64) {
	if r.d.id != to {
		return
	}
	r.recordSent(from, term, prev+uint64(len(more)), commit)
	reply := func(ok bool, match uint64) {
		myTerm, me := r.d.term, r.d.id
		r.send(host, func(l *raft) { l.onAppended(from, me, myTerm, term, ok, match) })
	}
	if term < r.d.term {
		reply(false, 0)
		return
	}
	if term > r.d.term || r.role != follower {
		r.stepDown(term)
	}
	r.leader, r.heard = from, r.proc.Now()
	r.armElectionTimer()
	if prev > uint64(len(r.d.log)) || prev > 0 && r.d.log[prev-1].term != prevTerm {
		reply(false, min(prev, uint64(len(r.d.log))))
		return
	}
	for i, e := range more {
		at := prev + uint64(i)
		if at < uint64(len(r.d.log)) {
			if r.d.log[at].term == e.term {
				continue
			}
			if at < r.commit {
				r.c.fail("raft: node %d gives up entry %d, which is committed", r.host, at+1)
				return
			}
			r.d.log = r.d.log[:at:at]
			r.d.wrote()
		}
		r.d.log = append(r.d.log, e)
		r.d.wrote()
	}
	r.setCommit(min(commit, prev+uint64(len(more))))
	reply(true, prev+uint64(len(more)))
}

func (r *raft) onAppended(to, from ids.Node, term, sent uint64, ok bool, match uint64) {
	if r.d.id != to {
		return
	}
	if term > r.d.term {
		r.stepDown(term)
		return
	}
	if r.role != leader || sent != r.d.term {
		return
	}
	r.contact[from] = r.proc.Now()
	r.recordProgress(from, term, 0)
	if !ok {
		r.next[from] = max(1, min(r.next[from]-1, match))
		return
	}
	r.match[from] = max(r.match[from], match)
	r.recordProgress(from, term, match)
	r.next[from] = r.match[from] + 1
	r.advanceCommit()
	if r.transfer == from && match == uint64(len(r.d.log)) {
		r.transfer = ids.Node{}
		if h, ok := r.hostOf(from); ok {
			term := r.d.term
			r.send(h, func(t *raft) {
				if t.d.id == from && t.d.term == term && t.isVoter(from) {
					t.campaign(true)
				}
			})
		}
	}
}

// advanceCommit commits the entries that a quorum has.
func (r *raft) advanceCommit() {
	if r.role != leader {
		return
	}
	for i := r.committable(); i > r.commit && r.d.log[i-1].term == r.d.term; i-- {
		if r.quorum(func(id ids.Node) bool { return id == r.d.id || r.match[id] >= i }) {
			r.setCommit(i)
			return
		}
	}
}

func (r *raft) setCommit(i uint64) {
	if i <= r.commit {
		return
	}
	r.commit = i
	r.c.noteCommit(r, i)
	r.scheduleApply()
}

// scheduleApply applies committed entries after a short delay.
func (r *raft) scheduleApply() {
	if r.applying || r.applied >= r.commit {
		return
	}
	r.applying = true
	lag := 20 * time.Microsecond
	if r.role != leader {
		lag = r.c.w.Rand.Long(time.Millisecond, 300*time.Millisecond, 0.05)
		lag = max(lag, r.slowUntil-r.proc.Now())
	}
	r.proc.After(lag, func() {
		r.applying = false
		for r.applied < r.commit && !r.closed {
			r.applied++
			e := r.d.log[r.applied-1]
			var res any
			if e.cmd != nil {
				res = r.user.apply(r.applied, e.cmd)
			}
			if done := r.pending[r.applied]; done != nil {
				delete(r.pending, r.applied)
				done(res, nil)
			}
			if r.role == leader && r.applied == r.first {
				r.user.onLeading()
			}
		}
	})
}

// stepDown makes the node a follower in this term, which is not lower than its own.
func (r *raft) stepDown(term uint64) {
	was := r.role
	if term > r.d.term {
		r.d.term, r.d.voted = term, ids.Node{}
		r.d.wrote()
	}
	r.role, r.leader = follower, ids.Node{}
	if was != leader {
		return
	}
	r.beat.Stop()
	r.c.trace(r.host, "raft: leads no more")
	lost := r.pending
	r.pending = map[uint64]func(any, error){}
	for _, i := range slices.Sorted(maps.Keys(lost)) {
		lost[i](nil, catalog.ErrUnknown)
	}
	r.armElectionTimer()
	r.user.onFollowing()
}

// propose appends cmd to the log. It calls done when the entry was applied here, or with catalog.ErrUnknown.
func (r *raft) propose(cmd []byte, done func(any, error)) {
	if r.role != leader || r.transfer != (ids.Node{}) {
		r.proc.After(0, func() { done(nil, catalog.ErrUnknown) })
		return
	}
	if r.c.w.Rand.Chance(r.c.faults.unknown) {
		// The answer is lost, and perhaps the proposal, too. If it is not lost, it is in the log before every later
		// one.
		if r.c.w.Rand.Chance(0.7) {
			r.append(entry{term: r.d.term, cmd: cmd})
		}
		r.proc.After(r.c.w.Rand.Between(0, 50*time.Millisecond), func() { done(nil, catalog.ErrUnknown) })
		return
	}
	// The callback is stored after append has returned. append may commit the entry at once, but applies it only
	// later.
	i := r.append(entry{term: r.d.term, cmd: cmd})
	r.pending[i] = done
	for _, p := range r.d.conf() {
		if p.id != r.d.id {
			r.replicate(p)
		}
	}
}

// reconfigure proposes a new configuration. It returns false if another change is in progress.
func (r *raft) reconfigure(conf []raftPeer) bool {
	if r.role != leader || r.applied < r.first {
		return false
	}
	for i := r.commit; i < uint64(len(r.d.log)); i++ {
		if r.d.log[i].conf != nil {
			return false
		}
	}
	r.append(entry{term: r.d.term, conf: conf})
	return true
}

// handOver makes another voter stand for election as soon as it has the whole log.
func (r *raft) handOver(to ids.Node) bool {
	if r.role != leader || to == r.d.id || !r.isVoter(to) {
		return false
	}
	r.transfer = to
	r.proc.After(time.Second, func() {
		if r.transfer == to {
			r.transfer = ids.Node{}
		}
	})
	for _, p := range r.d.conf() {
		if p.id == to {
			r.replicate(p)
		}
	}
	return true
}

func (r *raft) close() {
	r.closed = true
	r.d.dropUnwritten()
	r.election.Stop()
	r.beat.Stop()
}
