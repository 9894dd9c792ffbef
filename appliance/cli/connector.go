package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// connectorCmds are the commands about the connectors for vSphere. The program pmsapp-vsphere sets them up.
type connectorCmds struct {
	List   connectorListCmd   `cmd:"" help:"List the connectors, and what keeps them from working."`
	Remove connectorRemoveCmd `cmd:"" help:"Retire a connector: forget its reports, and revoke its token."`
}

type connectorListCmd struct{}

func (connectorListCmd) Run(e *env, c *api.Client) error {
	all, err := c.Connectors(e.ctx)
	if err != nil {
		return err
	}
	return e.show(all, func(w io.Writer) {
		if len(all) == 0 {
			fmt.Fprintln(w, "There is no connector. pmsapp-vsphere setup makes one, usually on the witness.")
			return
		}
		row(w, "CONNECTOR", "REPORTED", "GUESTS", "STATE")
		for _, x := range all {
			row(w, x.Name, x.Reported.Local().Format(time.DateTime), fmt.Sprint(x.Guests), connectorState(x))
		}
	})
}

func connectorState(c api.Connector) string {
	if c.Silent {
		return "silent"
	}
	var faults []string
	for _, f := range c.Faults {
		faults = append(faults, f.Host+": "+f.Cause)
	}
	return cmp.Or(strings.Join(faults, ", "), "ok")
}

type connectorRemoveCmd struct {
	Name string `arg:"" help:"The connector's name."`
}

func (connectorRemoveCmd) examples() []example {
	return []example{{line: "pmsapp connector remove witness"}}
}

func (cmd connectorRemoveCmd) Run(e *env, c *api.Client) error {
	if err := c.RemoveConnector(e.ctx, cmd.Name); err != nil {
		return err
	}
	return e.done("The connector %s is retired. If its machine still runs, type there: pmsapp-vsphere remove",
		cmd.Name)
}
