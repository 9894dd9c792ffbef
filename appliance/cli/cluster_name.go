package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type clusterNameCmd struct {
	Name   string `arg:"" optional:"" help:"The new name: one line of at most 64 characters."`
	Remove bool   `help:"Remove the name."`
}

func (clusterNameCmd) examples() []example {
	return []example{{line: "pmsapp cluster name Hamburg"}}
}

// Help implements kong.HelpProvider.
func (clusterNameCmd) Help() string {
	return "Renaming the cluster changes no iSCSI name (IQN)."
}

func (cmd clusterNameCmd) Run(e *env) error {
	if cmd.Name != "" && cmd.Remove {
		return api.Errorf(api.ErrInvalid, "", "give either a name or --remove")
	}
	return e.call(func(c *api.Client) error {
		n, err := cmd.apply(e, c)
		if err != nil {
			return err
		}
		return e.show(n, func(w io.Writer) { fmt.Fprintln(w, cmp.Or(n.Name, "The cluster has no name.")) })
	})
}

// apply makes the change that the command asks for, if any, and returns the name that the cluster has then.
func (cmd clusterNameCmd) apply(e *env, c *api.Client) (api.ClusterName, error) {
	switch {
	case cmd.Name != "":
		return c.SetClusterName(e.ctx, cmd.Name)
	case cmd.Remove:
		return api.ClusterName{}, c.RemoveClusterName(e.ctx)
	}
	s, err := c.Status(e.ctx, false)
	return api.ClusterName{Name: s.ClusterName}, err
}
