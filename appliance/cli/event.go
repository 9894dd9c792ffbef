package cli

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// eventCmds are the commands about the event log.
type eventCmds struct {
	List eventListCmd `cmd:"" help:"List the newest events."`
}

type eventListCmd struct {
	After uint64   `help:"Only events after this index." default:"0"`
	Limit int      `help:"The maximum number of events." default:"100"`
	Level string   `name:"min-severity" help:"The minimum severity: info, warning or critical." enum:",info,warning,critical" default:"" placeholder:"LEVEL"`
	Kind  []string `help:"Only events of these kinds." placeholder:"KIND"`
	All   bool     `help:"Also the technical events, which only engineers need. With --json or --kind they are always there."`
}

func (cmd eventListCmd) Run(e *env, c *api.Client) error {
	events, err := cmd.list(e, c)
	if err != nil {
		return err
	}
	return e.show(events, func(w io.Writer) {
		row(w, "INDEX", "TIME", "KIND", "NODE", "VOLUME", "WHAT")
		for _, v := range events {
			row(w, fmt.Sprint(v.Index), v.Time.Local().Format(time.DateTime), v.Kind, v.Node, v.Volume, v.Text)
		}
	})
}

// wholeLog is a limit on the number of events that is high enough to fetch the whole event log.
const wholeLog = 10_000

// list returns the events that the command asks for. The flag --limit applies after the other filters.
func (cmd eventListCmd) list(e *env, c *api.Client) ([]api.Event, error) {
	if len(cmd.Kind) == 0 && (cmd.All || e.JSON) || cmd.Limit < 0 {
		return c.EventsFrom(e.ctx, cmd.After, cmd.Limit, cmd.Level)
	}
	all, err := c.EventsFrom(e.ctx, cmd.After, wholeLog, cmd.Level)
	all = slices.DeleteFunc(all, func(v api.Event) bool {
		if len(cmd.Kind) > 0 {
			return !slices.Contains(cmd.Kind, v.Kind)
		}
		return v.Technical
	})
	return all[max(len(all)-cmd.Limit, 0):], err
}
