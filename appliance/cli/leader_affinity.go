package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/hosts/leaderaffinity"
)

type leaderBesideCmd struct {
	Set string `arg:"" optional:"" enum:",on,off" default:"" help:"on or off; by default the command only shows how it is."`
}

func (leaderBesideCmd) examples() []example {
	return []example{
		{line: "pmsapp leader affinity on"},
		{line: "pmsapp leader affinity"},
	}
}

func (cmd leaderBesideCmd) Run(e *env, c *api.Client) error {
	if cmd.Set == "" {
		return e.printLeaderAffinity(c.Beside(e.ctx))
	}
	return e.printLeaderAffinity(c.SetBeside(e.ctx, cmd.Set == "on"))
}

// printLeaderAffinity prints which node runs on each host's machine, and whether the leadership may move automatically
// to the machine of the busiest host. If err is not nil, it only returns err.
func (e *env) printLeaderAffinity(b api.Beside, err error) error {
	if err != nil {
		return err
	}
	return e.show(b, func(w io.Writer) {
		if len(b.Hosts) > 0 {
			row(w, "HOST", "COMMANDS", "BESIDE")
		}
		for _, h := range b.Hosts {
			row(w, h.Name, fmt.Sprintf("%.0f %%", h.Percent), placeOf(h))
		}
		may := "does not move by itself"
		if b.On {
			may = "may move to the machine of the busiest host by itself"
		}
		fmt.Fprintf(w, "The leadership %s.\n%s\n", may, b.Why)
	})
}

// placeOf names the node that runs on a host's machine. It adds "(measured)" unless an admin has set that node.
func placeOf(h api.BesideHost) string {
	switch {
	case h.Beside == "":
		return "not known"
	case h.Beside == leaderaffinity.Nowhere:
		return "no node"
	case h.Said:
		return h.Beside
	}
	return h.Beside + " (measured)"
}
