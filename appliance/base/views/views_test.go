package views

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var self, storage, witness, dead = ids.Node{1}, ids.Node{2}, ids.Node{3}, ids.Node{4}

// slow is a cluster in which each wait takes a known time. This node's copy of the catalog has the index 10, and its
// views need a millisecond for each unit of the index that they are to reach.
type slow struct {
	follows bool
	leader  func(ctx context.Context) (uint64, error) // the response to NewestIndexMethod
	other   atomic.Int64                              // how long the node storage takes to answer
	refusal error                                     // its answer
	lost    atomic.Bool                               // whether the node storage has ceased to lead
}

func pass(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s *slow) Self() ids.Node                    { return self }
func (s *slow) IsLeader() bool                    { return !s.follows }
func (s *slow) VerifyLeader(context.Context) bool { return !s.follows }
func (s *slow) BroadcastCommit()                  {}

func (s *slow) Leader() ids.Node {
	if s.lost.Load() {
		return ids.Node{}
	}

	return storage
}

func (s *slow) State() *catalog.State {
	return &catalog.State{Index: 10, Nodes: map[ids.Node]catalog.Node{self: {}, storage: {}, witness: {Witness: true},
		dead: {}}}
}

func (s *slow) Liveness() map[ids.Node]cluster.Liveness {
	return map[ids.Node]cluster.Liveness{self: cluster.Alive, storage: cluster.Alive, witness: cluster.Alive}
}

func (s *slow) AwaitObserved(ctx context.Context, index uint64) error {
	return pass(ctx, time.Duration(index)*time.Millisecond)
}

func (s *slow) Call(ctx context.Context, to ids.Node, _ string, _, _ any) error {
	if to != storage {
		return pass(ctx, time.Hour)
	}
	return errors.Join(pass(ctx, time.Duration(s.other.Load())), s.refusal)
}

func (s *slow) CallLeader(ctx context.Context, _ string, _, out any) (err error) {
	*out.(*uint64), err = s.leader(ctx)
	return err
}

func newViews(s *slow, local time.Duration) *Views {
	return New(Config{Cluster: s, Log: slog.New(slog.DiscardHandler),
		Local: []func(context.Context) error{func(ctx context.Context) error { return pass(ctx, local) }}})
}

func takes(t *testing.T, what string, want time.Duration, f func(context.Context)) {
	t.Helper()
	began := time.Now()
	if f(t.Context()); time.Since(began) != want {
		t.Errorf("%s takes %v, want %v", what, time.Since(began), want)
	}
}

func TestCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		takes(t, "a leader", 15*ms, newViews(&slow{}, 5*ms).CatchUp)
		takes(t, "a view that hangs", waitTimeout, newViews(&slow{}, time.Hour).CatchUp)
		follower := func(leader func(context.Context) (uint64, error)) func(context.Context) {
			return newViews(&slow{follows: true, leader: leader}, 0).CatchUp
		}
		takes(t, "a follower", 70*ms, follower(func(context.Context) (uint64, error) { return 70, nil }))
		takes(t, "a follower without a leader", 10*ms,
			follower(func(context.Context) (uint64, error) { return 0, cluster.ErrNoLeader }))
		takes(t, "a follower whose leader hangs", leaderIndexTimeout+10*ms,
			follower(func(ctx context.Context) (uint64, error) { return 0, pass(ctx, time.Hour) }))
	})
}

func TestCallersShareOnlyQuestionsThatBeganAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var questions atomic.Int32
		var callers sync.WaitGroup
		var v *Views
		call := func() {
			if !v.IsCurrent(t.Context()) {
				t.Error("expected the node to catch up, but it has not")
			}
		}

		v = newViews(&slow{follows: true, leader: func(context.Context) (uint64, error) {
			if questions.Add(1) == 1 {
				for range 100 {
					callers.Go(call)
				}
				synctest.Wait()
			}
			return 10, nil
		}}, 0)
		call()
		callers.Wait()

		if got := questions.Load(); got != 2 {
			t.Errorf("expected one question for the first caller and one for all others, but got %d", got)
		}
	})
}

func TestQuestionToADeadLeaderEndsWithItsLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slow{follows: true, leader: func(ctx context.Context) (uint64, error) { return 0, pass(ctx, time.Hour) }}
		v := newViews(s, 0)
		confirm := func(ctx context.Context) {
			if isCurrent, hasLeader := v.ConfirmCurrent(ctx); isCurrent || hasLeader {
				t.Errorf("expected no answer, got current: %t, leader: %t", isCurrent, hasLeader)
			}
		}

		takes(t, "a question while the leader stays", waitTimeout, confirm)

		time.AfterFunc(time.Second-leaderCheckPause/2, func() { s.lost.Store(true) })
		takes(t, "a question during an election", time.Second, confirm)
	})
}

func TestEachCallerOfALaggingNodeLearnsOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newViews(&slow{follows: true, leader: func(context.Context) (uint64, error) { return 1e6, nil }}, 0)

		var callers sync.WaitGroup
		for range 20 {
			callers.Go(func() {
				if isCurrent, hasLeader := v.ConfirmCurrent(t.Context()); isCurrent || !hasLeader {
					t.Errorf("expected a leader and a lag, got current: %t, leader: %t", isCurrent, hasLeader)
				}
			})
		}

		callers.Wait()
	})
}

// TestSpread: a change waits for living storage nodes only, and for one that hangs only once.
func TestSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const own, other = 10 * time.Millisecond, 200 * time.Millisecond
		s := &slow{}
		v := newViews(s, 0)
		s.other.Store(int64(other))
		takes(t, "a change", other, v.Spread)

		s.other.Store(int64(time.Hour))
		takes(t, "the first change while a node hangs", waitTimeout, v.Spread)
		for range 3 {
			takes(t, "the next one", own, v.Spread)
			time.Sleep(waitTimeout * 2 / 3)
		}
		time.Sleep(waitTimeout)
		s.other.Store(int64(other))
		takes(t, "the change that finds the node well again", own, v.Spread)
		time.Sleep(other)
		takes(t, "the change after that", other, v.Spread)

		s.refusal = cluster.ErrCall
		s.other.Store(0)
		takes(t, "a change beside an older release", own, v.Spread)
		s.refusal = nil
		s.other.Store(int64(other))
		takes(t, "a change after its upgrade", other, v.Spread)
	})
}
