package cli

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type transferCmd struct {
	To string `arg:"" optional:"" help:"The node's name; by default the one that serves most."`
}

func (transferCmd) examples() []example {
	return []example{
		{line: "pmsapp leader transfer"},
		{line: "pmsapp hand-over node2"},
	}
}

func (cmd transferCmd) Run(e *env, c *api.Client) error {
	before, err := c.Status(e.ctx, false)
	if err != nil {
		return err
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
