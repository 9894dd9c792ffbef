package replica

import (
	"bytes"
	"errors"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestCopyOnWriteNeedsFewZerosOnceTheUpgradeIsFinished(t *testing.T) {
	const size = 2 * burstWrites * poolUnit

	for _, isFinished := range []bool{false, true} {
		x := newConsumerSite(t)
		if isFinished {
			allowScrambling(t, x.pool)
		}
		v := x.createOfSize(peer.CloneSource{}, 1<<30) // The steps of a small volume's log have no whole units.

		fill := func(value byte) {
			for off := int64(0); off < size; off += poolUnit {
				must(t, x.s, write(v, off, filled(poolUnit, value), 1))
			}
		}

		fill(1)
		point := x.snapshot(v)
		before := x.zeroed.Load()
		fill(2)

		if zeroed := x.zeroed.Load() - before; (zeroed <= size/2) != isFinished {
			t.Errorf("saving %d bytes has zeroed %d; want at most half as many: %v", size, zeroed, isFinished)
		}

		got := make([]byte, poolUnit)
		for off := int64(0); off < size; off += poolUnit {
			must(t, x.s, readOfSnapshot(v, point, off, got))
			if !bytes.Equal(got, filled(poolUnit, 1)) {
				t.Fatalf("the snapshot has other bytes at %d, want those of its time", off)
			}
		}
	}
}

// forgedBytes differs from formerBytes by the polynomial of CRC-32C in each sector. So each mix of their sectors has
// the same checksum.
func forgedBytes(n int) []byte {
	sector := formerBytes(512)
	for i, x := range []byte{0xf1, 0x76, 0xec, 0x05, 0x01} {
		sector[i] ^= x
	}

	return bytes.Repeat(sector, n/len(sector))
}

// formerPool returns the units of a pool that has a volume with undo logs.
func formerPool(t *testing.T) []byte {
	m := newMergingMachine(t, 1)
	defer m.node.Close()

	return bytes.Clone(m.d.root.names["pool"].data.Read(m.layout.Data, 2<<20))
}

// cutRun cuts the power at a step of the copy-on-write of forged bytes. The result isCut is false if there are fewer
// steps.
func cutRun(t *testing.T, former []byte, step int) (isCut, hasFormerBytes bool) {
	m := newUsedMachine(t, uint64(step), former)
	allowScrambling(t, m.node.pools[0])
	m.content = forgedBytes(usedVolumeSize)
	m.points[0] = m.writeSnapshot(t, m.content)

	m.d.steps, m.d.stop = 0, step
	m.call(write(m.volume, 0, filled(usedVolumeSize, 1), 1)) // It may meet the power cut.
	isCut = m.d.dead()
	m.powerOff()

	if !bytes.Equal(m.extractFirstSnapshot(t), m.content) {
		t.Errorf("step %d: the extracted snapshot has other bytes, want those of its time", step)
	}

	noErr(t, m.start())
	defer m.node.Close()

	hasFormerBytes = errors.Is(m.checkLogs(), errFormerBytes)
	afterCut := m.checkFirstSnapshot()

	// The torn log gets its table, and the later ones are merged into it.
	m.points[1] = m.writeSnapshot(t, filled(usedVolumeSize, 2))
	m.points[2] = m.writeSnapshot(t, filled(usedVolumeSize, 3))

	if err := errors.Join(afterCut, m.dropSecondSnapshot(), m.checkFirstSnapshot()); err != nil {
		t.Fatalf("step %d: %v", step, err)
	}

	return isCut, hasFormerBytes
}

func TestTornRunShowsNoFormerBytes(t *testing.T) {
	repeatably(t)

	wasExposed := false
	for _, former := range [][]byte{formerBytes(4 << 20), bytes.Repeat(formerPool(t), 2)} {
		for step := 1; ; step++ {
			isCut, hasFormerBytes := cutRun(t, former, step)
			wasExposed = wasExposed || hasFormerBytes

			if !isCut {
				break
			}
		}
	}

	if !wasExposed {
		t.Error("no log had former bytes on the disk, want units without zeros")
	}
}

// writeSnapshot writes to the beginning of the volume, and takes a snapshot.
func (m *mergingMachine) writeSnapshot(t *testing.T, data []byte) ids.ID {
	point := peer.SnapshotPoint{ID: ids.ID(m.rnd.ID())}

	noErr(t, m.call(write(m.volume, 0, data, 1)).Err)
	noErr(t, m.call(peer.Command{Kind: peer.BeginSnapshot, Volume: m.volume, Point: point}).Err)
	noErr(t, m.call(peer.Command{Kind: peer.PersistSnapshot, Volume: m.volume, Point: point}).Err)

	return point.ID
}

// extractFirstSnapshot reads the snapshot from the device, as `pool extract` does.
func (m *mergingMachine) extractFirstSnapshot(t *testing.T) []byte {
	device := m.d.root.names["pool"].data
	pool, err := OpenOfflineDevice(bytes.NewReader(device.Read(0, device.Size())), device.Size())
	noErr(t, err)
	defer pool.Close()

	replica, err := pool.OpenReplica(m.volume)
	noErr(t, err)
	defer replica.Close()

	content, err := replica.Content(m.points[0], &OfflineChecks{})
	noErr(t, err)

	got := make([]byte, usedVolumeSize)
	noErr(t, content.ReadAt(got, 0))

	return got
}
