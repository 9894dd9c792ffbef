package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// readiness asks the leader whether an operation, such as the restart of a node or a hand-over, is safe now. s is a
// recent status. Without a leader nothing is safe.
func readiness(ctx context.Context, c *api.Client, s api.Status, w api.WhatIf) (api.Readiness, error) {
	if s.Leader == "" {
		return api.Readiness{Refusals: []api.Obstacle{{Text: "there is no leader"}}}, nil
	}

	effect, err := c.WhatIf(ctx, w)
	if err != nil {
		return api.Readiness{}, err
	}
	if effect.Readiness == nil {
		return api.Readiness{}, errors.New("the leader's answer does not say whether this is safe")
	}

	return *effect.Readiness, nil
}

// refusal returns the first reason why the checked operation must not run now, or "" if nothing blocks it.
func refusal(r api.Readiness) string {
	if len(r.Refusals) == 0 {
		return ""
	}
	return r.Refusals[0].Text
}

// restartStops returns sentences that warn of the effects of a node's restart. For example, all I/O may stop for lack
// of a quorum, or the I/O of volumes whose only replica is on that node.
func restartStops(r api.Readiness) (text []string) {
	for _, o := range r.Cautions {
		if sentence := cautionText(o); sentence != "" {
			text = append(text, sentence)
		}
	}
	return text
}

// cautionText returns a sentence for a caution, which is a risk of a node's restart that does not block the restart. It
// returns "" for the kinds of cautions that it has no text for.
func cautionText(o api.Obstacle) string {
	switch o.Kind {
	case api.ObstacleNoMajority:
		return fmt.Sprintf("While %s is restarted everything stops.", o.Node)
	case api.ObstacleOnlyCopy:
		return fmt.Sprintf("While %s is restarted hosts that use %s wait: no other node has a copy.", o.Node,
			and(o.Volumes))
	case api.ObstacleAddressLost:
		return fmt.Sprintf("While %s is restarted hosts may lose their storage: %s.", o.Node, o.Cause)
	case api.ObstacleStaysLocked, api.ObstaclePathLost:
		return "Note that " + o.Text + "."
	case api.ObstacleMaintenance:
		return o.Node + " is in maintenance: restart no other node until that has ended."
	}
	return ""
}
