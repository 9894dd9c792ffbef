package cluster

import (
	"errors"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestFollowerWithStuckJournalReportsItAndStays(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		all, first := formWithWorkingDisks(t, s, 3)
		follower := others(all, first)[0]
		release := stickJournal(t, follower)
		began := time.Now()
		proposeChange(t, first)

		time.Sleep(stalledAfter / 2)
		if _, err := follower.c.CheckStore(); err != nil {
			t.Errorf("expected no fault for a short delay, but got %v", err)
		}

		time.Sleep(10 * time.Second)
		since, err := follower.c.CheckStore()
		if !errors.Is(err, ErrStalled) || since.Sub(began).Abs() > time.Second {
			t.Errorf("expected ErrStalled since %v, but got %v since %v", began, err, since)
		}

		if follower.failure() != nil || !first.c.IsLeader() {
			t.Errorf("expected the follower and the leader to stay; the follower's failure is %v", follower.failure())
		}

		release()
		eventually(t, "the fault has ended", func() bool {
			_, err := follower.c.CheckStore()
			return err == nil
		})
	})
}

type refusingJournal struct{ journalFile }

func (refusingJournal) WriteAt([]byte, int64) (int, error) { return 0, syscall.EIO }

func TestRefusedAppendIsAFaultUntilAWriteSucceeds(t *testing.T) {
	s, err := openStore(catalogPath(t.TempDir()))
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()

	if err := s.beginJournal(); err != nil {
		t.Fatal(err)
	}

	working := s.journal.f
	s.journal.f = refusingJournal{working}
	if err := s.StoreLog(&raft.Log{Index: 1, Term: 1}); err == nil {
		t.Fatal("expected the append to fail")
	}

	if since, err := s.check(); !errors.Is(err, syscall.EIO) || since.IsZero() {
		t.Errorf("expected the disk's error and its time, but got %v since %v", err, since)
	}

	s.journal.f = working
	storeEntries(t, s, 1, 1)
	if _, err := s.check(); err != nil {
		t.Errorf("expected no fault after a successful append, but got %v", err)
	}
}

// slowJournal delays each write.
type slowJournal struct {
	journalFile
	delay time.Duration
}

func (j *slowJournal) WriteAt(b []byte, off int64) (int, error) {
	time.Sleep(j.delay)

	return j.journalFile.WriteAt(b, off)
}

func TestDiskThatIsAlwaysSlowIsAFaultBetweenItsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := openStore(catalogPath(t.TempDir()))
		if err != nil {
			t.Fatal(err)
		}
		defer s.close()

		if err := s.beginJournal(); err != nil {
			t.Fatal(err)
		}

		disk := &slowJournal{journalFile: s.journal.f}
		s.journal.f = disk

		for i, write := range []struct {
			takes time.Duration
			want  error
		}{
			{15 * time.Second, nil}, // One slow write is no pattern.
			{time.Second, nil},
			{15 * time.Second, nil},
			{stalledAfter, ErrStalled},
			{15 * time.Second, ErrStalled},
			{time.Second, nil},
		} {
			disk.delay = write.takes
			storeEntries(t, s, uint64(i+1), uint64(i+1))
			time.Sleep(time.Minute)

			if _, err := s.check(); !errors.Is(err, write.want) {
				t.Errorf("expected %v after write %d, which took %v, but got %v", write.want, i, write.takes, err)
			}
		}
	})
}
