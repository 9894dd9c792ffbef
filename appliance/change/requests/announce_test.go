package requests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// oneNode applies commands to its catalog.
type oneNode struct {
	Cluster
	state *catalog.State
}

func (n *oneNode) State() *catalog.State { return n.state }

func (n *oneNode) Propose(_ context.Context, c catalog.Command) (result catalog.Result, err error) {
	c.Time = time.Now()
	entry, err := n.state.Encode(c)
	if err == nil {
		n.state, result, err = catalog.Apply(n.state, n.state.Index+1, entry)
	}

	return result, err
}

func TestReductionIsAnnouncedOnceWithItsCaller(t *testing.T) {
	node := &oneNode{state: catalog.Empty()}
	node.state.Upgraded = catalog.Version
	node.state.Receivers = map[string]catalog.Receiver{"ops": {Name: "ops"}}
	removal := catalog.Command{Request: ids.New().String(), Body: catalog.RemoveReceiver{Name: "ops"}}

	p := Proposer{Cluster: node, Settle: func(context.Context) {}}
	ctx := api.AmendCall(t.Context(), func(c *api.ServerCall) { c.Caller.Name = "user boss" })

	for i := range 2 {
		if err := p.Propose(ctx, removal); err != nil {
			t.Fatal(err)
		}

		if i == 0 && node.state.Index != 1 {
			t.Errorf("expected one entry of the log, got %d", node.state.Index)
		}
	}

	got := node.state.Events
	if len(got) != 1 || got[0].Kind != string(event.ProtectionReduced) || !strings.Contains(got[0].Text, "boss") {
		t.Errorf("expected one event that names the caller, got %+v", got)
	}

	if record := node.state.Reductions; record.Count != 1 || !strings.Contains(record.Text, "boss") {
		t.Errorf("expected the record of one reduction with its caller, got %+v", record)
	}
}
