package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type nodeMaintenanceCmd struct {
	Node   string        `arg:"" help:"The node's name."`
	End    bool          `xor:"step" help:"Wait until the node has restarted and has all its data, and end the maintenance."`
	Cancel bool          `xor:"step" help:"End the maintenance now, whether the node is back or not."`
	Expect time.Duration `help:"After this time the node's absence counts as a failure, and status warns." default:"4h" placeholder:"4h"`
	For    time.Duration `help:"How long the command waits at most." default:"1h" placeholder:"1h"`
}

func (nodeMaintenanceCmd) examples() []example {
	return []example{
		{line: "pmsapp node maintenance node1"},
		{line: "pmsapp node maintenance node1 --end"},
	}
}

func (cmd nodeMaintenanceCmd) Run(e *env) error {
	ctx, cancel := context.WithTimeout(e.ctx, cmd.For)
	defer cancel()
	switch {
	case cmd.End:
		return cmd.end(ctx, e)
	case cmd.Cancel:
		if err := e.call(func(c *api.Client) error { return c.EndMaintenance(e.ctx, cmd.Node) }); err != nil {
			return err
		}
		return e.done("%s is not in maintenance. pmsapp cluster wait shows when another node may be restarted.",
			cmd.Node)
	}
	return cmd.begin(ctx, e)
}

// begin begins the maintenance, and waits until the node may be shut down.
func (cmd nodeMaintenanceCmd) begin(ctx context.Context, e *env) error {
	expect := api.NewMaintenance{ExpectSeconds: new(int64(cmd.Expect / time.Second))}
	if err := e.call(func(c *api.Client) error {
		return c.BeginMaintenance(e.ctx, cmd.Node, expect)
	}); err != nil {
		return err
	}
	s, err := awaitStatus(ctx, e, func(_ *api.Client, s api.Status) string {
		if m := cmd.in(s); m != nil {
			return m.StopWaits
		}
		return ""
	})
	switch {
	case err != nil:
		return fmt.Errorf("do not shut %s down: %w; it stays in maintenance: repeat the command, or add --cancel",
			cmd.Node, err)
	case cmd.in(s) == nil:
		return fmt.Errorf("do not shut %s down: somebody has ended its maintenance", cmd.Node)
	}
	if risk := s.Maintenance.Locks; risk != "" {
		e.printNotice(risk)
	}
	for i := 0; s.Backups != nil && i < len(s.Backups.Repositories); i++ {
		if r := s.Backups.Repositories[i]; r.Node == s.Maintenance.Node {
			e.printNotice(fmt.Sprintf("Backups and restores with %s wait while %s is offline.", r.Name, r.Node))
		}
	}
	return e.done("%s is in maintenance, and may be shut down now.\nAfterwards type: pmsapp node maintenance %s --end",
		cmd.Node, cmd.Node)
}

// end waits until the node has restarted and is in sync, ends the maintenance, and waits until another node may be
// restarted.
func (cmd nodeMaintenanceCmd) end(ctx context.Context, e *env) error {
	s, err := awaitStatus(ctx, e, func(_ *api.Client, s api.Status) string {
		if m := cmd.in(s); m != nil {
			return m.WholeWaits
		}
		return ""
	})
	switch {
	case err != nil:
		return fmt.Errorf("%s stays in maintenance: %w; repeat the command, or use --cancel in the place of --end",
			cmd.Node, err)
	case s.Maintenance != nil && cmd.in(s) == nil:
		return fmt.Errorf("%s is not in maintenance, but %s is", cmd.Node, s.Maintenance.Node)
	}
	if err := e.call(func(c *api.Client) error { return c.EndMaintenance(e.ctx, cmd.Node) }); err != nil {
		return err
	}
	if _, err := awaitStatus(ctx, e, func(c *api.Client, s api.Status) string {
		r, err := readiness(ctx, c, s, api.WhatIf{Command: api.IfRestart})
		if err != nil {
			return err.Error()
		}
		return refusal(r)
	}); err != nil {
		return fmt.Errorf("the maintenance of %s has ended, but do not restart another node yet: %w", cmd.Node, err)
	}
	return e.done("%s is back, with all its replicas and snapshots. The next node may follow.", cmd.Node)
}

// in returns the maintenance of the command's node, or nil if that node is not in maintenance.
func (cmd nodeMaintenanceCmd) in(s api.Status) *api.Maintenance {
	for _, n := range s.Nodes {
		if m := s.Maintenance; m != nil && m.Node == n.Name && (cmd.Node == n.Name || cmd.Node == n.ID) {
			return m
		}
	}
	return nil
}

// awaitStatus asks the leader for the status until the callback waitsFor returns "".
func awaitStatus(ctx context.Context, e *env, waitsFor func(*api.Client, api.Status) string) (api.Status, error) {
	var s api.Status
	t, err := e.await(watch{ctx: ctx, look: func(c *api.Client) (_ api.Task, err error) {
		s, err = c.Status(ctx, false)
		if err != nil || s.Answered != s.Leader {
			return waitingFor("no leader has answered"), err
		}

		return waitingFor(waitsFor(c, s)), nil
	}})

	return s, ifStopped(err, fmt.Errorf("%w while %s", errStopped, cmp.Or(t.Why, "no node has answered yet")))
}
