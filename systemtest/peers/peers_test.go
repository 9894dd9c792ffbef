// Package peers tests sessions between nodes from end to end: the leader's side of package remote, our initiator, our
// target, the adapter in package targets, and the node's side of package remote.
package peers

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/optin"
	"github.com/pmsapp/pmsapp/replication/initiator"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/peer/peertest"
	"github.com/pmsapp/pmsapp/replication/remote"
	"github.com/pmsapp/pmsapp/systemtest/rig/peering"
)

func TestMain(m *testing.M) {
	optin.Package()
	goleak.VerifyTestMain(m)
}

// node has one replica in memory. Like a real node it is fenced: a new session ends the earlier ones.
type node struct {
	mu       sync.Mutex
	accepted peer.Epoch
	current  *session
	data     peertest.Bytes
	hangs    func(*peer.Call) bool // selects the commands that get no answer before release is called
	held     []*peer.Call
	// worksUntil is when the disk last makes progress with those commands; zero: the node does not say.
	worksUntil time.Time
}

// release answers the commands that hang.
func (n *node) release() {
	n.mu.Lock()
	held := n.held
	n.hangs, n.held = nil, nil
	n.mu.Unlock()
	for _, c := range held {
		c.Done(c)
	}
}

type session struct {
	*peertest.SessionBase
	n *node
}

func (n *node) Accepted() peer.Epoch {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.accepted
}

func (n *node) Open(_ context.Context, e peer.Epoch) (peer.Session, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if e < n.accepted {
		return nil, &peer.EpochError{Accepted: n.accepted}
	}
	if n.current != nil {
		cause := error(peer.ErrLost)
		if e > n.accepted {
			cause = &peer.EpochError{Accepted: e}
		}
		n.current.End(cause)
	}
	s := &session{peertest.NewSessionBase(peer.FenceReport{Highest: n.accepted, Pools: []peer.FencedPool{}}), n}
	n.accepted, n.current = e, s
	return s, nil
}

func (s *session) Submit(c *peer.Call) {
	s.n.mu.Lock()
	c.Err = s.Err()
	switch {
	case c.Err != nil:
	case s.n.hangs != nil && s.n.hangs(c):
		s.n.held = append(s.n.held, c)
		s.n.mu.Unlock()
		return
	default:
		s.n.data.Do(&c.Command)
	}
	s.n.mu.Unlock()
	c.Done(c)
}

const size = 64 << 20

// start serves a node with the real target, and returns what is needed to reach it.
func start(t testing.TB) (*node, *remote.Dialer, ids.Node) {
	t.Helper()
	n := &node{data: make([]byte, size)}
	self := ids.NewNode()
	return n, peering.Serve(t, ids.NewCluster(), self, n), self
}

func open(t testing.TB, d *remote.Dialer, id ids.Node, e peer.Epoch) peer.Session {
	t.Helper()
	s, err := d.Open(t.Context(), id, e)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.Close()
		<-s.Done()
	})
	return s
}

func call(s peer.Session, c peer.Command) error {
	ch := make(chan struct{})
	k := &peer.Call{Command: c, Done: func(*peer.Call) { close(ch) }}
	s.Submit(k)
	<-ch
	return k.Err
}

func TestTransfers(t *testing.T) {
	_, d, id := start(t)
	s := open(t, d, id, 1)
	const workers, part = 16, 4 << 20
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() {
			rnd := rand.New(rand.NewPCG(3, uint64(w)))
			for range 60 {
				n := 512 * (1 + rnd.IntN([]int{8, 64, 4096}[rnd.IntN(3)]))
				off := int64(w*part + 512*rnd.IntN((part-n)/512+1))
				data, got := make([]byte, n), make([]byte, n)
				for i := range data {
					data[i] = byte(rnd.Uint32())
				}
				if err := errors.Join(call(s, peer.Command{Kind: peer.Write, Off: off, Len: int64(n), Data: data}),
					call(s, peer.Command{Kind: peer.ConfirmEpoch}),
					call(s, peer.Command{Kind: peer.Read, Off: off, Len: int64(n), Data: got})); err != nil ||
					!bytes.Equal(got, data) {
					t.Errorf("%d bytes at %d: %v", n, off, err)
					return
				}
			}
		})
	}
	all.Wait()
}

// TestEpochs: a session is ended by a new one with a higher or the same epoch, but not by one with a lower epoch.
func TestEpochs(t *testing.T) {
	n, d, id := start(t)
	first := open(t, d, id, 5)
	again := open(t, d, id, 5) // the initiator port is the same, so the node ends the first session before it answers
	<-first.Done()
	if err := first.Err(); !errors.Is(err, peer.ErrLost) {
		t.Error(err)
	}
	if err := call(again, peer.Command{Kind: peer.ConfirmEpoch}); err != nil {
		t.Error(err)
	}
	var epoch *peer.EpochError
	if _, err := d.Open(t.Context(), id, 4); !errors.As(err, &epoch) || epoch.Accepted != 5 {
		t.Error("lower:", err)
	}
	// Another leader opens a session locally on the node. The old session learns that from the answer to its next
	// command.
	if _, err := n.Open(t.Context(), 9); err != nil {
		t.Fatal(err)
	}
	if err := call(again, peer.Command{Kind: peer.Write, Len: 512, Data: make([]byte, 512)}); !errors.As(err, &epoch) ||
		epoch.Accepted != 9 {
		t.Error("deposed:", err)
	}
	<-again.Done()
	if !errors.Is(again.Err(), peer.ErrEpoch) {
		t.Error(again.Err())
	}
}

// TestSilence: a node stops answering. The session and all its calls fail, because of an unanswered probe, of silence
// or of a hung command, whichever is noticed first.
func TestSilence(t *testing.T) {
	t.Parallel()
	n, d, id := start(t)
	s := open(t, d, id, 1)
	n.mu.Lock() // the node hangs
	began := time.Now()
	err := call(s, peer.Command{Kind: peer.ConfirmEpoch})
	n.mu.Unlock()
	timeout := errors.Is(err, initiator.ErrNoopTimeout) || errors.Is(err, initiator.ErrRecoveryTimeout) ||
		errors.Is(err, initiator.ErrCommandTimeout)
	if !errors.Is(err, peer.ErrLost) || !timeout {
		t.Error(err)
	}
	if took := time.Since(began); took < 2*time.Second || took > local.Timeout {
		t.Error("after", took)
	}
}

// TestHungWrite: the node's pool never answers one write, but the node answers everything else. The session fails
// within the recovery timeout because of that write, and a new session works while the disk still hangs.
func TestHungWrite(t *testing.T) {
	t.Parallel()
	n, d, id := start(t)
	defer n.release()
	s := open(t, d, id, 1)
	n.mu.Lock()
	n.hangs = func(c *peer.Call) bool { return c.Kind == peer.Write && c.Off == 1<<20 }
	n.mu.Unlock()
	began := time.Now()
	hung := make(chan error, 1)
	s.Submit(&peer.Call{Kind: peer.Write, Off: 1 << 20, Len: 4096, Data: make([]byte, 4096),
		Done: func(c *peer.Call) { hung <- c.Err }})
	answered := 0
	for data := make([]byte, 4096); time.Since(began) < local.Timeout; answered++ {
		if call(s, peer.Command{Kind: peer.ConfirmEpoch}) != nil ||
			call(s, peer.Command{Kind: peer.Write, Len: 4096, Data: data}) != nil ||
			call(s, peer.Command{Kind: peer.Read, Len: 4096, Data: data}) != nil {
			break
		}
	}
	err := <-hung
	if took := time.Since(began); took < 3*time.Second || took > local.Timeout || answered == 0 {
		t.Errorf("after %v and %d answers", took, answered)
	}
	if !errors.Is(err, peer.ErrLost) || !errors.Is(err, initiator.ErrCommandTimeout) ||
		!errors.Is(s.Err(), peer.ErrLost) {
		t.Error(err, s.Err())
	}
	<-s.Done()
	again := open(t, d, id, 1)
	if err := call(again, peer.Command{Kind: peer.ConfirmEpoch}); err != nil {
		t.Error("a new session:", err)
	}
}

// TestHungFiles: commands that create and remove files may take any time, and there may be many of them. They must not
// use up the target's command window or the slots of other commands, which would have to wait with them.
func TestHungFiles(t *testing.T) {
	t.Parallel()
	n, d, id := start(t)
	s := open(t, d, id, 1)
	n.mu.Lock()
	n.hangs = func(c *peer.Call) bool {
		return c.Kind == peer.Create || c.Kind == peer.Delete || c.Kind == peer.Reset
	}
	n.mu.Unlock()
	const files = 600
	ended := make(chan error, files)
	for i := range files {
		kind := []peer.Kind{peer.Delete, peer.Create, peer.Reset}[i%3]
		s.Submit(&peer.Call{Kind: kind, Volume: ids.NewVolume(), Done: func(c *peer.Call) {
			ended <- c.Err
		}})
	}
	others := make(chan error, 1)
	go func() {
		for _, c := range []peer.Command{{Kind: peer.ConfirmEpoch}, {Kind: peer.ReadIntents}, {Kind: peer.Extents,
			Len: 4096},
			{Kind: peer.ClearIntents, Regions: []peer.RegionSeq{{Region: 1, Seq: 1}}},
			{Kind: peer.Write, Len: 512, Data: make([]byte, 512)}} {
			if err := call(s, c); err != nil {
				others <- err
				return
			}
		}
		others <- nil
	}()
	select {
	case err := <-others:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(local.Timeout):
		t.Error("other commands wait with them")
		s.Close()
		<-others
	}
	n.release()
	for range files {
		if err := <-ended; err != nil && s.Err() == nil {
			t.Fatal(err)
		}
	}
}

func BenchmarkPeer(b *testing.B) {
	for _, c := range []struct {
		name  string
		kind  peer.Kind
		depth int
		size  int
	}{
		{"write4k/QD1", peer.Write, 1, 4096}, {"write4k/QD32", peer.Write, 32, 4096},
		{"read4k/QD32", peer.Read, 32, 4096},
		{"confirm/QD32", peer.ConfirmEpoch, 32, 0}, {"write256k/QD8", peer.Write, 8, 256 << 10},
		{"read256k/QD8", peer.Read, 8, 256 << 10},
	} {
		b.Run(c.name, func(b *testing.B) {
			_, d, id := start(b)
			s := open(b, d, id, 1)
			b.ReportAllocs()
			b.SetBytes(int64(c.size))
			slots := make(chan *peer.Call, c.depth)
			for i := range c.depth {
				slots <- &peer.Call{Kind: c.kind, Off: int64(i * c.size), Len: int64(c.size),
					Data: make([]byte, c.size),
					Done: func(c *peer.Call) { slots <- c }}
			}
			for b.Loop() {
				k := <-slots
				if k.Err != nil {
					b.Fatal(k.Err)
				}
				s.Submit(k)
			}
			for range c.depth {
				<-slots
			}
		})
	}
}
