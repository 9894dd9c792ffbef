package poolspace

import (
	"testing"
	"time"
)

const (
	testGiB     = 1 << 30
	testDay     = 24 * time.Hour
	testReserve = 10 * testGiB
)

// sharedDisk is a disk of 100 GiB with one pool, which deletes snapshots when it is nominally almost full.
type sharedDisk struct {
	SizeHistory
	data, others int64
	snapshots    []int64 // their sizes, the oldest first
	keepsFreed   bool    // deletions free nothing below
	kept         int64   // what the disk has kept of them

	deleted, refused int
}

func (d *sharedDisk) sample() Sample {
	own := d.data
	for _, bytes := range d.snapshots {
		own += bytes
	}

	return Sample{Own: own, Free: max(100*testGiB-own-d.others-d.kept, 0)}
}

func (d *sharedDisk) size() int64 { return d.SizeOf(d.sample().Own, testReserve, 1) }

// run lets time pass in minutes, and calls a function in each.
func (d *sharedDisk) run(duration time.Duration, eachMinute func()) {
	for range duration / time.Minute {
		d.Observe(d.sample(), testReserve, time.Minute)

		if size := d.size(); InHostReserve(size, size-d.sample().Own) && len(d.snapshots) > 0 {
			if d.keepsFreed {
				d.kept += d.snapshots[0]
			}
			d.snapshots = d.snapshots[1:]
			d.deleted++
		}

		if eachMinute != nil {
			eachMinute()
		}
	}
}

// overwrite lets a guest write 10 MiB, which the snapshot of this hour keeps.
func (d *sharedDisk) overwrite() {
	const bytes = 10 << 20

	if d.Running%time.Hour == 0 || len(d.snapshots) == 0 {
		d.snapshots = append(d.snapshots, 0)
	}

	if d.sample().Free-bytes < testReserve {
		d.refused++
		return
	}

	d.snapshots[len(d.snapshots)-1] += bytes
}

// newSharedDisk returns a pool of 70 GiB that has 30 GiB of data, and 30 snapshots of 1 GiB.
func newSharedDisk() *sharedDisk {
	d := &sharedDisk{data: 30 * testGiB, others: 20 * testGiB}
	for range 30 {
		d.snapshots = append(d.snapshots, testGiB)
	}

	d.run(time.Hour, nil)

	return d
}

func TestSizeIsWhatThePoolHasAndWhatIsFreeOutsideTheReserve(t *testing.T) {
	d := newSharedDisk()
	if got := d.size(); got != 70*testGiB {
		t.Errorf("expected the size 70 GiB, got %d bytes", got)
	}

	d.others -= 5 * testGiB
	d.run(time.Minute, nil)
	if got := d.size(); got != 75*testGiB {
		t.Errorf("expected the size to rise to 75 GiB at once, got %d bytes", got)
	}

	if got := d.SizeOf(d.sample().Own, 2*testReserve, 1); got != 65*testGiB {
		t.Errorf("expected a larger reserve to lower the size to 65 GiB at once, got %d bytes", got)
	}
}

func TestGuestsWriteForAMonthWhileTheHostGrowsSlowly(t *testing.T) {
	d := newSharedDisk()
	d.run(30*testDay, func() {
		d.others += 20 * testGiB / (30 * 24 * 60)
		d.overwrite()
	})

	if d.refused > 0 || d.deleted == 0 || len(d.snapshots) < 24 {
		t.Errorf("expected no refusal, deletions, and a day of snapshots, got %d, %d and %d", d.refused, d.deleted,
			len(d.snapshots))
	}
}

func TestDailyFloodsCostNoSnapshot(t *testing.T) {
	d := newSharedDisk()

	for range 10 {
		d.others = 100 * testGiB
		d.run(47*time.Hour, nil)
		d.others = 20 * testGiB
		d.run(time.Minute, nil)
	}

	if d.deleted > 0 || d.size() != 70*testGiB {
		t.Errorf("expected all snapshots and the size 70 GiB, got %d deletions and %d bytes", d.deleted, d.size())
	}
}

func TestLastingUseLowersTheSizeByATwentiethADay(t *testing.T) {
	d := newSharedDisk()
	d.others = 38 * testGiB
	d.run(2*testDay, nil)
	if got := d.size(); got != 70*testGiB {
		t.Fatalf("expected the size 70 GiB for two days, got %d bytes", got)
	}

	for day := range 10 {
		was := d.size()
		d.run(testDay, nil)

		if got := d.size(); got < was-was/20 {
			t.Errorf("expected the size to fall by at most a twentieth on day %d, got %d after %d", day, got, was)
		}
	}

	if free := d.sample().Free; d.size() != 52*testGiB || free < testReserve+2*testGiB {
		t.Errorf("expected the size 52 GiB and space for guests, got %d and %d free bytes", d.size(), free)
	}
}

func TestSizeStopsFallingWhileDeletionsFreeNothing(t *testing.T) {
	d := newSharedDisk()
	d.keepsFreed, d.others = true, 35*testGiB
	d.run(60*testDay, nil)
	if d.deleted != 1 {
		t.Fatalf("expected only the one deletion that shows it, got %d", d.deleted)
	}

	d.keepsFreed, d.kept = false, 0
	d.run(10*testDay, nil)
	if got := d.size(); got != 55*testGiB {
		t.Errorf("expected the size to fall to 55 GiB once the space is back, got %d bytes", got)
	}
}

func TestFirstSampleInAFloodCostsNoSnapshot(t *testing.T) {
	d := newSharedDisk()
	d.SizeHistory, d.others = SizeHistory{}, 100*testGiB
	d.run(testDay, nil)

	if d.deleted > 0 {
		t.Errorf("expected no deletion, got %d", d.deleted)
	}
}

func TestFirstSampleOfAPoolAtItsReserveMakesItFull(t *testing.T) {
	d := newSharedDisk()
	d.SizeHistory, d.others = SizeHistory{}, 31*testGiB
	d.run(time.Hour, nil)

	if free := d.sample().Free; free < testReserve+2*testGiB {
		t.Errorf("expected snapshots to make space for guests, got %d free bytes", free)
	}
}

func TestMetadataOfTheFileSystemLowersTheSizeAtOnceExceptInAFlood(t *testing.T) {
	for flood, want := range map[int64]int64{0: 86 * testGiB, 20 * testGiB: 90 * testGiB} {
		var h SizeHistory
		h.Observe(Sample{Own: 50 * testGiB, Free: 50 * testGiB, Size: 100 * testGiB}, testReserve, 0)
		h.Observe(Sample{Own: 50 * testGiB, Free: 46*testGiB - flood, Size: 96 * testGiB}, testReserve, time.Second)

		if got := h.SizeOf(50*testGiB, testReserve, 1); got != want {
			t.Errorf("beside a flood of %d bytes: expected the size %d, got %d", flood, want, got)
		}
	}
}

func TestPoolsOnOneLayerAreFullTogether(t *testing.T) {
	var h SizeHistory

	for _, own := range []int64{0, 40 * testGiB, 80 * testGiB} {
		const idle = 10 * testGiB

		h.Observe(Sample{Own: own + idle, Free: 100*testGiB - own - idle}, testReserve, time.Minute)

		first, second := h.SizeOf(own, testReserve, 2), h.SizeOf(idle, testReserve, 2)
		if first+second != 90*testGiB || first-own != second-idle {
			t.Errorf("expected sizes that add up to 90 GiB and leave the same, got %d and %d", first, second)
		}
	}
}

func TestEstimatedDeletionDoesNotLetTheSizeFallAgain(t *testing.T) {
	var h SizeHistory
	h.Observe(Sample{Own: 50 * testGiB, Free: 50 * testGiB}, testReserve, 0)
	h.Observe(Sample{Own: 40 * testGiB, Free: 50 * testGiB}, testReserve, time.Second)

	h.Observe(Sample{Own: 39 * testGiB, Free: 51 * testGiB, MaybeFreed: testGiB}, testReserve, time.Second)
	if h.FallsFrom == 0 {
		t.Error("expected the size to stand still after an estimated deletion, but it may fall")
	}

	h.Observe(Sample{Own: 39 * testGiB, Free: 51 * testGiB}, testReserve, time.Second)
	if h.FallsFrom != 0 {
		t.Error("expected the size to fall again once the deletion is measured, but it stands still")
	}
}

func TestFirstSampleNearTheReserveCostsNoSnapshotUntilThePoolGrows(t *testing.T) {
	d := newSharedDisk()
	d.SizeHistory, d.others = SizeHistory{}, 28*testGiB
	d.run(testDay, nil)
	if d.deleted > 0 {
		t.Errorf("expected no deletion, got %d", d.deleted)
	}

	d.run(12*time.Hour, d.overwrite)
	if d.refused > 0 {
		t.Errorf("expected snapshots to make space for guests, got %d refusals", d.refused)
	}
}

func TestSecondPoolMakesNoPoolAlmostFull(t *testing.T) {
	for free, want := range map[int64]bool{8 * testGiB: false, 4 * testGiB: true} {
		var h SizeHistory
		own := 100*testGiB - free
		h.Observe(Sample{Free: 100*testGiB + testReserve}, testReserve, 0)
		h.Observe(Sample{Own: own, Free: free + testReserve}, testReserve, time.Minute)

		if size := h.SizeOf(own, testReserve, 2); InHostReserve(size, size-own) != want {
			t.Errorf("with %d free bytes: expected an almost full pool (%t), got the size %d", free, want, size)
		}
	}
}
