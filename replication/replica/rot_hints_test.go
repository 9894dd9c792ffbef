package replica

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// nearby is a block in the region of the last write.
const nearby = lastWrite + 512<<10

// TestOlderVersionNeverWins has all the ways in which the member's block may differ from its stored checksum,
// while the returning replica's block matches that checksum, and yet the member is right.
func TestOlderVersionNeverWins(t *testing.T) {
	newer := random(3 * sumBlock)[:sumBlock]

	// missWrite gives a write only to node 0. The parameter newSeq is 1 if it gets a new sequence number.
	missWrite := func(s *rotSite, newSeq peer.Seq) {
		s.closeMirror()

		seq := s.call(0, peer.Command{Kind: peer.ReadIntents}).Active[0].Seq + newSeq
		noErr(s.t, s.call(0, write(s.vol.ID, nearby, newer, seq)).Err)
		copy(s.want[nearby:], newer)
	}

	for name, test := range map[string]struct {
		options rotOptions
		run     func(s *rotSite)
	}{
		"the replica had left before the crash": {run: func(s *rotSite) {
			s.cutPower(1)
			s.write(nearby, newer)
			s.blackout()
			s.takeOver(0)
		}},
		"a host has written since the crash": {run: func(s *rotSite) {
			s.blackout()
			s.rot(0, nearby)
			s.takeOver(0)
			s.write(nearby, newer)
		}},
		"a host has written a part of the block since": {run: func(s *rotSite) {
			s.blackout()
			s.takeOver(0)
			s.write(nearby+512, newer[:512])
		}},
		"a second crash has taken the checksum of that write": {run: func(s *rotSite) {
			s.blackout()
			s.takeOver(0)
			s.write(nearby, newer)
			s.blackout()
			s.takeOver(0)
		}},
		"a failed flush has taken the checksum of that write": {run: func(s *rotSite) {
			s.blackout()
			s.takeOver(0)
			s.write(nearby, newer)
			s.failFlush(0)
		}},
		"a host has unmapped a block that was a hole already": {run: func(s *rotSite) {
			s.closeMirror()
			seq := s.call(0, peer.Command{Kind: peer.ReadIntents}).Active[0].Seq
			noErr(s.t, s.call(0, peer.Command{Kind: peer.Zero, Len: rotRegion, Seq: seq}).Err)

			s.blackout()
			s.takeOver(0)
			noErr(s.t, s.request(block.Zero, 0, rotRegion, nil))
			clear(s.want[:rotRegion])
		}},
		"a host has read the unfinished write": {run: func(s *rotSite) {
			s.blackoutDuringWrite(0, nearby, newer)
			s.takeOver(0)
			s.wantRead(nearby, sumBlock)
		}},
		"a host has read it before a second crash": {run: func(s *rotSite) {
			s.blackoutDuringWrite(0, nearby, newer)
			s.takeOver(0)
			s.wantRead(nearby, sumBlock)
			s.blackout()
			s.takeOver(0)
		}},
		"a backup has read the unfinished write": {run: func(s *rotSite) {
			s.blackoutDuringWrite(0, nearby, newer)
			s.takeOver(0)
			s.snapshot(0, s.vol.ID, [16]byte{9})
			s.wantInSnapshot(0, [16]byte{9}, nearby, s.want)
		}},
		"the member's checksum log is damaged": {run: func(s *rotSite) {
			s.cutPower(1)
			s.write(nearby, newer)
			s.blackout()
			for off := int64(rotSize); off < s.file(0, fileData).data.Size(); off += sumBlock {
				s.rot(0, off)
			}
			s.takeOver(0)
		}},
		"the upgrade was finished after the crash": {run: func(s *rotSite) {
			s.cutPower(1)
			s.write(nearby, newer)
			s.blackout()
			s.isUpgrading.Store(false)
			s.takeOver(0)
			s.write(lastWrite, newer)
			s.blackout()
			s.takeOver(0)
		}},
		"the volume has got the durability memory": {run: func(s *rotSite) {
			s.cutPower(1)
			s.write(lastWrite, newer)
			s.closeMirror()

			seq := s.call(0, peer.Command{Kind: peer.ReadIntents}).Active[0].Seq
			c := write(s.vol.ID, nearby, newer, seq)
			c.Volatile, c.OfMemoryVolume = true, true
			noErr(s.t, s.call(0, c).Err)

			s.blackout()
			s.put(0, nearby, newer) // The disk has written the data, and nothing else.
			copy(s.want[nearby:], newer)
			s.takeOver(0)
		}},
		"the replica's disk has lost the last write": {run: func(s *rotSite) {
			missWrite(s, 1)
			s.blackout()
			s.takeOver(0)
		}},
		"the replica had the write only in memory": {options: rotOptions{isMemory: true}, run: func(s *rotSite) {
			missWrite(s, 0)
			s.blackout()
			s.takeOver(0)
		}},
	} {
		beforeAndAfterUpgrade(t, name, test.options, func(s *rotSite) {
			s.write(lastWrite, random(sumBlock))

			test.run(s)
			s.resync(1, false)

			s.wantWhole()
			if got := s.reported(mirror.Corrected); len(got) > 0 {
				s.t.Errorf("no block should be corrected, but the notices are %+v", got)
			}
		})
	}
}

// beforeAndAfterUpgrade runs a test on a site without checksum logs, and on one with them.
func beforeAndAfterUpgrade(t *testing.T, name string, o rotOptions, test func(*rotSite)) {
	for _, o.isUpgrading = range []bool{true, false} {
		t.Run(fmt.Sprintf("%s/upgrading=%v", name, o.isUpgrading), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(newRotSite(t, o)) })
		})
	}
}

// crashedWithRot returns a site that node 0 serves alone after a blackout. Some of its blocks have rotted. Hosts have
// written them since the snapshot, so they are only suspect.
func crashedWithRot(t *testing.T, offsets ...int64) *rotSite {
	s := newRotSite(t, rotOptions{})
	for _, off := range offsets {
		s.writeAgain(off)
	}

	return s.crashWithRot(offsets...)
}

// writeAgain writes the bytes that a block has already.
func (s *rotSite) writeAgain(off int64) { s.write(off, slices.Clone(s.want[off:][:sumBlock])) }

// crashWithRot lets some blocks of node 0 rot in a blackout, after which that node serves alone.
func (s *rotSite) crashWithRot(offsets ...int64) *rotSite {
	s.write(lastWrite, random(sumBlock))

	s.blackout()
	for _, off := range offsets {
		s.rot(0, off)
	}
	s.takeOver(0)

	return s
}

func (s *rotSite) wantNotice(code mirror.NoticeCode, off, n int64) {
	s.t.Helper()

	got := s.reported(code)
	if len(got) != 1 || got[0].Node != s.nodes[0].place.Node || got[0].Off != off || got[0].Len != n {
		s.t.Errorf("one notice %q should name %d bytes at %d on the first node, but there are %+v", code, n, off, got)
	}
}

func (s *rotSite) wantUnverified(want ...peer.Extent) {
	s.t.Helper()

	s.mu.Lock()
	defer s.mu.Unlock()

	if !slices.Equal(s.unverified, want) {
		s.t.Errorf("the nodes should report %v as unverified, but report %v", want, s.unverified)
	}
}

func TestBlocksThatAReturningReplicaCorrectsAreReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := crashedWithRot(t, lastWrite+sumBlock, nearby)

		s.resync(1, false)

		s.wantNotice(mirror.Corrected, lastWrite+sumBlock, 2*sumBlock)
	})
}

func TestSuspectBlockThatAHostHasReadIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := crashedWithRot(t, nearby)
		time.Sleep(rotSettle)

		seen, err := s.read(nearby, sumBlock)
		if err != nil {
			t.Fatalf("a hint should fail no read of a host, but the read ends with: %v", err)
		}
		copy(s.want[nearby:], seen)

		s.resync(1, false)

		s.wantWhole()
		s.wantUnverified(peer.Extent{Off: nearby, Len: sumBlock})
	})
}

func TestWriteToTheNextBlockDoesNotCountAsAReadOfASuspectOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := crashedWithRot(t, nearby)
		s.write(nearby+sumBlock, random(sumBlock)) // Its copy-on-write reads both blocks.

		s.resync(1, false)

		s.wantWhole()
	})
}

func TestResyncStopsIfTheMemberCannotTakeTheGoodBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := crashedWithRot(t, nearby)
		s.nodes[0].refuse = failRepairs
		s.takeOver(0)

		if err := s.tryResync(1, false); !errors.Is(err, peer.ErrMedium) {
			t.Errorf("the resync should end with a medium error, but ends with: %v", err)
		}
		if at := firstDifference(s.stored(1), s.want); at >= 0 {
			t.Errorf("the returning replica should keep its good block at %d", at)
		}
	})
}

func failRepairs(c *peer.Call) error {
	if c.Kind == peer.Write && c.Repair {
		return peer.ErrMedium
	}

	return nil
}

// refuseBlockChecks answers as release 0.5.0 does.
func refuseBlockChecks(c *peer.Call) error {
	if c.Kind == peer.CheckBlocks {
		return peer.ErrInvalid
	}

	return nil
}

// TestActiveRegionsAreVerifiedAtTheirRate lets a block rot as soon as the only active region can have been read.
func TestActiveRegionsAreVerifiedAtTheirRate(t *testing.T) {
	for name, nodes := range map[string]int{"the only replica": 1, "a lone member": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRotSite(t, rotOptions{nodes: nodes})
				s.write(lastWrite, random(sumBlock))
				s.blackout()
				s.takeOver(0)

				sums := s.nodes[0].store.pools[0].find(s.vol.ID).sums
				if !sums.HasHints(rotRegion-sumBlock, rotRegion) {
					t.Error("the end of the region should wait for the rate, but is verified at once")
				}

				time.Sleep(rotRegion / rotRate * time.Second)
				s.rot(0, nearby)

				if got, err := s.read(nearby, sumBlock); !errors.Is(err, block.ErrMedium) {
					t.Errorf("the read should end with a medium error, but returns %q (%v)", got[:9], err)
				}
				s.wantRead(lastWrite, sumBlock)
			})
		})
	}
}

func TestOnlyReplicaGetsChecksumsForItsLastWritesAndClearsItsBits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{nodes: 1})
		s.write(lastWrite, random(sumBlock))
		s.blackout()
		s.takeOver(0)

		s.wantWhole()
		s.rot(0, lastWrite)

		if got, err := s.read(lastWrite, sumBlock); !errors.Is(err, block.ErrMedium) {
			t.Errorf("the read should end with a medium error, but returns %q (%v)", got[:9], err)
		}
	})
}

// TestNodeOfTheLastReleaseIsJudgedByWholeChunks checks that a mixed cluster is no worse off than one of that release.
func TestNodeOfTheLastReleaseIsJudgedByWholeChunks(t *testing.T) {
	for old := range 2 {
		for rotten := range 2 {
			synctest.Test(t, func(t *testing.T) {
				s := newRotSite(t, rotOptions{})
				s.nodes[old].refuse = refuseBlockChecks
				s.write(lastWrite, random(sumBlock))

				reconciliation(s, rotten, 1-rotten, func() { s.rot(rotten, nearby) })

				s.wantWhole()
			})
		}
	}
}

func TestReconciliationTakesEachBlockFromTheMemberOnWhichItIsIntact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.write(lastWrite, random(sumBlock))
		before := slices.Clone(s.want)

		reconciliation(s, 0, 1, func() {
			s.rot(0, lastWrite+sumBlock)
			s.rot(1, lastWrite+2*sumBlock)
			s.rot(0, lastWrite+3*sumBlock)
		})

		if got, _ := s.read(0, rotSize); !bytes.Equal(got, before) {
			t.Errorf("the first read should have the good blocks, but differs at %d", firstDifference(got, before))
		}
		s.wantWhole()
	})
}
