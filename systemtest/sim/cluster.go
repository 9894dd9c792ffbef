package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// physicalBlock is the largest physical block of the simulated disks, in bytes.
const physicalBlock = 4096

// Cluster is a simulated cluster with its clients. It also has data that only the simulation knows, not the nodes or
// the clients.
type Cluster struct {
	w       *simworld.World
	seed    uint64
	net     *simworld.Net
	nodes   []*node
	clients []*client
	plan    *plan
	faults  faultRates
	history history

	volIDs []ids.Volume
	vols   []catalog.Volume // the volumes as they will be created

	log           []entry             // the committed log
	committed     *stateMachine       // the state of the catalog after all committed entries
	leaderOfTerm  map[uint64]ids.Node // the leader of each term
	planted       PlantedFault        // the fault that is planted in this run, if any
	partialScans  bool                // see Options
	slowAppends   bool                // see Options.ParallelAppends
	marksProgress bool                // Options.Marking
	// revertedMembers has the in-sync replicas whose pool was reverted, and when that happened.
	revertedMembers    map[replicaKey]time.Duration
	stats              map[string]int            // how often each kind of event happened
	mirrorsOpened      map[int]int               // by volume, how often a mirror was opened
	highestOpenedEpoch map[int]peer.Epoch        // by volume, the highest epoch under which a mirror was opened
	deleted            map[int]bool              // the volumes whose deletion was requested
	forces             map[int]*volumeForce      // by volume, its newest volume force
	lastStates         map[replicaKey]*lastState // the content that replicas had before a copy to them began
	// inconsistent has the replicas to which a copy has begun, and which have not been in sync since.
	inconsistent  map[replicaKey]bool
	lastStateLost map[replicaKey]bool // replicas that were reverted, and so cannot keep their state before a copy

	latestMirror      map[int]*mirrorShell // by volume, the last mirror that was opened under the highest epoch
	faultsPausedUntil time.Duration        // until when areFaultsPaused is true
	opensAfterFaults  map[volumeEpoch]int  // how often a mirror was opened since the faults have ended
	lastLock          int                  // the number of the last lock whose outcome the catalog has recorded

	catalogRestore catalogRestoreState
	snapshots      snapshotState
	rollbacks      rollbackState
	reclaims       reclaimState
	snapshotScrubs snapshotScrubState
	clones         cloneState
	reverts        revertState
	rescued        map[divergedState]bool // the diverged replicas whose rescue was committed
	discards       map[replicaKey]discardStep

	incarnations uint64         // the last incarnation that was given to a replica
	losses       map[int]uint64 // by volume, the number of losses in the catalog

	deletedAt   int64             // when volume 1 was deleted; 0 if it exists
	longOffline map[ids.Pool]bool // the pools that some leader could not reach for all of replace_after

	// While a node with a reverted catalog has not noticed that yet, protected is that node, and protector is a node
	// that has the evidence.
	protected, protector *node
	// isRotCovered says that flipped bits are no longer undone where the product is not expected to notice them.
	isRotCovered  bool
	isBlackoutDue bool // the next write that becomes durable is followed by a blackout
	faultsEnded   bool // all faults have ended
	hostsPause    bool // the clients stay logged in, but send no commands
}

// replicaKey identifies a replica by its pool and its volume.
type replicaKey struct {
	pool ids.Pool
	vol  int
}

func (c *Cluster) fail(format string, args ...any) { c.w.Fail(fmt.Errorf(format, args...)) }

func (c *Cluster) trace(host int, format string, args ...any) {
	c.w.Trace.Add(c.hostName(host), format, args...)
}

func (c *Cluster) hostName(h int) string {
	if h < len(c.nodes) {
		return fmt.Sprintf("n%d", h)
	}
	return fmt.Sprintf("c%d", h-len(c.nodes))
}

func (c *Cluster) nameOf(id ids.Node) string {
	for _, n := range c.nodes {
		if n.id() == id {
			return c.hostName(n.host)
		}
	}
	return "-"
}

func (c *Cluster) volIndex(id ids.Volume) int { return slices.Index(c.volIDs, id) }

func (c *Cluster) volName(id ids.Volume) string { return fmt.Sprint("v", c.volIndex(id)) }

func (c *Cluster) controllerConfig() controller.Config {
	cfg := controller.Default()
	cfg.ReplaceAfter, cfg.Replacements = c.plan.replace, c.plan.replacements
	if c.plan.following != notFollowing { // the usual waits for silent nodes would hide the wait for a lease
		cfg.Grace, cfg.SuspectGrace = 20*time.Millisecond, 10*time.Millisecond
	}
	if c.partialScans {
		cfg.FewVolumes, cfg.ScanDelay = 0, 100*time.Millisecond
	}
	return cfg
}

func (c *Cluster) tunables() mirror.Tunables { return c.breakTunables(c.plan.tunables) }

// noteLeader checks that each term has only one leader.
func (c *Cluster) noteLeader(r *raft) {
	if l, ok := c.leaderOfTerm[r.d.term]; ok && l != r.d.id {
		c.fail("raft: two leaders in term %d", r.d.term)
	}
	c.leaderOfTerm[r.d.term] = r.d.id
}

// noteCommit extends the committed log, which never changes, and applies its new entries to the committed state of the
// catalog.
func (c *Cluster) noteCommit(r *raft, index uint64) {
	for i := range min(index, uint64(len(c.log))) {
		if c.log[i].term != r.d.log[i].term {
			c.fail("raft: node %d has committed another entry %d", r.host, i+1)
			return
		}
	}
	for i := uint64(len(c.log)); i < index; i++ {
		e := r.d.log[i]
		c.log = append(c.log, e)
		if e.cmd != nil {
			var members []catalog.Place
			if v := c.committedVolume(1); v != nil {
				members = slices.Clone(v.InSync)
			}
			gone := c.deletedAt != 0
			lineages := map[int]ids.Lineage{}
			for vol := range c.volIDs {
				if v := c.committedVolume(vol); v != nil {
					lineages[vol] = v.Lineage
				}
			}
			snapshots, holders := c.committed.view.Snapshots, c.snapshotHolders()
			out, err := c.committed.apply(i+1, e.cmd)
			c.noteEligibility(e.cmd, out, err)
			c.noteSnapshots(snapshots)
			c.checkSoleHolderKept(holders, e.cmd)
			c.noteRollbacks(e.cmd)
			c.noteClones()
			c.noteLock()
			c.noteRescues()
			if gone && c.committedVolume(1) != nil {
				c.noteRestored()
			}
			for vol := range c.volIDs {
				if v := c.committedVolume(vol); v != nil && lineages[vol] != (ids.Lineage{}) &&
					v.Lineage != lineages[vol] {
					c.noteForced(vol, bytes.Contains(e.cmd, []byte(`"Incomplete":true`)))
				}
				c.noteConsistent(vol)
			}
			if members != nil && c.committedVolume(1) == nil {
				c.deletedAt = c.history.tick()
				c.noteDeleted(r, members)
			}
			c.pruneRevertedMembers()
			c.checkProgressMarks()
			c.noteLosses()
		}
	}
}

// noteDeleted checks that a volume is deleted only after its I/O has drained (invariant 17). A resync that was stopped
// may still have reads in flight, and writes to a replica that is not a member. They do no harm.
func (c *Cluster) noteDeleted(r *raft, members []catalog.Place) {
	n := c.nodes[r.host]
	if n.id() != c.committed.view.Leader {
		return // this entry was proposed by the previous leader
	}
	for _, to := range c.nodes {
		s := n.controller.newest[to.id()]
		if s == nil || !slices.ContainsFunc(members, func(p catalog.Place) bool { return p.Node == to.id() }) {
			continue
		}
		for _, call := range s.inFlight {
			if call.Volume == c.volIDs[1] && (call.Kind == peer.Write || call.Kind == peer.Zero) {
				c.fail("invariant 17: volume 1 is deleted, and I/O to it is under way: %v of %d+%d to %s", call.Kind,
					call.Off, call.Len, c.hostName(to.host))
				return
			}
		}
	}
}

// pruneRevertedMembers removes replicas that have left the in-sync sets from revertedMembers. They can rejoin only by a
// resync.
func (c *Cluster) pruneRevertedMembers() {
	for t := range c.revertedMembers {
		if v := c.committedVolume(t.vol); (v == nil || !isMemberPool(v, t.pool)) && !(t.vol == 1 &&
			c.isTrashedIn(t.pool)) {
			delete(c.revertedMembers, t)
		}
	}
}

func (c *Cluster) isRevertedMember(p ids.Pool, vol int) bool {
	_, bad := c.revertedMembers[replicaKey{p, vol}]
	return bad
}

// allMembersReverted tells whether all members of a volume were reverted to an earlier state. The last good member was
// removed before any node could know that the other one was bad. These are two faults at once. Nothing wrong is served,
// and only volume force helps.
func (c *Cluster) allMembersReverted() bool {
	for vol := range c.vols {
		v := c.committedVolume(vol)
		if v != nil && !slices.ContainsFunc(v.InSync, func(p catalog.Place) bool {
			return !c.isRevertedMember(p.Pool,
				vol)
		}) {
			return true
		}
	}
	return false
}

// noteServed checks that a mirror does not serve a replica that was reverted (invariant 14).
func (c *Cluster) noteServed(m *mirrorShell, e controller.OpenMirror) {
	c.highestOpenedEpoch[m.vol] = max(c.highestOpenedEpoch[m.vol], m.epoch)
	if m.epoch == c.highestOpenedEpoch[m.vol] {
		c.latestMirror[m.vol] = m
	}
	c.mirrorsOpened[m.vol]++
	m.serving = c.mirrorsOpened[m.vol]
	c.noteAloneServed(m.vol, &e.Volume)
	c.noteFirstContent(m.vol, m.epoch)
	if v := c.committedVolume(m.vol); v != nil && v.Version == e.Volume.Version {
		for _, p := range e.Volume.InSync {
			at, bad := c.revertedMembers[replicaKey{p.Pool, m.vol}]
			if s := m.r.sessionWith(p.Node); bad && s != nil && s.fencedAt > at {
				c.fail("invariant 14: volume %d is served under epoch %d with the reverted replica of %s", m.vol,
					m.epoch, c.nameOf(p.Node))
			}
		}
	}
	c.trace(m.n.host, "serves volume %d under epoch %d, members %v", m.vol, m.epoch, c.placeNames(e.Volume.InSync))
}

func (c *Cluster) placeNames(ps []catalog.Place) []string {
	var out []string
	for _, p := range ps {
		out = append(out, c.nameOf(p.Node))
	}
	return out
}

// settleOp records that from now on the command o cannot visibly change any byte.
func (c *Cluster) settleOp(o *op) {
	if o.settled == 0 {
		o.settled = c.history.tick()
	}
}

// checkCompleted checks a command that a mirror has answered with success (invariant 1). It also settles the commands
// that were submitted under lower epochs and were never answered (invariants 7 and 8).
func (c *Cluster) checkCompleted(n *node, o *op) {
	if c.deletedAt != 0 && o.vol == 1 && o.call > c.deletedAt {
		c.fail("invariant 17: %v is answered with success, and came after its volume was deleted", o)
	}
	for _, x := range c.history.ops {
		if x.vol == o.vol && x.epoch != 0 && x.ret == 0 &&
			(x.epoch < o.epoch || x.epoch == o.epoch && x.serving < o.serving) {
			c.settleOp(x)
		}
	}
	c.checkNotServedInRollback(o)
	c.checkMapped(o)
	c.checkReplaced(o)
	c.noteLease(n, o)
	c.checkOldWrite(o)
	if o.kind != opRead {
		c.checkAcknowledged(o)
	}
}

func (c *Cluster) committedVolume(vol int) *catalog.Volume {
	if vol >= len(c.volIDs) {
		return nil
	}
	for i := range c.committed.view.Volumes {
		if v := &c.committed.view.Volumes[i]; v.ID == c.volIDs[vol] {
			return v
		}
	}
	return nil
}

func (c *Cluster) replicaAt(p catalog.Place, vol int) *simReplica {
	for _, n := range c.nodes {
		for _, pool := range n.pools {
			if pool.id == p.Pool {
				return pool.replicas[c.volIDs[vol]]
			}
		}
	}
	return nil
}

// checkAcknowledged checks invariant 1: every member of the committed in-sync set has the write, or a later one, on
// stable media.
func (c *Cluster) checkAcknowledged(o *op) {
	if c.forcedSince(o.vol, o.epoch) {
		return
	}
	v := c.committedVolume(o.vol)
	if v == nil && o.vol == 1 && c.deletedAt != 0 {
		// A leader that was suspended may acknowledge late a write that the members did before the deletion.
		return
	}
	if v == nil || len(v.InSync) == 0 {
		c.fail("invariant 1: %v is acknowledged, and the volume has no in-sync set", o)
		return
	}
	for _, p := range v.InSync {
		if c.isRevertedMember(p.Pool, o.vol) {
			continue
		}
		r := c.replicaAt(p, o.vol)
		if r == nil {
			c.fail("invariant 1: %v is acknowledged, and in-sync member %s has no replica", o, c.nameOf(p.Node))
			return
		}
		if mayLackWrites(v, p, r) {
			continue // the replica has restarted since, and will be removed from the set
		}
		if lacks := c.missingWrite(o, r); lacks != "" {
			c.fail("invariant 1: %v is acknowledged, and in-sync member %s has %s", o, c.nameOf(p.Node), lacks)
			return
		}
		c.checkRecordedPresent(o, v, p, r)
	}
}

// missingWrite returns a text about the first block in which a replica has neither an acknowledged write nor a later
// one. It returns "" if there is none.
func (c *Cluster) missingWrite(o *op, r *simReplica) string {
	for b := o.block; b < o.block+o.n; b++ {
		got, err := readBlock(r.acknowledgedBytes(int64(b)*blockSize, blockSize), b)
		want := o.value()
		if o.kind == opZero {
			want = 0
		}
		if err != nil || got != want && !c.isLaterValue(o, b, got) {
			return fmt.Sprintf("%d at block %d (%v)", got, b, err)
		}
	}
	return ""
}

// statRecordedPresent is the statistic that counts the checks of checkRecordedPresent.
const statRecordedPresent = "writes on replicas that others have on record"

// checkRecordedPresent checks what volume force relies on after the catalog was restored: if an in-sync member has
// another replica on record as present, that replica has every acknowledged write (invariant 12).
func (c *Cluster) checkRecordedPresent(o *op, v *catalog.Volume, by catalog.Place, r *simReplica) {
	if v.Memory || len(v.Volatile) > 0 {
		// A replica may have lost acknowledged writes from its memory. It is removed from the set only later.
		return
	}
	for _, e := range r.outOfSync.Others() {
		if e.Absent {
			continue
		}
		for _, n := range c.nodes {
			for _, pool := range n.pools {
				x, p := pool.replicas[c.volIDs[o.vol]], catalog.Place{Node: n.id(), Pool: pool.id}
				if x == nil || x.outOfSync.Birth != e.ID.Birth || c.isRevertedMember(p.Pool, o.vol) ||
					mayLackWrites(v, p, x) {
					continue
				}
				if pool.revertedAt > o.order { // A server that was suspended acknowledges late.
					continue
				}
				if lacks := c.missingWrite(o, x); lacks != "" {
					c.fail("12: %v is acknowledged, and in-sync member %s has that on %s on record as present, which "+
						"has %s", o, c.nameOf(by.Node), c.nameOf(p.Node), lacks)
					return
				}
				c.stats[statRecordedPresent]++
			}
		}
	}
}

// isLaterValue tells whether a block may have this value although o was acknowledged. That is so if a later command, or
// one under a higher epoch, wrote the value.
func (c *Cluster) isLaterValue(o *op, block int, value uint32) bool {
	for _, x := range c.history.ops {
		if (x.epoch > o.epoch || x.epoch == o.epoch && x.order > o.order) && x.covers(o.vol, block) &&
			((x.kind == opWrite || x.kind == opSwap) && x.value() == value || x.kind == opZero && value == 0 ||
				x.kind == opRollback && x.got[block] == value) {
			return true
		}
	}
	return false
}

// checkIntentBits checks invariant 12: if in-sync members differ in a region, at least one of them has its write-intent
// bit set.
func (c *Cluster) checkIntentBits() {
	for vol := range c.volIDs {
		v := c.committedVolume(vol)
		if v == nil || v.Foreign { // the volume is from a catalog backup, and its in-sync set is not trusted
			continue
		}
		var rs []*simReplica
		for _, p := range v.InSync {
			if r := c.replicaAt(p, vol); r != nil && !c.isRevertedMember(p.Pool, vol) {
				rs = append(rs, r)
			}
		}
		for _, r := range rs[min(1, len(rs)):] {
			c.compareReplicas(vol, rs, rs[0], r)
		}
	}
}

func (c *Cluster) compareReplicas(vol int, all []*simReplica, a, b *simReplica) {
	size, region := min(a.spec.Size, b.spec.Size), a.spec.Region
	for off := int64(0); off < size; off += region {
		n := min(region, size-off)
		if a.sameUncorruptedBytes(b, off, n) {
			continue
		}
		g := uint32(off / region)
		if !slices.ContainsFunc(all, func(r *simReplica) bool { _, ok := r.intentBits[g]; return ok }) {
			c.fail("invariant 12: in-sync members of volume %d differ in region %d, which none of them has marked", vol,
				g)
			return
		}
	}
}

// checkHoldTimeout checks invariant 5: a command is answered soon after hold_timeout has passed. Calls to members that
// the command still waits for may take recovery_timeout in addition.
func (c *Cluster) checkHoldTimeout() {
	if c.plan.following != notFollowing { // the mirrors' clocks are wrong on purpose
		return
	}
	for _, n := range c.nodes {
		if n.controller == nil || !n.proc.Running() || c.w.Now()-n.resumed < 1500*time.Millisecond {
			continue
		}
		for _, m := range n.runningMirrors() {
			for r, at := range m.submittedAt {
				if held := n.proc.Now() - at; held > c.plan.tunables.Hold+recoveryTimeout+1500*time.Millisecond {
					c.fail("invariant 5: %v is held for %v, and hold_timeout is %v", r.Owner.(*hostCmd).o, held,
						c.plan.tunables.Hold)
					return
				}
			}
		}
	}
}

// checkPeriodically runs, at short intervals, the checks that must hold at any time.
func (c *Cluster) checkPeriodically() {
	c.checkIntentBits()
	c.checkSizes()
	c.checkHoldTimeout()
	c.w.After(c.w.Rand.Between(time.Millisecond, 60*time.Millisecond), c.checkPeriodically)
}
