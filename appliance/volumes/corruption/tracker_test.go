package corruption

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/block"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

func withSite(t *testing.T, test func(*site)) {
	synctest.Test(t, func(t *testing.T) { test(newSite(t)) })
}

func TestRangesSurviveAFailoverAndEndWithTheirRewrite(t *testing.T) {
	withSite(t, func(s *site) {
		s.bad = blocks(5, 16)
		s.LoseAnswers(1)
		s.hostReads()

		s.lead(s.Nodes[1])
		s.expect("after a failover", blocks(5, 16))

		s.rewrite()
		s.expect("after the rewrite", nil)
	})
}

func TestARewriteThatTheLeaderDidNotRecordIsNoticedByTheNext(t *testing.T) {
	withSite(t, func(s *site) {
		s.bad = blocks(5, 1)
		s.hostReads()

		s.bad = nil
		s.lead(s.Nodes[1])
		s.settle()
		time.Sleep(reverifyDelay)
		s.settle()
		s.expect("under the next leader", nil)
	})
}

func TestAMirrorThatBeganBeforeARangeWasRecordedLearnsOfIt(t *testing.T) {
	withSite(t, func(s *site) {
		s.bad = blocks(5, 1)
		s.hostReads()

		s.mirror = &fakeMirror{s: s}
		s.settle()
		s.expect("under the next mirror", blocks(5, 1))

		s.bad, s.mirror = nil, &fakeMirror{s: s}
		s.settle()
		s.expect("under one that has rewritten the block", nil)
	})
}

func TestSnapshotsThatShareABadBlockAreFoundWithOneRead(t *testing.T) {
	withSite(t, func(s *site) {
		s.snapshot("before")
		s.bad = blocks(5, 1)
		sharing := []ids.ID{s.snapshot("a"), s.snapshot("b")}
		s.hostReads()

		sharing = append(sharing, s.snapshot("c"))
		s.settle()
		s.rewrite()
		s.snapshot("after")
		s.settle()
		s.expect("after the rewrite", nil, "a", "b", "c")

		reads := 0
		for _, id := range sharing {
			reads += s.snapshots[id].reads
		}
		if reads != 1 {
			s.t.Errorf("the bad block was read %d times in snapshots, want once", reads)
		}
	})
}

// A range may leave the only list that has it before the snapshots that share its blocks were checked.
func TestSnapshotsAreCheckedForARangeThatHasLeftItsList(t *testing.T) {
	cases := map[string]func(s *site){
		"rewritten before the first check of a new leader": func(s *site) {
			s.snapshot("a")
			s.recordWithoutChecks()

			s.lead(s.Nodes[1])
			s.collect()
			s.rewrite()
		},
		"rewritten while the check of a new leader fails": func(s *site) {
			x := s.snapshots[s.snapshot("a")]
			s.recordWithoutChecks()

			x.err = block.ErrHeld
			s.lead(s.Nodes[1])
			s.settle()
			s.rewrite()
			x.err = nil
		},
		"rewritten just after the snapshot was taken": func(s *site) {
			s.hostReads()
			s.snapshot("a")
			s.rewrite()
		},
		"rewritten before the mirror's list was copied": func(s *site) {
			s.snapshot("a")
			s.report(controller.Finding{Kind: controller.VolumeRangeLost, Range: s.bad[0]})
			s.rewrite()
		},
		"rewritten before the snapshot was in the catalog": func(s *site) {
			s.hostReads()
			s.rewrite()
			s.snapshots[s.snapshot("a")].bad = blocks(5, 16)
		},
		"deleted with another snapshot before the first check of a new leader": func(s *site) {
			s.snapshot("a")
			other := s.snapshot("b")
			s.recordInSnapshot(other)

			s.lead(s.Nodes[1])
			s.collect()
			s.drop(other)
		},
		"deleted with another snapshot while the check of a new leader fails": func(s *site) {
			x := s.snapshots[s.snapshot("a")]
			other := s.snapshot("b")
			s.recordInSnapshot(other)

			x.err, x.diffErr = block.ErrHeld, block.ErrHeld
			s.lead(s.Nodes[1])
			s.settle()
			s.drop(other)
			x.err, x.diffErr = nil, nil
		},
	}

	for name, leaveList := range cases {
		t.Run(name, func(t *testing.T) {
			withSite(t, func(s *site) {
				s.bad = blocks(5, 16)
				leaveList(s)

				time.Sleep(lastRetry)
				s.settle()
				s.expect("after the checks", nil, "a")
				if got := s.known().Snapshots[0].Unreadable; !slices.Equal(got, blocks(5, 16)) {
					s.t.Errorf("the snapshot lists %v, want %v", got, blocks(5, 16))
				}
			})
		})
	}
}

func TestASnapshotThatKeepsFailingDoesNotHideNewSuspects(t *testing.T) {
	withSite(t, func(s *site) {
		x := s.snapshots[s.snapshot("a")]
		x.err = block.ErrHeld
		s.report(controller.Finding{Kind: controller.SnapshotReadFailed, Range: block.Extent{Len: maxSuspectBytes}})
		s.settle()

		s.bad = blocks(maxSuspectBytes/4096+5, 1)
		s.report(controller.Finding{Kind: controller.SnapshotReadFailed, Range: s.bad[0]})
		s.settle()
		s.expect("after the second failed read", s.bad)
	})
}

func TestAHostThatRetriesABadBlockCausesNoReadsOfSnapshots(t *testing.T) {
	withSite(t, func(s *site) {
		x := s.snapshots[s.snapshot("a")]
		s.bad = blocks(5, 1)
		s.hostReads()

		before := x.reads
		for range 200 {
			s.report(controller.Finding{Kind: controller.VolumeRangeLost, Range: s.bad[0]})
			s.settle()
		}

		if x.reads != before {
			s.t.Errorf("the snapshot was read %d more times, want no more reads", x.reads-before)
		}
	})
}

func TestAFailedBackupRevealsTheVolumesBadBlockAfterItsSnapshotIsGone(t *testing.T) {
	withSite(t, func(s *site) {
		s.bad = blocks(70, 2)
		s.report(controller.Finding{Kind: controller.SnapshotReadFailed, Snapshot: ids.New(), Range: blocks(0, 256)[0]})
		s.settle()
		s.expect("after the backup", blocks(70, 2))
	})
}

func TestAnAcceptanceCoversNewSnapshotsButNoNewLoss(t *testing.T) {
	withSite(t, func(s *site) {
		s.bad = blocks(5, 1)
		s.snapshot("a")
		s.hostReads()
		s.Do(catalog.AcceptLoss{Volumes: []ids.Volume{s.volume.ID}})

		s.lead(s.Nodes[1])
		s.snapshot("b")
		s.settle()
		s.expect("after the acceptance", nil)

		s.rewrite()
		s.bad = blocks(5, 1)
		s.hostReads()
		s.expect("when the rewritten block is lost again", blocks(5, 1))
	})
}

func TestAScrubListsAndUnlistsTheRangesOfSnapshots(t *testing.T) {
	withSite(t, func(s *site) {
		id := s.snapshot("a")
		s.snapshots[id].bad = blocks(9, 1)
		s.report(controller.Finding{Kind: controller.SnapshotRangeLost, Snapshot: id, Range: blocks(9, 1)[0]})
		s.report(controller.Finding{Kind: controller.SnapshotsScrubbed, Differing: map[ids.ID]int64{id: 4096}})
		s.settle()

		s.lead(s.Nodes[1])
		s.expect("after the first scrub", nil, "a")
		if got := s.known().Snapshots[0]; got.Differing != 4096 || !slices.Equal(got.Unreadable, blocks(9, 1)) {
			s.t.Errorf("got %+v, want the range and the differing bytes of the scrub", got)
		}

		s.settle()
		s.snapshots[id].bad = nil
		s.report(controller.Finding{Kind: controller.SnapshotsScrubbed})
		s.settle()
		if got := s.known().Snapshots; len(got) > 0 {
			s.t.Errorf("got %+v after a scrub without findings, want nothing", got)
		}
	})
}

func TestACheckThatFailsBacksOff(t *testing.T) {
	withSite(t, func(s *site) {
		s.bad = blocks(5, 1)
		x := s.snapshots[s.snapshot("a")]
		x.err = block.ErrHeld
		s.hostReads()

		for range 200 {
			s.settle()
		}
		if x.reads > 8 {
			s.t.Errorf("the bad block was read %d times in ten minutes, want at most 8", x.reads)
		}

		x.err = nil
		time.Sleep(lastRetry)
		s.settle()
		s.expect("when the node is back", blocks(5, 1), "a")
	})
}

func TestTheCountOfAScrubStandsUntilItsRangesAreKnown(t *testing.T) {
	withSite(t, func(s *site) {
		s.Do(catalog.RecordScrub{Epoch: s.State().Epoch, Volume: s.volume.ID,
			Report: catalog.ScrubReport{Ended: time.Now(), Unreadable: 16384}})
		if !s.known().HasUnacceptedLoss() {
			s.t.Fatal("no loss is known, although the scrub of a former release has counted one")
		}

		s.bad = blocks(5, 1)
		s.hostReads()
		s.rewrite()
		if got := s.known(); got.HasUnacceptedLoss() {
			s.t.Errorf("got %+v after the rewrite, want no loss", got)
		}
	})
}

func TestASnapshotThatNoReplicaHasIsLostAsAWhole(t *testing.T) {
	withSite(t, func(s *site) {
		s.snapshot("a")
		for _, p := range s.volume.Replicas {
			s.Do(catalog.SetCompleteSnapshots{Epoch: s.State().Epoch, Volume: s.volume.ID, Pool: p.Pool})
		}
		s.settle()
		s.expect("when the last copy is gone", nil, "a")

		s.Do(catalog.AcceptLoss{Volumes: []ids.Volume{s.volume.ID}})
		s.expect("after the acceptance", nil)

		gone := catalog.SetCompleteSnapshots{Epoch: s.State().Epoch, Volume: s.volume.ID, Pool: s.pool()}
		back := gone
		back.Snapshots = []ids.ID{s.State().Snapshots[s.volume.ID][0].ID}
		s.Do(back)
		s.Do(gone)
		s.expect("when it has returned, and is lost again", nil, "a")
	})
}
