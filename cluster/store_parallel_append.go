package cluster

import (
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Raft sends an entry only after the leader's StoreLogs has returned, so a commit would wait for two flushes in a row.
// In a parallel append StoreLogs returns before the write, and the transport holds the followers' acknowledgements back
// until the write has ended. See DESIGN.md, "Parallel appends".

// leadership is what a store needs of its node for parallel appends.
type leadership interface {
	// mayAppendInParallel tells whether this node leads, and commits nothing without a follower's acknowledgement.
	mayAppendInParallel() bool
	// stop ends the node because of a fatal error.
	stop(error)
}

// parallelAppend is a write of entries that Raft takes for durable already.
type parallelAppend struct {
	first uint64        // the index of its first entry
	done  chan struct{} // closed when the write has ended
	err   error         // set before done is closed
}

// isParallelAppend tells whether Raft may go on before these entries are durable. The caller holds the mutex s.log, so
// a node that has stored a newer term no longer counts as the leader.
func (s *store) isParallelAppend(logs []*raft.Log) bool {
	// A new configuration may need no follower, and a term's first entry proves to the followers who leads.
	hasOtherEntries := slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type != raft.LogCommand })

	return !hasOtherEntries && s.node != nil && s.node.mayAppendInParallel()
}

// beginParallelAppend shows entries to Raft at once, and writes them to the journal in the background. It takes the
// mutex s.log over from the caller, so that every later write waits for this one.
func (s *store) beginParallelAppend(all []encodedEntry) {
	a := &parallelAppend{first: all[0].index, done: make(chan struct{})}
	s.lastParallel.Store(a) // before a follower can get the entries

	s.extendTail(all)
	s.end = all[len(all)-1].index

	go func() { // ends when the disk answers
		defer s.log.Unlock()
		defer close(a.done)

		a.err = s.saveShownEntries(all)
		if a.err != nil {
			s.unsaved = a.err
			s.node.stop(a.err)
		}
	}()
}

// saveShownEntries makes the last entries of the tail durable. If the journal refuses them, it tries bbolt's file.
func (s *store) saveShownEntries(all []encodedEntry) error {
	if s.writeToJournal(all) == nil {
		return nil
	}

	if err := s.checkpointJournal(func(*bbolt.Bucket) error { return nil }); err != nil {
		return fmt.Errorf("%w: %w", ErrLogNotSaved, err)
	}

	return nil
}

// awaitDurable returns when the log is on the disk up to an index that Raft has seen, or with ErrLogNotSaved.
func (s *store) awaitDurable(index uint64) error {
	a := s.lastParallel.Load()
	if a == nil || index < a.first {
		return nil
	}

	<-a.done

	return a.err
}

func (c *Cluster) mayAppendInParallel() bool {
	select {
	case <-c.started:
	default:
		return false
	}

	// A node of an earlier version takes each entry that it is sent for proof that the leader has it on disk.
	return c.State().MayWrite(catalog.ParallelAppendsSince) == nil && leadsAnotherVoter(c.raft, c.Self().String())
}

// leadsAnotherVoter tells whether r is the leader, and its newest configuration has a voter besides itself.
func leadsAnotherVoter(r *raft.Raft, self string) bool {
	if r.State() != raft.Leader {
		return false
	}

	return slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool {
		return s.Suffrage == raft.Voter && string(s.ID) != self
	})
}

func (c *Cluster) stop(err error) {
	c.cfg.Observer.Failed(err)
	c.cancel()
}
