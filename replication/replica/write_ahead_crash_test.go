package replica

import (
	"iter"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/sim"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// streamingMachine prepares a busyMachine with larger volumes, whose bursts are those of several streams. The larger
// part of a clone is a hole.
func streamingMachine(kind int) func(*machine) {
	return func(m *machine) {
		if kind&1 != 0 {
			m.onDevice()
			m.d.root.names["pool"].data = sim.NewFile(32 << 20)
		}
		busyMachine(kind &^ 1)(m)

		for i := len(m.vols); i < 2; i++ {
			m.vols = append(m.vols, &volume{spec: peer.Spec{Volume: ids.Volume{byte(i + 1)}, Lineage: ids.Lineage{1},
				Region: crashRegion}})
		}
		for _, v := range m.vols {
			v.spec.Size = streamVolume
			v.reset()
		}

		m.burstChance, m.proposeBurst = 0.9, m.writesOfStreams
		m.diesAtAnswers = kind%3 == 0 // Otherwise few streams would get long.
	}
}

// writesOfStreams returns the next writes of up to three streams, and some that fall into the windows of these.
func (m *machine) writesOfStreams(v *volume) iter.Seq[*burstWrite] {
	return func(yield func(*burstWrite) bool) {
		for i := range 1 + m.rnd.Intn(len(v.streamEnds)) {
			size := []int64{32 << 10, 64 << 10, 16 << 10}[i]
			count := []int64{1, 2, 4, 9}[m.rnd.Intn(4)]

			end := &v.streamEnds[i]
			if *end == 0 || *end+(count+2)*size > v.spec.Size {
				*end = int64(m.rnd.Intn(streamVolume/2/sumBlock)) * sumBlock
			}

			for range count {
				if !yield(m.writeOf(v, *end, size)) {
					return
				}
				*end += size
			}

			stray := *end + int64(m.rnd.Intn(int(size/512)))*512
			if m.rnd.Chance(0.5) && !yield(m.writeOf(v, stray, int64(1+m.rnd.Intn(8))*512)) {
				return
			}
		}
	}
}

// TestStreamCrashPoints does the same as TestBurstCrashPoints, with several streams whose windows are prepared while
// further writes arrive.
func TestStreamCrashPoints(t *testing.T) {
	repeatably(t)
	machines := 8 * busyKinds
	if testing.Short() {
		machines = 2 * busyKinds
	}

	var zeroWrites atomic.Int64
	countZeros := func(path string, b []byte, off int64) {
		if isZerosAhead(path, b, off) && len(b) >= 4*sumBlock {
			zeroWrites.Add(1)
		}
	}

	for i := range machines {
		err := surviveCuts(uint64(i), 600+7*i, func(m *machine) {
			streamingMachine(i % busyKinds)(m)
			m.d.beforeWrite.Store(&countZeros)
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	t.Logf("%d writes of zeros", zeroWrites.Load())
	if zeroWrites.Load() == 0 {
		t.Error("no zeros were written ahead, want the streams to reach their windows")
	}
}
