package replica

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func slowSpeed() diskSpeed { return diskSpeed{rate: 20e6} }

// besideFlood returns the latency of a small write beside writes of 1 MiB to another volume. It also returns the rate
// of those, relative to their rate without the small ones.
func besideFlood(t *testing.T, speed diskSpeed, depth int) (latency time.Duration, rate float64) {
	onTurnsSite(t, 1, func(t *testing.T, s *turnsSite) {
		db, _ := s.volume(s.nodes[0])
		copying, _ := s.volume(s.nodes[0])
		time.Sleep(6 * time.Second)

		s.setSpeed(speed)
		written, lasts := s.flood(copying, depth, 1<<20), time.Duration(1500e6*int64(time.Second)/speed.rate)
		time.Sleep(lasts / 4)

		before := written.Load()
		time.Sleep(lasts)
		alone := written.Load() - before

		s.smallWrites(db, lasts/2)
		before, began := written.Load(), time.Now()
		latency = s.smallWrites(db, lasts)
		rate = float64(written.Load()-before) / float64(alone) * lasts.Seconds() / time.Since(began).Seconds()
	})

	return latency, rate
}

func TestDepthOfANeighboursQueueHardlyDelaysASmallWrite(t *testing.T) {
	// The disk's overhead is estimated from a few commands, so the results vary with the order of the goroutines.
	for name, c := range map[string]struct {
		speed        diskSpeed
		factor, rate float64
	}{
		"slow":         {slowSpeed(), 3, 0.85},
		"hard disk":    {diskSpeed{150e6, 15 * time.Millisecond}, 4, 0.7},
		"consumer SSD": {diskSpeed{500e6, 5 * time.Millisecond}, 4, 0.7},
	} {
		t.Run(name, func(t *testing.T) {
			shallow, _ := besideFlood(t, c.speed, 1)
			deep, rate := besideFlood(t, c.speed, 32)
			t.Logf("beside one: %v; beside 32: %v, which keep %.2f of their rate", shallow, deep, rate)

			if float64(deep) > c.factor*float64(shallow) {
				t.Errorf("a small write took %v beside 32 large ones, want at most %v times %v",
					deep, c.factor, shallow)
			}
			if rate < c.rate {
				t.Errorf("the large writes have %.2f of their rate, want at least %.2f", rate, c.rate)
			}
		})
	}
}

func TestSmallWriteSharesTheFlushOfANeighboursLargeOne(t *testing.T) {
	onTurnsSite(t, 1, func(t *testing.T, s *turnsSite) {
		n := s.nodes[0]
		db, _ := s.volume(n)
		copying, _ := s.volume(n)

		// The pool learns that its flushes are slow, and both regions become active.
		s.setSpeed(diskSpeed{500e6, 5 * time.Millisecond})
		for range 10 {
			noErr(t, writeTo(db, 0, filled(4096, 2)))
			noErr(t, writeTo(copying, 0, filled(1<<20, 2)))
		}

		// The small write is queued behind the large one, and yet is the first to ask for a flush.
		n.disk.longLag.Store(int64(500 * time.Microsecond))

		before, ended := n.disk.flushes.Load(), make(chan error)
		go func() { ended <- writeTo(copying, 0, filled(1<<20, 3)) }()
		time.Sleep(time.Millisecond) // The disk is in the middle of the large write.
		noErr(t, writeTo(db, 0, filled(4096, 3)))
		noErr(t, <-ended)

		if got := n.disk.flushes.Load() - before; got != 1 {
			t.Errorf("the two writes took %d flushes, want 1", got)
		}
	})
}

func TestWindowOfAStreamIsCopiedInStepsOnlyAtASharedDisk(t *testing.T) {
	for _, isShared := range []bool{false, true} {
		onTurnsSite(t, 1, func(t *testing.T, s *turnsSite) {
			n := s.nodes[0]
			db, _ := s.volume(n)
			copying, v := s.volume(n)

			// The queue learns that the disk is slow. Undo logs hold a mutex during I/O, which stops virtual time.
			s.setSpeed(slowSpeed())
			for i := range int64(16) {
				noErr(t, writeTo(copying, i<<20, filled(1<<20, 2)))
			}
			s.setSpeed(diskSpeed{})
			time.Sleep(time.Minute)

			point := peer.SnapshotPoint{ID: ids.New()}
			for _, kind := range []peer.Kind{peer.PrepareSnapshot, peer.BeginSnapshot} {
				must(t, n.session, peer.Command{Kind: kind, Volume: v, Point: point})
			}

			data := filled(32<<10, 2)
			for off := int64(0); off < turnsVolumeSize/2; off += int64(len(data)) {
				if isShared {
					noErr(t, writeTo(db, 0, data[:4096]))
				}
				noErr(t, writeTo(copying, off, data))
				synctest.Wait()
			}

			if got := n.disk.longestRead.Load(); (got <= 1<<20) != isShared {
				t.Errorf("the longest read had %d bytes, want at most 1 MiB only if the disk is shared (%v)",
					got, isShared)
			}
		})
	}
}

func TestNeighbourOnOneDiskRemovesNoMemberButAFailingDiskDoes(t *testing.T) {
	for name, c := range map[string]struct {
		speed     diskSpeed
		isRemoved bool
	}{
		"working":      {slowSpeed(), false},
		"hanging":      {diskSpeed{rate: 20e6, flush: time.Minute}, true},
		"crawling":     {diskSpeed{rate: 1e6}, true},
		"slow flushes": {diskSpeed{rate: 200e6, flush: 700 * time.Millisecond}, true},
	} {
		t.Run(name, func(t *testing.T) {
			onTurnsSite(t, 2, func(t *testing.T, s *turnsSite) {
				shared := s.nodes[1]
				db, _ := s.volume(s.nodes...)
				busy, _ := s.volume(s.nodes...)
				neighbour, _ := s.volume(shared)

				s.setSpeed(slowSpeed())
				s.flood(neighbour, 32, 1<<20)
				s.flood(busy, 32, 256<<10)
				s.smallWrites(db, 5*time.Second)

				shared.disk.speed.Store(&c.speed)
				s.guests.Go(func() { s.smallWrites(db, 2*time.Minute) })
				for i := 0; i < 40 && len(s.removals()) == 0; i++ {
					time.Sleep(time.Second)
				}

				var want []ids.Node
				if c.isRemoved {
					want = append(want, shared.place.Node)
				}
				if got := s.removals(); !slices.Equal(got, want) {
					t.Errorf("the mirrors remove %v, want %v", got, want)
				}
			})
		})
	}
}

func TestCopyDoesNotStarveAndWriteNamesItsNeighbour(t *testing.T) {
	onTurnsSite(t, 1, func(t *testing.T, s *turnsSite) {
		n := s.nodes[0]
		_, db := s.volume(n)
		copying, neighbour := s.volume(n)

		s.setSpeed(slowSpeed())
		s.flood(copying, 32, 1<<20)
		for range 50 {
			must(t, n.session, write(db, 0, filled(4096, 2), 1))
		}

		// A write that comes between two batches of the neighbour does not wait.
		var longest peer.DiskWait
		for range 10 {
			got := must(t, n.session, write(db, 0, filled(4096, 2), 1)).Disk
			if got.Took > longest.Took {
				longest = got
			}
			time.Sleep(20 * time.Millisecond)
		}
		if longest.Neighbour != neighbour {
			t.Errorf("a write has waited %v for %v, want the volume %v", longest.Took, longest.Neighbour, neighbour)
		}

		chunk, began := write(db, 0, filled(256<<10, 2), 1), time.Now()
		chunk.KeepReserve = true
		must(t, n.session, chunk)
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("a chunk of a resync took %v, want it to pass the neighbour's queue of 1.6 s", took)
		}
	})
}

func TestEndOfSessionCancelsTheCommandsThatWaitForTheirTurn(t *testing.T) {
	onTurnsSite(t, 1, func(t *testing.T, s *turnsSite) {
		n := s.nodes[0]
		s.volume(n)
		_, v := s.volume(n)

		s.setSpeed(slowSpeed())
		ended := make(chan error, 32)
		for i := range int64(32) {
			n.session.Submit(&peer.Call{Command: write(v, i<<20, filled(1<<20, 2), 1),
				Done: func(c *peer.Call) { ended <- c.Err }})
		}

		synctest.Wait()
		n.session.Close()
		synctest.Wait()

		if len(ended) < 16 || !errors.Is(<-ended, peer.ErrLost) {
			t.Errorf("%d of 32 writes have ended at once, want most of them to end with ErrLost", len(ended))
		}
	})
}
