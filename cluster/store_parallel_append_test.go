package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// heldJournal is a journal's file whose writes wait until the test decides how they end.
type heldJournal struct {
	journalFile
	decided chan struct{}
	once    sync.Once
	err     error // the writes fail with this, and leave the file unchanged
}

func (h *heldJournal) WriteAt(b []byte, off int64) (int, error) {
	<-h.decided

	if h.err != nil {
		return 0, h.err
	}

	return h.journalFile.WriteAt(b, off)
}

func (h *heldJournal) release(err error) {
	h.once.Do(func() {
		h.err = err
		close(h.decided)
	})
}

func (m *machine) holdJournal() *heldJournal {
	s := m.c.store

	s.log.Lock()
	defer s.log.Unlock()

	held := &heldJournal{journalFile: s.journal.f, decided: make(chan struct{})}
	s.journal.f = held
	m.t.Cleanup(func() { held.release(nil) })

	return held
}

// formSettled returns the leader and the followers of a new cluster, all of which know its last commit.
func (s *site) formSettled(t *testing.T, n int) (lead *machine, followers []*machine) {
	t.Helper()

	all := s.form(t, n)
	for _, m := range all {
		eventually(t, "it has a journal", m.c.store.hasJournal)
	}

	time.Sleep(5 * time.Second) // virtual time

	lead = leads(t, all)

	return lead, others(all, lead)
}

// beginProposal proposes an event, and returns the channel for the result.
func (m *machine) beginProposal(text string) <-chan error {
	result := make(chan error, 1)
	c := m.c

	go func() {
		events := catalog.AddEvents{Events: []catalog.Event{{Text: text}}}
		_, err := c.Propose(context.Background(), catalog.Command{Body: events})
		result <- err
	}()

	return result
}

// hasInLog tells whether an entry at the end of a machine's log has a text.
func (m *machine) hasInLog(text string) bool {
	last, err := m.c.store.LastIndex()
	if err != nil {
		m.t.Fatal(err)
	}

	for index := last; index > 0 && index+10 > last; index-- {
		var entry raft.Log
		if m.c.store.GetLog(index, &entry) == nil && strings.Contains(string(entry.Data), text) {
			return true
		}
	}

	return false
}

// restartFrom stops a machine, puts an earlier state of its files back, and starts it again.
func (m *machine) restartFrom(earlier disk) {
	m.t.Helper()
	m.stop()

	for name, content := range earlier {
		if err := os.WriteFile(filepath.Join(m.dir, name), content, 0o600); err != nil {
			m.t.Fatal(err)
		}
	}

	m.start()
}

func TestNothingCommitsBeforeTheLeaderHasWrittenIt(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, followers := s.formSettled(t, 3)
		committed, writes := lead.c.raft.CommitIndex(), lead.c.WriteCount()

		held := lead.holdJournal()
		result := lead.beginProposal("in parallel")
		time.Sleep(500 * time.Millisecond) // virtual time

		for _, m := range followers {
			if !m.hasInLog("in parallel") {
				t.Errorf("%s lacks the entry, want it written while the leader writes", m.name)
			}
		}

		if now := lead.c.raft.CommitIndex(); now != committed {
			t.Errorf("the commit index is %d during the leader's write, want %d", now, committed)
		}

		if now := lead.c.WriteCount(); now != writes {
			t.Errorf("the write count is %d during the write, want %d", now.Count, writes.Count)
		}

		held.release(nil)

		if err := <-result; err != nil {
			t.Errorf("want the entry committed after the leader's write: %v", err)
		}
	})
}

func TestAcknowledgementOutsideAPipelineWaitsForTheLeader(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, followers := s.formSettled(t, 3)
		committed := lead.c.raft.CommitIndex()

		// Raft sends single requests to a follower until one has succeeded.
		followers[0].stop()
		time.Sleep(time.Second) // virtual time

		lead.holdJournal()
		lead.beginProposal("in parallel")
		followers[0].start()
		eventually(t, "it has the entry", func() bool { return followers[0].hasInLog("in parallel") })
		time.Sleep(100 * time.Millisecond) // virtual time

		if now := lead.c.raft.CommitIndex(); now != committed {
			t.Errorf("the commit index is %d during the leader's write, want %d", now, committed)
		}
	})
}

func TestSoleVoterWritesBeforeItGoesOn(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, _ := s.formSettled(t, 1)
		last := lead.c.raft.LastIndex()

		lead.holdJournal()
		lead.beginProposal("alone")
		time.Sleep(500 * time.Millisecond) // virtual time

		if now := lead.c.raft.LastIndex(); now != last {
			t.Errorf("Raft's log ends at %d during the write, want %d", now, last)
		}
	})
}

func TestParallelAppendsWaitForTheFinishedUpgrade(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, _ := s.formSettled(t, 3)
		if !lead.c.mayAppendInParallel() {
			t.Fatal("want parallel appends in a new cluster")
		}

		unfinished := *lead.c.State()
		unfinished.Upgraded = catalog.ParallelAppendsSince - 1
		lead.c.fsm.state.Store(&unfinished)

		if lead.c.mayAppendInParallel() {
			t.Error("want no parallel appends before the upgrade is finished")
		}
	})
}

func TestFailedParallelAppendCommitsNothing(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, followers := s.formSettled(t, 3)
		committed, term := lead.c.raft.CommitIndex(), lead.c.raft.CurrentTerm()

		held := lead.holdJournal()
		lead.beginProposal("refused")
		time.Sleep(100 * time.Millisecond) // virtual time
		held.release(syscall.EIO)

		leads(t, followers)

		if err := lead.failure(); !errors.Is(err, ErrLogNotSaved) && !errors.Is(err, ErrTermNotSaved) {
			t.Errorf("the node has ended with %v, want ErrLogNotSaved", err)
		}

		if now := lead.c.raft.CommitIndex(); now != committed {
			t.Errorf("the commit index is %d after the failed write, want %d", now, committed)
		}

		// In a newer term the node would acknowledge the entry from its memory.
		if err := lead.c.store.SetUint64([]byte("CurrentTerm"), term+1); !errors.Is(err, ErrLogNotSaved) {
			t.Errorf("storing a newer term has ended with %v, want ErrLogNotSaved", err)
		}
	})
}

// failsOnce is a journal's file with one bad sector.
type failsOnce struct {
	journalFile
	hasFailed bool
}

func (f *failsOnce) WriteAt(b []byte, off int64) (int, error) {
	if !f.hasFailed {
		f.hasFailed = true
		return 0, syscall.EIO
	}

	return f.journalFile.WriteAt(b, off)
}

func TestLeaderSurvivesABadSectorOfItsJournal(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, _ := s.formSettled(t, 3)

		lead.c.store.log.Lock()
		lead.c.store.journal.f = &failsOnce{journalFile: lead.c.store.journal.f}
		lead.c.store.log.Unlock()

		if err := <-lead.beginProposal("elsewhere"); err != nil {
			t.Fatalf("want the entry committed: %v", err)
		}

		stored, err := readDisk(t, lead.dir).open(t)
		if err != nil {
			t.Fatal(err)
		}

		entries := contents(t, stored)
		if last := entries[len(entries)-1]; !strings.Contains(string(last.Data), "elsewhere") {
			t.Errorf("the last entry on the disk is %q, want the committed one", last.Data)
		}
	})
}

func TestPowerCutDuringAParallelAppendIsNoRevert(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, _ := s.formSettled(t, 3)
		identity := lead.c.Self()

		held := lead.holdJournal()
		lead.beginProposal("never written")
		time.Sleep(500 * time.Millisecond) // virtual time

		atPowerCut := readDisk(t, lead.dir)
		held.release(syscall.EIO)
		lead.restartFrom(atPowerCut)

		if lead.c.Self() != identity {
			t.Error("the node has a new identity after a power cut, want its own")
		}
	})
}

// The followers have not heard of the commit, so the revert looks like a power cut to them. Without the entry, the
// leader would elect the follower that lacks it.
func TestLeaderThatIsRevertedToJustBeforeACommitTakesTheEntryBack(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, followers := s.formSettled(t, 3)
		identity := lead.c.Self()

		followers[0].stop()
		earlier := readDisk(t, lead.dir)

		if err := <-lead.beginProposal("acknowledged"); err != nil {
			t.Fatal(err)
		}

		lead.c.StepDown(true) // It tells nobody of the commit.
		lead.restartFrom(earlier)

		if lead.c.Self() != identity || !lead.hasInLog("acknowledged") {
			t.Fatal("want the node to start under its identity, with the committed entry")
		}

		followers[1].stop()
		followers[0].start()

		if next := leads(t, []*machine{lead, followers[0]}); !next.hasInLog("acknowledged") {
			t.Error("want the next leader to have the committed entry")
		}
	})
}

func TestNodeDoesNotStartWithoutTheEntriesThatAPeerHasReported(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, followers := s.formSettled(t, 2)
		query := sentEntriesQuery{Term: lead.c.raft.CurrentTerm(), After: lead.c.raft.LastIndex()}
		reported := evidence{Term: query.Term, Within: query.Term, Index: query.After + 1, Unconfirmed: 1}

		followers[0].stop()

		_, err := lead.c.recoverSentEntries(t.Context(), map[string]evidence{followers[0].addr: reported}, query)
		if !errors.Is(err, ErrCall) {
			t.Errorf("the recovery has ended with %v, want ErrCall", err)
		}
	})
}

func TestRestartedPeerStillReturnsSentEntries(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		lead, followers := s.formSettled(t, 2)
		peer, sender := followers[0], lead.c.Self()
		query := sentEntriesQuery{Term: lead.c.raft.CurrentTerm(), After: lead.c.raft.LastIndex()}

		lead.beginProposal("sent")
		eventually(t, "the peer has the entry", func() bool { return peer.hasInLog("sent") })
		lead.stop()
		peer.stop()
		peer.start()

		answer, err := peer.c.handleSentEntries(t.Context(), sender, query)
		if err != nil || len(answer.Encoded) == 0 {
			t.Errorf("the peer returns %d entries (%v), want the one in its log", len(answer.Encoded), err)
		}
	})
}

func TestLeaderThatLostMoreThanOneWriteGetsANewIdentity(t *testing.T) {
	for name, write := range map[string]func(t *testing.T, lead *machine){
		"a commit that the followers know": func(t *testing.T, lead *machine) {
			<-lead.beginProposal("known")
			time.Sleep(time.Second) // virtual time
		},
		"an entry that is too large for the journal": func(t *testing.T, lead *machine) {
			if err := lead.c.raft.Apply(make([]byte, 2*maxJournalRecord), time.Second).Error(); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				lead, _ := s.formSettled(t, 3)
				identity, earlier := lead.c.Self(), readDisk(t, lead.dir)

				write(t, lead)
				lead.c.StepDown(true)
				lead.restartFrom(earlier)

				if lead.c.Self() == identity {
					t.Error("the node votes with a reverted catalog, want a new identity")
				}
			})
		})
	}
}
