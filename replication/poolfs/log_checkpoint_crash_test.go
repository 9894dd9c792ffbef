package poolfs

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

// lengthen adds names that make a checkpoint several blocks long. They come before all others in it, so the maps of the
// files are written last.
func lengthen(fs *FS, prefix string) error {
	for i := range 48 {
		if err := fs.Mkdir(fmt.Sprintf("/%s%0250d", prefix, i)); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return nil
}

// surviveCheckpoints is like survive, but a checkpoint is under way most of the time, of which each run writes one
// block. Some of the checkpoints move the log. The files are long enough for reservations, and fill the device.
func surviveCheckpoints(seed uint64, first int, plant func(*FS)) (finished int, _ error) {
	l, err := NewLayout(2*firstAreaOffset, testUnit, 64<<10)
	if err != nil {
		return 0, err
	}
	m := newModelOn(seed, l)
	m.longest = 320
	var prepared *FS
	var request *checkpointRequest
	m.beside = func() (err error) {
		fs := m.fs
		if fs != prepared {
			prepared, fs.areas.part, request = fs, perBlock, nil
			err = lengthen(fs, "a")
		}
		if plant != nil {
			plant(fs)
		}
		if err != nil || fs.log.request != nil {
			return err
		}
		if request != nil && request.err == nil {
			finished++
		}
		request = &checkpointRequest{}
		if m.rnd.Chance(0.1) {
			m.dev.enlarge(48 * testUnit)
			request.move, err = fs.prepareMove(func(l Layout) (Layout, bool) { return l.grown(m.dev.Size()) })
		}
		fs.log.request = request
		return err
	}
	err = m.survive(seed, first)
	return finished, err
}

// TestCheckpointCrashPoints lets the machine die before each step of checkpoints between whose parts the files change.
// For half of the seeds any step may fail, too.
func TestCheckpointCrashPoints(t *testing.T) {
	points, finished := 40, 0
	if testing.Short() {
		points = 12
	}
	for first := 1; first <= points; first++ {
		for seed := range uint64(2) {
			n, err := surviveCheckpoints(10000*seed+uint64(first), first, nil)
			ok(t, err)
			finished += n
		}
	}
	if finished < 5*points {
		t.Errorf("only %d checkpoints were finished", finished)
	}
}

// TestCheckpointCrashPointsBite plants a bug, which the test above must find.
func TestCheckpointCrashPointsBite(t *testing.T) {
	for name, plant := range map[string]func(*FS){
		"a snapshot sees later changes": func(fs *FS) {
			for _, n := range fs.st.nodes {
				for _, p := range n.pages {
					if p != nil {
						p.shared.Store(false)
					}
				}
			}
		},
		"the new area lacks the batches since its snapshot": func(fs *FS) {
			if c := fs.areas.next; c != nil {
				c.end.batch, c.end.at = 1, c.sectors
			}
		},
		"a part of a checkpoint is left out": func(fs *FS) {
			if c := fs.areas.next; c != nil && c.written == perBlock && c.sectors > 2*perBlock {
				c.ops.read(perBlock * payloadSize)
				c.written += perBlock
			}
		},
		"reserved units are not zeroed": func(fs *FS) {
			fs.space.endZeroing(fs.space.beginZeroing(refill), true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for first := 1; first <= 60; first++ {
				if _, err := surviveCheckpoints(uint64(first), first, plant); err != nil {
					t.Logf("%.200s", err)
					_, err = surviveCheckpoints(uint64(first), first, nil)
					ok(t, err)
					return
				}
			}
			t.Error("it was not found")
		})
	}
}

// TestFailedCheckpointStaysDead: the last flush of a checkpoint fails, but has made its area valid. The next checkpoint
// is longer, and a crash keeps only what it has written over the batches of the failed one. That must not count then.
func TestFailedCheckpointStaysDead(t *testing.T) {
	isKept := func(step int, isPlanted bool) bool {
		l, err := NewLayout(testSize, testUnit, 128<<10)
		d := newSimDevice(1, testSize)
		ok(t, errors.Join(err, Format(d, l, Options{})))
		fs, err := Open(d, Options{Inline: true})
		ok(t, errors.Join(err, lengthen(fs, "a")))
		fs.areas.part, fs.log.request = perBlock, &checkpointRequest{}
		ok(t, errors.Join(fs.Sync(), fs.Mkdir("/durable"), fs.Sync()))
		c := fs.areas.next
		d.fails = func(what string) bool { d.f.Flush().Done(); return what == "flush" && c.written == c.sectors }
		for fs.Sync() == nil {
		}
		d.fails, d.stop = nil, d.steps+step
		fs.areas.isOtherSuspect = fs.areas.isOtherSuspect && !isPlanted
		ok(t, lengthen(fs, "b"))
		_ = fs.Sync() // the machine dies in it
		d.f.FlushRange(c.end.offset+int64(c.sectors)*sectorSize, blockSize).Done()
		d.f.Reload(0, testSize)
		d.crash(false)
		fs, err = Open(d, Options{Inline: true})
		ok(t, err)
		_, err = fs.List("/durable")
		return err == nil
	}
	isFound := false
	for step := 1; step <= 7; step++ {
		if !isKept(step, false) {
			t.Errorf("a durable change is lost at step %d", step)
		}
		isFound = isFound || !isKept(step, true)
	}
	if !isFound {
		t.Error("nothing is lost if the failed checkpoint is not retired first")
	}
}

// TestEndsLostDuringCheckpoint: the layout is found again, and nothing is lost, if a disk loses its superblock between
// any two runs of a checkpoint, or of a move of the log.
func TestEndsLostDuringCheckpoint(t *testing.T) {
	for _, isMove := range []bool{false, true} {
		for runs, done := 1, false; !done; runs++ {
			d := newDisk(t, uint64(runs), nearFrom, WholeDiskLayout)
			ok(t, errors.Join(d.fs.Mkdir("/long"), lengthen(d.fs, "long/"), d.fs.Sync()))
			d.changes++
			request := &checkpointRequest{}
			if isMove {
				var err error
				request.move, err = d.fs.prepareMove(Layout.partitioned)
				ok(t, err)
			}
			d.fs.areas.part, d.fs.log.request = perBlock, request
			for range runs {
				ok(t, d.change())
			}
			if done = request.ended; done && runs < 3 {
				t.Fatalf("the checkpoint has taken only %d runs", runs)
			}
			d.eraseEnds()
			d.reopen()
		}
	}
}
