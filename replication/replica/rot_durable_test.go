package replica

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica/record"
)

func TestLastWriteThatADiskHasSpoiltIsRepaired(t *testing.T) {
	for name, o := range map[string]rotOptions{"a volume": {}, "a clone": {isClone: true}} {
		for recovery, members := range map[string][]int{"reconciliation": {0, 1}, "resync": {0}} {
			t.Run(name+"/"+recovery, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := newRotSite(t, o)
					s.write(lastWrite, blockOfByte(1))
					s.write(nearby, blockOfByte(2))

					s.blackout()
					s.rot(0, lastWrite)
					s.rot(1, nearby)

					s.takeOver(members...)
					if len(members) == 1 {
						s.resync(1, false)
					}

					s.wantWhole()
					s.wantUnverified()
				})
			})
		}
	}
}

func TestPowerCutBetweenWritesLeavesNothingToReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{nodes: 1})
		s.write(lastWrite, random(16*sumBlock))
		s.write(nearby+512, random(512))

		s.blackout()
		s.takeOver(0)

		s.wantWhole()
		s.wantUnverified()
	})
}

// TestEveryUseOfUnverifiedBytesIsReported has the ways in which the bytes of a suspect block reach somebody.
func TestEveryUseOfUnverifiedBytesIsReported(t *testing.T) {
	for name, use := range map[string]func(s *rotSite){
		"a read":              func(s *rotSite) { s.read(nearby, sumBlock) },
		"a read of a sector":  func(s *rotSite) { s.read(nearby+512, 512) },
		"a write of a sector": func(s *rotSite) { s.write(nearby+512, random(512)) },
		"copy-on-write":       func(s *rotSite) { s.write(nearby+sumBlock, random(sumBlock)) },
		"a read of a snapshot": func(s *rotSite) {
			s.snapshot(0, s.vol.ID, night)
			s.wantInSnapshot(0, night, nearby, s.stored(0))
		},
		"a resync without a match": func(s *rotSite) {
			s.rot(1, nearby)
			s.resync(1, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := crashedWithRot(t, nearby)

				use(s)
				time.Sleep(unverifiedDelay + time.Second)

				s.wantUnverifiedAt(nearby)
			})
		})
	}
}

func (s *rotSite) wantUnverifiedAt(off int64) {
	s.t.Helper()

	s.mu.Lock()
	defer s.mu.Unlock()

	if want := (peer.Extent{Off: off, Len: sumBlock}); len(s.unverified) == 0 || s.unverified[0] != want {
		s.t.Errorf("a node should report %v as unverified, but the reports have %v", want, s.unverified)
	}
}

// superblock returns a block that ends with its own CRC-32C, so that all versions have the same CRC-32C.
func superblock(version byte) []byte {
	b := blockOfByte(version)[:sumBlock-4]

	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, record.Castagnoli()))
}

func TestLostWriteOfABlockWithItsOwnCRCIsRepaired(t *testing.T) {
	for name, isUpgrading := range map[string]bool{"written as a hash": false, "converted by a scrub": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRotSite(t, rotOptions{isUpgrading: isUpgrading})
				s.write(0, superblock(2))
				s.isUpgrading.Store(false)
				s.scrub()

				s.put(0, 0, superblock(1))

				s.wantRead(0, sumBlock)
				s.wantWhole()
			})
		})
	}
}

func TestScrubFindsThatBlocksWithEqualCRCsDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{nodes: 3, isUpgrading: true})
		s.write(0, superblock(2))
		s.put(0, 0, superblock(1))

		s.scrub()

		if got := s.reported(mirror.ReplicasDiffer); len(got) != 1 {
			t.Errorf("the scrub should report one difference, but reports %+v", got)
		}
		s.wantWhole()
	})
}

func TestReturningReplicaNeverWinsByACRC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{isUpgrading: true})
		s.write(nearby, superblock(1))
		s.cutPower(1)
		s.write(nearby, superblock(2))

		s.isUpgrading.Store(false)
		s.write(lastWrite, blockOfByte(1))
		s.blackout()
		s.rot(0, nearby)
		copy(s.want, s.stored(0))

		s.takeOver(0)
		s.resync(1, false)

		s.wantWhole()
		s.wantUnverifiedAt(nearby)
	})
}

func TestMoveTrustsNoRecordOfADamagedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{nodes: 1})
		s.write(lastWrite, blockOfByte(1))
		s.write(lastWrite, blockOfByte(2))

		data := s.file(0, fileData).data
		newest := binary.BigEndian.AppendUint32(nil, peer.BlockHash(blockOfByte(2)))
		for off := int64(rotSize); off < data.Size(); off += 512 {
			if bytes.Contains(data.Read(off, 512), newest) {
				s.rot(0, off)
			}
		}

		s.move(0)
		s.takeOver(0)

		s.wantRead(lastWrite, sumBlock)
	})
}
