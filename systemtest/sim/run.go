package sim

import (
	"bytes"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Options are the options of one run.
type Options struct {
	Seed  uint64
	Break PlantedFault // the invariant to break on purpose
	// Spread makes it a spread run, in which other nodes than the leader serve the volumes (DESIGN.md).
	Spread bool
	// Following makes it a following run, in which hosts are relayed and read from leases (DESIGN.md).
	Following bool
	// Forcing makes it a forcing run, in which volumes are forced and diverged replicas are rescued (DESIGN.md).
	Forcing bool
	// Idle makes it an idle run, in which the hosts pause while the nodes stop one after the other (DESIGN.md).
	Idle bool
	// Rot makes it a rot run, in which blackouts take unflushed checksums, and blocks rot beside them (DESIGN.md).
	Rot bool
	// ParallelAppends makes a leader's writes of commands slow, and has faults strike during them (DESIGN.md).
	ParallelAppends bool
	// Marking makes the leader record progress marks, and ends the run with a revert to before them (DESIGN.md).
	Marking bool
	// PartialScans makes the controller work as it does with many volumes, and put off its full scans for long.
	PartialScans bool
	Lines        int          // how many lines of the trace are kept
	Live         func(string) // gets every line of the trace immediately

	revertsToStop bool // the run ends with revertToStop
}

// Result is the result of a run.
type Result struct {
	Err    error          // nil if nothing was wrong
	Trace  string         // the last lines of the trace, if there was an error
	Events int            // number of simulated events
	Ops    int            // number of commands that clients sent and that were answered with success
	Stats  map[string]int // how often each kind of event happened
}

// Run runs the simulation with one seed.
func Run(o Options) Result {
	c := newCluster(o)
	defer c.endSnapshotScrubs()

	err := c.runCatchingPanic()
	res := Result{Err: err, Events: c.w.Events(), Stats: c.stats}
	for _, x := range c.history.ops {
		if x.ret != 0 {
			res.Ops++
		}
	}
	if err != nil {
		res.Trace = c.w.Trace.String()
	}
	return res
}

// newCluster makes the cluster and the plan of a run.
func newCluster(o Options) *Cluster {
	w := simworld.NewWorld(o.Seed, max(o.Lines, 1))
	w.Trace.Live = o.Live
	w.Limit = 400_000
	c := &Cluster{w: w, seed: o.Seed, planted: o.Break, partialScans: o.PartialScans,
		slowAppends:     o.ParallelAppends,
		marksProgress:   o.Marking,
		leaderOfTerm:    map[uint64]ids.Node{},
		revertedMembers: map[replicaKey]time.Duration{},
		stats:           map[string]int{}, deleted: map[int]bool{}, losses: map[int]uint64{},
		forces:        map[int]*volumeForce{},
		mirrorsOpened: map[int]int{}, inconsistent: map[replicaKey]bool{}, lastStates: map[replicaKey]*lastState{},
		highestOpenedEpoch: map[int]peer.Epoch{},
		lastStateLost:      map[replicaKey]bool{},
		longOffline:        map[ids.Pool]bool{},
		snapshots:          snapshotState{rand: simworld.NewRand(o.Seed + 1<<50), made: map[ids.ID]*snapshotContent{}},
		rollbacks:          newRollbackState(o.Seed), snapshotScrubs: newSnapshotScrubState(o),
		opensAfterFaults: map[volumeEpoch]int{},
		latestMirror:     map[int]*mirrorShell{}}
	c.reverts = revertState{unjudged: map[int]*revertedMember{}, ahead: map[replicaKey]*aheadReplica{}}
	c.rescued = map[divergedState]bool{}
	c.discards = map[replicaKey]discardStep{}
	c.committed = c.newStateMachine()
	c.plan = newPlan(c)
	c.plan.swaps = o.Seed%2 == 0 // this is not random, so that the runs of odd seeds stay the same
	c.plan.revertsToStop = o.revertsToStop || c.isPlanted(BreakLastRun)
	c.plan.allDisksBad = o.Seed%8 == 5
	c.plan.restores = o.Seed%16 == 9 && !c.plan.forces || c.isPlanted(BreakUnverified)
	c.plan.memory = o.Seed%4 >= 2 && !c.plan.forces && !c.plan.restores
	c.plan.version = firstVersion(o.Seed)
	c.plan.removes = o.Seed%5 < 2 && !c.plan.restores
	c.plan.togglesDurability = c.plan.memory && o.Seed%3 == 0
	c.plan.rollbacks = o.Seed%7 < 3 || c.isPlanted(BreakRollbackServed) || c.isPlanted(BreakRollbackUnrecorded) ||
		c.isPlanted(BreakRollbackIncomplete) || c.isPlanted(BreakSoleSnapshotHolder)
	c.plan.clones = o.Seed%3 == 1 && c.plan.trashRetention > 0 && !c.plan.forces && !c.plan.restores &&
		!c.plan.rollbacks
	c.plan.servers = o.Seed%11 < 5
	if o.Seed%8 == 4 || c.planted.needsRevertRun() {
		c.plan.makeRevertRun()
	}
	if o.Forcing {
		c.plan.makeForcingRun()
	}
	if o.Spread || o.Following {
		c.plan.makeSpreadRun()
	}
	if o.Following {
		c.plan.makeFollowingRun()
	}
	if o.Idle {
		c.plan.makeIdleRun(o.Break)
	}
	if o.Rot {
		c.plan.makeRotRun()
	}
	c.plan.build()

	return c
}

// runCatchingPanic turns a panic into an error, so that the caller can report the seed of such a run, too.
func (c *Cluster) runCatchingPanic() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return c.run()
}

func (c *Cluster) run() error {
	c.net = simworld.NewNet(c.w, len(c.nodes)+maxClients)
	c.net.Loss, c.net.Double = 0.002, 0.01
	for _, n := range c.nodes {
		n.start()
	}
	if err := c.runUntil("the volumes are created", 60*time.Second, c.createVolumes()); err != nil {
		return err
	}
	clients := 1 + c.w.Rand.Intn(maxClients)
	if c.plan.following == oneUser {
		clients = 1
	}
	for i := range clients {
		c.clients = append(c.clients, newClient(c, i))
	}
	c.checkPeriodically()
	c.startFaults()
	c.startUpgrade()
	c.startSnapshots()
	c.startRollbacks()
	c.startSchedule()
	c.startSnapshotScrubs()
	c.startClones(c.seed)
	c.startServers()
	c.startSpread()
	c.startFollowing()
	c.startIdlePhases()
	c.startBlackouts()
	c.startProgressMarks()
	c.w.RunUntil(c.w.Now()+c.plan.faultDuration, c.never)
	c.endFaults()
	if err := c.runUntilOrForce("clients are answered again after the faults", 40*time.Second, c.progress); err != nil {
		return err
	}
	for _, cl := range c.clients {
		cl.stopped = true
	}
	if err := c.runUntilOrForce("all is in sync, answered and clean", 120*time.Second, func() func() bool {
		return c.isSettled
	}); err != nil && !c.isSettledAfterReads() {
		return err
	}
	if err := c.loseBusyWrites(); err != nil {
		return err
	}
	if err := c.revertBehindMark(); err != nil {
		return err
	}
	if err := c.revertToStop(); err != nil {
		return err
	}
	if err := c.endWithPowerCuts(); err != nil {
		return err
	}
	if err := c.shutDownInTurn(); err != nil {
		return err
	}
	if err := c.cutPowerAfterResync(); err != nil {
		return err
	}
	if err := c.finalReads(); err != nil {
		return err
	}
	if err := c.compareAll(); err != nil {
		return err
	}
	if err := c.compareSnapshots(); err != nil {
		return err
	}
	return c.checkLinearizable()
}

const maxClients = 3

func (c *Cluster) never() bool { return false }

// runUntil runs the simulation until done returns true. It returns an error if that takes longer than limit, in virtual
// time.
func (c *Cluster) runUntil(what string, limit time.Duration, done func() bool) error {
	if c.w.RunUntil(c.w.Now()+limit, done) {
		return nil
	}
	if err := c.w.Failed(); err != nil {
		return err
	}
	return fmt.Errorf("liveness: after %v this is still not true: %s\n%s", limit, what, c.describeState())
}

// createVolumes returns a function that is true when the catalog has every volume. Until then it asks the present
// leader repeatedly to create the missing ones.
func (c *Cluster) createVolumes() func() bool {
	asked := map[int]time.Duration{}
	return func() bool {
		if len(c.committed.view.Volumes) == len(c.vols) {
			return true
		}
		n := c.leader()
		if n == nil || n.controller.core.Status().Epoch == 0 {
			return false
		}
		for i, v := range c.vols {
			if at, ok := asked[i]; ok && c.w.Now() < at || c.committedVolume(i) != nil {
				continue
			}
			asked[i] = c.w.Now() + 2*time.Second
			n.controller.later(func() {
				n.controller.adminRequest(func(err error) { c.trace(n.host, "creation of volume %d: %v", i, err) },
					func(id uint64) controller.Event {
						return controller.CreateVolume{Request: id, Volume: v, Replicas: c.plan.copies[i],
							Space: c.poolSpace()}
					})
			})
		}
		return false
	}
}

// leader returns the running leader with the highest term, or nil.
func (c *Cluster) leader() *node {
	var l *node
	for _, n := range c.nodes {
		if n.raft != nil && n.proc.Running() && n.raft.role == leader && (l == nil || n.disk.term > l.disk.term) {
			l = n
		}
	}
	return l
}

// endFaults ends all faults and repairs everything.
func (c *Cluster) endFaults() {
	c.trace(0, "---- all faults end ----")
	c.faultsEnded, c.hostsPause = true, false
	c.undrain()
	c.reconcileAgain()
	c.faults = faultRates{}
	c.net.Loss, c.net.Double = 0, 0
	c.net.Heal()
	for _, n := range c.nodes {
		if n.proc.Alive() {
			n.proc.Resume()
		} else {
			n.start()
		}
		for _, p := range n.pools {
			p.hang, p.full, p.errorRate = 0, false, 0
		}
	}
	c.undoAllFlips()
}

// progress returns a function that is true when every client has got another answer.
func (c *Cluster) progress() func() bool {
	before := map[*client]int{}
	for _, cl := range c.clients {
		before[cl] = cl.done
	}
	return func() bool {
		for _, cl := range c.clients {
			if cl.done == before[cl] {
				return false
			}
		}
		return true
	}
}

// isSettled tells whether everything is as it must be some time after the last fault.
func (c *Cluster) isSettled() bool {
	for _, cl := range c.clients {
		if !cl.isIdle() {
			return false
		}
	}
	if c.leftoverReplica() != "" || c.snapshotMismatch() != "" || c.unfinishedRollback() != "" ||
		c.leftoverClone() != "" {
		return false
	}
	if c.plan.spread && !c.isMapped(c.committed.state) {
		return false
	}
	for i := range c.vols {
		v := c.committedVolume(i)
		if c.deleted[i] && v == nil {
			continue
		}
		if v == nil || len(v.InSync) != len(v.Replicas) || len(v.Leaving) > 0 && !isOnlyReplicaLeaving(v) ||
			len(v.Retired) > 0 ||
			c.lacksReplicas(i, v) {
			return false
		}
		for _, p := range v.InSync {
			if c.replicaAt(p, i) == nil {
				return false
			}
		}
		m := c.mirrorOf(i)
		if c.leader() == nil || m == nil {
			return false
		}
		if st := m.core.Status(); st.Active > 0 || st.Dirty > 0 {
			return false
		}
	}
	return true
}

// isOnlyReplicaLeaving tells whether a volume's only replica is to leave. That happens if the nodes of all others were
// removed in the meantime. The replica stays until there is another one; lacksReplicas tells whether one must be made.
func isOnlyReplicaLeaving(v *catalog.Volume) bool {
	return len(v.Replicas) == 1 && v.Leaves(v.Replicas[0].Node)
}

// finalReads makes a client read every block of every volume.
func (c *Cluster) finalReads() error {
	cl := c.clients[0]
	if err := c.runUntil("a client is logged in for the last reads", 20*time.Second, func() bool {
		return cl.ready
	}); err != nil {
		return err
	}
	for vol := range c.vols {
		if c.committedVolume(vol) == nil {
			continue
		}
		for b := 0; b < c.blockCount(vol); b += 64 {
			for tries := 0; ; tries++ {
				if err := c.runUntil("a client is logged in", 20*time.Second, func() bool { return cl.ready }); err !=
					nil {
					return err
				}
				c.plan.nextID++
				o := &op{id: c.plan.nextID, kind: opRead, vol: vol, block: b, n: min(64, c.blockCount(vol)-b)}
				cl.issue(o)
				if err := c.runUntil("the last reads are answered", 20*time.Second, cl.isIdle); err != nil {
					return err
				}
				if o.ret != 0 || c.committedVolume(vol) == nil { // answered, or deleted meanwhile
					break
				}
				if tries > 30 {
					return fmt.Errorf("liveness: the last reads are not answered\n%s", c.describeState())
				}
			}
		}
	}
	return nil
}

// compareAll compares the replicas of each volume byte by byte.
func (c *Cluster) compareAll() error {
	for i := range c.vols {
		v := c.committedVolume(i)
		if v == nil {
			continue
		}
		first := c.replicaAt(v.InSync[0], i)
		for _, p := range v.InSync[1:] {
			r := c.replicaAt(p, i)
			if !bytes.Equal(first.data.Durable(0, v.Size), r.data.Durable(0, v.Size)) {
				return fmt.Errorf("the replicas of volume %d differ after all is in sync: %s and %s", i,
					c.nameOf(v.InSync[0].Node), c.nameOf(p.Node))
			}
		}
	}
	return nil
}

// checkLinearizable checks with porcupine that every block that was written is linearizable.
func (c *Cluster) checkLinearizable() error {
	for vol := range c.vols {
		written := map[int]bool{}
		for _, o := range c.history.ops {
			if o.vol == vol && o.kind != opRead && o.kind != opRollback {
				for b := range o.n {
					written[o.block+b] = true
				}
			}
		}
		for _, s := range c.eras(vol) {
			if err := c.history.check(vol, s, slices.Sorted(maps.Keys(written))); err != nil {
				return err
			}
		}
	}
	return nil
}

// describeState describes the state of the cluster for an error message.
func (c *Cluster) describeState() string {
	s := fmt.Sprintf("  catalog: epoch %d of %s\n", c.committed.view.Epoch, c.nameOf(c.committed.view.Leader))
	if left := c.leftoverReplica(); left != "" {
		s += "  " + left + "\n"
	}
	if wrong := c.snapshotMismatch(); wrong != "" {
		s += "  " + wrong + "\n"
	}
	if back := c.unfinishedRollback(); back != "" {
		s += "  " + back + "\n"
	}
	if unused := c.leftoverClone(); unused != "" {
		s += "  " + unused + "\n"
	}
	for i := range c.committed.view.Volumes {
		v := &c.committed.view.Volumes[i]
		s += fmt.Sprintf("  %s version %d: replicas %v, in sync %v, last served %d\n", c.volName(v.ID), v.Version,
			c.placeNames(v.Replicas), c.placeNames(v.InSync), v.LastServed)
		if len(v.Leaving)+len(v.Retired) > 0 {
			s += fmt.Sprintf("    leaving %v, gone from %v\n", v.Leaving, c.placeNames(v.Retired))
		}
		for _, p := range v.Replicas {
			if r := c.replicaAt(p, c.volIndex(v.ID)); r != nil {
				s += fmt.Sprintf("    %s: seq %d durable %d marks %v\n", c.nameOf(p.Node), r.seq, r.durable,
					r.intentBits)
			}
		}
	}
	for _, n := range c.nodes {
		if n.raft == nil {
			s += fmt.Sprintf("  n%d is down\n", n.host)
			continue
		}
		s += fmt.Sprintf("  n%d: running %v, raft role %d term %d commit %d, pools at epoch %d\n", n.host,
			n.proc.Running(), n.raft.role, n.disk.term, n.raft.commit, n.poolEpoch())
		st := n.controller.core.Status()
		if st.Leading {
			s += fmt.Sprintf("    epoch: %+v\n", st)
		}
		for _, m := range n.runningMirrors() {
			s += fmt.Sprintf("    mirror %d: %+v\n", m.vol, m.core.Status())
		}
	}
	for _, cl := range c.clients {
		s += fmt.Sprintf("  client %d: portal %d ready %v, in flight %d\n", cl.id, cl.portal, cl.ready,
			len(cl.inFlight))
		for _, id := range slices.Sorted(maps.Keys(cl.inFlight)) {
			s += fmt.Sprintf("    %v since %v\n", cl.inFlight[id], cl.inFlight[id].at)
		}
	}
	return s
}
