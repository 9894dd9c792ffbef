package memcluster

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func respond(text string) catalog.AddEvents {
	return catalog.AddEvents{Events: []catalog.Event{{Kind: "of-a-test", Text: text}}}
}

// TestProposals: only the leader commits, a lost answer has had its effect, and a dead node learns nothing.
func TestProposals(t *testing.T) {
	c := New(t, Shape{})
	leader, other := c.Nodes[0], c.Nodes[1]
	proposes := func(n *Node, want error, commits uint64) {
		t.Helper()
		before := c.State().Index
		_, err := n.Propose(t.Context(), catalog.Command{Body: respond("proposed")})
		if got := c.State().Index - before; !errors.Is(err, want) || got != commits {
			t.Errorf("%v, after %d commands", err, got)
		}
	}
	proposes(other, cluster.ErrNotLeader, 0)
	c.LoseAnswers(1)
	proposes(leader, cluster.ErrUnknown, 1)
	c.BeforeNext(func(catalog.Command) { c.Do(respond("between")) })
	proposes(leader, nil, 2)
	other.Kill()
	proposes(leader, nil, 1)
	if other.State().Index != c.State().Index-1 {
		t.Error("a dead node has learnt of a command")
	}
	if other.Revive(); other.State() != c.State() {
		t.Error("a revived node lags")
	}
	leader.Kill()
	proposes(leader, cluster.ErrNotLeader, 0)
}

// TestCalls: a call reaches a node that is alive and knows its method.
func TestCalls(t *testing.T) {
	c := New(t, Shape{})
	leader, other := c.Nodes[0], c.Nodes[1]
	leader.Handle(map[string]cluster.Handler{
		"echo": func(_ context.Context, from ids.Node, in json.RawMessage) (any, error) {
			return c.State().Nodes[from].Name + " " + string(in), nil
		}})
	var response string
	if err := other.CallLeader(t.Context(), "echo", 7, &response); err != nil || response != "node2 7" {
		t.Error(response, err)
	}
	if leader.Call(t.Context(), other.Self(), "echo", 7, nil) == nil {
		t.Error("a node answers a question that it does not know")
	}
	leader.Kill()
	if other.Call(t.Context(), leader.Self(), "echo", 7, nil) == nil ||
		other.Liveness()[leader.Self()] != cluster.Dead {
		t.Error("a dead node answers")
	}
	if err := other.CallLeader(t.Context(), "echo", 7, nil); !errors.Is(err, cluster.ErrNoLeader) {
		t.Error(err)
	}
}

// TestLeadership: a loop for the leader runs on the node that has taken over, and never on a witness. That node serves
// the volumes.
func TestLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(t, Shape{Witness: true})
		v := c.Volume("vm1", 1<<30, c.Nodes[0], c.Nodes[1])
		var steps [3]atomic.Int64
		for i, n := range c.Nodes {
			n.Run([]base.Loop{{Every: time.Second, While: base.Leading(n),
				Step: func(context.Context) error { steps[i].Add(1); return nil }}})
		}
		time.Sleep(time.Second / 2)
		for _, n := range []*Node{c.Nodes[0], c.Nodes[2], nil, c.Nodes[1], c.Nodes[1]} {
			c.Elect(n)
			time.Sleep(time.Second)
		}
		if got := [3]int64{steps[0].Load(), steps[1].Load(), steps[2].Load()}; got != [3]int64{1, 2, 0} {
			t.Error("the nodes have made these steps:", got)
		}
		if st := c.State(); st.Volumes[v.ID].LastServed != st.Epoch {
			t.Errorf("%+v", st.Volumes[v.ID])
		}
	})
}
