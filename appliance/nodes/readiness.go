package nodes

import (
	"context"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/change/requests"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// purposes has the commands of GET /v1/what-if that health.Readiness answers.
var purposes = map[string]health.Purpose{api.IfMaintenance: health.Maintain, api.IfRestart: health.Restart,
	api.IfDrill: health.Fail, api.IfDrillHandOver: health.TryHandOver, api.IfTransfer: health.HandOver,
	api.IfBeside: health.LeadAutomatically}

// IsReadinessQuery tells whether a query of GET /v1/what-if is one that Readiness answers.
func IsReadinessQuery(w api.WhatIf) bool {
	_, is := purposes[w.Command]
	return is
}

// Readiness tells whether a command would be refused now, and why. The caller has checked the arguments of w.
func (m *Manager) Readiness(ctx context.Context, w api.WhatIf) (api.Readiness, error) {
	purpose, node := purposes[w.Command], m.cfg.Cluster.Self()
	switch {
	case w.Node != "":
		n, err := requests.NodeNamed(m.cfg.Cluster.State(), w.Node)
		if err != nil {
			return api.Readiness{}, err
		}
		if node = n.ID; purpose == health.HandOver {
			purpose = health.Lead
		}
	case purpose == health.Restart:
		node = ids.Node{}
	}
	v := health.Readiness(m.cfg.Status.FreshFacts(ctx), node, purpose).ForAdmin()
	return api.Readiness{Ready: len(v.Refusals) == 0, Refusals: showObstacles(v.Refusals),
		Cautions: showObstacles(v.Cautions)}, nil
}

func showObstacles(all []health.Obstacle) []api.Obstacle {
	out := []api.Obstacle{}
	for _, o := range all {
		out = append(out, api.Obstacle{Kind: string(o.Kind), Node: o.Node, Volumes: o.Volumes, Text: o.Text,
			Hosts: o.Hosts, Cause: o.Cause, Todo: o.Todo})
	}
	return out
}
