package serving

import (
	"context"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/looptest"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// condition is the state of a node, as its Evacuation sees it.
type condition struct {
	fault                                  error // of the catalog's disk
	isBehind, hasNoLeader, stepsDown, idle bool
	leader                                 ids.Node
}

// evacuatedNode runs an Evacuation, and counts what it asks of the leader.
type evacuatedNode struct {
	*Evacuation

	mu                  sync.Mutex // guards the fields below
	now                 condition
	requests, questions int
}

func runEvacuation(t *testing.T, c condition) *evacuatedNode {
	n := &evacuatedNode{Evacuation: NewEvacuation(), now: c}
	loop := n.Loop(EvacuationConfig{Cluster: n, ConfirmCurrent: n.confirmCurrent, Request: n.request,
		StepsDown: func() bool { return n.condition().stepsDown },
		Serves:    func() bool { return !n.condition().idle }})

	var running sync.WaitGroup
	running.Go(func() { looptest.Run(t.Context(), []base.Loop{loop}) })
	t.Cleanup(running.Wait)

	return n
}

func (n *evacuatedNode) condition() condition {
	n.mu.Lock()
	defer n.mu.Unlock()

	return n.now
}

func (n *evacuatedNode) Leader() ids.Node { return n.condition().leader }

func (n *evacuatedNode) CheckStore() (time.Time, error) { return time.Time{}, n.condition().fault }

func (n *evacuatedNode) confirmCurrent(context.Context) (isCurrent, hasLeader bool) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.questions++

	return !n.now.isBehind && !n.now.hasNoLeader, !n.now.hasNoLeader
}

func (n *evacuatedNode) request(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.requests++

	return nil
}

// after changes the node's condition, and returns how often the node asks the leader within a time.
func (n *evacuatedNode) after(c condition, d time.Duration) (requests, questions int) {
	n.mu.Lock()
	n.now, n.requests, n.questions = c, 0, 0
	n.mu.Unlock()

	time.Sleep(d)
	synctest.Wait()

	n.mu.Lock()
	defer n.mu.Unlock()

	return n.requests, n.questions
}

func TestOnlyANodeThatCannotAdmitHostsHandsItsVolumesBack(t *testing.T) {
	for _, c := range []struct {
		name         string
		is           condition
		holdsALogin  bool
		wantsToLeave bool
	}{
		{"its disk has failed", condition{fault: syscall.EIO, isBehind: true}, false, true},
		{"its disk is full", condition{fault: syscall.ENOSPC, isBehind: true}, false, true},
		{"its disk crawls", condition{fault: cluster.ErrStalled, isBehind: true}, false, true},
		{"it lags with a sound disk", condition{isBehind: true}, true, true},
		{"it has stepped down", condition{stepsDown: true}, false, true},
		{"it is healthy", condition{}, false, false},
		{"the leader's disk is as slow as its own", condition{fault: cluster.ErrStalled}, false, false},
		{"its disk is slow in a partition", condition{fault: cluster.ErrStalled, hasNoLeader: true}, false, false},
		{"it replays its log after a start", condition{isBehind: true, idle: true}, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := runEvacuation(t, c.is)
				if c.holdsALogin {
					time.AfterFunc(time.Millisecond, n.NoteLag)
				}

				requests, _ := n.after(c.is, 2*storeCheckInterval)
				if (requests > 0) != c.wantsToLeave {
					t.Errorf("expected a request to be %v, but got %d requests", c.wantsToLeave, requests)
				}
			})
		})
	}
}

func TestVolumesStayAwayUntilTheNodeHasCaughtUpWithASoundDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := runEvacuation(t, condition{})

		for _, c := range []condition{
			{fault: cluster.ErrStalled, isBehind: true},
			{fault: cluster.ErrStalled, idle: true},
			{isBehind: true, idle: true},
		} {
			if requests, _ := n.after(c, time.Minute); requests < 5 || requests > 7 {
				t.Errorf("expected a request every %v with %+v, but got %d in a minute", requestInterval, c, requests)
			}
		}

		n.after(condition{}, time.Second)

		if requests, questions := n.after(condition{}, time.Hour); requests+questions > 0 {
			t.Errorf("expected a healthy node to be silent, but got %d requests and %d questions", requests, questions)
		}
	})
}

func TestNewLeaderIsAskedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := runEvacuation(t, condition{})
		n.after(condition{stepsDown: true, leader: ids.Node{1}}, 2*time.Second)

		if requests, _ := n.after(condition{stepsDown: true, leader: ids.Node{2}}, 2*requestRetry); requests != 1 {
			t.Errorf("expected one request to the new leader, but got %d", requests)
		}
	})
}
