package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type transferCmd struct {
	To  string `arg:"" optional:"" help:"The node's name; by default the one that serves most."`
	Yes bool   `help:"Do not ask, even if hosts may lose their storage."`
}

func (transferCmd) examples() []example {
	return []example{
		{"Hand the leadership to another node:", "pmsapp leader transfer"},
		{"Hand the leadership to a node:", "pmsapp hand-over node2"},
	}
}

func (cmd transferCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		before, err := c.Status(e.ctx, false)
		if err != nil {
			return err
		}
		if cmd.To == "" { // for a named node, the leader itself refuses a transfer that cuts hosts off
			if err := cmd.consent(e, c, before); err != nil {
				return err
			}
		} else {
			e.cautionAboutPaths(c, api.WhatIf{Command: api.IfTransfer, Node: cmd.To})
		}
		unsure := c.Transfer(e.ctx, cmd.To)
		if unsure != nil && (cmd.To != "" || !errors.Is(unsure, api.ErrNoLeader)) {
			return unsure
		}
		s, err := nextLeader(e.ctx, c, before, cmd.To)
		switch {
		case err != nil:
			return err
		case s.Leader != "":
			return e.done("%s.", describeLeader(s, widthOf(e.Out) == 0))
		case unsure != nil:
			return unsure
		}
		return e.done("The leadership was handed over; pmsapp status shows how it goes on.")
	})
}

// consent checks a hand-over for which the user has named no node. Hosts may lose their storage if the next leader
// cannot take over the virtual address. In that case consent asks for confirmation at a terminal, and prints a warning
// in a script.
func (cmd transferCmd) consent(e *env, c *api.Client, s api.Status) error {
	r, err := readiness(e.ctx, c, s, api.WhatIf{Command: api.IfTransfer})
	var lost []string
	for _, o := range r.Cautions {
		if o.Kind == api.ObstacleAddressLost {
			lost = append(lost, o.Cause)
		}
	}
	e.warnOfLostPaths(r)
	if len(lost) == 0 {
		return err
	}
	why := "Hosts may lose their storage with " + s.Leader + ", because " + strings.Join(lost, "; ") + "."
	if e.promptTerminal() == nil {
		fmt.Fprintln(e.Err, "Warning: "+why)
	}
	return e.confirmDisruptive(cmd.Yes, "Hand the leadership over?", func() (string, error) { return why, nil })
}

// nextLeader waits until the node named in the argument `to` is the leader. If that argument is empty, it waits for any
// node other than the former leader. A new epoch usually begins within milliseconds. After 5 seconds nextLeader gives
// up, and returns a status without a leader.
func nextLeader(ctx context.Context, c *api.Client, before api.Status, to string) (api.Status, error) {
	var next api.Status
	w, looks := waiter{pause: 100 * time.Millisecond}, 0
	err := w.until(ctx, func() (bool, string, error) {
		s, err := c.Status(ctx, false)
		hasLed := s.Leader == before.Leader && s.Leader == to // the node led already, so no new epoch begins
		isNew := s.Epoch > before.Epoch && s.Leader != "" && (s.Leader == to || to == "" && s.Leader != before.Leader)
		if looks++; hasLed || isNew {
			next = s
		}
		return hasLed || isNew || looks == 50, "", err
	})
	return next, ifStopped(err, ctx.Err())
}
