package snapshot

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/pmsapp/pmsapp/internal/seed"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// reorderingSession passes each command on after a random delay, so that commands in flight overtake each other.
type reorderingSession struct {
	peer.Session
	losesEvery int64 // of the commands that change the copy, each with a multiple of this number is lost; 0: none

	seed              uint64
	commands          atomic.Uint64
	changes, changing atomic.Int64 // commands that change the copy: all so far, and those in flight
	haveOverlapped    atomic.Bool  // two of them were in flight together
}

func (s *reorderingSession) Submit(c *peer.Call) {
	go func() {
		c.Response = s.execute(c.Command)
		c.Done(c)
	}()
}

func (s *reorderingSession) execute(c peer.Command) peer.Response {
	isLost := false
	if c.Patch != nil || c.Kind == peer.FillSnapshotCopy || c.Kind == peer.EndSnapshotCopy {
		if s.changing.Add(1) > 1 {
			s.haveOverlapped.Store(true)
		}
		defer s.changing.Add(-1)

		n := s.changes.Add(1)
		isLost = s.losesEvery > 0 && n%s.losesEvery == 0
	}

	random := rand.New(rand.NewPCG(s.seed, s.commands.Add(1)))
	for range random.IntN(200) {
		runtime.Gosched()
	}

	if !isLost {
		return peer.Do(s.Session, c)
	}
	if random.IntN(2) == 0 { // Only the response is lost.
		peer.Do(s.Session, c)
	}

	return peer.Response{Err: peer.ErrLost}
}

func TestCopyKeepsItsOrderWhenCommandsAreReordered(t *testing.T) {
	const volumeSize, pieces = 8 << 20, 200

	for name, c := range map[string]struct {
		to          *reorderingSession
		mostChanges int64
	}{
		"many pieces share a command": {&reorderingSession{}, 7},
		"commands are lost":           {&reorderingSession{losesEvery: 2}, 14},
	} {
		t.Run(name, func(t *testing.T) {
			p := newRealPair(t, volumeSize)
			missed, want := p.point(p.from), bytes.Clone(p.live)
			for i := range int64(pieces) {
				p.write(i*2*undoChunk+4096, 8192)
			}
			p.write(3<<20, 96<<10) // a long range between the short ones
			base := p.point(p.from, p.to)

			p.all[p.from].Session = &reorderingSession{Session: p.all[p.from].Session, seed: seed.Of(t)}
			c.to.seed = seed.Of(t)
			c.to.Session, p.all[p.to].Session = p.all[p.to].Session, c.to

			err := peer.ErrLost
			for errors.Is(err, peer.ErrLost) && c.to.changes.Load() <= c.mostChanges {
				err = p.open(missed, p.from).CopyToReplica(t.Context(), CopyOptions{To: p.to, Base: base,
					Remaining: func(int64) {}})
			}

			if n := c.to.changes.Load(); err != nil || n > c.mostChanges {
				t.Fatalf("expected a copy by at most %d commands, got %d and the error %v", c.mostChanges, n, err)
			}
			if c.to.haveOverlapped.Load() {
				t.Error("expected one command at a time to change the copy, but two were in flight")
			}
			p.expectCopy(missed, want)
		})
	}
}
