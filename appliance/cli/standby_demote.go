package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type standbyDemoteCmd struct {
	Cancel bool `help:"Undo the demotion. That is possible until the standby has switched."`
	Force  bool `help:"Do not ask the standby whether it can take over."`
}

func (standbyDemoteCmd) examples() []example {
	return []example{{"Begin a planned move at the primary, after its guests are shut down:", "pmsapp standby demote"}}
}

func (cmd standbyDemoteCmd) Run(e *env, c *api.Client) error {
	d, err := c.DemoteSite(e.ctx, api.DemoteSite{Cancel: cmd.Cancel, Force: cmd.Force})
	if err != nil {
		return err
	}
	return e.show(d, func(w io.Writer) {
		for _, line := range describeReadiness(d) {
			fmt.Fprintln(w, line)
		}
		if cmd.Cancel {
			fmt.Fprintln(w, "No volume is demoted any more.")
		} else {
			fmt.Fprintln(w, "This site is demoted. Run pmsapp standby promote at the standby.\n"+
				"If that site has already taken over, run pmsapp standby invite there, and pmsapp standby pair "+
				"here.")
		}
	})
}

// describeReadiness returns the lines that say why the standby may not be able to take over.
func describeReadiness(d api.Demotion) (lines []string) {
	if d.Unanswered {
		lines = append(lines, "Warning: the standby has not said whether it can take over. If it cannot, no site "+
			"serves until you run pmsapp standby demote --cancel.")
	}
	for _, o := range d.Obstacles {
		lines = append(lines, describeObstacle(o))
	}

	return lines
}

func describeObstacle(o api.SiteObstacle) string { return "Obstacle to a promotion: " + o.Text + "." }
