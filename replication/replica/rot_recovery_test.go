package replica

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// lastWrite is the offset of the block that a host writes just before the fault.
const lastWrite = 64 << 10

// rotPlaces are the distances between that write and the block that rots.
var rotPlaces = []struct {
	name string
	off  int64
}{
	{"in the next block", lastWrite + sumBlock},
	{"in the same chunk", lastWrite + 64<<10},
	{"in the same region", lastWrite + 512<<10},
	{"in a quiet region", rotRegion + lastWrite},
}

// recovery is one way in which replicas are copied, accepted or checksummed again. It gets the node that boots first
// or leads, the other node, and a function that lets the block rot.
type recovery struct {
	name    string
	options rotOptions
	run     func(s *rotSite, first, second int, rot func())
}

// afterResync returns a recovery in which one node serves alone after a blackout, until the other one is back.
func afterResync(meanwhile func(s *rotSite, first int)) func(s *rotSite, first, second int, rot func()) {
	return func(s *rotSite, first, second int, rot func()) {
		s.blackout()
		rot()
		s.takeOver(first)
		meanwhile(s, first)
		s.resync(second, false)
	}
}

func reconciliation(s *rotSite, first, second int, rot func()) {
	s.blackout()
	rot()
	s.takeOver(first, second)
}

func recoveries() []recovery {
	atOnce := func(*rotSite, int) {}

	return []recovery{
		{name: "resync after the nodes have lost power in turn", run: func(s *rotSite, first, second int, rot func()) {
			s.cutPower(second)
			s.takeOver(first)
			s.write(lastWrite, blockOfByte(1))
			afterResync(atOnce)(s, first, second, rot)
		}},
		{name: "resync after a second crash", run: afterResync(func(s *rotSite, first int) {
			s.write(lastWrite, blockOfByte(1))
			s.blackout()
			s.takeOver(first)
		})},
		{name: "resync after a snapshot of the lone member", run: afterResync(func(s *rotSite, first int) {
			s.snapshot(first, s.vol.ID, ids.ID{9})
		})},
		{name: "reconciliation after a backup has begun", run: func(s *rotSite, first, second int, rot func()) {
			s.blackout()
			rot()
			for i := range s.nodes {
				s.boot(i)
				s.call(i, peer.Command{Kind: peer.ReadSnapshot, Point: peer.SnapshotPoint{ID: beforeCrash},
					Len: rotSize, Data: make([]byte, rotSize)})
			}
			s.takeOver(first, second)
		}},
		{name: "reconciliation", run: reconciliation},
		{name: "reconciliation of a clone", options: rotOptions{isClone: true}, run: reconciliation},
		{name: "reconciliation of three", options: rotOptions{nodes: 3},
			run: func(s *rotSite, first, second int, rot func()) {
				s.blackout()
				rot()
				s.takeOver(first, second, 2)
			}},
		{name: "reconciliation after a second crash", run: func(s *rotSite, first, second int, rot func()) {
			s.blackout()
			rot()
			s.boot(first)
			s.boot(second)
			time.Sleep(rotSettle)
			reconciliation(s, first, second, atNoTime)
		}},
		{name: "resync", run: afterResync(atOnce)},
		{name: "resync of a clone", options: rotOptions{isClone: true}, run: afterResync(atOnce)},
		{name: "resync of two of three", options: rotOptions{nodes: 3},
			run: func(s *rotSite, first, second int, rot func()) {
				afterResync(atOnce)(s, first, second, rot)
				s.resync(2, false)
			}},
		{name: "resync after a day and a scrub", run: afterResync(func(s *rotSite, _ int) {
			time.Sleep(24 * time.Hour)
			s.scrub()
		})},
		{name: "resync after I/O nearby", run: afterResync(func(s *rotSite, _ int) {
			s.wantRead(lastWrite, sumBlock)
			for _, place := range rotPlaces {
				s.wantRead(place.off+sumBlock, sumBlock)
				s.write(place.off+16<<10, random(sumBlock))
			}
		})},
		{name: "resync under another leader", run: afterResync(func(s *rotSite, first int) {
			time.Sleep(rotSettle)
			s.takeOver(first)
		})},
		{name: "resync after a move", run: afterResync(func(s *rotSite, first int) {
			s.move(first)
			s.takeOver(first)
		})},
		{name: "resync of a node that has crashed alone", run: func(s *rotSite, first, second int, rot func()) {
			s.cutPower(second)
			s.takeOver(first)
			rot()
			s.resyncPastCorruption(second)
		}},
		{name: "readmission", run: func(s *rotSite, first, second int, rot func()) {
			s.cutPower(first)
			s.takeOver(second)
			afterResync(atOnce)(s, first, second, rot)
		}},
		{name: "failed flush", run: func(s *rotSite, first, second int, rot func()) {
			s.takeOver(first, second)
			time.Sleep(rotSettle)
			s.write(lastWrite, random(2 * sumBlock)[:sumBlock])
			rot()
			s.failFlush(first)
			s.failFlush(second)
			s.wantRead(0, rotSize)
		}},
		{name: "quick restart", run: func(s *rotSite, first, second int, rot func()) {
			s.takeOver(first, second)
			rot()
			s.restartQuickly(second)
		}},
		{name: "move", run: func(s *rotSite, first, second int, rot func()) {
			rot()
			s.move(first)
			s.takeOver(first, second)
		}},
	}
}

func atNoTime() {}

// TestRotMeetsEveryRecovery lets one block rot on either side, near to and far from the last write, and boots the nodes
// in either order. The good copy must survive, also in what a rollback or a clone reads.
func TestRotMeetsEveryRecovery(t *testing.T) {
	for _, r := range recoveries() {
		eachRot(t, r.name, r.options, func(s *rotSite, first, rotten int, off int64) {
			snapshot := slices.Clone(s.want)

			s.write(lastWrite, random(sumBlock))
			r.run(s, first, 1-first, func() { s.rot(rotten, off) })

			s.scrub()
			s.wantWhole()
			s.wantSnapshot(beforeCrash, snapshot)
		})
	}
}

// TestRotMeetsRecoveriesWithoutChecksumLogs is the same before the upgrade is finished. A replica outside the in-sync
// set corrects nothing then, so it leaves out rot on the only member.
func TestRotMeetsRecoveriesWithoutChecksumLogs(t *testing.T) {
	for _, r := range recoveries() {
		r.options.isUpgrading = true

		eachRot(t, r.name, r.options, func(s *rotSite, first, rotten int, off int64) {
			if rotten == first && !strings.HasPrefix(r.name, "reconciliation") {
				return
			}

			snapshot := slices.Clone(s.want)

			s.write(lastWrite, random(sumBlock))
			r.run(s, first, 1-first, func() { s.rot(rotten, off) })

			s.scrub()
			s.wantWhole()
			s.wantSnapshot(beforeCrash, snapshot)
		})
	}
}

// TestRotMeetsARescue is the same for a replica that is ahead. No checksum lets it win, so the good copy is either the
// member's, or is in the rescued snapshot.
func TestRotMeetsARescue(t *testing.T) {
	eachRot(t, "rescue", rotOptions{}, func(s *rotSite, first, rotten int, off int64) {
		second, rescued := 1-first, ids.ID{9}
		before := slices.Clone(s.want)

		// The member has written nearby, and has lost the write that only the other replica has now.
		s.write(lastWrite-sumBlock, before[lastWrite-sumBlock:][:sumBlock])
		s.closeMirror()
		copy(s.want[lastWrite:], random(sumBlock))
		noErr(s.t, s.call(second, write(s.vol.ID, lastWrite, random(sumBlock), 100)).Err)

		s.blackout()
		s.rot(rotten, off)
		s.takeOver(first)
		s.boot(second)
		s.snapshot(second, s.vol.ID, rescued)

		// A block that is known to be corrupt on the only member keeps the other replica out until it is rewritten.
		if err := s.tryResync(second, true); err != nil && (rotten != first || off < rotRegion) {
			s.t.Fatalf("the resync should succeed, but ends with: %v", err)
		}

		s.wantInSnapshot(second, rescued, lastWrite, s.want)
		if rotten == first {
			s.wantInSnapshot(second, rescued, off, s.want)
			return
		}

		s.want = before
		s.wantWhole()
	})
}

// eachRot runs a test for each node that boots first, each node whose block rots, and each place of that block.
func eachRot(t *testing.T, name string, o rotOptions, test func(s *rotSite, first, rotten int, off int64)) {
	for first := range 2 {
		for rotten := range 2 {
			for k, place := range rotPlaces {
				if testing.Short() && (first > 0 || k > 0) {
					continue
				}

				t.Run(fmt.Sprintf("%s/node %d first/rot on node %d/%s", name, first, rotten, place.name),
					func(t *testing.T) {
						synctest.Test(t, func(t *testing.T) { test(newRotSite(t, o), first, rotten, place.off) })
					})
			}
		}
	}
}

// resyncPastCorruption is a resync that may need a block which the only member knows to be corrupt. Nothing proves that
// the returning replica's version is current, so it must stay untouched until a host has written the block again.
func (s *rotSite) resyncPastCorruption(i int) {
	s.t.Helper()

	err := s.tryResync(i, false)
	if !errors.Is(err, mirror.ErrUnreadable) {
		noErr(s.t, err)
		return
	}

	if at := firstDifference(s.stored(i), s.want); at >= 0 {
		s.t.Fatalf("the returning replica should keep its good block at %d", at)
	}

	lost := s.m.Status().Corruption.Unreadable[0]
	s.write(lost.Off, s.want[lost.Off:lost.End()])
	s.resync(i, false)
}

// failFlush makes a flush of another file fail on a node, whose disk loses what it has not flushed.
func (s *rotSite) failFlush(i int) {
	d := s.nodes[i].disk

	f, err := d.Open("/state/other", 1)
	if err != nil {
		noErr(s.t, d.Create("/state/other", 512, false))
		f, err = d.Open("/state/other", 1)
	}
	noErr(s.t, err)

	sums := s.file(i, "sums")

	d.mu.Lock()
	sums.data = sums.data.Clone()
	d.fails = func(path string) bool { return path == "/state/other" }
	d.mu.Unlock()

	if f.Flush() == nil {
		s.t.Fatal("the flush should fail")
	}
}

// restartQuickly cuts the power of a node, and boots it before the mirror has asked for it.
func (s *rotSite) restartQuickly(i int) {
	s.t.Helper()

	s.mu.Lock()
	s.isPaused = true
	s.mu.Unlock()

	s.cutPower(i)
	s.boot(i)

	s.mu.Lock()
	s.isPaused = false
	s.mu.Unlock()

	time.Sleep(time.Second)

	if got := len(s.m.Status().Members); got != len(s.nodes) {
		s.t.Fatalf("all %d replicas should stay members, but %d do", len(s.nodes), got)
	}
}

// firstDifference returns the offset of the first block in which two contents differ, or -1.
func firstDifference(got, want []byte) int {
	for off := 0; off < len(want); off += sumBlock {
		if !bytes.Equal(got[off:][:sumBlock], want[off:][:sumBlock]) {
			return off
		}
	}

	return -1
}

func (s *rotSite) wantRead(off, n int64) {
	s.t.Helper()

	got, err := s.read(off, n)
	if err != nil {
		s.t.Fatalf("a host should read %d bytes at %d, but gets: %v", n, off, err)
	}

	if at := firstDifference(got, s.want[off:][:n]); at >= 0 {
		s.t.Fatalf("a host should read what it has written at %d, but reads %q", off+int64(at), got[at:][:9])
	}
}

// wantWhole checks that all replicas have what hosts have written, and that no region stays active.
func (s *rotSite) wantWhole() {
	s.t.Helper()

	time.Sleep(rotSettle)
	s.wantRead(0, rotSize)

	for i := range s.nodes {
		got := s.stored(i)
		if at := firstDifference(got, s.want); at >= 0 {
			s.t.Errorf("node %d should have what the host has written at %d, but has %q", i, at, got[at:][:9])
		}

		if active := s.call(i, peer.Command{Kind: peer.ReadIntents}).Active; len(active) > 0 {
			s.t.Errorf("node %d should have no active region at rest, but has %v", i, active)
		}
	}
}

func (s *rotSite) wantInSnapshot(i int, point ids.ID, off int64, want []byte) {
	s.t.Helper()

	got := make([]byte, sumBlock)
	err := s.call(i, peer.Command{Kind: peer.ReadSnapshot, Point: peer.SnapshotPoint{ID: point}, Off: off,
		Len: sumBlock, Data: got}).Err

	if err != nil || !bytes.Equal(got, want[off:][:sumBlock]) {
		s.t.Errorf("the snapshot should have the good block at %d, but has %q (%v)", off, got[:9], err)
	}
}

// wantSnapshot checks what a rollback and a clone would read from each replica. A block may be unreadable on one of
// them, because another one then supplies it. It must never have wrong bytes.
func (s *rotSite) wantSnapshot(point ids.ID, want []byte) {
	s.t.Helper()

	clone := ids.Volume{3}
	for i := range s.nodes {
		s.create(i, clone, peer.CloneSource{Volume: s.vol.ID, Point: point, Size: rotSize})
	}

	readers := map[string]peer.Command{
		"a rollback": {Kind: peer.ReadSnapshot, Point: peer.SnapshotPoint{ID: point}},
		"a clone":    {Kind: peer.Read, Volume: clone},
	}

	for reader, c := range readers {
		for _, place := range rotPlaces {
			good := 0

			for i := range s.nodes {
				c.Off, c.Len, c.Data = place.off, sumBlock, make([]byte, sumBlock)

				switch err := s.call(i, c).Err; {
				case err == nil && bytes.Equal(c.Data, want[c.Off:][:sumBlock]):
					good++
				case !errors.Is(err, peer.ErrMedium):
					s.t.Errorf("%s should read the good block at %d on node %d, but reads %q (%v)", reader, c.Off, i,
						c.Data[:9], err)
				}
			}

			if good == 0 {
				s.t.Errorf("%s should read the block at %d on some node, but none has it", reader, place.off)
			}
		}
	}
}
