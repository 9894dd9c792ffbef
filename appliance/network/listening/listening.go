// Package listening has the calls that switch NFS and direct cables on and off while the nodes run. They change the
// catalog, and wait until the nodes have applied the change. See docs/adr/listening.md.
package listening

import (
	"context"
	"net/netip"
	"time"

	"github.com/pmsapp/pmsapp/appliance/base/calls"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// ReportMethod is the name of the call between nodes that returns a node's Report.
const ReportMethod cluster.Method[struct{}, Report] = "listening"

const (
	queryTimeout = time.Second     // for the answers of the nodes
	applyTimeout = 5 * time.Second // for the nodes to follow a change
)

// Report is what a node reports about itself. Nodes send it to each other as JSON.
type Report struct {
	Index uint64         `json:"Index"` // of the catalog that it has followed
	NFS   string         `json:"NFS"`   // where it listens for NFS
	Fault string         `json:"Fault"` // why it does not
	Links []string       `json:"Links"` // the cables that it uses
	Own   []netip.Prefix `json:"Own"`   // the addresses of its machine
}

// Config has what a Switch needs of its node.
type Config struct {
	Cluster    calls.Cluster
	Requests   requests.Proposer
	OwnReport  func() Report
	Controller Controller
}

// Controller is that of this node.
type Controller interface {
	// HandOverToSelf ends the epoch in an orderly way, so that this node takes over again.
	HandOverToSelf(context.Context) error
}

// Switch answers the API calls that switch NFS and direct cables on and off. Its methods are safe for concurrent use.
type Switch struct{ cfg Config }

// New returns the Switch of a node.
func New(cfg Config) *Switch { return &Switch{cfg} }

// reports returns the reports of the storage nodes that answer.
func (s *Switch) reports(ctx context.Context) map[ids.Node]Report {
	all, _ := calls.CallStorageNodes(ctx, s.cfg.Cluster, queryTimeout, ReportMethod)
	all[s.cfg.Cluster.Self()] = s.cfg.OwnReport()
	return all
}

// commit proposes a change, and waits for some seconds until the nodes that are online have applied it and have
// recorded that in the catalog.
func (s *Switch) commit(ctx context.Context, request string, change catalog.Body) error {
	c := s.cfg.Cluster
	if err := s.cfg.Requests.Propose(ctx, catalog.Command{Request: request, Body: change}); err != nil {
		return err
	}
	index := c.State().Index
	await.Within(ctx, applyTimeout, func() bool {
		reports, opinions := s.reports(ctx), c.Liveness()
		for id, n := range c.State().Nodes {
			r := reports[id]
			hasFollowed := r.Index >= index && r.NFS == n.NFS && len(r.Links) == len(n.Links)
			if !hasFollowed && !n.Witness && !calls.IsDead(opinions, id) {
				return false
			}
		}
		return true
	})
	return nil
}
