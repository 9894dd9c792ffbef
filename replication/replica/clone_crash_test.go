package replica

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
)

// cloneParent is the volume whose snapshot the clones of a machine began as.
type cloneParent struct {
	volume
	source  peer.CloneSource
	sectors []uint64 // what the snapshot has
	block   int      // the block that cannot be read during the current command; -1: all can
	spoilt  bool     // such a block may have made the last write fail
	cuts    bool     // the clones have snapshots, which would lack such a block for ever
}

const cloneSectors = 6 * crashRegion / 512

// withClones makes a volume with a snapshot, before the first life of a machine. All other volumes are clones of it.
// Some of the snapshot's bytes are in its undo logs.
func (m *machine) withClones() {
	check := func(err error) {
		if err != nil {
			panic(err)
		}
	}
	p := &cloneParent{block: -1}
	check(m.start())
	p.spec = peer.Spec{Volume: ids.Volume{9}, Lineage: ids.Lineage{1}, Pool: m.pool, Size: cloneSectors * 512,
		Region: crashRegion}
	check(m.call(peer.Command{Kind: peer.Create, Spec: p.spec, Volume: p.spec.Volume}).Err)
	b := make([]byte, p.spec.Size)
	put := func(n int) {
		m.seq++
		check(m.call(write(p.spec.Volume, 0, b[:n], m.seq)).Err)
	}
	for i := range cloneSectors {
		p.sectors = append(p.sectors, 1<<40+uint64(i))
		binary.BigEndian.PutUint64(b[512*i:], p.sectors[i])
	}
	put(len(b))
	p.source = peer.CloneSource{Volume: p.spec.Volume, Point: ids.ID{5}, Size: p.spec.Size}
	for _, k := range []peer.Kind{peer.BeginSnapshot, peer.PersistSnapshot} {
		check(m.call(peer.Command{Kind: k, Volume: p.spec.Volume, Point: peer.SnapshotPoint{ID: p.source.Point}}).Err)
	}
	clear(b)
	put(2 * crashRegion)
	var list []peer.RegionSeq
	for r := range intent.RegionsOf(p.spec) {
		list = append(list, peer.RegionSeq{Region: r, Seq: m.seq})
	}
	check(m.call(peer.Command{Kind: peer.ClearIntents, Volume: p.spec.Volume, Regions: list}).Err)
	m.node.Close()
	m.node = nil
	m.clones = p
	for i := range 2 {
		v := &volume{spec: peer.Spec{Volume: ids.Volume{byte(i + 1)}, Lineage: ids.Lineage{1}, Pool: m.pool,
			Size: crashSize - 512*int64(i), Region: crashRegion, Source: p.source}, begins: p.sectors}
		v.reset()
		m.vols = append(m.vols, v)
	}
	fails := m.d.fails
	if m.failing {
		m.d.fails = func(path string) bool {
			return fails(path) || m.failNow && strings.HasSuffix(path, "/"+fileAllocation) && m.d.rnd.Chance(0.5)
		}
	}
}

// workOnClone does one random thing that a leader only does with clones.
func (m *machine) workOnClone(v *volume) error {
	if !m.failing && !m.clones.cuts && m.rnd.Chance(0.6) {
		// A write comes while a block of the source cannot be read.
		b := (2*crashRegion + m.rnd.Intn(4*crashRegion)) / sumBlock
		m.clones.spoilt = true
		m.clones.block = b
		m.raw(&m.clones.volume, b, flip)
		err := m.write(v)
		m.clones.spoilt = false
		return err
	}
	m.seq++
	c := peer.Command{Kind: peer.Flatten, Volume: v.spec.Volume, Len: v.spec.Size, Seq: m.seq, Durable: m.seq - 1}
	all := m.rnd.Chance(0.5)
	if !all {
		c.Off = int64(m.rnd.Intn(int(v.spec.Size/512))) * 512
		c.Len = min(c.Len-c.Off, crashRegion)
	}
	m.failNow = m.failing && m.rnd.Chance(0.1)
	err := m.flatten(c)
	if err == nil && all {
		v.ends = true
		if err = m.call(peer.Command{Kind: peer.DetachSource, Volume: v.spec.Volume}).Err; err == nil {
			v.ends, v.spec.Source = false, peer.CloneSource{}
		}
	}
	m.failNow = false
	if err != nil {
		if err := m.ended(err); err != nil {
			return err
		}
		return m.open()
	}
	return nil
}

// flatten executes a Flatten, often as several commands that are in flight together.
func (m *machine) flatten(c peer.Command) error {
	const part = 2 * peer.CloneChunk
	if c.Len <= part || m.rnd.Chance(0.3) {
		return m.call(c).Err
	}

	var calls []*peer.Call
	for end := c.Off + c.Len; c.Off < end; c.Off += part {
		call := &peer.Call{Command: c, Done: func(*peer.Call) {}}
		call.Len = min(part, end-c.Off)
		calls = append(calls, call)
	}

	m.d.order.run(m.s, calls)
	m.awaitMaintenance()

	for _, call := range calls {
		if call.Err != nil {
			return call.Err
		}
	}

	return nil
}

func flip(b []byte) {
	for i := range b {
		b[i] ^= 1
	}
}

// repairSource makes the block readable again that workOnClone has spoilt.
func (m *machine) repairSource() {
	if m.clones != nil && m.clones.block >= 0 {
		stop := m.d.stop
		m.d.stop = 0 // also if the machine has died meanwhile
		m.raw(&m.clones.volume, m.clones.block, flip)
		m.d.stop = stop
		m.clones.block = -1
	}
}

// TestCloneCrashPoints does the same as TestCrashPoints, with clones.
func TestCloneCrashPoints(t *testing.T) { crashPoints(t, 60, (*machine).withClones) }

// TestCloneCrashPointsOnDevice does the same as TestCloneCrashPoints, with the pool on a block device.
func TestCloneCrashPointsOnDevice(t *testing.T) {
	crashPoints(t, 20, func(m *machine) {
		m.onDevice()
		m.withClones()
	})
}

// TestCloneSnapshotCrashPoints does the same as TestSnapshotCrashPoints, with clones: they have snapshots of their own.
func TestCloneSnapshotCrashPoints(t *testing.T) {
	repeatably(t)
	stride := 4
	if testing.Short() { // under the race detector, for which a few lives show as much
		stride = 30
	}
	for first := 20; first <= 140; first += stride {
		err := surviveCuts(uint64(first)*17, first, func(m *machine) {
			m.withClones()
			m.clones.cuts = true
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestCloneCrashPointsBite plants bugs in the code, and expects that TestCloneCrashPoints finds each of them.
func TestCloneCrashPointsBite(t *testing.T) {
	skip := func(what string, is func(path string) bool) func(*machine) {
		return func(m *machine) { m.d.skip = func(w, path string) bool { return w == what && is(path) } }
	}
	suffix := func(end string) func(string) bool {
		return func(path string) bool { return strings.HasSuffix(path, end) }
	}
	bugs := map[string]func(*machine){
		"a write is answered before its piece is the replica's own": skip("flush", suffix("/"+fileAllocation)),
		"a piece is the replica's own before its bytes are durable": skip("flush", suffix("/"+fileData)),
		"the mark of the region comes after that":                   skip("flush", suffix("/"+fileBitmap)),
		"the source is forgotten before the superblock is durable": skip("syncDir", func(path string) bool {
			_, id, _ := strings.Cut(path, "/"+dirReplicas+"/")
			_, err := ids.Parse(id)
			return err == nil
		}),
		"a new process does not know which blocks are left to the source": func(m *machine) {
			m.opened = func(n *Store) {
				for _, r := range n.pools[0].replicas {
					if r.foreign == nil && r.allocation != nil {
						for i := range badListWords {
							r.allocation.words[i].Store(0)
						}
						r.allocation.countBadBlocks()
					}
				}
			}
		},
		"what a dead process has not flushed is relied upon": func(m *machine) {
			m.d.skip = func(w, path string) bool {
				return w == "flush" && strings.HasSuffix(path, "/"+fileAllocation) && m.node != nil &&
					len(m.node.pools) == 0
			}
		},
	}
	for name, plant := range bugs {
		bugs[name] = func(m *machine) {
			m.withClones()
			plant(m)
		}
	}
	bites(t, bugs, map[string][2]int{
		"a new process does not know which blocks are left to the source": {2, 6},
		"the source is forgotten before the superblock is durable":        {1, 15},
		"what a dead process has not flushed is relied upon":              {10, 2},
	})
}
