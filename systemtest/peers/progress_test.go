package peers

import (
	"errors"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// Stalled implements peer.DiskProgress.
func (s *session) Stalled() (time.Duration, bool) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	return max(time.Since(s.n.worksUntil), 0), !s.n.worksUntil.IsZero()
}

// TestLongQueue: the node answers none of the writes, which fill the target's window, but says that its disk makes
// progress. The session lives as long as that is so, and ends one recovery timeout after it.
func TestLongQueue(t *testing.T) {
	t.Parallel()
	n, d, id := start(t)
	defer n.release()
	s, limit := open(t, d, id, 1), initiator.PeerTimeouts().Recovery
	n.mu.Lock()
	until := time.Now().Add(limit)
	n.hangs, n.worksUntil = func(*peer.Call) bool { return true }, until
	n.mu.Unlock()
	for range 300 {
		s.Submit(&peer.Call{Kind: peer.Write, Len: 512, Data: make([]byte, 512),
			Done: func(*peer.Call) {}})
	}
	select {
	case <-s.Done():
	case <-time.After(local.Timeout):
	}
	if after := time.Since(until); after < limit/2 || !errors.Is(s.Err(), initiator.ErrCommandTimeout) {
		t.Errorf("%v after the last progress: %v", after, s.Err())
	}
}

// TestOwnWorkLeavesCapacity: the node lets hundreds of commands of each class wait for their turn. They do not fill the
// target's window, so a host's write gets through.
func TestOwnWorkLeavesCapacity(t *testing.T) {
	t.Parallel()
	n, d, id := start(t)
	defer n.release()
	s := open(t, d, id, 1)
	n.mu.Lock()
	n.hangs, n.worksUntil = func(c *peer.Call) bool { return c.Class() != peer.ClassPrompt }, time.Now().Add(time.Hour)
	n.mu.Unlock()
	for range 200 {
		for _, c := range []peer.Command{{Kind: peer.PersistSnapshot}, {Kind: peer.PrepareSnapshot},
			{Kind: peer.Delete},
			{Kind: peer.ReadIntents}, {Kind: peer.Read, Background: true, Len: 512, Data: make([]byte, 512)}} {
			s.Submit(&peer.Call{Command: c, Done: func(*peer.Call) {}})
		}
	}
	defer time.AfterFunc(local.Timeout, s.Close).Stop()
	for range 20 {
		if err := call(s, peer.Command{Kind: peer.Write, Len: 512, Data: make([]byte, 512)}); err != nil {
			t.Fatal(err)
		}
	}
	s.Close()
}
