package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/drill"
)

type drillCmd struct {
	Kind    string `help:"How the leader fails: process, hang, link or hand-over." default:"process"`
	ByHand  bool   `name:"manual" help:"Only measure: you have the leader fail, as by its network cable."`
	Plan    bool   `name:"dry-run" help:"Only show whether it could begin now."`
	History bool   `help:"List earlier drills."`
}

func (drillCmd) examples() []example {
	return []example{
		{line: "pmsapp drill"},
		{"Measure a failover while you pull the leader's network cable:", "pmsapp drill --manual --kind link"},
	}
}

// errDrill is returned after a drill that was not passed. The result, with the reason, has been printed by then.
var errDrill = errors.New("the drill has failed")

func (cmd drillCmd) Run(e *env, c *api.Client) error {
	c.Retry = time.Minute // long enough to outlast the failover
	// The leader that the drill makes fail may be this machine's node. A node creates a new API token when it
	// restarts, so the client must be able to reread the token.
	c.RenewBy(e.client)
	if cmd.History {
		return e.listDrills(c)
	}
	if cmd.Plan {
		p, err := c.PlanDrill(e.ctx, cmd.Kind)
		if err != nil {
			return err
		}
		return e.show(p, func(w io.Writer) {
			printDrillPlan(w, p)
			e.printLostPaths(w, c)
		})
	}
	r, err := drill.Run(e.ctx, drill.Config{Client: c, Kind: cmd.Kind, ByHand: cmd.ByHand,
		Progress: func(format string, a ...any) { fmt.Fprintf(e.Err, format+"\n", a...) }})
	if r.Writes == 0 { // the drill ended before its first write, so there is no result to print
		return err
	}
	if !r.Passed {
		err = errors.Join(err, errDrill)
	}
	return errors.Join(e.show(r, func(w io.Writer) { printDrill(w, r) }), err)
}

func printDrillPlan(w io.Writer, p api.DrillPlan) {
	for _, r := range p.Refused {
		fmt.Fprintf(w, "Not now: %s\n", r)
	}
	if len(p.Refused) == 0 {
		fmt.Fprintf(w, "%s may fail now (%s). I/O would pause for at most %s; %s, of %s hosts, has %s.\n",
			p.Leader, p.Kind, inSeconds(p.Forecast), p.Timer, p.Profile, inSeconds(p.Limit))
	}
}

// printLostPaths names the hosts that could not follow their volumes, for which a drill would be refused as harmful.
func (e *env) printLostPaths(w io.Writer, c *api.Client) {
	effect, err := c.WhatIf(e.ctx, api.WhatIf{Command: api.IfDrill}) // A hand-over needs no further paths.
	if err != nil || effect.Readiness == nil {
		return
	}

	for _, o := range effect.Readiness.Cautions {
		if o.Kind == api.ObstaclePathLost {
			fmt.Fprintf(w, "Warning: %s. %s\n", o.Text, o.Todo)
		}
	}
}

func printDrill(w io.Writer, r api.DrillResult) {
	row(w, "leader", fmt.Sprintf("%s, then %s", r.From, r.To))
	row(w, "iSCSI stood still for", fmt.Sprintf("%d ms", r.ISCSI))
	if r.NFS != nil {
		row(w, "NFS stood still for", fmt.Sprintf("%d ms", *r.NFS))
	}
	row(w, "answered writes", fmt.Sprintf("%d, all compared", r.Writes))
	if r.Passed {
		row(w, "passed", "for "+r.Profile+" hosts")
	} else {
		row(w, "FAILED", r.Why)
	}
}

// listDrills lists the earlier drills that are still in the event log.
func (e *env) listDrills(c *api.Client) error {
	events, err := c.Events(e.ctx, 0, 10000)
	if err != nil {
		return err
	}
	past := []api.Event{}
	for _, x := range events {
		if strings.HasPrefix(x.Kind, "drill-") {
			past = append(past, x)
		}
	}
	return e.show(past, func(w io.Writer) {
		row(w, "TIME", "DRILL", "RESULT")
		for _, x := range past {
			row(w, x.Time.Local().Format(time.DateTime), strings.TrimPrefix(x.Kind, "drill-"), x.Text)
		}
	})
}
