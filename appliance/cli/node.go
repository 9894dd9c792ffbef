package cli

import (
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// nodeCmds are the commands about nodes.
type nodeCmds struct {
	List    nodeListCmd    `cmd:"" help:"List the nodes."`
	Set     nodeSetCmd     `cmd:"" help:"Set the room of a node, so that the replicas of a volume stay in different rooms."`
	Drain   nodeDrainCmd   `cmd:"" help:"Move all replicas of a node elsewhere."`
	Replace nodeReplaceCmd `cmd:"" help:"Replace a node by another one, whether it runs or is dead."`
	Remove  nodeRemoveCmd  `cmd:"" help:"Remove a node from the cluster permanently."`
	Rejoin  nodeRejoinCmd  `cmd:"" group:"For repairs:" help:"Take back a node that a forced quorum or a restore has superseded."`
	Token   nodeTokenCmd   `cmd:"" help:"Make a token with which one machine can join."`
	Restart nodeRestartCmd `cmd:"" help:"Restart this machine's node as soon as that is safe, and no other node is restarting."`
	Cable   nodeCableCmds  `cmd:"" help:"Direct cables between storage nodes."`
	Linger  nodeLingerCmd  `cmd:"" group:"For services:" alias:"wait-for-guests" help:"Before this machine shuts down: wait until no Proxmox guest needs its node."`

	Maintenance nodeMaintenanceCmd `cmd:"" help:"Prepare a node for a restart while guests run; --end takes it back."`
}

type nodeListCmd struct{}

func (nodeListCmd) Run(e *env, c *api.Client) error {
	s, err := c.Status(e.ctx, false)
	if err != nil {
		return err
	}
	defer noteAlerts(e, s.Nodes, alertsOfNode)
	return e.show(s.Nodes, func(w io.Writer) { nodeTable(w, s.Nodes) })
}

func nodeTable(w io.Writer, nodes []api.Node) {
	header := []string{"NODE", "ROLE", "STATE", "VOTES", "LEADS", "INTER-NODE", "PORTAL", "API", "VERSION"}
	showsRooms := slices.ContainsFunc(nodes, func(n api.Node) bool { return n.Room != "" })
	if showsRooms {
		header = append(header, "ROOM")
	}

	row(w, header...)
	for _, n := range nodes {
		state := n.State
		if n.Drained {
			state += ", draining"
		}
		if n.Maintenance {
			state += ", maintenance"
		}

		cells := []string{n.Name, n.Role, state, yes(n.Voter), yes(n.Leader), n.Address, n.Portal, n.API, n.Version}
		if showsRooms {
			cells = append(cells, n.Room)
		}

		row(w, cells...)
	}
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

type nodeRemoveCmd struct {
	Node string `arg:"" help:"The node's name."`
	lossOption
	adminTokenOption
}

func (nodeRemoveCmd) examples() []example {
	return []example{{line: "pmsapp node remove node2"}}
}

func (cmd nodeRemoveCmd) Run(e *env) error {
	err := cmd.remove(e)
	if err != nil && e.isRemovedHere(cmd.Node) { // This machine's own node is removed, so it cannot answer.
		return e.done("%s is no longer a node of the cluster.", cmd.Node)
	}
	return err
}

func (cmd nodeRemoveCmd) remove(e *env) error {
	return cmd.accepting(e, cmd.Node, api.PlanQuery{}, func(c *api.Client) error {
		left, err := c.WhatIf(e.ctx, api.WhatIf{Command: api.IfNodeRemoved, Node: cmd.Node})
		if err != nil {
			return err
		}
		if left.Bound != "" {
			e.printNotice(escapeControls(left.Bound))
			left.Text = strings.TrimSuffix(left.Text, left.Bound)
		}
		choices := api.RemoveNodeQuery{AcceptLoss: cmd.AcceptLoss, KeepAdminToken: cmd.KeepAdminToken}
		if err := c.RemoveNodeWith(e.ctx, cmd.Node, choices); err != nil {
			return err
		}
		return e.done("%s", strings.TrimSpace(cmd.Node+" is no longer a node of the cluster.\n"+left.Text))
	})
}

type nodeDrainCmd struct {
	Node   string `arg:"" help:"The node's name."`
	Cancel bool   `help:"Cancel the drain: the remaining replicas stay."`
}

func (nodeDrainCmd) examples() []example {
	return []example{{"Empty a node before you remove it:", "pmsapp node drain node2"}}
}

func (cmd nodeDrainCmd) Run(e *env, c *api.Client) error {
	out, err := c.BeginDrain(e.ctx, cmd.Node, api.Drain{Cancel: cmd.Cancel})
	if err != nil {
		return err
	}
	if cmd.Cancel {
		return e.done("%s is not drained any more.", cmd.Node)
	}
	e.printLastCopies(out)
	return e.done("%s is being drained%s; pmsapp status shows how many replicas are left.", cmd.Node, waitsFor(out))
}

// waitsFor says which nodes must come back before a node or a pool can be emptied. It returns "" if none must.
func waitsFor(d api.Drained) string {
	if len(d.Waits) == 0 {
		return ""
	}
	return ", and waits for " + strings.Join(d.Waits, " or ") + " to come back: no other node has space"
}
