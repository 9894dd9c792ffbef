package replica

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// These tests are about suspect blocks that an undo log proves to be corrupt (checksum/DESIGN.md, "Proving
// corruption").

// usesOfABlock has the ways in which node 0 uses the block nearby while it is the only member. A use may fail.
var usesOfABlock = map[string]func(s *rotSite){
	"a host's read":       func(s *rotSite) { s.read(nearby, sumBlock) },
	"a read of a sector":  func(s *rotSite) { s.read(nearby+512, 512) },
	"copy-on-write":       func(s *rotSite) { s.write(nearby+sumBlock, random(sumBlock)) },
	"a discard beside it": func(s *rotSite) { s.discard(nearby+sumBlock, sumBlock) },
	"saving ahead": func(s *rotSite) {
		for off := int64(nearby - 12*undo.Chunk); off < nearby; off += undo.Chunk {
			s.write(off, random(undo.Chunk))
		}
	},
	"a backup": func(s *rotSite) { s.readSnapshot(0, beforeCrash, nearby) },
	"a backup of a new snapshot": func(s *rotSite) {
		s.snapshot(0, s.vol.ID, night)
		s.readSnapshot(0, night, nearby)
	},
	"the digests for a standby": func(s *rotSite) {
		s.call(0, peer.Command{Kind: peer.SnapshotDigests, Point: peer.SnapshotPoint{ID: beforeCrash}, Len: rotSize})
	},
	"a clone's read": func(s *rotSite) {
		s.call(0, peer.Command{Kind: peer.Read, Volume: s.clone(0), Off: nearby, Len: sumBlock,
			Data: make([]byte, sumBlock)})
	},
	"a clone's first write": func(s *rotSite) { s.call(0, write(s.clone(0), nearby+sumBlock, random(sumBlock), 1)) },
	"a pruning": func(s *rotSite) {
		for off := int64(nearby - 2*undo.Chunk); off < nearby; off += undo.Chunk { // It reads ahead of these chunks.
			s.writeAgain(off)
		}

		target := peer.SnapshotPoint{ID: beforeCrash}
		s.call(0, peer.Command{Kind: peer.Prune, Point: target, Len: rotSize, Strict: true})
	},
	"a comparison": func(s *rotSite) {
		s.call(0, peer.Command{Kind: peer.Digests, Len: rotRegion, Grain: peer.DigestBlock})
	},
	"a scrub":      (*rotSite).scrub,
	"the verifier": func(*rotSite) { time.Sleep(rotSettle) },
}

func (s *rotSite) discard(off, n int64) {
	s.t.Helper()

	noErr(s.t, s.request(block.Zero, off, n, nil))
	clear(s.want[off:][:n])
}

// clone makes a clone of the first snapshot on a node.
func (s *rotSite) clone(i int) ids.Volume {
	v := ids.Volume{4}
	s.create(i, v, peer.CloneSource{Volume: s.vol.ID, Point: beforeCrash, Size: rotSize})

	return v
}

func (s *rotSite) readSnapshot(i int, point ids.ID, off int64) ([]byte, error) {
	b := make([]byte, sumBlock)
	c := peer.Command{Kind: peer.ReadSnapshot, Point: peer.SnapshotPoint{ID: point}, Off: off, Len: sumBlock, Data: b}

	return b, s.call(i, c).Err
}

// wantRefused checks that node 0 gives the block nearby neither to a host nor to a reader of the snapshot.
func (s *rotSite) wantRefused() {
	s.t.Helper()

	if got, err := s.readSnapshot(0, beforeCrash, nearby); !errors.Is(err, peer.ErrMedium) {
		s.t.Errorf("a read of the snapshot should end with a medium error, but returns %q (%v)", got[:9], err)
	}
	if got, err := s.read(nearby, sumBlock); !errors.Is(err, block.ErrMedium) {
		s.t.Errorf("a host's read should end with a medium error, but returns %q (%v)", got[:9], err)
	}
}

// eachUse runs a test for each use of a block.
func eachUse(t *testing.T, test func(t *testing.T, use func(*rotSite))) {
	for name, use := range usesOfABlock {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, use) })
		})
	}
}

func TestNoUseMakesAnUnwrittenRottenBlockValid(t *testing.T) {
	eachUse(t, func(t *testing.T, use func(*rotSite)) {
		s := newRotSite(t, rotOptions{}).crashWithRot(nearby)

		use(s)

		s.wantRefused()
		time.Sleep(rotSettle)
		s.wantUnverified()
	})
}

func TestUnwrittenRottenBlockStaysCorruptAfterASecondCrash(t *testing.T) {
	eachUse(t, func(t *testing.T, use func(*rotSite)) {
		s := newRotSite(t, rotOptions{}).crashWithRot(nearby)

		use(s)
		s.blackout()
		s.takeOver(0)

		s.wantRefused()
	})
}

func TestGoodCopyOfAnUnwrittenRottenBlockOutlastsAnyUse(t *testing.T) {
	eachUse(t, func(t *testing.T, use func(*rotSite)) {
		s := newRotSite(t, rotOptions{}).crashWithRot(nearby)
		neighbour := slices.Clone(s.want[nearby+sumBlock:][:sumBlock])

		use(s)

		if bytes.Equal(neighbour, s.want[nearby+sumBlock:][:sumBlock]) {
			s.resync(1, false)
			s.wantWhole()

			return
		}

		// After a write to its chunk, nothing shows that the returning replica has the block's last version.
		s.keepAndJoin(1)
		s.wantInSnapshot(1, keptPoint, nearby, s.want)
	})
}

func TestOlderVersionNeverRepairsAnUnwrittenBlockWhoseChecksumWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.cutPower(1)
		s.writeAndLoseChecksum(lostAt, blockOfByte(2))
		s.snapshot(0, s.vol.ID, night)

		for range 20 { // The log forgets the record of that write.
			s.write(rotRegion, random(rotRegion))
		}
		s.crashWithRot()

		s.keepAndJoin(1)

		s.wantLost()
	})
}

func TestMarkOfTheVerifierOutlastsItsProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{})
		s.write(lastWrite, random(sumBlock))
		s.blackout()
		s.rot(0, nearby)

		s.boot(0) // Without a leader, nothing else flushes the checksums.
		time.Sleep(rotSettle)
		noErr(t, s.call(0, peer.Command{Kind: peer.DropSnapshot, Point: peer.SnapshotPoint{ID: beforeCrash}}).Err)
		time.Sleep(rotSettle)

		s.blackout()
		s.takeOver(0)

		if got, err := s.read(nearby, sumBlock); !errors.Is(err, block.ErrMedium) {
			t.Errorf("a host's read should end with a medium error, but returns %q (%v)", got[:9], err)
		}
	})
}

func TestBadSectorCostsNoUnwrittenBlockItsChecksum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const unwritten, written = nearby + sumBlock, nearby + undo.Chunk

		s := newRotSite(t, rotOptions{nodes: 1})
		s.writeAgain(written)
		s.blackout()
		s.rot(0, nearby)
		s.failSector(0, unwritten)
		s.failSector(0, written)

		s.takeOver(0)
		time.Sleep(rotSettle)

		if active := s.call(0, peer.Command{Kind: peer.ReadIntents}).Active; len(active) > 0 {
			t.Errorf("a bad sector should keep no region active, but %v are", active)
		}

		got := s.nodes[0].store.pools[0].find(s.vol.ID).sums.StoredSum(unwritten / sumBlock)
		if want := peer.BlockHash(s.want[unwritten:][:sumBlock]); got != want {
			t.Errorf("the bad sector should keep its checksum %x, but has %x", want, got)
		}

		s.wantRefused()
	})
}

func TestOnlyReplicaRefusesAnUnwrittenRottenBlockUntilItIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRotSite(t, rotOptions{nodes: 1})
		s.write(lastWrite, random(sumBlock))
		s.blackout()
		s.rot(0, nearby)
		s.takeOver(0)
		time.Sleep(rotSettle)

		s.wantRefused()
		s.write(nearby+512, random(512))
		s.wantRefused()

		s.write(nearby, random(sumBlock))
		s.wantWhole()
	})
}

// TestResyncSealsNoRotIntoASnapshot overwrites a block on the member that has rotted on the replica which is away.
func TestResyncSealsNoRotIntoASnapshot(t *testing.T) {
	for name, o := range map[string]rotOptions{"a volume": {}, "a clone": {isClone: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRotSite(t, o)
				snapshot := slices.Clone(s.want)

				s.rot(1, nearby)
				s.write(lastWrite, random(sumBlock))
				s.cutPower(1)
				s.write(nearby, random(sumBlock))

				s.boot(1)
				s.snapshot(1, s.vol.ID, night) // as a leader does before a resync
				s.resync(1, false)

				s.wantWhole()
				s.wantSnapshot(beforeCrash, snapshot)
			})
		})
	}
}

// TestUnfinishedWriteIsNeverTakenForCorruption has the ways in which the newest undo log lacks the chunk of a write
// that a power cut has interrupted.
func TestUnfinishedWriteIsNeverTakenForCorruption(t *testing.T) {
	newSnapshot := func(s *rotSite) {
		s.takeOver(0)
		s.snapshot(0, s.vol.ID, night)
	}

	for name, meanwhile := range map[string]func(s *rotSite){
		"a write has begun another log": func(s *rotSite) {
			s.takeOver(0)
			s.write(0, random(sumBlock))
		},
		"a snapshot was made since": newSnapshot,
		"the former snapshot was deleted, too": func(s *rotSite) {
			newSnapshot(s)
			noErr(s.t, s.call(0, peer.Command{Kind: peer.DropSnapshot, Point: peer.SnapshotPoint{ID: beforeCrash}}).Err)
			time.Sleep(rotSettle)
		},
		"the log is damaged": func(s *rotSite) {
			names, err := s.nodes[0].disk.List(movePaths[0] + "/" + dirReplicas + "/" + s.vol.ID.String())
			noErr(s.t, err)

			logs := slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, undo.Prefix) })
			s.file(0, slices.Min(logs)).data.CorruptMedia(undo.Chunk+512, random(1024), true)
			s.takeOver(0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newRotSite(t, rotOptions{})
				s.write(lastWrite, random(sumBlock))
				s.blackoutDuringWrite(0, nearby, blockOfByte(7))

				meanwhile(s)
				s.blackout()
				s.takeOver(0)
				time.Sleep(rotSettle)

				s.wantRead(nearby, sumBlock)
			})
		})
	}
}

func TestPruningAcceptsNoSuspectBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := crashedWithRot(t, nearby)

		target := peer.SnapshotPoint{ID: beforeCrash}
		noErr(t, s.call(0, peer.Command{Kind: peer.Prune, Point: target, Len: rotSize, Strict: true}).Err)
		s.resync(1, false)

		s.wantWhole()
	})
}
