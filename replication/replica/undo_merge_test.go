package replica

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/poolfs"
)

func TestMergeOnConsumerDiskWritesFewZeros(t *testing.T) {
	const half = burstWrites * poolUnit
	x := newConsumerSite(t)
	v := x.create(peer.CloneSource{})
	maintainer := &x.pool.find(v).snapshots.maintainer

	fill := func(from int64, content []byte) {
		for off := 0; off < len(content); off += poolUnit {
			must(t, x.s, write(v, from+int64(off), content[off:][:poolUnit], 1))
		}
	}

	content := random(2 * half)
	fill(0, content)
	day := x.snapshot(v)
	fill(0, filled(half, 1))
	hour := x.snapshot(v)
	fill(half, filled(half, 2))
	x.snapshot(v)

	before := x.zeroed.Load()
	must(t, x.s, peer.Command{Kind: peer.DropSnapshot, Volume: v, Point: peer.SnapshotPoint{ID: hour}})
	maintainer.tasks.Wait()

	// The ends of the merged data, the file for the next log and the pool's supply still take some zeroed units.
	if zeroed := x.zeroed.Load() - before; zeroed > half/2 {
		t.Errorf("merging %d bytes has zeroed %d, want at most half as many", half, zeroed)
	}

	got := make([]byte, poolUnit)
	for off := int64(0); off < 2*half; off += poolUnit {
		must(t, x.s, readOfSnapshot(v, day, off, got))
		if !bytes.Equal(got, content[off:][:poolUnit]) {
			t.Fatalf("the older snapshot has other bytes at %d, want those of its time", off)
		}
	}
}

func readOfSnapshot(v ids.Volume, point ids.ID, off int64, b []byte) peer.Command {
	return peer.Command{Kind: peer.ReadSnapshot, Volume: v, Point: peer.SnapshotPoint{ID: point}, Off: off,
		Len: int64(len(b)), Data: b}
}

var errFormerBytes = errors.New("an undo log has bytes of another volume")

// mergingMachine has a volume with three snapshots, on a consumer disk whose free units are full of former data. The
// log of the second snapshot has chunks that the first one lacks.
type mergingMachine struct {
	*machine
	layout  poolfs.Layout
	volume  ids.Volume
	points  [3]ids.ID
	content []byte // of the first snapshot
}

func newMergingMachine(t *testing.T, seed uint64) *mergingMachine {
	m := newUsedMachine(t, seed, formerBytes(4<<20))
	m.content = random(usedVolumeSize)

	for i, data := range [][]byte{m.content, filled(crashRegion, 1), filled(usedVolumeSize, 2)} {
		m.points[i] = m.writeSnapshot(t, data)
	}

	return m
}

const usedVolumeSize = 6 * crashRegion

// newUsedMachine returns a machine whose volume is still empty, and whose free units have the former bytes.
func newUsedMachine(t *testing.T, seed uint64, former []byte) *mergingMachine {
	m := &mergingMachine{machine: newMachine(seed), volume: ids.Volume{1}}
	m.onDevice()
	m.d.writesZeros = true

	device := m.d.root.names["pool"].data
	device.Write(1<<20, former)
	device.Flush().Done()
	noErr(t, m.start())

	var err error
	m.layout, err = poolfs.Probe(newMemDevice(&memFile{d: m.d, n: m.d.root.names["pool"], grain: 1}))
	noErr(t, err)

	spec := peer.Spec{Volume: m.volume, Lineage: ids.Lineage{1}, Pool: m.pool, Size: usedVolumeSize,
		Region: crashRegion}
	noErr(t, m.call(peer.Command{Kind: peer.Create, Spec: spec}).Err)

	return m
}

func formerBytes(n int) []byte { return bytes.Repeat([]byte{0xdd}, n) }

func (m *mergingMachine) dropSecondSnapshot() error {
	point := peer.SnapshotPoint{ID: m.points[1]}

	return m.call(peer.Command{Kind: peer.DropSnapshot, Volume: m.volume, Point: point}).Err
}

// powerOff keeps all of the pool's own log, which is the worst case for units whose data is not durable yet.
func (m *mergingMachine) powerOff() {
	m.d.steps, m.d.stop = 0, 1
	m.node.Close()

	m.d.root.names["pool"].data.FlushRange(0, m.layout.Data).Done()
	m.d.crash()
	m.d.stop, m.d.skip = 0, nil
}

// checkLogs reads all bytes of all undo logs, also those to which nothing refers.
func (m *mergingMachine) checkLogs() error {
	disk, dir := m.d.device, m.node.pools[0].find(m.volume).dir
	names, err := disk.List(dir)
	if err != nil {
		return err
	}

	for _, name := range names {
		if !strings.HasPrefix(name, "undo.") {
			continue
		}

		f, err := disk.Open(dir+"/"+name, sumBlock)
		if err != nil {
			return err
		}

		size, _ := f.Size()
		b := block.Get(int(size))
		if err := errors.Join(f.ReadAt(b, 0), f.Close()); err != nil {
			return err
		}
		if bytes.Contains(b, formerBytes(512)) {
			return fmt.Errorf("%w: %s", errFormerBytes, name)
		}
	}

	return nil
}

func (m *mergingMachine) checkFirstSnapshot() error {
	got := make([]byte, len(m.content))
	if err := m.call(readOfSnapshot(m.volume, m.points[0], 0, got)).Err; err != nil {
		return err
	}
	if !bytes.Equal(got, m.content) {
		return errors.New("the first snapshot has other bytes, want those of its time")
	}

	return nil
}

// cutMerge cuts the power at a step of the merge, and merges again. The result isCut is false if there are fewer steps.
func (m *mergingMachine) cutMerge(step int) (isCut bool, err error) {
	m.d.steps, m.d.stop = 0, step
	_ = m.dropSecondSnapshot() // It may meet the power cut.
	isCut = m.d.dead()
	m.powerOff()

	err = m.start()
	if m.node != nil {
		defer m.node.Close()
	}
	if err != nil {
		return isCut, err
	}

	return isCut, errors.Join(m.checkLogs(), m.checkFirstSnapshot(), m.dropSecondSnapshot(), m.checkLogs(),
		m.checkFirstSnapshot())
}

func TestMergeShowsNoFormerBytesAfterPowerCuts(t *testing.T) {
	repeatably(t)

	for step, isCut := 1, true; isCut; step++ {
		var err error
		if isCut, err = newMergingMachine(t, uint64(step)).cutMerge(step); err != nil {
			t.Fatalf("step %d: %v", step, err)
		}
		if !isCut && step < 20 {
			t.Fatalf("there were only %d steps, want those of a merge", step)
		}
	}
}

func TestMergeWithoutFlushesShowsFormerBytes(t *testing.T) {
	repeatably(t)

	var err error
	for step, isCut := 1, true; isCut; step += 3 {
		m := newMergingMachine(t, uint64(step))
		m.d.skip = func(what, _ string) bool { return what == "flush" }

		if isCut, err = m.cutMerge(step); errors.Is(err, errFormerBytes) {
			return
		}
	}

	t.Errorf("no power cut has shown former bytes, want the planted fault to be found; the last one gave %v", err)
}
