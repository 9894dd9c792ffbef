package replica

import (
	"bytes"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/replication/peer"
)

// burstWrite is one write of a burst.
type burstWrite struct {
	peer.Call
	v     *volume
	value uint64 // of each of its sectors
}

func (w *burstWrite) sectors() (first, end int) { return int(w.Off / 512), int((w.Off + w.Len) / 512) }

// sharesBlockWith reports whether the two writes must not be under way at the same time.
func (w *burstWrite) sharesBlockWith(o *burstWrite) bool {
	return w.v == o.v && w.Off/sumBlock <= (o.Off+o.Len-1)/sumBlock && o.Off/sumBlock <= (w.Off+w.Len-1)/sumBlock
}

// burst makes several writes at once, mostly to v, and sometimes clears write-intent bits beside them. The seed decides
// when each command arrives, and in which order the disk completes its requests.
func (m *machine) burst(v *volume) error {
	var calls []*peer.Call
	if m.rnd.Chance(0.3) {
		calls = append(calls, &peer.Call{Done: func(*peer.Call) {},
			Kind: peer.ClearIntents, Volume: v.spec.Volume, Regions: v.takeClearable()})
	}

	writes := m.planBurst(v)
	for _, w := range writes {
		calls = append(calls, &w.Call)
	}

	mayFail := m.failing && m.rnd.Chance(0.1)
	m.failNow = mayFail
	m.d.order.run(m.s, calls)
	m.awaitMaintenance()
	m.failNow = false

	for _, w := range writes {
		if w.Err == nil && !w.Volatile {
			clear(w.v.loose) // its flush has made the writes before the burst durable, too
		}
	}
	for _, w := range writes {
		if w.Err == nil {
			w.v.acknowledged(w.Command, w.value)
		}
	}

	return m.afterBurst(calls, mayFail)
}

// afterBurst returns an error if a command has failed without a reason, or if the machine is dead.
func (m *machine) afterBurst(calls []*peer.Call, mayFail bool) error {
	if m.d.dead() {
		return errCrashed
	}

	mustOpen := mayFail
	for _, c := range calls {
		if c.Err == nil || errors.Is(c.Err, errUnverified) { // Suspect blocks keep their regions active.
			continue
		}

		// A failed flush may have given a replica another incarnation.
		isExplained := m.failing && (errors.Is(c.Err, peer.ErrMedium) || errors.Is(c.Err, peer.ErrNoReplica))
		if !isExplained {
			return c.Err
		}
		mustOpen = true
	}

	if mustOpen {
		return m.open()
	}

	return nil
}

// scatteredWrites returns some writes, most of them to v.
func (m *machine) scatteredWrites(v *volume) iter.Seq[*burstWrite] {
	return func(yield func(*burstWrite) bool) {
		for range 1 + m.rnd.Intn(8) {
			to := m.vols[m.rnd.Intn(len(m.vols))]
			if to.exists != yes || m.rnd.Chance(0.5) {
				to = v
			}

			if !yield(m.planWrite(to)) {
				return
			}
		}
	}
}

func (m *machine) planBurst(v *volume) (writes []*burstWrite) {
	propose := m.proposeBurst
	if propose == nil {
		propose = m.scatteredWrites
	}

	durable := m.seq
	for w := range propose(v) {
		if slices.ContainsFunc(writes, w.sharesBlockWith) {
			continue
		}

		w.Durable, w.Done = durable, func(*peer.Call) {}
		if m.diesAtAnswers && m.rnd.Chance(0.03) {
			w.Done = func(*peer.Call) { m.d.die() }
		}

		first, end := w.sectors()
		for i := first; i < end; i++ {
			w.v.maybe[i] = append(w.v.maybe[i], w.value)
		}
		writes = append(writes, w)
	}

	return writes
}

// planWrite returns a write of a few blocks, of a whole allocation unit, of more than a region, or of a few sectors.
func (m *machine) planWrite(v *volume) *burstWrite {
	shape := []struct{ alignment, length int64 }{{sumBlock, sumBlock}, {sumBlock, 3 * sumBlock},
		{crashUnit, crashUnit}, {sumBlock, crashRegion + crashUnit}, {512, 3 * 512},
	}[m.rnd.Weighted([]int{10, 2, 4, 1, 1})]

	end := v.spec.Size
	if m.rnd.Chance(0.7) { // most writes go to a few regions, which are then active
		end = 3 * crashRegion
	}
	off := shape.alignment * int64(m.rnd.Intn(int((end-shape.length)/shape.alignment)+1))

	return m.writeOf(v, off, shape.length)
}

// writeOf returns a write to a range. Some are volatile, and some are Zero commands.
func (m *machine) writeOf(v *volume, off, length int64) *burstWrite {
	m.seq++
	w := &burstWrite{v: v, value: uint64(m.seq)}
	w.Command = write(v.spec.Volume, off, make([]byte, length), m.seq)
	w.Volatile = m.rnd.Chance(0.15)
	for sector := range slices.Chunk(w.Data, 512) {
		binary.BigEndian.PutUint64(sector, w.value)
	}
	if m.rnd.Chance(0.08) {
		w.Kind, w.Data, w.value = peer.Zero, nil, 0
	}

	region := uint32(off / crashRegion)
	if v.active[region] != 0 && region == uint32((off+w.Len-1)/crashRegion) && m.rnd.Chance(0.7) {
		w.Seq = v.active[region]
	}

	return w
}

// die lets no further step reach the disk.
func (d *memDisk) die() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.stop = d.steps
}

// fillDevice puts bytes on the free units of a new device, as if another volume had used them.
func (m *machine) fillDevice() {
	const from, n = 1 << 20, 2 << 20
	f := m.d.root.names["pool"].data
	f.Write(from, bytes.Repeat([]byte{0xdd}, n))
	f.Flush().Done()
}

// busyMachine prepares a machine whose leader mostly sends bursts, and which often dies right after an answer. The
// bits of kind select a block device, clones, and a consumer disk, which flushes slowly and cannot zero.
func busyMachine(kind int) func(*machine) {
	return func(m *machine) {
		m.burstChance, m.diesAtAnswers = 0.8, true
		if kind&1 != 0 {
			m.onDevice()
			m.fillDevice()
		}
		if kind&2 != 0 {
			m.withClones()
			m.clones.cuts = true
		}
		if kind&4 != 0 {
			m.d.flushSlowly()
			m.d.writesZeros = true
		}
	}
}

const busyKinds = 8

// TestBurstCrashPoints does the same as TestSnapshotCrashPoints, with many writes under way at once. They take all
// paths: the fast path, batches, and the copy-on-write of snapshots and clones.
func TestBurstCrashPoints(t *testing.T) {
	repeatably(t)
	machines := 15 * busyKinds
	if testing.Short() {
		machines = 2 * busyKinds
	}

	for i := range machines {
		if err := surviveCuts(uint64(i), 60+i, busyMachine(i%busyKinds)); err != nil {
			t.Fatal(err)
		}
	}
}
