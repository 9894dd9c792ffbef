package replica

import (
	"bytes"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// These tests combine corruption and a crash with a further event, such as a repair, a full pool or a failed flush.

func blockOfByte(b byte) []byte { return bytes.Repeat([]byte{b}, sumBlock) }

// TestCrashDuringAReadRepairKeepsTheGoodCopy cuts the power after the first block of a repair, which has given its
// sequence number only to the bad member.
func TestCrashDuringAReadRepairKeepsTheGoodCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.nodes[0].refuse = func(c *peer.Call) error {
			if c.Kind == peer.Write && c.Repair && c.Off > nearby {
				return peer.ErrLost
			}
			return nil
		}
		s.takeOver(0, 1)
		s.rot(0, nearby)
		s.rot(0, nearby+sumBlock)
		s.wantRead(nearby, 2*sumBlock)
		time.Sleep(time.Millisecond)

		s.blackout()
		s.nodes[0].refuse = nil
		s.takeOver(1, 0)

		s.wantWhole()
	})
}

// TestCrashAfterAReadRepairKeepsTheGoodCopy has a second bad block in the region of a repair that has succeeded.
func TestCrashAfterAReadRepairKeepsTheGoodCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.rot(0, lastWrite)
		s.rot(0, nearby)
		s.wantRead(lastWrite, sumBlock)
		time.Sleep(5 * time.Second)

		s.blackout()
		s.takeOver(1, 0)

		s.wantWhole()
	})
}

func TestCrashAfterAResyncKeepsTheGoodCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.cutPower(1)
		s.takeOver(0)
		s.resync(1, false) // Only the joiner gets the number of the seal.

		s.blackout()
		s.rot(1, nearby)
		s.takeOver(0, 1)

		s.wantWhole()
	})
}

// ackedOnlyOnFirst is a write that was acknowledged, and that the disk of node 1 has lost.
func ackedOnlyOnFirst(s *rotSite, newSeq peer.Seq) {
	s.write(lastWrite, blockOfByte(1))
	s.closeMirror()

	seq := s.call(0, peer.Command{Kind: peer.ReadIntents}).Active[0].Seq + newSeq
	noErr(s.t, s.call(0, write(s.vol.ID, nearby, blockOfByte(2), seq)).Err)
	copy(s.want[nearby:], blockOfByte(2))
}

func TestSecondResyncStillKnowsThatTheJoinerHasLostAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		ackedOnlyOnFirst(s, 1)
		s.blackout()
		s.takeOver(0)
		s.write(0, blockOfByte(3))

		// The first attempt copies one block, and loses its session before it comes to the suspect one.
		s.boot(1)
		s.nodes[1].session = &lateLoss{s.nodes[1].session}
		if s.tryResync(1, false) == nil {
			t.Fatal("the first resync should fail")
		}
		time.Sleep(time.Second)

		s.fence(s.nodes[1])
		s.resync(1, false)

		s.wantWhole()
	})
}

// lateLoss is a session that is lost a moment after it is asked about a chunk other than the first.
type lateLoss struct{ peer.Session }

func (s *lateLoss) Submit(c *peer.Call) {
	if c.Kind != peer.Digests || c.Off == 0 {
		s.Session.Submit(c)
		return
	}

	time.AfterFunc(100*time.Millisecond, func() {
		c.Response = peer.Response{Err: peer.ErrLost}
		c.Done(c)
	})
}

func TestSnapshotDoesNotChangeAfterABackupHasReadIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.writeAgain(nearby)
		s.blackout()
		s.rot(0, nearby) // An unfinished write looks the same.
		s.boot(0)

		var seen []byte
		var once atomic.Bool
		read := func() []byte {
			b := make([]byte, sumBlock)
			noErr(t, s.call(0, peer.Command{Kind: peer.ReadSnapshot, Point: peer.SnapshotPoint{ID: ids.ID{9}},
				Off: nearby, Len: sumBlock, Data: b}).Err)
			return b
		}
		s.nodes[1].refuse = func(c *peer.Call) error { // between CheckBlocks and the correction
			if c.Kind == peer.Read && c.Off == nearby && !once.Swap(true) {
				seen = read()
			}
			return nil
		}

		s.takeOver(0)
		s.snapshot(0, s.vol.ID, ids.ID{9})
		if s.tryResync(1, false) == nil {
			t.Fatal("the first resync should end, because its correction is refused")
		}
		time.Sleep(time.Second)
		s.resync(1, false)

		if now := read(); !bytes.Equal(now, seen) {
			t.Errorf("the snapshot should keep %q, but has %q", seen[:9], now[:9])
		}
	})
}

func TestResyncKeepsTheGoodBlockIfACorrectionFails(t *testing.T) {
	for name, node := range map[string]int{"the member has no space": 0, "one read of the joiner fails": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRotSite(t, rotOptions{})
				s.writeAgain(nearby)
				s.blackout()
				s.rot(0, nearby)
				s.nodes[node].refuse = func(c *peer.Call) error {
					switch {
					case node == 0 && c.Kind == peer.Write && c.Repair:
						return peer.ErrNoSpace
					case node == 1 && c.Kind == peer.Read && c.Off == nearby:
						return peer.ErrMedium
					}
					return nil
				}
				s.takeOver(0)

				err := s.tryResync(1, false)
				if at := firstDifference(s.stored(1), s.want); at >= 0 {
					t.Errorf("the returning replica should keep its good block at %d; the resync ends with %v", at, err)
				}
			})
		})
	}
}

func TestFailedWriteDuringAResyncKeepsTheGoodBlock(t *testing.T) {
	for name, isProved := range map[string]bool{"a suspect block": false, "a corrupt block": true} {
		runLost(t, name, rotOptions{}, func(s *rotSite) {
			s.write(rotRegion, blockOfByte(1))
			s.write(0, blockOfByte(1))
			if !isProved {
				s.writeAgain(rotRegion + nearby)
			}

			s.blackout()
			s.rot(0, rotRegion+nearby)
			s.nodes[0].refuse = func(c *peer.Call) error {
				if c.Kind == peer.Write && c.Off == rotRegion+sumBlock {
					return peer.ErrNoSpace
				}
				return nil
			}
			s.takeOver(0)
			s.boot(1)
			s.nodes[1].session = &slowDigests{s.nodes[1].session}

			go func() {
				time.Sleep(10 * time.Millisecond)
				_ = s.request(block.Write, rotRegion+sumBlock, sumBlock, blockOfByte(2))
			}()

			// The reconciliation after the failed write ends a resync if it meets a block that no member can read.
			err := s.tryResync(1, false)
			if isProved && errors.Is(err, mirror.ErrUnreadable) {
				time.Sleep(time.Second)
				err = s.tryResync(1, false)
			}
			noErr(s.t, err)

			for i := range s.nodes {
				got := s.stored(i)[rotRegion+nearby:][:sumBlock]
				if !bytes.Equal(got, s.want[rotRegion+nearby:][:sumBlock]) {
					s.t.Errorf("node %d should have the good block, but has %q", i, got[:9])
				}
			}
		})
	}
}

// slowDigests is a session that takes a second for each digest in the first region.
type slowDigests struct{ peer.Session }

func (s *slowDigests) Submit(c *peer.Call) {
	if c.Kind == peer.Extents || c.Kind == peer.Digests && c.Off < rotRegion {
		time.AfterFunc(time.Second, func() { s.Session.Submit(c) })
		return
	}

	s.Session.Submit(c)
}

func TestFailedFlushesOfOneMemberDoNotMakeRotValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.write(lastWrite, blockOfByte(1))
		s.rot(0, nearby)

		for range 2 {
			s.failFlush(0)
			s.wantRead(rotRegion, sumBlock)
			s.write(rotRegion, blockOfByte(2))
		}
		time.Sleep(rotSettle)

		s.scrub()
		s.wantWhole()
	})
}
