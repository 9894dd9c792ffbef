package daemons

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/replication/undo"
)

// These are the nodes of a tightSite, by the kind of their pool.
const diskNode, directoryNode = 0, 1

// corruptOldBytes changes one block of a saved chunk that has a pattern, in the undo logs of the directory pool.
func (s *tightSite) corruptOldBytes(value byte) {
	s.T.Helper()

	isDone := false
	corrupt := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || isDone || !strings.HasPrefix(entry.Name(), "undo.") {
			return err
		}

		log, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err
		}
		defer log.Close()

		chunk := make([]byte, undo.Chunk)
		for off := int64(0); !isDone; off += undo.Chunk {
			if _, err := log.ReadAt(chunk, off); err != nil {
				return nil // this log has no such chunk
			}

			if bytes.Equal(chunk, pattern(undo.Chunk, value)) {
				_, err = log.WriteAt([]byte("rot"), off)
				isDone = true
			}
		}

		return errors.Join(err, log.Sync())
	}
	s.Must(filepath.WalkDir(s.Nodes[directoryNode].Config.Pools[0], corrupt))

	if !isDone {
		s.T.Fatalf("expected a saved chunk with the pattern %d, got none", value)
	}
}

// loseNode kills a node, and writes until its replica has left the in-sync set.
func (s *tightSite) loseNode(node int) {
	s.T.Helper()
	waitNodeListStored(s.Site)
	settled(s.Site)
	killNodes(s.Site, node)

	s.Must(s.write(0, 1, 9))
	s.eventually("one replica in sync", func(st api.Status) bool { return len(st.Volumes) == 1 && synced(st) == 1 })
}

// TestRollbackPastLockedSnapshotNeedsNoFreeByte: as with a real file system, the guest has written some blocks both
// before and after the locked snapshot. Other guests have taken the last bytes of both pools.
func TestRollbackPastLockedSnapshotNeedsNoFreeByte(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	fillers := []*filler{newFiller(s.Site, "node1"), newFiller(s.Site, "node2")}

	s.Must(s.write(0, 6, 2))
	s.snapshot(api.NewSnapshot{Name: "locked", LockedUntil: time.Now().Add(time.Hour)})
	s.encrypt(4)

	for _, f := range fillers {
		f.fillPool()
	}

	_, err := s.restore(api.RollbackRequest{DiscardCurrent: true})
	s.Must(err)

	s.disk = login(s.Site, "v")
	check(t, s.disk, 0, oneMiB, 1) // This waits for the end of the rollback.
	s.disk.Close()

	for _, f := range fillers {
		f.purge()
	}

	s.expectClean(2*6+8, diskNode, directoryNode) // the locked snapshot, and preallocated space
	s.expectSnapshot("locked", 0, 6, 2)
	s.expectSnapshot("locked", 6, guestMiB, 1)
}

// TestAcceptedLossDoesNotWaitForDeadNode: only the dead node can read one block of the snapshot. Its pool is full when
// it returns.
func TestAcceptedLossDoesNotWaitForDeadNode(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	s.encrypt(0)
	s.loseNode(diskNode)
	s.corruptOldBytes(1)

	_, err := s.restore(api.RollbackRequest{DiscardCurrent: true})
	if err == nil || !strings.Contains(err.Error(), "--accept-loss") {
		t.Fatalf("expected a refusal that names --accept-loss, got %v", err)
	}

	_, err = s.restore(api.RollbackRequest{DiscardCurrent: true, AcceptLoss: true})
	s.Must(err)
	s.expectOneLostBlock()

	awaitTrue(t, "the event about the lost block", func() (bool, any) {
		events, err := s.Client().EventsFrom(t.Context(), 0, 100, "critical")
		isReport := func(e api.Event) bool { return e.Kind == "rollback-incomplete" }

		return slices.ContainsFunc(events, isReport), err
	})

	startNodes(s.Site, diskNode)
	s.eventually("both replicas in sync", bothInSync)
	s.expectUse(0, diskNode, directoryNode)

	killNodes(s.Site, directoryNode)
	s.expectOneLostBlock()
	s.expectSnapshot("clean", 0, guestMiB, 1)
}

// expectOneLostBlock checks that the volume has the clean data in all blocks but one.
func (s *tightSite) expectOneLostBlock() {
	s.T.Helper()
	s.disk = login(s.Site, "v")

	differing, data := 0, make([]byte, oneMiB)
	for at := range int64(guestMiB) {
		s.Must(s.disk.ReadAt(s.Ctx, data, at<<20))
		differing += len(data) - bytes.Count(data, []byte{1})
	}

	if differing != 4096 {
		s.T.Errorf("expected that 4096 bytes keep their newer content, got %d", differing)
	}
}

// TestRollbackInPlaceReplacesOneThatWaits: an ordinary rollback waits for the only node that can read its target.
func TestRollbackInPlaceReplacesOneThatWaits(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	s.Must(s.write(0, 8, 2))
	s.snapshot(api.NewSnapshot{Name: "later"})
	s.Must(s.write(0, 8, 3))
	s.loseNode(diskNode)
	s.corruptOldBytes(2)

	first, err := s.restoreTo("later", api.RollbackRequest{})
	s.Must(err)

	second, err := s.restore(api.RollbackRequest{DiscardCurrent: true})
	s.Must(err)

	if want := []string{"later", first.Before}; !slices.Equal(second.Newer.Discarded, want) {
		t.Errorf("expected that the snapshots %v are deleted, got %+v", want, second.Newer)
	}

	s.expectClean(0, directoryNode)
}

// TestRollbackInPlaceCanBeRedirected: the admin has chosen the wrong snapshot, and corrects that while the deleted data
// goes back in rounds.
func TestRollbackInPlaceCanBeRedirected(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	s.Must(s.write(0, 24, 2))
	s.snapshot(api.NewSnapshot{Name: "later"})

	for at := int64(0); at < guestMiB; at += 4 {
		s.Must(s.disk.Zero(t.Context(), at<<20, 4<<20))
	}

	_, err := s.restoreTo("later", api.RollbackRequest{DiscardCurrent: true})
	s.Must(err)

	// With AcceptLoss the preflight reads no data, so it is far shorter than the first rollback.
	second, err := s.restore(api.RollbackRequest{DiscardCurrent: true, AcceptLoss: true})
	s.Must(err)

	if !slices.Equal(second.Newer.Discarded, []string{"later"}) {
		t.Errorf("expected that the former target is deleted, got %+v", second.Newer)
	}

	s.expectClean(0, diskNode, directoryNode)
}
