package cli

import (
	"errors"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// upgradeDueCmd is for the daily job of an appliance.
type upgradeDueCmd struct{}

func (upgradeDueCmd) Run(e *env, c *api.Client) error {
	own, err := c.Status(e.ctx, true)
	if err != nil {
		return err
	}
	s, err := c.Status(e.ctx, false)
	if err != nil {
		return err
	}

	if !slices.ContainsFunc(s.Nodes, func(n api.Node) bool {
		return n.Name == own.Answered && n.Updates != nil && n.Updates.Due
	}) {
		return errors.New("security updates wait: it is another node's day, or the cluster is not healthy")
	}
	return e.done("%s may install security updates now.", own.Answered)
}
