package replica

import (
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/groupcommit"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// A test's stream has streamWrites writes of streamWrite bytes, from offset 0 on. Its last write makes a window due,
// which ends at windowEnd.
const (
	streamWrite  = 64 << 10
	streamWrites = 12
	streamEnd    = streamWrites * streamWrite
	windowEnd    = streamEnd + streamEnd/4
	streamVolume = 2 << 20
)

// streamSite is a replica in a directory on a disk in memory. It is used in a synctest bubble.
type streamSite struct {
	withSnapshots
	d      *memDisk
	change func(*peer.Command) // is applied to each write of a stream

	mu       sync.Mutex    // guards the fields below
	zeros    []peer.Extent // where zeros were written ahead
	holds    func(path string, b []byte, off int64) bool
	released chan struct{}
}

// inStreamSite runs a test with an empty replica.
func inStreamSite(t *testing.T, isSlow bool, test func(x *streamSite)) {
	synctest.Test(t, func(t *testing.T) {
		m := newMachine(0)
		if isSlow {
			m.d.flushSlowly()
		}
		noErr(t, m.start())
		defer m.node.Close()

		spec := peer.Spec{Volume: ids.NewVolume(), Lineage: ids.Lineage{1}, Pool: m.pool, Size: streamVolume,
			Region: streamVolume}
		must(t, m.s, peer.Command{Kind: peer.Create, Spec: spec})

		p := &proved{host: &host{t: t, node: m.node}, s: m.s, spec: spec}
		x := &streamSite{withSnapshots: withSnapshots{p}, d: m.d, change: func(*peer.Command) {}}
		m.d.beforeWrite.Store(new(x.beforeWrite))

		test(x)
	})
}

func (x *streamSite) replica() *replica { return x.node.pools[0].find(x.spec.Volume) }

// command returns a write whose sequence number is high enough for all writes of a test.
func (x *streamSite) command(off int64, data []byte) peer.Command {
	c := write(x.spec.Volume, off, data, 100)
	x.change(&c)

	return c
}

// stream writes a range in order, and lets the background work go as far as it can after each write.
func (x *streamSite) stream(off, end int64) {
	for ; off < end; off += streamWrite {
		must(x.t, x.s, x.command(off, filled(streamWrite, 1)))
		synctest.Wait()
	}
}

// fill gives random bytes to all of the replica, and returns them.
func (x *streamSite) fill() []byte {
	content := random(streamVolume)
	x.write(0, content)

	return content
}

// fillPool leaves the pool only a part of its reserve.
func (x *streamSite) fillPool() { x.d.used.Store(1<<40 - 1<<30) }

// expectDiff checks which ranges count as written since a snapshot point.
func (x *streamSite) expectDiff(point ids.ID, want ...peer.Extent) {
	x.t.Helper()
	x.ranges(peer.Command{Kind: peer.SnapshotDiff, Point: peer.SnapshotPoint{ID: point}}, want...)
}

// expectZeros checks to which ranges beyond streamEnd zeros were written.
func (x *streamSite) expectZeros(want ...peer.Extent) {
	x.t.Helper()
	x.mu.Lock()
	defer x.mu.Unlock()

	x.zeros = block.Union(x.zeros)
	if got := block.Subtract(x.zeros, []peer.Extent{{Len: streamEnd}}); !slices.Equal(got, want) {
		x.t.Errorf("zeros were written to %v, want %v", got, want)
	}
}

// holdWrite holds up the first write to the disk that matches, until the returned function is called.
func (x *streamSite) holdWrite(matches func(path string, b []byte, off int64) bool) (release func()) {
	x.mu.Lock()
	defer x.mu.Unlock()

	released := make(chan struct{})
	x.holds, x.released = matches, released

	return func() {
		close(released)
		synctest.Wait()
	}
}

func (x *streamSite) beforeWrite(path string, b []byte, off int64) {
	x.mu.Lock()
	if isZerosAhead(path, b, off) {
		x.zeros = append(x.zeros, peer.Extent{Off: off, Len: int64(len(b))})
	}

	isHeld, released := x.holds != nil && x.holds(path, b, off), x.released
	if isHeld {
		x.holds = nil
	}
	x.mu.Unlock()

	if isHeld {
		<-released
	}
}

func between(off, end int64) peer.Extent { return peer.Extent{Off: off, Len: end - off} }

func TestOnlyAHostsStreamInAPoolWithSpaceIsSavedAhead(t *testing.T) {
	for name, c := range map[string]struct {
		isSlow, hasData bool
		prepare         func(x *streamSite)
		want            int64
	}{
		"holes on a fast disk": {false, false, func(*streamSite) {}, windowEnd},
		"data on a slow disk":  {true, true, func(*streamSite) {}, windowEnd},
		"data on a fast disk":  {false, true, func(*streamSite) {}, streamEnd},
		"a nearly full pool":   {true, true, (*streamSite).fillPool, streamEnd},
		"a resync": {true, true, func(x *streamSite) {
			x.change = func(c *peer.Command) { c.KeepReserve = true }
		}, streamEnd},
		"work in the background": {true, true, func(x *streamSite) {
			x.change = func(c *peer.Command) { c.Background = true }
		}, streamEnd},
		"a snapshot is being prepared": {true, true, func(x *streamSite) {
			x.about(peer.PrepareSnapshot, ids.ID{})
		}, streamEnd},
		"a snapshot was given up": {true, true, func(x *streamSite) {
			x.about(peer.PrepareSnapshot, ids.ID{})
			time.Sleep(snapshotPause)
		}, windowEnd},
	} {
		t.Run(name, func(t *testing.T) {
			inStreamSite(t, c.isSlow, func(x *streamSite) {
				old := make([]byte, streamVolume)
				if c.hasData {
					old = x.fill()
				}
				point := x.cut()
				c.prepare(x)

				x.stream(0, streamEnd)

				x.expectDiff(point, between(0, c.want))
				x.had(point, 0, old)
			})
		})
	}
}

func TestShortWritesAreSavedAheadOnAFastDisk(t *testing.T) {
	inStreamSite(t, false, func(x *streamSite) {
		old := x.fill()
		point := x.cut()

		for off := int64(0); off < streamEnd; off += 2 * sumBlock {
			if off > streamEnd/2 && !x.replica().snapshots.logs.Load().IsSaved(off, 2*sumBlock) {
				x.t.Fatalf("the write at %d has to save its old bytes, want them saved ahead", off)
			}

			must(x.t, x.s, x.command(off, filled(2*sumBlock, 1)))
			synctest.Wait()
		}

		x.had(point, 0, old)
	})
}

func TestUnverifiedChunksAreNotSavedAhead(t *testing.T) {
	const suspect = streamEnd + 2*undo.Chunk

	inStreamSite(t, true, func(x *streamSite) {
		old, point, r := x.fill(), x.cut(), x.replica()
		noErr(x.t, r.data.WriteAt(filled(sumBlock, 9), suspect))
		r.sums.AddHints(suspect, suspect+sumBlock)

		x.stream(0, streamEnd)
		x.expectDiff(point, between(0, suspect), between(suspect+undo.Chunk, windowEnd))

		repair := x.command(suspect, old[suspect:][:sumBlock])
		repair.Repair = true
		must(x.t, x.s, repair)
		x.had(point, 0, old)
	})
}

func TestLostBlockIsNotSavedAheadAsAHole(t *testing.T) {
	const lost = streamEnd + 2*undo.Chunk

	inStreamSite(t, true, func(x *streamSite) {
		x.write(lost, filled(sumBlock, 7))
		x.cut()
		noErr(x.t, x.replica().data.Zero(lost, sumBlock))

		x.stream(0, streamEnd)

		if x.replica().snapshots.logs.Load().IsSaved(lost, sumBlock) {
			x.t.Error("the lost block was saved, want it left for its repair")
		}
	})
}

func TestSnapshotPointWaitsForAWindow(t *testing.T) {
	for _, first := range []peer.Kind{peer.PrepareSnapshot, peer.BeginSnapshot} {
		inStreamSite(t, true, func(x *streamSite) {
			x.cut()
			x.stream(0, streamEnd-streamWrite)
			release := x.holdWrite(isZerosAhead)
			x.stream(streamEnd-streamWrite, streamEnd)

			point := peer.SnapshotPoint{ID: ids.New()}
			answer := begin(x.s, peer.Command{Kind: first, Volume: x.spec.Volume, Point: point})
			synctest.Wait()
			if len(answer) > 0 {
				x.t.Errorf("%v was answered during a window, want it to wait", first)
			}

			release()
			noErr(x.t, <-answer)
		})
	}
}

func TestOverwritingStreamOnASlowDiskHardlyAllocatesMemory(t *testing.T) {
	const size, length = 16 << 20, 16 << 10

	// The pool gets its window before any write, because a stream's work in the background reads that field.
	p := newProved(t)
	pool := p.node.pools[0]
	pool.window = groupcommit.NewWindow(func(time.Duration) {})

	content := random(1 << 20)
	for off := int64(0); off < size; off += int64(len(content)) {
		p.write(off, content)
	}

	for !pool.window.IsSlow() {
		pool.window.NoteFlush(groupcommit.SlowFlush)
	}

	r, data := pool.find(p.spec.Volume), block.Get(length)
	defer block.Put(data)

	allocationsPerWrite := func(wantsZeros bool) float64 {
		release := r.lockExclusive()
		r.journalsAllocations = wantsZeros
		release()

		return testing.AllocsPerRun(1, func() {
			for off := int64(0); off < size; off += length {
				must(t, p.s, write(p.spec.Volume, off, data, 100))
			}
		}) / (size / length)
	}

	without, with := allocationsPerWrite(false), allocationsPerWrite(true)
	if with-without > 0.5 {
		t.Errorf("windows add %.2f allocations to each write, want at most 0.5", with-without)
	}
}

func TestStreamRestartsAfterASnapshot(t *testing.T) {
	inStreamSite(t, true, func(x *streamSite) {
		x.stream(0, streamEnd)
		point := x.cut()

		x.stream(streamEnd, windowEnd)

		x.expectDiff(point, between(streamEnd, windowEnd))
	})
}

func TestCloneAllocatesAheadOnlyTheHolesOfItsSource(t *testing.T) {
	const inSource = streamEnd + peer.CloneChunk

	inStreamSite(t, true, func(x *streamSite) {
		old := make([]byte, streamVolume)
		copy(old[inSource+sumBlock:], random(sumBlock))
		x.write(inSource+sumBlock, old[inSource+sumBlock:][:sumBlock])
		x.withSnapshots = x.clone(x.cut())
		point := x.cut()

		x.stream(0, streamEnd)

		want := []peer.Extent{between(0, inSource), between(inSource+peer.CloneChunk, windowEnd)}
		x.ranges(peer.Command{Kind: peer.AllocatedExtents}, want...)
		x.expectZeros(between(streamEnd, inSource), want[1])
		x.expectDiff(point, between(0, inSource), between(inSource+undo.Chunk, windowEnd))
		x.good(streamEnd, old[streamEnd:])
		x.had(point, 0, old)
	})
}

func TestCloneDoesNotAllocateAheadWhatADeadWriteHasLeft(t *testing.T) {
	const left = streamEnd + peer.CloneChunk

	for name, leave := range map[string]func(*replica) error{
		"bytes": func(r *replica) error { return r.data.WriteAt(filled(sumBlock, 9), left) },
		"a checksum": func(r *replica) error {
			r.sums.Put(left/sumBlock, filled(sumBlock, 9))
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			inStreamSite(t, true, func(x *streamSite) {
				x.withSnapshots = x.clone(x.cut())
				noErr(x.t, leave(x.replica()))

				x.stream(0, streamEnd)

				x.ranges(peer.Command{Kind: peer.AllocatedExtents}, between(0, left),
					between(left+peer.CloneChunk, windowEnd))
				x.good(streamEnd, make([]byte, windowEnd-streamEnd))
			})
		})
	}
}

// A window saves old bytes while it leads the commit of allocation bits. If a repair kept the undo logs from reading
// while it waits for that commit, this test would hang.
func TestRepairOfACloneDoesNotDeadlockWithAWindow(t *testing.T) {
	const repaired = windowEnd + peer.CloneChunk

	inStreamSite(t, true, func(x *streamSite) {
		x.withSnapshots = x.clone(x.cut())
		point := x.cut()
		x.stream(0, streamEnd-streamWrite)
		release := x.holdWrite(func(path string, _ []byte, _ int64) bool {
			return filepath.Base(path) == fileAllocation
		})
		x.stream(streamEnd-streamWrite, streamEnd)

		repair := x.command(repaired, make([]byte, sumBlock))
		repair.Repair = true
		answer := begin(x.s, repair)
		synctest.Wait()
		if len(answer) > 0 {
			x.t.Error("the repair was answered, want it to wait for the commit of the window")
		}

		release()
		noErr(x.t, <-answer)
		x.expectDiff(point, between(0, windowEnd))
		x.had(point, 0, make([]byte, streamVolume))
	})
}

func TestHoleOfAnAbandonedFirstWriteIsFlushedBeforeItIsAllocated(t *testing.T) {
	const chunk = 4 * peer.CloneChunk

	inStreamSite(t, true, func(x *streamSite) {
		x.withSnapshots = x.clone(x.cut())
		r := x.replica()
		allocate := func(off int64) (hasFlushedData bool) {
			synctest.Wait() // No work in the background may read the disk's fields while they change.
			x.d.skip = func(what, path string) bool {
				hasFlushedData = hasFlushedData || (what == "flush" && isDataFile(path))
				return false
			}
			noErr(x.t, r.allocateHoles([]peer.Extent{between(off, off+peer.CloneChunk)}, r.dataExtents, nil))

			return hasFlushedData
		}

		got := []bool{allocate(0), allocate(peer.CloneChunk)}

		synctest.Wait()
		x.d.full = true
		if do(x.t, x.s, x.command(chunk, filled(sumBlock, 1))).Err == nil {
			x.t.Fatal("a first write has succeeded in a full pool, want an error")
		}
		synctest.Wait()
		x.d.full = false

		if got = append(got, allocate(chunk)); !slices.Equal(got, []bool{true, false, true}) {
			x.t.Errorf("got flushes of the data %v, want one after the opening and one after the failure", got)
		}
	})
}
