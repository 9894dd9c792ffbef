package share

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/nfs"
)

// degradedShare is a share with the files "large" and "small", whose other replica can become eligible.
type degradedShare struct {
	heldShare
	large, small        nfs.Ref
	isEligible          atomic.Bool
	snapshots, writable atomic.Int64
}

func newDegradedShare(t *testing.T) *degradedShare {
	s := &degradedShare{heldShare: newHeldShare(t, 16<<20)}
	s.large, s.small = s.store("large", 4<<20), s.store("small", 64<<10)
	s.writable.Store(1 << 30)
	s.snapshots.Store(1)

	s.failOver()
	s.freedAfterRest()
	s.isEligible.Store(true)

	return s
}

// failOver opens the share again. The former leader has committed the operations last, and zeroed nothing since.
func (s *degradedShare) failOver(last ...filetree.Op) {
	s.Close(nil)
	s.must(s.volume.Propose(s.t.Context(), filetree.Batch{Ops: last}))

	next, err := Open(s.t.Context(), Config{ID: ids.Volume{5}, Device: s.volume, Catalog: s.volume, Now: time.Now,
		DefersZeroing: s.isEligible.Load,
		SnapshotCount: func() int { return int(s.snapshots.Load()) },
		Writable:      func(ids.Volume) int64 { return s.writable.Load() },
		Log:           slog.New(slog.DiscardHandler)})
	s.must(next, err)

	s.t.Cleanup(func() { next.Close(nil) })
	s.Share = next
}

// deleteHeldFile deletes a file that a snapshot holds, before the replica becomes eligible.
func (s *degradedShare) deleteHeldFile() {
	s.isEligible.Store(false)
	s.volume.change(func() { s.volume.heldBelow, s.volume.isFull = 16<<20, true })

	setSize(s.t, s.Share, s.client, s.small, 0)
	s.freedAfterRest()
	s.isEligible.Store(true)
}

func (s heldShare) must(_ any, err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func (s heldShare) inRoot(name string) nfs.Name { return nfs.Name{Dir: s.Root(), Name: name} }

func removalOf(name string) filetree.Op {
	return filetree.Op{Kind: filetree.Remove, Dir: filetree.Root, Name: name}
}

func TestAwaitedSpaceIsFreedWhileReplicaIsEligible(t *testing.T) {
	for name, free := range map[string]func(s *degradedShare){
		"rm": func(s *degradedShare) { s.must(s.Remove(s.t.Context(), s.client.next(), s.inRoot("small"))) },
		"rm after a failover": func(s *degradedShare) {
			s.failOver()
			s.must(s.Remove(s.t.Context(), s.client.next(), s.inRoot("small")))
		},
		"rm just before a failover": func(s *degradedShare) { s.failOver(removalOf("large")) },
		"a rename over a file": func(s *degradedShare) {
			s.must(s.Rename(s.t.Context(), s.client.next(), s.inRoot("small"), s.inRoot("large")))
		},
		"a truncation": func(s *degradedShare) { setSize(s.t, s.Share, s.client, s.large, 4096) },
		"a create that truncates": func(s *degradedShare) {
			how := nfs.Create{Mode: nfs3.Unchecked, Attr: mode()}
			how.Attr.Size = new(uint64(0))
			s.must(s.Create(s.t.Context(), s.client.next(), s.inRoot("large"), how))
		},
		"zeros": func(s *degradedShare) { write(s.t, s.Share, s.large, 0, make([]byte, 1<<20)) },
		"a deleted snapshot": func(s *degradedShare) {
			s.deleteHeldFile()
			s.snapshots.Store(0)
			time.Sleep(reviewEvery)
			s.volume.change(func() { s.volume.heldBelow = 0 })
		},
		"a full pool": func(s *degradedShare) {
			s.failOver(removalOf("small"))
			s.writable.Store(0)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newDegradedShare(t)
			free(s)

			if left := s.freedAfterRest(); left != 0 {
				t.Errorf("%s: %d bytes are not zeroed, want none", name, left)
			}
		})
	}
}

func TestIdleShareZeroesNothingWhileReplicaIsEligible(t *testing.T) {
	for name, prepare := range map[string]func(s *degradedShare){
		"an earlier failover":              func(s *degradedShare) { s.failOver() },
		"a full pool":                      func(s *degradedShare) { s.writable.Store(0) },
		"a deleted file that is held":      (*degradedShare).deleteHeldFile,
		"a snapshot that has held nothing": func(s *degradedShare) { s.snapshots.Store(0) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newDegradedShare(t)
			prepare(s)
			s.volume.change(func() { s.volume.queries = 0 })

			s.freedAfterRest()
			s.failOver()
			s.freedAfterRest()

			s.volume.change(func() {
				if s.volume.queries > 0 {
					t.Errorf("%s: got %d requests to zero, want none", name, s.volume.queries)
				}
			})
		})
	}
}
