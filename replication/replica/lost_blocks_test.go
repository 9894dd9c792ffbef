package replica

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/checksum"
)

// lostAt is the offset of the block that no member can read. It is in the region of lastWrite.
const lostAt = 512 << 10

// keptPoint is the snapshot point that keeps a joiner's version of that block.
var keptPoint = ids.ID{7}

// oneBlock returns the range of the block at off.
func oneBlock(off int64) []block.Extent { return []block.Extent{{Off: off, Len: sumBlock}} }

// keptIn says that a snapshot keeps the block at off.
func keptIn(point ids.ID, off int64) []mirror.KeptSnapshot {
	return []mirror.KeptSnapshot{{ID: point, Ranges: oneBlock(off)}}
}

// badBlocks has the ways in which a block becomes unreadable on node 0.
var badBlocks = map[string]func(s *rotSite){
	"rot":          func(s *rotSite) { s.rot(0, lostAt) },
	"a bad sector": func(s *rotSite) { s.failSector(0, lostAt) },
	"a lost block": func(s *rotSite) { s.put(0, lostAt, make([]byte, sumBlock)) },
}

func (s *rotSite) failSector(i int, off int64) {
	data, d := s.file(i, fileData), s.nodes[i].disk

	d.mu.Lock()
	defer d.mu.Unlock()

	data.badSectors = append(data.badSectors, off)
}

// runLost runs a subtest on a new site.
func runLost(t *testing.T, name string, o rotOptions, test func(s *rotSite)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(newRotSite(t, o)) })
	})
}

// crashAfterWrite makes a node leave with an active region, which its resync then compares in full.
func (s *rotSite) crashAfterWrite(i int) {
	s.write(lastWrite, random(sumBlock))
	s.cutPower(i)
	s.write(rotRegion, random(sumBlock))
}

func (s *rotSite) dropSnapshots() {
	for i := range s.nodes {
		noErr(s.t, s.call(i, peer.Command{Kind: peer.DropSnapshot, Point: peer.SnapshotPoint{ID: beforeCrash}}).Err)
	}
}

// joinWithPoison is a resync after the upgrade is finished.
func (s *rotSite) joinWithPoison(i int, j mirror.Joiner) error {
	if s.nodes[i].store == nil {
		s.boot(i)
	}

	j.Place, j.MayPoison, j.Accepted = s.nodes[i].place, true, []peer.EpochRange{{Lo: 1, Hi: s.epoch}}
	noErr(s.t, s.m.StartResync(s.t.Context(), j))

	return <-s.ended
}

// keepAndJoin does what the controller does for a replica whose version of a lost block is not proved.
func (s *rotSite) keepAndJoin(i int) {
	s.t.Helper()

	if err := s.joinWithPoison(i, mirror.Joiner{}); !errors.Is(err, mirror.ErrUnreadable) {
		s.t.Fatalf("the resync should wait until the joiner's version is kept, but ends with: %v", err)
	}

	s.snapshot(i, s.vol.ID, keptPoint)
	kept := mirror.KeptSnapshot{ID: keptPoint, Ranges: []block.Extent{{Len: rotSize}}}
	noErr(s.t, s.joinWithPoison(i, mirror.Joiner{KeptIn: []mirror.KeptSnapshot{kept}}))
}

// wantLost checks that no host and no replica can read the lost block, and that hosts can read all others.
func (s *rotSite) wantLost() {
	s.t.Helper()

	if got, err := s.read(lostAt, sumBlock); !errors.Is(err, block.ErrMedium) {
		s.t.Fatalf("a host should get a medium error, but reads %q (%v)", got[:9], err)
	}

	s.wantRead(0, lostAt)
	s.wantRead(lostAt+sumBlock, rotSize-lostAt-sumBlock)
}

func TestProvedBlockOfAJoinerRepairsTheMembers(t *testing.T) {
	absences := map[string]func(s *rotSite){
		"a crash, proved by the written grains": func(s *rotSite) {
			s.dropSnapshots()
			s.crashAfterWrite(1)
		},
		"a crash of the leader, proved by the written grains": func(s *rotSite) {
			s.dropSnapshots()
			s.write(lastWrite, random(sumBlock))
			s.closeMirror()
			s.cutPower(1)
			s.takeOver(0)
		},
		"a long absence, proved by the stored grains": func(s *rotSite) {
			s.dropSnapshots()
			s.crashAfterWrite(1)
			time.Sleep(rotSettle)
		},
		"a restart of the member, proved by the undo log": func(s *rotSite) {
			s.crashAfterWrite(1)
			s.blackout()
			s.takeOver(0)
			time.Sleep(rotSettle)
		},
	}

	for kind, o := range map[string]rotOptions{"a volume": {}, "a clone": {isClone: true}} {
		for absence, leave := range absences {
			for fault, spoil := range badBlocks {
				runLost(t, kind+"/"+absence+"/"+fault, o, func(s *rotSite) {
					leave(s)
					spoil(s)

					s.resync(1, false)

					s.wantNotice(mirror.Repaired, lostAt, sumBlock)
					s.wantWhole()
					if got := s.m.Status().Corruption.OrNone().Unreadable; len(got) > 0 {
						s.t.Errorf("no range should be listed as unreadable, but %v is", got)
					}
				})
			}
		}
	}
}

func TestUndoLogProvesABlockWhenEverythingIsCompared(t *testing.T) {
	for name, off := range map[string]int64{"in the middle": lostAt, "the first block": 0} {
		runLost(t, name, rotOptions{}, func(s *rotSite) {
			snapshot := slices.Clone(s.want)
			s.crashAfterWrite(1)
			s.rot(0, off)

			s.resync(1, true)

			s.wantWhole()
			s.wantInSnapshot(0, beforeCrash, off, snapshot)
		})
	}
}

func TestJoinerRepairsAllMembers(t *testing.T) {
	runLost(t, "two members", rotOptions{nodes: 3}, func(s *rotSite) {
		s.crashAfterWrite(2)
		s.rot(0, lostAt)
		s.failSector(1, lostAt)

		s.resync(2, false)

		s.wantWhole()
	})
}

func TestProvedJoinerJoinsAlthoughTheRepairFails(t *testing.T) {
	runLost(t, "a disk that refuses the write", rotOptions{}, func(s *rotSite) {
		s.nodes[0].refuse = failRepairs
		s.takeOver(0, 1)
		s.crashAfterWrite(1)
		s.rot(0, lostAt)

		s.resync(1, false)

		s.wantRead(0, rotSize)
	})
}

func TestJoinerRepairsWhatACloneReadsFromItsSource(t *testing.T) {
	runLost(t, "a bad block of the source", rotOptions{}, func(s *rotSite) {
		parent, clone := s.vol.ID, ids.Volume{3}
		for i := range s.nodes {
			s.create(i, clone, peer.CloneSource{Volume: parent, Point: beforeCrash, Size: rotSize})
		}

		s.rot(0, lostAt)
		s.closeMirror()
		s.vol.ID = clone
		s.takeOver(0, 1)
		s.write(lostAt+peer.CloneChunk, random(sumBlock))
		s.crashAfterWrite(1)

		s.resync(1, false)

		s.wantRead(0, rotSize)
		if err := s.call(0, peer.Command{Kind: peer.Checksums, Len: rotSize}).Err; err != nil {
			s.t.Errorf("the member should be repaired, but fails with: %v", err)
		}
	})
}

// unproved has the states in which node 1 is away, and has a version of the lost block that must not win. Each function
// returns that version.
var unproved = map[string]func(s *rotSite) []byte{
	"the block was written since": func(s *rotSite) []byte {
		s.crashAfterWrite(1)
		s.write(lostAt, blockOfByte(2))
		s.rot(0, lostAt)

		return s.stored(1)
	},
	"the member has lost the write of the checksum": func(s *rotSite) []byte {
		s.crashAfterWrite(1)
		s.writeAndLoseChecksum(lostAt, blockOfByte(2))

		return s.stored(1)
	},
	"it has lost that, and its record of grains": func(s *rotSite) []byte {
		s.crashAfterWrite(1)
		s.writeAndLoseChecksum(lostAt, blockOfByte(2))

		missed := s.file(0, fileMissed).data

		s.nodes[0].disk.mu.Lock()
		missed.CorruptMedia(0, make([]byte, missed.Size()), true)
		s.nodes[0].disk.mu.Unlock()

		return s.stored(1)
	},
	"the joiner's block has rotted, and was accepted": func(s *rotSite) []byte {
		s.writeAgain(lostAt) // So no undo log proves the joiner's block corrupt.
		s.dropSnapshots()
		s.crashAfterWrite(1)
		s.rot(0, lostAt)
		s.rot(1, lostAt+512)

		s.boot(1)
		read := peer.Command{Kind: peer.Read, Off: lostAt, Len: sumBlock, Data: make([]byte, sumBlock)}
		noErr(s.t, s.call(1, read).Err)

		return s.stored(1)
	},
	"the member has a deliberately wrong checksum": func(s *rotSite) []byte {
		s.crashAfterWrite(1)
		s.rot(0, lostAt)
		s.write(lostAt+1024, random(512))

		return s.stored(1)
	},
	"the member has a CRC": func(s *rotSite) []byte {
		s.isUpgrading.Store(true)
		s.write(lostAt, superblock(1))
		time.Sleep(rotSettle)
		s.isUpgrading.Store(false)

		s.crashAfterWrite(1)
		s.rot(0, lostAt)

		return s.stored(1)
	},
}

// writeAndLoseChecksum is a write after which node 0 has the block's former checksum.
func (s *rotSite) writeAndLoseChecksum(off int64, data []byte) {
	sums, disk := s.file(0, checksum.FileName).data, s.nodes[0].disk

	disk.mu.Lock()
	before := sums.Read(0, sums.Size())
	disk.mu.Unlock()

	s.write(off, data)
	time.Sleep(rotSettle)

	disk.mu.Lock()
	defer disk.mu.Unlock()

	sums.CorruptMedia(0, before, true)
}

func TestUnprovedBlockIsKeptAndNeverServed(t *testing.T) {
	for kind, o := range map[string]rotOptions{"a volume": {}, "a clone": {isClone: true}} {
		for name, leave := range unproved {
			runLost(t, kind+"/"+name, o, func(s *rotSite) {
				older := leave(s)

				s.keepAndJoin(1)

				s.wantLost()
				s.scrub()
				s.wantLost()
				s.wantInSnapshot(1, keptPoint, lostAt, older)

				// The mark outlasts a crash, also in an active region of the only member.
				s.write(lastWrite, random(sumBlock))
				s.blackout()
				s.takeOver(1)
				s.wantLost()
			})
		}
	}
}

func TestJoinersBlockOutlastsAWriteBesideTheRottenOne(t *testing.T) {
	for kind, o := range map[string]rotOptions{"a volume": {}, "a clone": {isClone: true}} {
		for fault, spoil := range badBlocks {
			runLost(t, kind+"/"+fault, o, func(s *rotSite) {
				good := slices.Clone(s.want)
				spoil(s)
				s.write(lastWrite, random(sumBlock))
				s.blackout()
				s.takeOver(0)

				// Now neither the written grains nor the undo log can prove that the block is unchanged.
				s.write(lostAt+sumBlock, random(sumBlock))
				s.keepAndJoin(1)

				s.wantLost()
				s.wantInSnapshot(1, keptPoint, lostAt, good)
				s.wantInSnapshot(1, beforeCrash, lostAt, good)

				noErr(s.t, s.m.ReplaceUnreadable(s.t.Context(), lostAt, good[lostAt:][:sumBlock]))
				s.wantWhole()
			})
		}
	}
}

func TestUnprovedBlockStaysUntouchedUntilItIsKept(t *testing.T) {
	for name, j := range map[string]mirror.Joiner{
		"no snapshot":                    {},
		"a snapshot that is gone":        {KeptIn: keptIn(keptPoint, lostAt)},
		"a snapshot with other bytes":    {KeptIn: keptIn(beforeCrash, lostAt)},
		"a snapshot for another block":   {KeptIn: keptIn(night, lostAt+sumBlock)},
		"a replica that was not in sync": {IsNew: true},
	} {
		runLost(t, name, rotOptions{}, func(s *rotSite) {
			s.write(lostAt, blockOfByte(1))
			unproved["the block was written since"](s)
			s.boot(1)
			s.snapshot(1, s.vol.ID, night)

			if err := s.joinWithPoison(1, j); !errors.Is(err, mirror.ErrUnreadable) {
				s.t.Fatalf("the resync should fail at the block, but ends with: %v", err)
			}

			got := make([]byte, sumBlock)
			err := s.call(1, peer.Command{Kind: peer.Read, Off: lostAt, Len: sumBlock, Data: got}).Err
			if err != nil || !bytes.Equal(got, blockOfByte(1)) {
				s.t.Errorf("the joiner should still read its version, but reads %q (%v)", got[:9], err)
			}
		})
	}
}

func TestJoinersVersionOutlastsAPassingFaultOfItsDisk(t *testing.T) {
	runLost(t, "a bad cable", rotOptions{}, func(s *rotSite) {
		older := unproved["the block was written since"](s)
		s.failSector(1, lostAt)

		err := s.joinWithPoison(1, mirror.Joiner{BadSectors: oneBlock(lostAt + sumBlock)})
		if !errors.Is(err, mirror.ErrUnreadable) {
			s.t.Fatalf("the resync should wait for the joiner's disk, but ends with: %v", err)
		}

		s.file(1, fileData).badSectors = nil
		s.keepAndJoin(1)

		s.wantInSnapshot(1, keptPoint, lostAt, older)
	})
}

// TestLostChecksumOfASuspectBlockIsNeverSilent has the limit of invariant 49: the member cannot tell this from rot.
func TestLostChecksumOfASuspectBlockIsNeverSilent(t *testing.T) {
	runLost(t, "a crash with an active region", rotOptions{}, func(s *rotSite) {
		s.cutPower(1)
		s.writeAndLoseChecksum(lostAt, blockOfByte(2))

		for range 20 { // The log forgets the record of that write.
			s.write(rotRegion, random(rotRegion))
		}
		s.crashWithRot()

		s.resync(1, false)

		s.wantNotice(mirror.Corrected, lostAt, sumBlock)
	})
}

func TestPoisonLeavesOlderSnapshotsOfTheJoinerReadable(t *testing.T) {
	runLost(t, "a snapshot from before it left", rotOptions{}, func(s *rotSite) {
		snapshot := slices.Clone(s.want)
		unproved["the block was written since"](s)

		s.keepAndJoin(1)

		s.wantInSnapshot(1, beforeCrash, lostAt, snapshot)
	})
}

func TestReplicaWithoutAVersionJoinsAtOnce(t *testing.T) {
	reset := func(s *rotSite) {
		s.boot(1)
		noErr(s.t, s.call(1, peer.Command{Kind: peer.Delete}).Err)
		s.create(1, s.vol.ID, peer.CloneSource{})
	}

	for name, x := range map[string]struct {
		prepare func(s *rotSite)
		joiner  mirror.Joiner
	}{
		"a new replica":       {reset, mirror.Joiner{Empty: true}},
		"an interrupted copy": {reset, mirror.Joiner{IsNew: true}},
		"its block has a bad sector": {func(s *rotSite) { s.failSector(1, lostAt) },
			mirror.Joiner{BadSectors: oneBlock(lostAt)}},
	} {
		runLost(t, name, rotOptions{}, func(s *rotSite) {
			unproved["the block was written since"](s)
			x.prepare(s)

			noErr(s.t, s.joinWithPoison(1, x.joiner))

			s.file(1, fileData).badSectors = nil
			s.wantLost()
			s.blackout()
			s.takeOver(1)
			s.wantLost()
		})
	}
}

func TestReplicaJoinsAlthoughTheFirstBlocksAreLost(t *testing.T) {
	runLost(t, "no seal and no catch-up can use them", rotOptions{}, func(s *rotSite) {
		const lost = 320 << 10

		s.crashAfterWrite(1)
		for off := int64(0); off < lost; off += sumBlock {
			s.rot(0, off)
		}

		s.boot(1)
		noErr(s.t, s.call(1, peer.Command{Kind: peer.Delete}).Err)
		s.create(1, s.vol.ID, peer.CloneSource{})

		noErr(s.t, s.joinWithPoison(1, mirror.Joiner{Empty: true, Durable: 1000}))

		s.wantRead(lost, rotSize-lost)
	})
}

func TestPoisonedBlockIsRepairedWhenTheMembersFaultEnds(t *testing.T) {
	runLost(t, "a bad cable", rotOptions{}, func(s *rotSite) {
		s.crashAfterWrite(1)
		s.write(lostAt, blockOfByte(2))
		s.failSector(0, lostAt)
		s.keepAndJoin(1)
		time.Sleep(time.Second)

		s.file(0, fileData).badSectors = nil
		s.wantRead(lostAt, sumBlock)

		s.wantWhole()
	})
}

func TestReplacementOverwritesOnlyAnUnreadableBlock(t *testing.T) {
	runLost(t, "an older version", rotOptions{}, func(s *rotSite) {
		unproved["the block was written since"](s)
		s.keepAndJoin(1)

		noErr(s.t, s.m.ReplaceUnreadable(s.t.Context(), lostAt, blockOfByte(1)))
		copy(s.want[lostAt:], blockOfByte(1))

		err := s.m.ReplaceUnreadable(s.t.Context(), lostAt, blockOfByte(3))
		if !errors.Is(err, mirror.ErrReadable) {
			s.t.Errorf("a readable block should be left as it is, but the result is: %v", err)
		}
		s.wantWhole()
	})
}
