package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/intent"
)

// absence is a machine with one replica, and the content of another replica that is absent.
type absence struct {
	*machine
	spec   peer.Spec
	has    []uint64 // the value of each block of the replica, as far as it was acknowledged or read
	other  []uint64 // the same for the absent replica
	active map[uint32]peer.Seq
}

const blocksPerCrashRegion = crashRegion / blockSize

// busyRegions are the regions that an absence writes to. They lie in two sectors of the bitmap.
var busyRegions = []uint32{0, 1, intent.SectorRegions - 1, intent.SectorRegions}

func (a *absence) do(c peer.Command) peer.Response {
	c.Volume = a.spec.Volume
	return a.call(c)
}

func (a *absence) setAbsent(absent bool) error {
	o := crashOther()
	o.Absent = absent
	return a.do(peer.Command{Kind: peer.SetOthers, Others: []peer.OtherReplica{o}}).Err
}

// begin begins a life, as a leader would, and checks that each block in which the two replicas differ is named.
func (a *absence) begin() error {
	if err := a.start(); err != nil {
		return err
	}
	if len(a.s.FenceReport().Pools[0].Replicas) == 0 {
		a.spec.Pool = a.pool
		if err := a.do(peer.Command{Kind: peer.Create, Spec: a.spec}).Err; err != nil {
			return err
		}
	}
	if err := a.setAbsent(true); err != nil {
		return err
	}
	intents := a.do(peer.Command{Kind: peer.ReadIntents})
	clear(a.active)
	for _, x := range intents.Active {
		a.active[x.Region] = x.Seq
	}
	b := make([]byte, crashRegion)
	for _, region := range busyRegions {
		if err := a.do(peer.Command{Kind: peer.Read, Off: int64(region) * crashRegion, Len: crashRegion,
			Data: b}).Err; err != nil {
			return err
		}
		for i := range blocksPerCrashRegion {
			a.has[int(region)*blocksPerCrashRegion+i] = binary.BigEndian.Uint64(b[i*blockSize:])
		}
	}
	return errors.Join(intents.Err, a.checkNamed())
}

var errNotNamed = errors.New("a missed block is not named")

func (a *absence) checkNamed() error {
	for _, of := range []peer.OtherReplica{crashOther(), {}} {
		got := a.do(peer.Command{Kind: peer.ReadMissedBlocks, Len: a.spec.Size, Others: []peer.OtherReplica{of}})
		if got.Err != nil {
			return got.Err
		}
		named := regionsOfExtents(got.Extents, blockSize)
		for i := range a.has {
			if a.has[i] != a.other[i] && !named[uint32(i)] {
				return fmt.Errorf("%w: %d is not among %v", errNotNamed, i, got.Extents)
			}
		}
	}
	return nil
}

// step does one random thing that a leader does while a replica is absent.
func (a *absence) step() error {
	region := busyRegions[a.rnd.Intn(len(busyRegions))]
	first := int(region) * blocksPerCrashRegion
	missed := peer.Command{Others: []peer.OtherReplica{crashOther()},
		Missed: []peer.Extent{{Off: int64(region) * crashRegion, Len: crashRegion}}}
	switch k := a.rnd.Intn(40); {
	case k == 0: // the other replica joins, and leaves again
		copy(a.other, a.has)
		if err := a.setAbsent(false); err != nil {
			return err
		}
		return a.setAbsent(true)
	case k == 1:
		missed.Kind = peer.AddMissed
		if err := a.do(missed).Err; err != nil {
			return err
		}
		a.other[first+a.rnd.Intn(blocksPerCrashRegion)] = ^uint64(0)
	case k < 6:
		copy(a.other[first:][:blocksPerCrashRegion], a.has[first:])
		missed.Kind = peer.DropMissed
		return a.do(missed).Err
	case k < 18:
		list := []peer.RegionSeq{{Region: region, Seq: a.seq}, {Region: busyRegions[k%len(busyRegions)], Seq: a.seq}}
		delete(a.active, list[0].Region)
		delete(a.active, list[1].Region)
		err := a.do(peer.Command{Kind: peer.ClearIntents, Regions: slices.Compact(list)}).Err
		if !errors.Is(err, errUnverified) { // Suspect blocks keep their regions active.
			return err
		}
	default:
		a.seq++
		if a.active[region] == 0 {
			a.active[region] = a.seq
		}
		at, b := first+a.rnd.Intn(blocksPerCrashRegion), make([]byte, blockSize)
		binary.BigEndian.PutUint64(b, uint64(a.seq))
		if err := a.do(write(a.spec.Volume, int64(at)*blockSize, b, a.active[region])).Err; err != nil {
			return err
		}
		a.has[at] = uint64(a.seq)
	}
	return a.checkNamed()
}

// surviveAbsence lets an absence live several times. A life ends at some step of the disk, which may be one of an
// orderly stop, or after that stop. In some lives the replica acts like a release that stores no grains.
func surviveAbsence(seed uint64, first int, plant func(*machine)) error {
	spec := peer.Spec{Volume: ids.Volume{1}, Lineage: ids.Lineage{1}, Size: 54 * crashRegion, Region: crashRegion}
	a := &absence{machine: newMachine(seed), spec: spec, active: map[uint32]peer.Seq{},
		has: make([]uint64, spec.Size/blockSize), other: make([]uint64, spec.Size/blockSize)}
	if plant != nil {
		plant(a.machine)
	}
	for life := range 8 {
		a.grains.Store(a.rnd.Chance(0.9))
		a.d.steps, a.d.stop = 0, 1+a.rnd.Intn(150)
		if life == 0 {
			a.d.stop = first
		}
		err := a.begin()
		for n := a.rnd.Intn(25); n > 0 && err == nil; n-- {
			err = a.step()
		}
		isBroken := errors.Is(err, errNotNamed) || err != nil && !a.d.dead()
		if a.rnd.Chance(0.3) {
			a.d.steps, a.d.stop = 0, 1+a.rnd.Intn(12)
		}
		if a.node != nil {
			a.node.Close()
			a.node = nil
		}
		if isBroken {
			return fmt.Errorf("seed %d, first %d, life %d: %w", seed, first, life, err)
		}
		if a.rnd.Chance(0.6) {
			a.d.crash()
		}
	}
	return nil
}

// TestMissedGrainsCrashPoints: whatever step a crash comes at, the replica names each block that the absent one lacks,
// and refuses none of its own for a wrong checksum.
func TestMissedGrainsCrashPoints(t *testing.T) {
	for first := 1; first <= 150; first++ {
		if testing.Short() && first%10 != 0 {
			continue
		}
		var plant func(*machine)
		if first%4 == 0 {
			plant = (*machine).onDevice
		}
		if err := surviveAbsence(uint64(first), first, plant); err != nil {
			t.Fatal(err)
		}
	}
}

// TestMissedGrainsCrashPointsBite plants bugs, and expects that the crash test finds each of them.
func TestMissedGrainsCrashPointsBite(t *testing.T) {
	eachBitmap := func(change func(*intent.Bitmap)) func(*machine) {
		return func(m *machine) {
			m.opened = func(n *Store) {
				for _, r := range n.pools[0].replicas {
					if r.foreign == nil {
						change(r.intents)
					}
				}
			}
		}
	}
	for name, plant := range map[string]func(*machine){
		"after a crash no grain counts as written": eachBitmap(func(m *intent.Bitmap) {
			m.Written = map[uint32]intent.WrittenGrains{}
			for _, x := range m.ActiveRegions() {
				m.Written[x.Region] = intent.WrittenGrains{MissedBefore: [peer.MaxAbsent]bool{true, true}}
			}
		}),
		"the stop record forgets what was missed before": eachBitmap(func(m *intent.Bitmap) {
			for region := range m.Written {
				m.SetMissedBefore(0, region, false)
			}
		}),
	} {
		var err error
		for first := 1; first <= 150 && err == nil; first++ {
			err = surviveAbsence(uint64(first), first, plant)
		}
		if err == nil {
			t.Errorf("not found: %s", name)
		}
	}
}
