package sim

import (
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	simworld "github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// node is a machine with its disks, which survive crashes, and the process that runs on it.
type node struct {
	c        *Cluster
	host     int
	witness  bool
	up       bool // the machine has power, and its kernel runs
	disk     *raftDisk
	epoch    peer.Epoch        // the highest epoch that it has accepted, as stored on the catalog disk
	recorded map[ids.Pool]bool // the pools that have recorded this epoch
	pools    []*simPool
	flushes  []*simworld.Flush // flushes in progress

	booted      bool              // its process has been started before
	former      ids.Node          // the identity that the machine gave up last
	reverting   bool              // its catalog disk was reverted, and the node has not started since
	earlierDisk *catalogDiskState // an earlier state of the catalog disk
	// revertedCommit is the index up to which this node had committed, if it was reverted to just before that.
	revertedCommit uint64
	// hasRejoined is true if the node was removed and has joined again. It may have replicas that the catalog does not
	// know any more.
	hasRejoined  bool
	died         time.Duration // when its process ended last, by the world's clock
	stops        int           // how often its process has ended
	resumed      time.Duration // when it continued after a pause, by the world's clock
	isLongPaused bool          // the node is paused for a long time, and is not crashed meanwhile
	lastID       uint64        // the number in the last id of a core of package delegation
	// delegatedMirrors has the mirrors that leaders have wanted this node to run. The checks need them; its process
	// does not.
	delegatedMirrors map[service]*mirrorShell

	// The fields below belong to the process. They are nil, or belong to a dead process, if none runs.
	proc         *simworld.Proc
	raft         *raft
	stateMachine *stateMachine
	controller   *controllerShell
	store        *modelStore
	fe           *frontend
	suspect      map[int]bool
	serving      map[ids.Volume]*mirrorShell // the volumes that it serves in the leader's place
	links        map[peer.Epoch]*serverLinks // the sessions that these volumes use
	opener       *openerShell
	server       *serverShell
}

func (n *node) id() ids.Node { return n.disk.id }

// currentProc returns the node's process, which may be dead.
func (n *node) currentProc() *simworld.Proc { return n.proc }

// listening tells whether the node's portals accept connections. The kernel does so for a paused process, too.
func (n *node) listening() bool { return n.up && n.proc != nil && n.proc.Alive() && n.store != nil }

// start starts the process. It serves nothing until it knows whether the catalog disk has lost anything.
func (n *node) start() {
	c := n.c
	if !n.up {
		n.up = true
		// This id is not used. Drawing it keeps the random numbers of each seed as they were.
		c.w.Rand.ID()
		c.net.SetHost(n.host, true)
	}
	if n.delegatedMirrors == nil {
		n.delegatedMirrors = map[service]*mirrorShell{}
	}
	n.proc = c.w.Proc("node")
	n.flushes = nil
	for _, p := range n.pools {
		p.running = 0
		for _, v := range c.volIDs {
			r := p.replicas[v]
			if r == nil {
				continue
			}
			clear(r.writing)
			c.newIncarnation(r)
		}
	}
	c.trace(n.host, "node: starts")
	if !n.resetIfRemoved() && (!n.booted || c.isPlanted(BreakVotes)) {
		n.booted = true
		n.launch()
		return
	}
	n.checkCatalogReverted()
}

// launch starts all parts of the process, under the identity on the catalog disk.
func (n *node) launch() {
	n.reverting = false
	n.stateMachine = n.c.newStateMachine()
	n.store = &modelStore{n: n, readCaches: map[*simReplica]*readCache{}, generations: map[ids.Volume]uint32{}}
	n.fe = &frontend{n: n}
	n.controller = newControllerShell(n)
	n.suspect = map[int]bool{}
	n.serving, n.links = map[ids.Volume]*mirrorShell{}, map[peer.Epoch]*serverLinks{}
	n.opener, n.server = newOpenerShell(n), newServerShell(n)
	n.raft = newRaft(n.c, n.host, n.proc, n.disk, n)
	n.gossip()
	n.join()
}

// stop ends the process. If power is true, the machine loses power, and its disks lose what was not flushed.
func (n *node) stop(power bool) {
	c := n.c
	if n.proc == nil || !n.proc.Alive() {
		return
	}
	n.proc.Kill()
	n.died = c.w.Now()
	if n.raft != nil {
		n.raft.close()
	}
	what := "process"
	if power {
		what = "machine"
		n.up = false
		c.net.SetHost(n.host, false)
	}
	c.trace(n.host, "node: its %s dies", what)
	n.breakDisks(power)
	n.forgetWrittenBlocks(power)
	n.demoteChecksumsToHints()
	n.loseChecksums(power)
	c.net.Died(n.proc, power)
	// Data that was sent to a disk may have reached it.
	for _, p := range n.pools {
		for _, v := range c.volIDs {
			if r := p.replicas[v]; r != nil {
				n.crashFile(r.data, power)
				r.unmaskFlips()
				r.dropVolatilePoints()
				c.newIncarnation(r)
			}
		}
	}
	n.flushes = []*simworld.Flush{}
	n.store, n.raft, n.controller, n.fe, n.serving, n.links = nil, nil, nil, nil, nil, nil
}

func (n *node) crashFile(f *simworld.File, power bool) {
	if power {
		f.Crash(n.c.w.Rand, n.flushes)
		return
	}
	for _, fl := range n.flushes { // the page cache survives the process
		if fl.Of(f) {
			fl.Done()
		}
	}
	f.Flush().Done() // this includes what was written since the last flush
}

// apply applies an entry of the log to the catalog's state machine.
func (n *node) apply(index uint64, cmd []byte) any {
	out, err := n.stateMachine.apply(index, cmd)
	n.controller.later(n.server.catalogChanged)
	n.controller.later(func() { n.controller.step(controller.ViewChanged{View: n.view()}) })
	return applyResult{out, err}
}

type applyResult struct {
	out catalog.Result
	err error
}

func (n *node) view() *catalog.View {
	return n.c.breakSnapshotCreators(n.breakView(n.stateMachine.view))
}

func (n *node) onLeading() {
	n.c.trace(n.host, "node: leads")
	n.controller.step(controller.Leading{View: n.view()})
}

func (n *node) onFollowing() {
	n.opener.stopLeading()
	n.controller.step(controller.Following{})
}

func (n *node) campaigns() (time.Duration, bool) {
	if n.witness {
		return 600 * time.Millisecond, true
	}
	return 0, true
}

func (n *node) propose(p catalog.Body, done func(catalog.Result, error)) {
	p = n.c.breakDropForSpace(n.c.breakRemoval(p))
	shown := p
	if t, ok := p.(catalog.RevokeAccess); ok { // it has pointers, which differ in each run
		shown = t.Change()
	}
	n.c.trace(n.host, "proposes %T %+v", p, shown)
	if n.breakProposal(p, done) {
		return
	}
	cmd, err := catalog.Encode(catalog.Command{Body: p, Time: time.Unix(1e9, 0).Add(n.c.w.Now())})
	if err != nil {
		n.c.fail("%T cannot be encoded: %v", p, err)
		return
	}
	n.raft.propose(cmd, func(res any, err error) {
		if err != nil {
			n.c.trace(n.host, "%T: %v", p, err)
			done(catalog.Result{}, err)
			return
		}
		a := res.(applyResult)
		n.c.trace(n.host, "%T: %+v %v", p, a.out, a.err)
		n.breakRetired(p, a.err)
		if add, ok := p.(catalog.AddReplica); ok && a.err == nil && add.Why == "" {
			n.c.stats["replicas that were missing"]++
		}
		if add, ok := p.(catalog.AddReplica); ok && a.err == nil && add.Why != catalog.WhyAsked && add.Why != "" {
			n.c.stats["moves of replicas because they are "+map[string]string{catalog.WhyLost: "lost",
				catalog.WhyDrain: "on a drained node"}[add.Why]]++
		}
		done(a.out, a.err)
	})
}

func (n *node) hostOf(id ids.Node) (int, bool) {
	for _, o := range n.c.nodes {
		if o.id() == id {
			return o.host, true
		}
	}
	return 0, false
}

func (n *node) volumePlace(v ids.Volume, id ids.Node) (catalog.Volume, catalog.Place, bool) {
	for _, x := range n.view().Volumes {
		if x.ID != v {
			continue
		}
		for _, p := range x.Replicas {
			if p.Node == id {
				return x, p, true
			}
		}
	}
	return catalog.Volume{}, catalog.Place{}, false
}

func (n *node) mirrorOf(vol int) *mirrorShell {
	if n.controller == nil || vol >= len(n.c.volIDs) {
		return nil
	}
	if m := n.serving[n.c.volIDs[vol]]; m != nil && !m.ended && m.isOffered() {
		return m
	}
	if m := n.controller.mirrors[n.c.volIDs[vol]]; m != nil && m.delegated == nil && !m.ended {
		return m
	}
	return nil
}

// requestReport asks another node which nodes it reaches and whether it can be elected.
func (n *node) requestReport(to ids.Node, done func(controller.Report)) {
	h, ok := n.hostOf(to)
	if !ok {
		return
	}
	o, proc := n.c.nodes[h], n.proc
	n.c.net.Datagram(n.host, h, o.proc, func() {
		if o.raft == nil {
			return
		}
		li, _ := o.disk.last()
		rep := controller.Report{Electable: o.raft.isVoter(o.id()), LastIndex: li}
		for _, x := range n.c.nodes {
			if x.listening() && x.proc.Running() && n.c.net.Open(o.host, x.host) && n.c.net.Open(x.host, o.host) {
				rep.Reaches = append(rep.Reaches, x.id())
			}
		}
		n.c.net.Datagram(h, n.host, proc, func() { done(rep) })
	})
}

// gossip updates which other nodes this node suspects to be dead. Sometimes the suspicion is wrong.
func (n *node) gossip() {
	for _, o := range n.c.nodes {
		if o == n {
			continue
		}
		bad := !o.listening() || !o.proc.Running() || !n.c.net.Open(n.host, o.host) || !n.c.net.Open(o.host, n.host) ||
			n.c.w.Rand.Chance(n.c.faults.gossip)
		if bad != n.suspect[o.host] {
			n.suspect[o.host] = bad
			if bad {
				n.controller.step(controller.Suspected{Node: o.id()})
			} else {
				n.controller.step(controller.Alive{Node: o.id()})
			}
		}
	}
	n.proc.After(n.c.w.Rand.Between(150*time.Millisecond, 400*time.Millisecond), n.gossip)
}

// poolEpoch returns the highest epoch that a pool of the node has accepted.
func (n *node) poolEpoch() (e peer.Epoch) {
	for _, p := range n.pools {
		e = max(e, p.epoch())
	}
	return e
}
