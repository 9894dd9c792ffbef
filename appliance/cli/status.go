package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type statusCmd struct {
	Local bool `help:"Only what the node that is asked knows itself."`
	alertFlags
}

func (cmd statusCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		s, err := c.Status(e.ctx, cmd.Local)
		if err != nil {
			return err
		}
		if err := e.show(s, func(w io.Writer) { showStatus(w, s) }); err != nil {
			return err
		}
		return cmd.verdict(s)
	})
}

func showStatus(w io.Writer, s api.Status) {
	leader := "no node leads: " + s.Answered + " tells what it knows"
	if s.Leader != "" {
		leader = fmt.Sprintf("%s leads in epoch %d", s.Leader, s.Epoch)
	}
	fmt.Fprintf(w, "Cluster %s: %s.\n", s.Cluster, leader)
	fmt.Fprint(w, servers(s))
	if s.Virtual != "" {
		bound := "nobody has it"
		switch {
		case s.Bound:
			bound = s.Leader + " has it"
		case s.BoundUnknown || s.Answered != s.Leader: // older releases do not set the field
			bound = s.Answered + " does not know who has it, because no leader has answered"
		}
		fmt.Fprintf(w, "Virtual address %s: %s.\n", s.Virtual, bound)
	}
	if s.Safety.Text != "" {
		fmt.Fprintln(w, strings.TrimSpace(s.Safety.Text+" "+s.Safety.Todo))
	}
	for _, warning := range s.Warnings {
		fmt.Fprintf(w, "Warning: %s\n", warning)
	}
	if s.Open != nil {
		fmt.Fprintf(w, "Note: %s\n", s.Open.Text)
	}
	fmt.Fprintln(w)
	nodeTable(w, s.Nodes)
	if len(s.Volumes) > 0 {
		fmt.Fprintln(w)
		volumeTable(w, s.Volumes)
	}
}
