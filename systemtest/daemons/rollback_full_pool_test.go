package daemons

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

const (
	// guestMiB is how much data the guest of a tightSite has. That fills more than half of each pool.
	guestMiB = 128
	// overheadMiB is what a pool may use besides: 12 MiB with a fresh snapshot, 3 % of its size after a rollback,
	// and the slop space.
	overheadMiB = 12 + 7 + 3
)

// tightSite has a volume v with a locked snapshot "clean". One replica is on a whole disk, and the other in a directory
// of another size. Node 3 is a witness.
type tightSite struct {
	*testsite.Site
	disk *initiator.Disk
}

func newTightSite(t *testing.T) *tightSite {
	dir := t.TempDir()
	pools := []string{device(t, dir, dir, 0, 240<<20).Path, mount(t, dir, "small", "256M")}
	c := testsite.New(t, testsite.Options{Nodes: 3, Witness: true, Dir: filepath.Join(dir, "cluster"),
		Pool: testsite.Pools(pools...)})

	s := &tightSite{Site: c, disk: export(c, api.NewVolume{Size: (guestMiB + 16) << 20, Replicas: 2})}
	settled(c)
	s.Must(s.write(0, guestMiB, 1))
	s.snapshot(api.NewSnapshot{Name: "clean", LockedUntil: time.Now().Add(time.Hour)})

	return s
}

func (s *tightSite) eventually(what string, holds func(api.Status) bool) {
	s.T.Helper()
	s.Within(2*local.Timeout).AwaitStatus(what, holds)
}

func (s *tightSite) snapshot(n api.NewSnapshot) {
	s.T.Helper()
	n.Volumes = []string{"v"}
	_, err := s.Client().CreateSnapshots(s.Ctx, n)
	s.Must(err)
}

// write fills a range of MiB with a pattern.
func (s *tightSite) write(from, to int64, value byte) error {
	for at := from; at < to; at++ {
		if err := s.disk.WriteAt(s.Ctx, pattern(1<<20, value), at<<20); err != nil {
			return err
		}
	}

	return nil
}

// encrypt overwrites the guest's data from some MiB on, until a pool is full.
func (s *tightSite) encrypt(from int64) {
	s.T.Helper()

	var refused *initiator.StatusError
	if err := s.write(from, guestMiB, 2); !errors.As(err, &refused) {
		s.T.Fatalf("expected that a pool becomes full, got %v", err)
	}
}

func (s *tightSite) restore(g api.RollbackRequest) (api.RollbackResult, error) {
	return s.restoreTo("clean", g)
}

// restoreTo logs the host out, and rolls the volume back as soon as the nodes have noticed that.
func (s *tightSite) restoreTo(snapshot string, g api.RollbackRequest) (out api.RollbackResult, err error) {
	s.disk.Close()
	s.Await("the host to log out", func(ctx context.Context) (bool, error) {
		out, err = s.Client().RestoreFiles(ctx, "v", snapshot, g, func(api.RollbackResult) {})
		return err == nil || !strings.Contains(err.Error(), "is in use"), nil
	})

	return out, err
}

// expectClean checks that the volume and its snapshot have the clean data, and that the listed pools use at most some
// MiB more than they did.
func (s *tightSite) expectClean(extraMiB int64, nodes ...int) {
	s.T.Helper()
	s.disk = login(s.Site, "v")

	for at := range int64(guestMiB) {
		check(s.T, s.disk, at<<20, 1<<20, 1)
	}

	s.expectSnapshot("clean", 0, guestMiB, 1)
	s.expectUse(extraMiB, nodes...)
}

// expectUse waits until the listed pools hold only the guest's data, and some MiB more.
func (s *tightSite) expectUse(extraMiB int64, nodes ...int) {
	s.T.Helper()
	most, last := guestMiB+overheadMiB+extraMiB, int64(0)

	_, err := s.WaitStatus(s.Ctx, "the old bytes to be freed", 2*local.Timeout, func(st api.Status) bool {
		return !slices.ContainsFunc(nodes, func(node int) bool {
			p := poolOf(st, fmt.Sprint("node", node+1))
			last = (p.Size - p.Free) >> 20

			return last < guestMiB/2 || last > most
		})
	})
	if err != nil {
		s.T.Fatalf("expected that each pool uses at most %d MiB, got %d MiB: %v", most, last, err)
	}
}

func (s *tightSite) expectSnapshot(name string, from, to int64, value byte) {
	s.T.Helper()

	var got bytes.Buffer
	_, err := s.Client().ReadSnapshot(s.Ctx, "v", name, from<<20, (to-from)<<20, func(_ int64, b []byte) error {
		got.Write(b)
		return nil
	})
	s.Must(err)

	if !bytes.Equal(got.Bytes(), bytes.Repeat(pattern(1<<20, value), int(to-from))) {
		s.T.Errorf("expected the pattern %d in MiB %d to %d of snapshot %s, got other bytes", value, from, to, name)
	}
}

// TestRollbackAfterRansomware: a snapshot was locked early in the attack, and the rest has filled a pool.
func TestRollbackAfterRansomware(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	s.Must(s.write(0, 8, 2))
	s.snapshot(api.NewSnapshot{Name: "locked", LockedUntil: time.Now().Add(time.Hour)})
	s.Must(s.write(8, 16, 2))
	s.snapshot(api.NewSnapshot{Name: "newer"})
	s.encrypt(16)

	if _, err := s.restore(api.RollbackRequest{}); err == nil || !strings.Contains(err.Error(), "--discard-current") {
		t.Fatalf("expected a refusal that offers --discard-current, got %v", err)
	}

	_, err := s.restore(api.RollbackRequest{DiscardCurrent: true, MayDelete: &[]string{}})
	if err == nil || !strings.Contains(err.Error(), "would also delete snapshot newer") {
		t.Fatalf("expected a refusal to delete a snapshot that was not confirmed, got %v", err)
	}

	out, err := s.restore(api.RollbackRequest{DiscardCurrent: true, MayDelete: &[]string{"newer"}})
	s.Must(err)

	if !slices.Equal(out.Newer.Discarded, []string{"newer"}) || !slices.Equal(out.Newer.Kept, []string{"locked"}) {
		t.Errorf("expected that newer is deleted and locked stays, got %+v", out.Newer)
	}

	s.expectClean(2*8+6, 0, 1) // the locked snapshot costs twice 8 MiB, and preallocated space
	s.Must(s.write(0, 32, 3))
	s.expectSnapshot("clean", 0, guestMiB, 1)
	s.expectSnapshot("locked", 0, 8, 2)
	s.expectSnapshot("locked", 8, guestMiB, 1)
}

// TestRollbackThatCannotFitDeletesNothing: a locked snapshot keeps most of the encrypted data.
func TestRollbackThatCannotFitDeletesNothing(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	s.Must(s.write(0, 64, 2))
	s.snapshot(api.NewSnapshot{Name: "locked", LockedUntil: time.Now().Add(time.Hour)})
	s.snapshot(api.NewSnapshot{Name: "newer"})

	_, err := s.restore(api.RollbackRequest{DiscardCurrent: true})
	if err == nil || !strings.Contains(err.Error(), "locked or have clones: locked") {
		t.Errorf("expected a refusal that names the locked snapshot, got %v", err)
	}

	s.expectSnapshot("newer", 0, 64, 2)
}

// TestRollbackOfDeletedDataSurvivesFailover: the data goes back in rounds, and the leader dies meanwhile. When it
// returns, its replica gets the data and frees its old bytes, too.
func TestRollbackOfDeletedDataSurvivesFailover(t *testing.T) {
	t.Parallel()
	s := newTightSite(t)
	waitNodeListStored(s.Site)

	for at := int64(0); at < guestMiB; at += 4 {
		s.Must(s.disk.Zero(t.Context(), at<<20, 4<<20))
	}

	leader := s.Index(settled(s.Site).Leader)
	_, err := s.restore(api.RollbackRequest{DiscardCurrent: true})
	s.Must(err)

	killNodes(s.Site, leader)
	s.expectClean(0, 1-leader)

	startNodes(s.Site, leader)
	s.eventually("the replica to be in sync again", bothInSync)
	s.expectUse(0, 0, 1)

	killNodes(s.Site, 1-leader)
	s.expectClean(0, leader)
}
