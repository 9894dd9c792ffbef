package replica

import (
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// night is a snapshot that a test makes between two failures.
var night = ids.ID{9}

// TestRepairNeverChangesASnapshot has all the ways in which a snapshot on a healthy disk holds a suspect block, while
// another replica has the bytes of that block's stored checksum. Each returns the snapshot and its content.
func TestRepairNeverChangesASnapshot(t *testing.T) {
	newer := blockOfByte(7)

	// readmit lets node 1 serve in the place of node 0, which then returns.
	readmit := func(s *rotSite, meanwhile func()) {
		s.blackout()
		s.takeOver(1)
		meanwhile()
		s.resync(0, false)
	}

	for name, run := range map[string]func(s *rotSite, former []byte) (ids.ID, []byte){
		"a backup has read an unfinished write": func(s *rotSite, _ []byte) (ids.ID, []byte) {
			s.blackoutDuringWrite(0, nearby, newer)
			s.takeOver(0)
			s.snapshot(0, s.vol.ID, night)
			s.wantInSnapshot(0, night, nearby, s.want)

			content := slices.Clone(s.want)
			readmit(s, atNoTime)

			return night, content
		},
		"a host puts the former bytes back": func(s *rotSite, former []byte) (ids.ID, []byte) {
			s.write(nearby, newer)
			s.blackout()
			s.takeOver(0)
			s.snapshot(0, s.vol.ID, night)

			content := slices.Clone(s.want)
			readmit(s, func() { s.write(nearby, former) })

			return night, content
		},
		"a write of the former bytes has reached one member": func(s *rotSite, former []byte) (ids.ID, []byte) {
			s.write(nearby, newer)
			s.blackout()
			s.takeOver(0)
			s.snapshot(0, s.vol.ID, night)
			s.boot(1)
			s.closeMirror()
			noErr(s.t, s.call(1, write(s.vol.ID, nearby, former, 100)).Err)

			content := slices.Clone(s.want)
			s.takeOver(1, 0)

			return night, content
		},
		"a rollback in place has freed the old bytes": func(s *rotSite, _ []byte) (ids.ID, []byte) {
			content := slices.Clone(s.want)
			s.write(nearby, newer)
			s.snapshotAll(night)

			s.write(nearby, content[nearby:][:sumBlock])
			for i := range s.nodes {
				noErr(s.t, s.call(i, peer.Command{Kind: peer.Prune, Point: peer.SnapshotPoint{ID: beforeCrash},
					Len: rotSize, Strict: true}).Err)
			}

			s.cutPower(0)
			s.takeOver(1)
			s.write(nearby, newer)
			s.resync(0, false)

			return beforeCrash, content
		},
		"a rescue has saved a write that the member lacks": func(s *rotSite, _ []byte) (ids.ID, []byte) {
			s.closeMirror()
			noErr(s.t, s.call(0, write(s.vol.ID, nearby, newer, 100)).Err)

			content := slices.Clone(s.want)
			copy(content[nearby:], newer)

			s.blackout()
			s.takeOver(1)
			s.boot(0)
			s.snapshot(0, s.vol.ID, night)
			s.resync(0, true)

			return night, content
		},
		"somebody has read an unfinished write in a rescue": func(s *rotSite, _ []byte) (ids.ID, []byte) {
			s.blackoutDuringWrite(0, nearby, newer)
			s.takeOver(1)
			s.boot(0)
			s.snapshot(0, s.vol.ID, night)
			s.wantInSnapshot(0, night, nearby, s.want)
			s.resync(0, true)

			return night, s.want
		},
	} {
		beforeAndAfterUpgrade(t, name, rotOptions{}, func(s *rotSite) {
			s.write(lastWrite, random(sumBlock))

			point, content := run(s, slices.Clone(s.want[nearby:][:sumBlock]))
			s.scrub()

			s.wantInSnapshot(0, point, nearby, content)
		})
	}
}

func (s *rotSite) snapshotAll(point ids.ID) {
	for i := range s.nodes {
		s.snapshot(i, s.vol.ID, point)
	}
}

// TestSnapshotThatHoldsASuspectBlockSurvivesTheUpgrade has a snapshot as 0.6.0 may leave it, and
// finishes the upgrade before the replica returns.
func TestSnapshotThatHoldsASuspectBlockSurvivesTheUpgrade(t *testing.T) {
	beforeAndAfterUpgrade(t, "site", rotOptions{}, func(s *rotSite) {
		former := slices.Clone(s.want[nearby:][:sumBlock])
		s.write(nearby, blockOfByte(7))
		s.blackout()
		s.takeOver(0)
		s.snapshot(0, s.vol.ID, night)
		content := slices.Clone(s.want)

		s.blackout()
		s.isUpgrading.Store(false)
		s.takeOver(1)
		s.write(nearby, former)
		s.resync(0, false)

		s.wantInSnapshot(0, night, nearby, content)
		s.wantWhole()
	})
}
