package rpcforward

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// hop is how long a call between two nodes takes, and limit how long a caller waits.
const hop, limit = time.Millisecond, 250 * time.Millisecond

// network has nodes whose links can be cut. A call over such a link hangs.
type network struct {
	state    catalog.State
	nodes    []ids.Node
	handlers map[ids.Node]map[string]cluster.Handler

	mu    sync.Mutex // guards the fields below
	cut   map[[2]ids.Node]bool
	dead  ids.Node // its machine refuses connections
	calls int
}

// member is one node of a network. It implements Cluster.
type member struct {
	*network
	self ids.Node
}

func (m member) Self() ids.Node        { return m.self }
func (m member) State() *catalog.State { return &m.state }

func (m member) CallIdempotent(ctx context.Context, to ids.Node, method string, in, out any) error {
	m.mu.Lock()
	m.calls++
	isCut, isDead := m.cut[[2]ids.Node{m.self, to}], m.dead == to
	m.mu.Unlock()
	if isCut {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(hop)
	handle := m.handlers[to][method]
	switch {
	case isDead:
		return syscall.ECONNREFUSED
	case handle == nil:
		return cluster.ErrCall
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	a, err := handle(ctx, m.self, body)
	if err != nil {
		return fmt.Errorf("%w: %s", cluster.ErrCall, err.Error())
	}
	if body, err = json.Marshal(a); err != nil {
		return err
	}
	return json.Unmarshal(body, out)
}

// newNetwork returns a network of four nodes. Their method "who" tells who has called which node with what.
func newNetwork(t *testing.T) *network {
	w := &network{state: catalog.State{Nodes: map[ids.Node]catalog.Node{}}, cut: map[[2]ids.Node]bool{},
		handlers: map[ids.Node]map[string]cluster.Handler{}}
	for range 4 {
		self := ids.NewNode()
		w.nodes, w.state.Nodes[self] = append(w.nodes, self), catalog.Node{ID: self}
		who := cluster.Handle(func(_ context.Context, from ids.Node, text string) (string, error) {
			return fmt.Sprint(from, self, text), nil
		})
		w.handlers[self] = Handlers(func(context.Context) (Cluster, error) { return member{w, self}, nil },
			map[string]cluster.Handler{"who": who})
		w.handlers[self]["direct"] = who
	}
	t.Cleanup(func() { time.Sleep(2 * forwardTimeout) }) // calls by other ways may still be under way
	return w
}

// setCut cuts the link between two nodes, or restores it.
func (w *network) setCut(a, b int, isCut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[[2]ids.Node{w.nodes[a], w.nodes[b]}], w.cut[[2]ids.Node{w.nodes[b], w.nodes[a]}] = isCut, isCut
}

// call makes node 0 call node 1. It checks the error, how long it took, and how many calls between nodes it needed.
func (w *network) call(t *testing.T, c *Caller, method string, want error, took time.Duration, calls int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	began, out := time.Now(), ""
	err := c.Call(ctx, w.nodes[1], method, "hello", &out)
	if !errors.Is(err, want) || err == nil && out != fmt.Sprint(w.nodes[0], w.nodes[1], "hello") {
		t.Errorf("the answer is %q, and the error %v", out, err)
	}
	if now := time.Since(began); now != took {
		t.Errorf("the call took %v, not %v", now, took)
	}
	time.Sleep(2 * hop)
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.calls != calls {
		t.Errorf("there were %d calls between nodes, not %d", w.calls, calls)
	}
	w.calls = 0
}

// TestForward: while the direct link is cut, one node that reaches both is enough. The node that is called learns who
// the caller is. When the link works again, no other node is bothered any more.
func TestForward(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNetwork(t)
		c := NewCaller(member{w, w.nodes[0]})
		w.call(t, c, "who", nil, hop, 1)
		w.setCut(0, 1, true)
		w.setCut(2, 1, true)
		w.call(t, c, "who", context.DeadlineExceeded, limit, 1)
		w.call(t, c, "who", nil, 2*hop, 5)
		w.call(t, c, "who", nil, 2*hop, 5)
		w.call(t, c, "direct", context.DeadlineExceeded, limit, 5) // this method may not be forwarded
		w.setCut(0, 3, true)
		w.call(t, c, "who", context.DeadlineExceeded, limit, 4)
		w.setCut(0, 1, false)
		w.call(t, c, "who", nil, hop, 4)
		w.call(t, c, "who", nil, hop, 1)
	})
}

// TestRefused: a refused connection is told at once, also if another way hangs. The leader relies on that to give up a
// server whose process has died.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNetwork(t)
		c := NewCaller(member{w, w.nodes[0]})
		w.dead = w.nodes[1]
		w.setCut(0, 2, true)
		w.call(t, c, "who", syscall.ECONNREFUSED, hop, 1)
		w.call(t, c, "who", syscall.ECONNREFUSED, hop, 4)
	})
}

// TestOlderNodes: a node of an older release passes nothing on. Another node is used, if there is one.
func TestOlderNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNetwork(t)
		c := NewCaller(member{w, w.nodes[0]})
		delete(w.handlers[w.nodes[2]], string(forwardMethod))
		w.setCut(0, 1, true)
		w.call(t, c, "who", context.DeadlineExceeded, limit, 1)
		w.call(t, c, "who", nil, 2*hop, 4)
	})
}
