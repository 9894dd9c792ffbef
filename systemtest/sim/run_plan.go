package sim

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

// plan has the decisions that a seed makes before the run: the shape of the cluster, the workload, and the kinds of
// faults.
type plan struct {
	c             *Cluster
	storage       int // number of storage nodes
	witness       bool
	copies        []int         // number of replicas, by volume
	blocks        int           // number of blocks in each volume
	thinkTime     time.Duration // longest pause of a client between two commands
	lease         time.Duration // a leader steps down if it has reached no quorum for this long
	faultDuration time.Duration // how long the faults last
	stretch       int           // factor for the longest duration of a fault
	tunables      mirror.Tunables
	// hot has blocks near which most commands begin.
	hot               []int
	nextID            uint32        // the last id that was given to an op
	trashRetention    int64         // how long deleted volumes stay in the trash, in seconds; 0 if they do not
	forces            bool          // an admin forces volumes that wait
	removes           bool          // a node is removed
	version           int           // the catalog version with which the cluster begins
	restores          bool          // all catalogs are lost, and one node restores a backup
	poolsMayFill      bool          // pools may be full, so writes may fail
	mediaErrors       bool          // media errors may reach the hosts
	allDisksBad       bool          // the fault badDisk strikes all disks at once
	swaps             bool          // some writes are updates
	memory            bool          // volume 0 begins with the durability "memory"
	togglesDurability bool          // an admin changes the durability of volumes
	rollbacks         bool          // an admin rolls volumes back to snapshots
	clones            bool          // an admin makes clones of snapshots
	revertsMembers    bool          // members are reverted within an epoch (reverted_disks.go)
	forcing           bool          // this is a forcing run (volume_force_diverged.go)
	idle              bool          // this is an idle run (idle_volumes.go)
	servers           bool          // an admin has other nodes than the leader serve volumes
	rot               bool          // this is a rot run (rot_after_blackout.go)
	revertsToStop     bool          // at the end a replica is reverted to an orderly stop (reverted_to_stop.go)
	spread            bool          // this is a spread run (DESIGN.md)
	following         leaseMode     // whether this is a following run, and of which kind (host_locality.go)
	pausesServer      bool          // a server is paused for a minute
	window            float64       // the probability that a server's write waits for the other node's window
	replace           time.Duration // the setting replace_after
	replacements      int           // how many replicas may be moved to other nodes at the same time
}

// faultRates has the probabilities of small faults that can happen at any time.
type faultRates struct {
	unknown float64 // the outcome of a proposal is unknown
	gossip  float64 // gossip suspects a healthy node
	corrupt float64 // a message's data is corrupted in transit
}

const region = 64 << 10

func newPlan(c *Cluster) *plan {
	r := c.w.Rand
	p := &plan{c: c, storage: 3, blocks: 320, faultDuration: 12 * time.Second}
	if r.Chance(0.35) {
		p.storage, p.witness = 2, true
	}
	for range 1 + r.Intn(2) {
		p.copies = append(p.copies, 2+r.Intn(p.storage-1))
	}
	// This planted fault shows if two of three members are offline, one after the other.
	if c.isPlanted(BreakMissedInherited) {
		p.storage, p.witness = 3, false
		for i := range p.copies {
			p.copies[i] = 3
		}
	}
	p.thinkTime = []time.Duration{20 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond}[r.Intn(3)]
	p.stretch = 1
	if r.Chance(0.2) {
		p.stretch, p.faultDuration, p.thinkTime = 3, 25*time.Second, max(p.thinkTime, 100*time.Millisecond)
	}
	p.replace = []time.Duration{0, 1500 * time.Millisecond, 5 * time.Second}[r.Intn(3)]
	if c.isPlanted(BreakMissedInherited) {
		p.replace, p.faultDuration = 0, 20*time.Second
	}
	p.replacements = 1 + r.Intn(2)
	p.lease = []time.Duration{500 * time.Millisecond, time.Second, 3 * time.Second}[r.Intn(3)]
	if r.Chance(0.6) {
		p.trashRetention = 3600
	}
	// these planted faults show only with forces
	p.forces = r.Chance(0.15) || c.isPlanted(BreakForce) || c.isPlanted(BreakCopying)
	per := int64(region / blockSize)
	p.hot = []int{0, 3, 8, int(per) - 3, int(per), int(2*per) + 5, p.blocks - 6}
	p.tunables = mirror.Tunables{
		Hold: r.Between(time.Second, 8*time.Second), Grace: r.Between(20*time.Millisecond, 400*time.Millisecond),
		LastGrace: 2 * time.Second, IntentExpiry: r.Between(30*time.Millisecond, 2*time.Second), HotRegions: 1 +
			r.Intn(3),
		MaxIO: 64 << 10, MaxZero: 64 << 10, Chunk: []int64{16 << 10, 64 << 10}[r.Intn(2)], Reconcilers: 1 + r.Intn(3),
		Resyncers: 1 + r.Intn(8),
		Budgeted:  r.Chance(0.5), Progress: r.Between(10*time.Millisecond, time.Second), FlushEvery: 300 *
			time.Millisecond,
	}
	// The planted fault also needs a slow resync.
	if c.isPlanted(BreakMissedInherited) {
		p.tunables.Resyncers = 1
	}
	if p.tunables.Chunk == 16<<10 {
		// Before a resync copies a range that a returning replica has missed, it asks which parts of the range are
		// holes. With the larger chunks it copies without asking, because the default for Lookup is longer than the
		// volumes.
		p.tunables.Lookup = 1
		p.tunables.Window, p.tunables.Reserve = 64<<10, 8<<10
		p.tunables.MinZeroLookup = blockSize // each Zero first asks for holes
	} else {
		p.tunables.MaxIntentExpiry = p.tunables.IntentExpiry // write-intent bits are cleared as soon as possible
	}
	// This planted fault shows if no member comes back before the limit has passed.
	if c.isPlanted(BreakHeld) {
		p.tunables.Hold, p.faultDuration, p.stretch = time.Second, 25*time.Second, 3
	}
	// This planted fault shows if a write arrives while its region is being cleared.
	if c.isPlanted(BreakClear) {
		p.tunables.HotRegions, p.tunables.IntentExpiry, p.tunables.MaxIntentExpiry = 1, 30*time.Millisecond,
			30*time.Millisecond
	}
	// For this planted fault nothing is looked up ahead, and write-intent bits are cleared early, because they would
	// hide what was not passed on.
	if c.isPlanted(BreakMissedInherited) {
		p.tunables.Window, p.tunables.Reserve, p.tunables.MaxIntentExpiry = 64<<20, 1<<40, p.tunables.IntentExpiry
	}
	return p
}

func (p *plan) mayFail(s status) bool {
	return s == noSpace && p.poolsMayFill || s == medium && p.mediaErrors
}

// next returns the next command of a client.
func (p *plan) next(cl *client) *op {
	r := p.c.w.Rand
	p.nextID++
	o := &op{id: p.nextID, vol: r.Intn(len(p.c.volIDs))}
	if p.c.deleted[o.vol] && p.c.committedVolume(o.vol) == nil {
		o.vol = 0 // volume 0 is never deleted
	}
	o.kind = []opKind{opRead, opWrite, opZero}[r.Weighted([]int{45, 47, 8})]
	if p.following != notFollowing && r.Chance(0.6) { // a lease needs many reads between the writes of others
		o.kind = opRead
	}
	if o.kind == opWrite && p.swaps && o.id%4 == 0 {
		o.kind = opSwap
	}
	if p.memory {
		o.fua = o.kind == opWrite && o.id%5 == 0
		if o.id%9 == 0 {
			o.kind = opFlush
			return o
		}
	}
	if p.rot && o.kind == opWrite && r.Chance(0.4) {
		return p.repeatOrAlign(o)
	}
	o.block = p.hot[r.Intn(len(p.hot))] + r.Intn(3)
	o.n = 1 + r.Intn(6)
	if r.Chance(0.02) {
		o.block, o.n = r.Intn(8), 100+r.Intn(100)
	}
	if large := p.c.blockCount(o.vol); large > p.blocks && r.Chance(0.3) { // the part by which the volume has grown
		o.block = []int{p.blocks - 3, p.blocks, large - 6, p.blocks + r.Intn(large-p.blocks)}[r.Intn(4)]
		o.n = min(o.n, large-o.block)
		return o
	}
	o.n = min(o.n, p.blocks-o.block)
	return o
}

// build makes the nodes and volumes. It does not start them.
func (p *plan) build() {
	c := p.c
	var conf []raftPeer
	n := p.storage
	if p.witness {
		n++
	}
	first := []entry{{term: 1}}
	for i := range n {
		x := &node{c: c, host: i, witness: i == p.storage, disk: &raftDisk{id: ids.Node(c.w.Rand.ID())}}
		var pools []ids.Pool
		if !x.witness {
			pool := &simPool{id: ids.Pool(c.w.Rand.ID()), replicas: map[ids.Volume]*simReplica{}}
			x.pools = append(x.pools, pool)
			pools = append(pools, pool.id)
		}
		c.nodes = append(c.nodes, x)
		conf = append(conf, raftPeer{id: x.disk.id, host: i, voter: true})
		cmd, err := catalog.Encode(catalog.Command{
			Body: nodeCommand(x.disk.id, ids.Node{}, c.hostName(i), x.witness, pools)})
		if err != nil {
			c.fail("%v", err)
		}
		first = append(first, entry{term: 1, cmd: cmd})
	}
	finish, err := catalog.Encode(catalog.Command{Body: catalog.FinishUpgrade{To: p.version}})
	if err != nil {
		c.fail("%v", err)
	}
	first = append(first, entry{term: 1, cmd: finish})
	first[0].conf = conf
	for _, x := range c.nodes {
		x.disk.term = 1
		x.disk.log = append(x.disk.log, first...)
	}
	for range p.copies {
		v := catalog.Volume{ID: ids.Volume(c.w.Rand.ID()), Lineage: ids.Lineage(c.w.Rand.ID()),
			Name: fmt.Sprint("v", len(c.vols)), Size: int64(p.blocks) * blockSize,
			Region: region, Logical: blockSize,
			Memory: p.memory && len(c.vols) == 0}
		c.vols = append(c.vols, v)
		c.volIDs = append(c.volIDs, v.ID)
	}
}
