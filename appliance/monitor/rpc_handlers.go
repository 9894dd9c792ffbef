package monitor

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/monitor/history"
	"github.com/pmsapp/pmsapp/appliance/monitor/support"
	"github.com/pmsapp/pmsapp/cluster"
)

// These are the names of the RPC calls between nodes. Other releases use them too, so they must not change.
const (
	rpcIO      cluster.Method[struct{}, api.IO]         = "io"
	rpcSupport cluster.Method[struct{}, []support.Part] = "support"
	rpcTrace   cluster.Method[traceRequest, api.Trace]  = "trace"
)

func (m *Manager) registerRPC(r *subject.Registry) {
	r.AddRPC(
		calls.BindReport(rpcIO, m.ownIO),
		calls.BindWithoutArgs(rpcSupport, func(ctx context.Context) ([]support.Part, error) {
			return m.ownSupport(ctx), nil
		}),
		calls.Bind(rpcTrace, m.traceHere),
		calls.Bind(history.AskSample, m.history.Sample),
		calls.Bind(history.AskFrames, m.history.Frames),
		calls.Bind(history.AskPoints, m.history.Points),
	)
}
