package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/vfs"
)

// machine is a node on a memDisk (a disk in memory that can crash), with what a leader knows of the node. It lives
// several times. Each life ends at some step of the disk, by the death of the process or by a power failure. The next
// life begins with checks of everything that was promised.
type machine struct {
	d             *memDisk
	rnd           *sim.Rand
	cluster       ids.Cluster
	pool          ids.Pool
	node          *Store
	s             peer.Session
	epoch         peer.Epoch // the epoch of the session, or of the last attempt to open one
	fenced        peer.Epoch // the highest epoch that the node has accepted
	vols          []*volume
	seq           peer.Seq
	failing       bool        // flushes fail now and then
	failNow       bool        // a flush fails during the current command
	device        bool        // the pool is on a block device
	grains        atomic.Bool // the replicas store which blocks were written and missed
	burstChance   float64     // how often the leader sends a burst of writes instead of any other work
	diesAtAnswers bool        // now and then a life ends at the moment when a write of a burst is answered
	lives         int         // how many have begun
	upgradesAt    int         // the life from which on blocks get hashes, and a checksum log
	// opened is called when the pools are open and no leader has a session yet. Tests plant bugs with it.
	opened func(*Store)
	// proposeBurst returns the writes of a burst, which may overlap. If it is nil, they are scattered.
	proposeBurst func(*volume) iter.Seq[*burstWrite]
	// clones is set if the volumes are clones (clone_crash_test.go).
	clones *cloneParent
}

// volume is what the leader knows of the replica of one volume.
type volume struct {
	spec    peer.Spec
	exists  fate
	sectors []uint64   // the bytes that were acknowledged or read, so that somebody relies on them
	maybe   [][]uint64 // bytes that were written, but not acknowledged: the replica may have them
	active  map[uint32]peer.Seq
	seq     peer.Seq // the replica has recorded a write-intent bit with this number or a higher one
	grows   int64    // the size of a Grow that was not answered; 0: there is none
	begins  []uint64 // what the source of a clone has
	ends    bool     // a DetachSource was not answered
	// The next two fields are about writes that were answered from memory. These are there as long as the replica has
	// the incarnation under which they were answered. After that, each sector has either the new bytes or those that
	// it had before.
	incarnation ids.ID
	loose       map[int][]uint64 // by sector, what it had before

	birth  ids.ID          // the replica's Birth, a random id; zero: it is not known
	absent fate            // whether the replica has recorded another one as absent
	missed map[uint32]bool // at least these regions are recorded as missed by it

	streamEnds [3]int64 // where its streams go on
}

// larger notes that the volume has another size.
func (v *volume) larger(size int64) {
	n := int(size-v.spec.Size) / 512
	v.spec.Size = size
	v.sectors, v.maybe = append(v.sectors, make([]uint64, n)...), append(v.maybe, make([][]uint64, n)...)
}

// grow makes a replica larger: by a few blocks, by a few regions, or so much that its bitmap needs another block.
func (m *machine) grow(v *volume) error {
	if v.spec.Size%sumBlock != 0 || v.spec.Size > 500*crashRegion || m.device && v.spec.Size > 20*crashRegion {
		return nil
	}
	spec := v.spec
	steps := []int{4, 4, 2, 1}
	if m.device {
		steps[3] = 0 // the device is small
	}
	spec.Size += []int64{sumBlock, 3 * crashRegion, 5*crashRegion + sumBlock, 480 * crashRegion}[m.rnd.Weighted(steps)]
	v.grows = spec.Size
	err := m.call(peer.Command{Kind: peer.Grow, Volume: spec.Volume, Spec: spec}).Err
	if err != nil {
		if err = m.ended(err); err == nil {
			err = m.open() // finds out what became of it
		}
		return err
	}
	v.larger(spec.Size)
	v.grows = 0
	return nil
}

type fate uint8

const (
	no fate = iota
	yes
	unknown
)

const (
	crashSize   = 8*(64<<10) + 512 // so that the checksums have two leaves
	crashRegion = 64 << 10
	crashUnit   = 16 << 10 // of a pool on a block device
)

func newMachine(seed uint64) *machine {
	m := &machine{d: newMemDisk(seed), rnd: sim.NewRand(seed + 1), cluster: ids.Cluster{1}}
	m.upgradesAt = []int{0, 0, 0, 3, math.MaxInt}[seed%5]
	for _, p := range []string{"/state", "/pool"} {
		m.d.root.change(map[string]*memNode{strings.Trim(p, "/"): newDir()})
	}
	m.d.root.durable, m.d.root.pending = map[string]*memNode{"state": m.d.root.names["state"],
		"pool": m.d.root.names["pool"]}, nil
	return m
}

// onDevice puts the machine's pool on a block device.
func (m *machine) onDevice() {
	f := &memNode{data: sim.NewFile(6 << 20)}
	m.d.root.names["pool"], m.d.root.durable["pool"] = f, f
	m.device = true
}

func (m *machine) call(c peer.Command) peer.Response {
	done := make(chan struct{})
	call := &peer.Call{Command: c, Done: func(*peer.Call) { close(done) }}
	m.s.Submit(call)
	<-done
	m.awaitMaintenance()
	return call.Response
}

// awaitMaintenance waits for the background work of streams and undo logs, so that the test has the disk to itself.
func (m *machine) awaitMaintenance() {
	if m.node == nil {
		return
	}

	for _, p := range m.node.poolList() {
		for _, r := range p.replicasAndRetained(ids.Volume{}) {
			r.awaitAhead()

			maintainer := &r.snapshots.maintainer
			maintainer.mu.Lock()
			isRunning := maintainer.running
			maintainer.mu.Unlock()

			if isRunning {
				maintainer.tasks.Wait()
			}
		}
	}
}

func (m *machine) mayWrite(version int) bool {
	if version == catalog.DurableChecksumsSince {
		return m.lives >= m.upgradesAt
	}
	if version == catalog.GrowingChecksumLogsSince {
		return m.lives > m.upgradesAt
	}

	return allowGrainsIf(&m.grains)(version)
}

// start begins a life. Whatever a crash has left, it must be possible to open everything.
func (m *machine) start() error {
	defer m.awaitMaintenance()

	m.lives++

	var err error
	if m.node, err = OpenStore(Config{Dir: "/state", Cluster: m.cluster, Log: slog.New(slog.DiscardHandler),
		MayWrite:   m.mayWrite,
		disk:       m.d,
		loopFor:    func(uint64) vfs.Loop { return m.d.order },
		free:       true,
		recordWait: time.Hour}); err != nil {
		return err
	}
	id, err := m.node.AddPool("/pool", true)
	if err != nil {
		return err
	}
	if !m.pool.IsZero() && m.pool != id {
		return errors.New("the pool is another one")
	}
	m.pool = id
	if m.opened != nil {
		m.opened(m.node)
	}
	if m.node.Accepted() < m.fenced || m.node.nodeRecord.epoch < m.fenced {
		return fmt.Errorf("the epoch fell from %d to %d, and in the node's record to %d", m.fenced, m.node.Accepted(),
			m.node.nodeRecord.epoch)
	}
	return m.open()
}

func (m *machine) open() error {
	m.epoch++
	s, err := m.node.Open(context.Background(), m.epoch)
	if err != nil {
		return err
	}
	f := s.FenceReport()
	if f.Highest < m.fenced || len(f.Pools) != 1 {
		return fmt.Errorf("the fence of %d answers %+v, after %d", m.epoch, f, m.fenced)
	}
	p := f.Pools[0]
	if m.fenced > 0 && (!peer.ContainsEpoch(p.Accepted, m.fenced) || p.Previous < m.fenced || p.Reverted) {
		return fmt.Errorf("epoch %d was accepted, and the pool says %+v", m.fenced, p)
	}
	m.s, m.fenced = s, m.epoch
	found := map[ids.Volume]peer.FencedReplica{}
	for _, r := range p.Replicas {
		found[r.Spec.Volume] = r
	}
	for i, v := range m.vols {
		r, ok := found[v.spec.Volume]
		if ok && r.Foreign && m.d.dead() {
			return errCrashed
		}
		if ok && r.Foreign {
			x := m.node.pools[0].find(v.spec.Volume)
			return fmt.Errorf("volume %d is foreign: %w", i, errors.Join(x.foreign, x.brokenErr()))
		}
		if ok && v.exists == no || !ok && v.exists == yes {
			return fmt.Errorf("volume %d: there: %v, and should be %d", i, ok, v.exists)
		}
		if v.exists == unknown && ok && r.Seq == 0 {
			v.reset()          // a Reset or a Create that was not answered has made it
			v.absent = unknown // it may also be the former replica, to which nothing was ever written
		}
		v.exists = no
		if !ok {
			continue
		}
		v.exists = yes
		if err := m.checkDurableHints(v); err != nil {
			return fmt.Errorf("volume %d: %w", i, err)
		}
		if err := m.proved(v); err != nil {
			return fmt.Errorf("volume %d: %w", i, err)
		}
		if err := m.check(v, r); err != nil {
			return fmt.Errorf("volume %d: %w", i, err)
		}
	}
	return nil
}

func (v *volume) reset() {
	n := v.spec.Size / 512
	v.sectors, v.maybe, v.active, v.seq = make([]uint64, n), make([][]uint64, n), map[uint32]peer.Seq{}, 0
	if !v.spec.Source.IsZero() {
		copy(v.sectors, v.begins)
	}
	v.birth, v.absent, v.missed = ids.ID{}, no, nil
	v.loose = map[int][]uint64{}
}

// check compares a replica with what the leader knows of it. From then on the leader relies on what it has read.
func (m *machine) check(v *volume, r peer.FencedReplica) error {
	if v.grows != 0 && r.Spec.Size == v.grows {
		v.larger(v.grows)
	}
	v.grows = 0
	if v.ends && r.Spec.Source.IsZero() {
		v.spec.Source = peer.CloneSource{}
	}
	v.ends = false
	if r.Seq < v.seq || r.Spec != v.spec {
		return fmt.Errorf("the Seq fell from %d to %d, or it is another: %+v", v.seq, r.Seq, r.Spec)
	}
	v.seq = r.Seq
	if r.Incarnation != v.incarnation {
		for i, before := range v.loose {
			v.maybe[i] = append(v.maybe[i], before...)
		}
	}
	v.incarnation, v.loose = r.Incarnation, map[int][]uint64{} // ReadIntents flushes them
	a := m.call(peer.Command{Kind: peer.ReadIntents, Volume: v.spec.Volume})
	b := make([]byte, v.spec.Size)
	rd := m.call(peer.Command{Kind: peer.Read, Volume: v.spec.Volume, Len: v.spec.Size, Data: b})
	if err := errors.Join(a.Err, rd.Err); err != nil {
		return err
	}
	active := map[uint32]peer.Seq{}
	for _, x := range a.Active {
		active[x.Region] = x.Seq
	}
	if len(active) != r.Active {
		return fmt.Errorf("%d regions are active, and %d was answered", len(active), r.Active)
	}
	for reg, seq := range v.active {
		if active[reg] < seq {
			return fmt.Errorf("region %d has the mark %d, and had %d", reg, active[reg], seq)
		}
	}
	if err := m.checkMissed(v, a, active); err != nil {
		return err
	}
	for i := range v.sectors {
		got := binary.BigEndian.Uint64(b[512*i:])
		if got != v.sectors[i] {
			ok := false
			for _, x := range v.maybe[i] {
				ok = ok || x == got
			}
			if !ok {
				return fmt.Errorf("sector %d is %d: neither %d, which was acknowledged, nor of %d", i, got,
					v.sectors[i], v.maybe[i])
			}
			if active[uint32(i*512/crashRegion)] == 0 {
				return fmt.Errorf("sector %d was written and not acknowledged, and its region is not marked", i)
			}
		}
		v.sectors[i], v.maybe[i] = got, nil // reconciliation has made another replica equal to this one
	}
	v.active = active
	return nil
}

// work does one random thing that a leader does. An error means a broken promise, or is errCrashed.
func (m *machine) work() error {
	if len(m.vols) < 2 {
		v := &volume{spec: peer.Spec{Volume: ids.Volume{byte(len(m.vols) + 1)}, Lineage: ids.Lineage{1}, Pool: m.pool,
			Size: crashSize, Region: crashRegion}}
		if len(m.vols) == 1 {
			v.spec.Size -= 512
		}
		v.reset()
		m.vols = append(m.vols, v)
	}
	v := m.vols[m.rnd.Intn(len(m.vols))]
	if v.exists != yes {
		v.spec.Pool = m.pool
		return m.made(v, peer.Create)
	}
	if m.burstChance > 0 && m.rnd.Chance(m.burstChance) {
		return m.burst(v)
	}
	if m.clones != nil && m.rnd.Chance(0.2) {
		return m.workOnClone(v)
	}
	switch k := m.rnd.Intn(40); {
	case k == 0:
		v.exists = unknown
		err := m.ended(m.call(peer.Command{Kind: peer.Delete, Volume: v.spec.Volume}).Err)
		if err == nil {
			v.exists = no
			v.reset()
		}
		return err
	case k == 1:
		return m.made(v, peer.Reset)
	case k < 4:
		return m.open()
	case k == 39:
		return m.grow(v)
	case k < 10:
		return m.clear(v)
	case k < 12:
		return m.damageUnlessSuspect(v, m.rnd.Intn(int(v.spec.Size/sumBlock)))
	case k < 14:
		return m.know(v)
	case k < 17:
		return m.changeMissed(v)
	case k < 24:
		return m.burst(v)
	}
	return m.write(v)
}

func (m *machine) made(v *volume, k peer.Kind) error {
	v.exists = unknown
	err := m.ended(m.call(peer.Command{Kind: k, Spec: v.spec, Volume: v.spec.Volume}).Err)
	if err == nil {
		v.exists = yes
		v.reset()
	}
	return err
}

// ended returns nil for an error that was to be expected because flushes fail, and errCrashed if the disk is dead. Any
// other error is a broken promise.
func (m *machine) ended(err error) error {
	if err != nil && (m.failing || m.clones != nil && m.clones.spoilt) && errors.Is(err, peer.ErrMedium) {
		if m.d.dead() {
			return errCrashed // the last step has failed
		}
		return nil
	}
	return err
}

func (m *machine) write(v *volume) error {
	n := 1 + m.rnd.Intn(200)
	first := m.rnd.Intn(len(v.sectors) - n)
	m.seq++
	c := peer.Command{Kind: peer.Write, Volume: v.spec.Volume, Off: int64(first) * 512, Len: int64(n) * 512, Seq: m.seq,
		Durable: m.seq - 1}
	low, high := uint32(c.Off/crashRegion), uint32((c.Off+c.Len-1)/crashRegion)
	if q := v.active[low]; q != 0 && low == high && m.rnd.Chance(0.7) {
		c.Seq = q // the region is hot: the same Seq is used again
	}
	value := uint64(m.seq)
	if m.rnd.Chance(0.2) {
		c.Kind, value = peer.Zero, 0
	} else {
		c.Data = make([]byte, c.Len)
		for i := range n {
			binary.BigEndian.PutUint64(c.Data[512*i:], value)
		}
	}
	for i := first; i < first+n; i++ {
		v.maybe[i] = append(v.maybe[i], value)
	}
	m.failNow = m.failing && m.rnd.Chance(0.1)
	c.Volatile = m.rnd.Chance(m.volatileChance(v))
	err := m.call(c).Err
	m.failNow = false
	m.repairSource()
	if err != nil {
		if err := m.ended(err); err != nil {
			return err
		}
		return m.open() // the fence opens the replica again
	}
	if !c.Volatile {
		clear(v.loose) // the same flush has made those durable, too
	}
	v.acknowledged(c, value)
	return nil
}

// volatileChance returns how often a write is answered from memory. Such a write removes the checksum log, so the first
// volume has few of them.
func (m *machine) volatileChance(v *volume) float64 {
	if v == m.vols[0] {
		return 0.03
	}

	return 0.3
}

// acknowledged notes that a write has succeeded, which has given its sectors a value.
func (v *volume) acknowledged(c peer.Command, value uint64) {
	for i := int(c.Off / 512); i < int((c.Off+c.Len)/512); i++ {
		if c.Volatile {
			v.loose[i] = append(append(v.loose[i], v.sectors[i]), v.maybe[i]...)
		}
		v.sectors[i], v.maybe[i] = value, nil
	}

	for r := uint32(c.Off / crashRegion); r <= uint32((c.Off+c.Len-1)/crashRegion); r++ {
		if v.absent == yes {
			v.missed[r] = true
		}
		v.active[r] = max(v.active[r], c.Seq)
	}
	v.seq = max(v.seq, c.Seq)
}

// clear clears the write-intent bits that a leader would clear: those of regions in which every write was acknowledged.
func (m *machine) clear(v *volume) error {
	if len(v.loose) > 0 && m.rnd.Chance(0.5) {
		m.failNow = m.failing && m.rnd.Chance(0.1)
		err := m.call(peer.Command{Kind: peer.Flush, Volume: v.spec.Volume}).Err
		m.failNow = false
		if err != nil {
			if err := m.ended(err); err != nil {
				return err
			}
			return m.open()
		}
		clear(v.loose)
	}
	list := v.takeClearable()
	m.failNow = m.failing && m.rnd.Chance(0.1)
	err := m.call(peer.Command{Kind: peer.ClearIntents, Volume: v.spec.Volume, Regions: list}).Err
	m.failNow = false
	if err != nil && !errors.Is(err, errUnverified) { // Suspect blocks keep their regions active.
		if err := m.ended(err); err != nil {
			return err
		}
		return m.open()
	}
	return nil
}

// takeClearable returns the active regions in which every write is acknowledged and durable, and forgets their bits.
func (v *volume) takeClearable() (list []peer.RegionSeq) {
next:
	for _, r := range slices.Sorted(maps.Keys(v.active)) {
		q := v.active[r]
		for i := int(r) * crashRegion / 512; i < min(len(v.sectors), int(r+1)*crashRegion/512); i++ {
			if v.maybe[i] != nil || v.loose[i] != nil {
				continue next
			}
		}
		list = append(list, peer.RegionSeq{Region: r, Seq: q})
		delete(v.active, r)
	}

	return list
}

// live begins a life, and ends it after so many steps of the disk at the latest. The end is a power failure, or the
// death of the process.
func (m *machine) live(steps int) error {
	m.d.steps, m.d.stop = 0, steps
	err := m.start()
	for err == nil {
		err = m.work()
	}
	if m.clones != nil && m.d.dead() && (errors.Is(err, peer.ErrMedium) || errors.Is(err, peer.ErrNoReplica)) {
		err = errCrashed // the source of a clone does not say why it cannot be read
	}
	if m.node != nil {
		m.d.stop = 0
		m.d.steps = 0
		m.d.stop = 1 // nothing more reaches the disk
		m.node.Close()
		m.node = nil
	}
	if m.rnd.Chance(0.6) {
		m.d.crash()
	}
	if strings.Contains(err.Error(), errCrashed.Error()) {
		return nil
	}
	return err
}

// survive lets a machine live several times. The first life ends at the step first.
func survive(seed uint64, first int, plant func(*machine)) error {
	m := newMachine(seed)
	m.failing = seed%3 == 2
	if m.failing {
		m.d.fails = func(path string) bool {
			return m.failNow && (path == "/pool" || strings.HasSuffix(path, "/data") ||
				strings.HasSuffix(path, "/map") || strings.HasSuffix(path, "/sums")) && m.d.rnd.Chance(0.5)
		}
	}
	if plant != nil {
		plant(m)
	}
	for life, steps := range []int{first, 1 + m.rnd.Intn(120), 1 + m.rnd.Intn(60), 1 + m.rnd.Intn(120), 400} {
		if err := m.live(steps); err != nil {
			return fmt.Errorf("seed %d, first %d, life %d: %w", seed, first, life, err)
		}
	}
	return nil
}

// TestCrashPoints ends the first life of a machine at each step in turn. Each power failure leaves something
// different.
func TestCrashPoints(t *testing.T) { crashPoints(t, 150, nil) }

// TestCrashPointsOnDevice does the same as TestCrashPoints, with the pool on a block device.
func TestCrashPointsOnDevice(t *testing.T) { crashPoints(t, 70, (*machine).onDevice) }

func crashPoints(t *testing.T, points int, plant func(*machine)) {
	repeatably(t)
	stride := 1
	if testing.Short() { // The race detector needs a few of these lives only.
		stride = points / 10
	}
	for first := 1; first <= points; first += stride {
		for seed := range uint64(3) {
			if err := survive(1000*seed+uint64(first)*17, first, plant); err != nil {
				t.Fatal(err)
			}
		}
	}
}
