package cli

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type warningMuteCmd struct {
	Kind string        `arg:"" help:"The kind of the warning, as in disk-worn."`
	Name string        `help:"The volume, pool or other thing that it is about, if there are several." aliases:"volume" placeholder:"NAME"`
	Node string        `help:"The node of that thing." placeholder:"NODE"`
	For  time.Duration `help:"How long the mute lasts, at most 30d." default:"168h" placeholder:"7d"`
	End  bool          `help:"End the mute."`
}

func (warningMuteCmd) examples() []example {
	return []example{{"Wait for a spare disk:", "pmsapp warning mute disk-worn --node node2 --for 72h"}}
}

// Help implements kong.HelpProvider.
func (warningMuteCmd) Help() string {
	return "A muted warning is not the headline, and does not fail status --check. Refusals, metrics and " +
		"notifications stay as they are, and the receivers are told of the mute."
}

func (cmd warningMuteCmd) Run(e *env, c *api.Client) error {
	mute := api.Mute{Name: cmd.Name, Node: cmd.Node, End: cmd.End}
	if !cmd.End {
		mute.Seconds = int64(cmd.For / time.Second)
	}

	out, err := c.MuteWarning(e.ctx, cmd.Kind, mute)
	if err != nil {
		return err
	}

	return e.show(out, func(w io.Writer) {
		state := "no longer muted"
		if !out.Until.IsZero() {
			state = "muted until " + out.Until.Local().Format(time.DateTime) + ", unless it gets worse"
		}

		fmt.Fprintf(w, "The warning %s of %s is %s.\n", cmd.Kind, cmp.Or(out.Subject.Name, "the cluster"), state)
	})
}
