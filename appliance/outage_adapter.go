package appliance

import (
	"context"
	"path/filepath"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/replication/controller"

	"github.com/pmsapp/pmsapp/appliance/monitor/outages"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// contactQueryTimeout is how long a new leader waits for a node to say when it last knew a leader.
const contactQueryTimeout = 2 * time.Second

// newOutageWatch creates the outages.Watch, which records an event after each outage that paused the I/O of hosts.
func (n *node) newOutageWatch() *outages.Watch {
	return outages.New(outages.Config{Self: n.cluster.Self(), File: filepath.Join(n.cfg.State, outages.FileName),
		Log: n.log, State: n.cluster.State, Contact: n.cluster.LeaderContact, RecordEvent: n.events.Add,
		Status: func() controller.Status { return n.controller.Status() },
		Ask: func(ctx context.Context, term uint64) map[ids.Node]outages.ContactReport {
			answers, _ := calls.CallAll(ctx, n.cluster, contactQueryTimeout, calls.Others(n.cluster),
				contactMethod, term)
			return answers
		}})
}

// handleContact reports to the leader of a Raft term when this node last knew another leader.
func (n *node) handleContact(_ context.Context, _ ids.Node, term uint64) (outages.ContactReport, error) {
	return n.outages.ReportContact(term), nil
}
