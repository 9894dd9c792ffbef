package cli

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/unattended"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// localNode implements restartable for this machine's node, which it restarts with systemctl. Each API call uses a new
// client, because a node that restarts gets a new token.
type localNode struct {
	e *env

	hasTurn, isRestarted bool

	// These fields are from the last poll of the cluster.
	name          string
	inMaintenance bool
	cautions      []string // the risks that do not block the restart, printed just before it
}

func (n *localNode) firstObstacle(ctx context.Context) (lack string) {
	if err := n.e.call(func(c *api.Client) (err error) { lack, err = n.judge(ctx, c); return err }); err != nil {
		return err.Error()
	}
	return lack
}

// judge returns the first reason not to restart this node. After the restart, it returns what the node and the cluster
// have not recovered yet.
func (n *localNode) judge(ctx context.Context, c *api.Client) (lack string, err error) {
	// Ask the running node for its name. The configuration file may contain a new name, which takes effect only with
	// this restart.
	own, err := c.Status(ctx, true)
	if err != nil {
		return "", err
	}
	u, err := upgradeOf(ctx, c)
	if err != nil {
		return "", err
	}
	if err := checkRelease(u); err != nil && u.Nodes[own.Answered] != catalog.Version { // The program would change.
		return err.Error(), nil
	}
	s, err := c.Status(ctx, false)
	if err != nil {
		return "", err
	}
	n.name = own.Answered
	n.inMaintenance = s.Maintenance != nil && s.Maintenance.Node == n.name
	switch {
	case n.inMaintenance && n.isRestarted:
		return s.Maintenance.WholeWaits, nil
	case n.inMaintenance:
		return n.judgeMaintenance(ctx, c, s)
	}
	lack, err = new(waitAnswer).poll(ctx, c)
	if lack != "" || err != nil || n.isRestarted {
		return lack, err
	}
	if !slices.ContainsFunc(s.Nodes, func(o api.Node) bool { return o.Name == n.name }) {
		return "the leader does not know " + n.name + " yet", nil
	}
	r, err := readiness(ctx, c, s, api.WhatIf{Command: api.IfRestart, Node: n.name})
	if err != nil {
		return "", err
	}
	n.cautions = cautionTexts(r)
	return cmp.Or(refusal(r), unattendedWaits(r, s, n.name)), nil
}

// judgeMaintenance returns the first reason not to restart this node while it is in maintenance mode. Such a node may
// restart as soon as the status reports that it may be shut down (Maintenance.MayStop).
func (n *localNode) judgeMaintenance(ctx context.Context, c *api.Client, s api.Status) (lack string, err error) {
	// Ignore MayStop while this command holds the restart lock, because the lock itself then makes MayStop false.
	if !n.hasTurn && !s.Maintenance.MayStop {
		return s.Maintenance.StopWaits, nil
	}
	r, err := readiness(ctx, c, s, api.WhatIf{Command: api.IfMaintenance, Node: n.name})
	r.Refusals = slices.DeleteFunc(r.Refusals, func(o api.Obstacle) bool { return o.Kind == api.ObstacleRestarting })
	n.cautions = cautionTexts(r)
	return refusal(r), err
}

// unattendedWaits returns the first caution that must delay an unattended restart of a node, or "" if there is none.
func unattendedWaits(r api.Readiness, s api.Status, node string) string {
	for _, o := range r.Cautions {
		if !unattended.Waits(o.Kind, redundancy(s, node, o.Volumes)) {
			continue
		}
		text := cmp.Or(o.Text, cautionText(o))
		if o.Todo != "" {
			text += "; " + o.Todo
		}
		return text
	}
	return ""
}

func redundancy(s api.Status, node string, volumes []string) (r unattended.Redundancy) {
	for _, n := range s.Nodes {
		if n.Voter {
			r.Voters++
		}
		if n.Name != node && n.Role == api.RoleStorage {
			r.OtherStorage++
		}
	}
	for _, v := range s.Volumes {
		if slices.Contains(volumes, v.Name) {
			r.Replicas = max(r.Replicas, len(v.Replicas))
		}
	}
	return r
}

// cautionTexts returns a sentence for each caution.
func cautionTexts(r api.Readiness) (text []string) {
	for _, o := range r.Cautions {
		text = append(text, cmp.Or(cautionText(o), "Note that "+o.Text+"."))
	}
	return text
}

func (n *localNode) tokens(ctx context.Context) (all []api.Access, err error) {
	err = n.e.call(func(c *api.Client) error { all, err = c.Tokens(ctx); return err })
	return all, err
}

func (n *localNode) addToken(ctx context.Context, a api.NewAccess) error {
	err := n.e.call(func(c *api.Client) error { _, err := c.AddToken(ctx, a); return err })
	n.hasTurn = err == nil
	return err
}

func (n *localNode) removeToken(ctx context.Context, name string) error {
	n.hasTurn = false
	return n.e.call(func(c *api.Client) error { return c.RemoveToken(ctx, name) })
}

func (n *localNode) restart(ctx context.Context) error {
	for _, text := range n.cautions {
		n.e.printNotice(escapeControls(text))
	}
	if out, err := exec.CommandContext(ctx, "systemctl", "restart", "pmsapp.service").CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl: %w: %s", err, strings.TrimSpace(string(out)))
	}
	n.isRestarted = true
	return nil
}
