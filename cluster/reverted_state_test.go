package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// TestVoteIsOfAnIdentity: b was offline when a and c committed an entry. Then c comes back with an empty disk, under a
// new identity at its old address, and a crashes before it has sent c the log. In Raft, a server with an empty log
// votes for any candidate. But b must not get this vote as that of the old c, or the entry would be lost (invariants 9,
// 6 and 2).
func TestVoteIsOfAnIdentity(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *rand.Rand) {
		w := newWires()
		defer w.stop()
		n := formVoters(t, w, false)
		a, _ := n.wait(t, 10*time.Second)
		i := slices.Index(n, a)
		b, c := n[(i+1)%3], n[(i+2)%3]
		b.stop()
		if _, err := a.propose("acknowledged"); err != nil {
			t.Fatal(err)
		}
		c.stop()
		a.stop()
		newVoter(t, w, c.name).start()
		b.start()
		time.Sleep(10 * time.Second) // virtual time
		if b.raft.State() == raft.Leader {
			t.Fatalf("b leads by the vote of an empty node, with %q", b.texts())
		}
		a.start()
		lead, _ := n[i:i+1].wait(t, 10*time.Second)
		if got := lead.texts(); !slices.Equal(got, []string{"acknowledged"}) {
			t.Fatalf("committed was one entry, and the leader has %q", got)
		}
	})
}

// TestNoEvidenceAfterASnapshot: a follower that was behind the leader's log and got a snapshot has an intact store.
func TestNoEvidenceAfterASnapshot(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *rand.Rand) {
		w := newWires()
		defer w.stop()
		n := formVoters(t, w, true)
		a, _ := n.wait(t, 10*time.Second)
		for i := range 3 {
			if _, err := a.propose(fmt.Sprint("before", i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second) // virtual time
		v := n[(slices.Index(n, a)+1)%3]
		v.stop()
		for i := range 200 {
			if _, err := a.propose(fmt.Sprint(i)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second) // virtual time
		v.small = false             // from now on it keeps more trailing entries than it has
		v.start()
		time.Sleep(5 * time.Second) // virtual time
		if _, err := a.propose("after"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // virtual time
		v.stop()
		v.start()                   // It verifies the store.
		time.Sleep(5 * time.Second) // virtual time
		if n := len(v.texts()); n != 204 {
			t.Fatalf("%d events", n)
		}
	})
}

// TestEvidence: every node remembers the term and the newest index of each node that it exchanges messages with
// (invariant 9).
func TestEvidence(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *rand.Rand) {
		w := newWires()
		defer w.stop()
		n := formVoters(t, w, false)
		for round := range 3 {
			a, _ := n.wait(t, 10*time.Second)
			for i := range 20 {
				if _, err := a.propose(fmt.Sprint(round, i)); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second) // virtual time
			for _, v := range n {
				for _, o := range n {
					if v == o || v != a && o != a { // followers exchange no messages
						continue
					}
					e := v.trans.evidenceOf(o.server().ID)
					if e.Term != o.raft.CurrentTerm() || e.Index != o.raft.LastIndex() || e.Within != e.Term {
						t.Errorf("%s has term %d and index %d, and %s knows %+v", o.name, o.raft.CurrentTerm(),
							o.raft.LastIndex(), v.name, e)
					}
				}
			}
			a.stop()
			n.wait(t, 10*time.Second)
			a.start()
			time.Sleep(3 * time.Second) // virtual time
		}
	})
}

func TestEvidenceOfAnEarlierTerm(t *testing.T) {
	e := evidence{}.merge(evidence{Term: 3, Index: 100, Within: 3})
	if e = e.merge(evidence{Term: 4}); e != (evidence{4, 100, 3, 0}) {
		t.Error("a vote has no index:", e)
	}
	if e = e.merge(evidence{Term: 5, Index: 90, Within: 5}); e != (evidence{5, 90, 5, 0}) {
		t.Error("what was cut off since is no evidence:", e)
	}
	if e = e.merge(evidence{Term: 3, Index: 120, Within: 3}); e != (evidence{5, 90, 5, 0}) {
		t.Error("nor is a late message:", e)
	}
}

// TestVoteIsNoEvidenceOfAnIndex: the entries of a candidate may be removed by the winner of the same term. So the
// index in its vote request is no evidence.
func TestVoteIsNoEvidenceOfAnIndex(t *testing.T) {
	w := &watchedTransport{peerHistory: newPeerHistory()}
	w.recordRequest(&raft.RequestVoteRequest{ID: []byte("a"), Term: 7, LastLogIndex: 100})
	w.recordRequest(&raft.AppendEntriesRequest{ID: []byte("b"), Term: 7, PrevLogEntry: 90,
		LeaderCommitIndex: 88})
	if a, b := w.evidenceOf("a"), w.evidenceOf("b"); a != (evidence{Term: 7}) || b != (evidence{7, 90, 7, 2}) {
		t.Errorf("%+v, %+v", a, b)
	}
}
