package calls

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// fake is a cluster whose nodes answer with their first byte; only node 3 hangs. Proposals end with the errors in
// outcomes, one after the other.
type fake struct {
	outcomes []error
	leads    bool
	proposed []catalog.Command

	mu    sync.Mutex
	asked []ids.Node
}

func (f *fake) Self() ids.Node { return ids.Node{1} }
func (f *fake) State() *catalog.State {
	return &catalog.State{Nodes: map[ids.Node]catalog.Node{{1}: {}, {2}: {}, {3}: {}, {4}: {Name: "d"},
		{5}: {Witness: true}}}
}
func (f *fake) Liveness() map[ids.Node]cluster.Liveness {
	return map[ids.Node]cluster.Liveness{{1}: cluster.Alive, {2}: cluster.Alive, {3}: cluster.Suspect}
}
func (f *fake) IsLeader() bool { return f.leads }

func (f *fake) Call(ctx context.Context, to ids.Node, _ string, _, out any) error {
	f.mu.Lock()
	f.asked = append(f.asked, to)
	f.mu.Unlock()
	if to == (ids.Node{4}) {
		return cluster.ErrCall
	}
	if to == (ids.Node{3}) {
		<-ctx.Done()
		return ctx.Err()
	}
	*out.(*byte) = to[0]
	return nil
}

func (f *fake) Propose(_ context.Context, c catalog.Command) (catalog.Result, error) {
	f.proposed = append(f.proposed, c)
	return catalog.Result{}, f.outcomes[len(f.proposed)-1]
}

// TestAsk: a node that hangs delays the result until the limit, but does not affect the answers of others. Witnesses
// are not asked. A node that gossip has forgotten counts as dead.
func TestAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, begun := &fake{}, time.Now()
		responses, failed := CallStorageNodes[byte](t.Context(), f, time.Second, "x")
		if time.Since(begun) != time.Second || len(responses) != 1 || responses[ids.Node{2}] != 2 || len(f.asked) != 3 {
			t.Error(time.Since(begun), responses, f.asked)
		}
		if len(failed) != 2 || !errors.Is(failed[ids.Node{3}], context.DeadlineExceeded) ||
			!errors.Is(failed[ids.Node{4}], ErrOffline) || failed[ids.Node{4}].Error() != "d does not answer" {
			t.Error(failed)
		}
		responses, failed = CallAll[any, byte](t.Context(), f, time.Second, Others(f), "x", nil)
		if len(responses) != 2 || len(failed) != 2 {
			t.Error(responses, failed)
		}
	})
}

// TestPropose: a command is proposed again, unchanged, while its outcome is unknown. It is not if this node could not
// learn the outcome any more.
func TestPropose(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		outcomes []error
		leads    bool
		still    func() bool
		tries    int
		unsure   bool
		err      error
	}{
		"done":               {[]error{nil}, true, nil, 1, false, nil},
		"refused":            {[]error{refused}, true, nil, 1, false, refused},
		"unknown, then done": {[]error{cluster.ErrUnknown, cluster.ErrUnknown, nil}, true, nil, 3, true, nil},
		"unknown, refused":   {[]error{cluster.ErrUnknown, refused}, true, nil, 2, true, refused},
		"another leads":      {[]error{cluster.ErrUnknown}, false, nil, 1, false, cluster.ErrUnknown},
		"nobody wants to know": {[]error{cluster.ErrUnknown}, true, func() bool { return false }, 1, false,
			cluster.ErrUnknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, cmd := &fake{outcomes: c.outcomes, leads: c.leads}, catalog.Command{Request: "r"}
			_, unsure, err := Propose(t.Context(), f, cmd, c.still)
			if !errors.Is(err, c.err) || unsure != c.unsure || len(f.proposed) != c.tries ||
				slices.ContainsFunc(f.proposed, func(p catalog.Command) bool { return p.Request != "r" }) {
				t.Errorf("%s: %v, unsure %v, %v", name, err, unsure, f.proposed)
			}
		})
	}
}
