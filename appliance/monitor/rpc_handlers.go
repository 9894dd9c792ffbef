package monitor

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/appliance/monitor/support"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// These are the names of the RPC calls between nodes. Other releases use them too, so they must not change.
const (
	rpcIO      cluster.Method[struct{}, api.IO]         = "io"
	rpcSupport cluster.Method[struct{}, []support.Part] = "support"
	rpcTrace   cluster.Method[traceRequest, api.Trace]  = "trace"
)

// RPCHandlers returns the handlers for calls from the Managers of other nodes. The function passed as ready waits until
// this node has fully started, and returns its Manager.
func RPCHandlers(ready func(context.Context) (*Manager, error)) map[string]cluster.Handler {
	return cluster.HandlersOf(
		calls.Bind(rpcIO, ready, func(m *Manager, _ context.Context, _ struct{}) (api.IO, error) {
			return m.ownIO(), nil
		}),
		calls.Bind(rpcSupport, ready, func(m *Manager, ctx context.Context, _ struct{}) ([]support.Part, error) {
			return m.ownSupport(ctx), nil
		}),
		calls.Bind(rpcTrace, ready, (*Manager).traceHere),
		calls.Bind(history.AskSample, ready,
			func(m *Manager, ctx context.Context, seen map[ids.Node]uint64) (history.Sample, error) {
				return m.history.Sample(ctx, seen)
			}),
		calls.Bind(history.AskFrames, ready, func(m *Manager, ctx context.Context, have []byte) ([][]byte, error) {
			return m.history.Frames(ctx, have)
		}),
		calls.Bind(history.AskPoints, ready,
			func(m *Manager, ctx context.Context, q history.Query) (api.History, error) {
				return m.history.Points(ctx, q)
			}),
	)
}
