package cli

import (
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type clusterSpaceCmd struct {
	OverSubscription *string `help:"How many times its size a pool may provision: 0.1 to 1000, none for no limit, or file for the leader's volumes.over_subscription." placeholder:"TIMES"`
	Trash            *string `help:"What the trash does when a pool is almost full: it keeps its volumes, or gives-way." enum:"keeps,gives-way" placeholder:"WHAT"`
}

func (clusterSpaceCmd) examples() []example {
	return []example{{line: "pmsapp cluster space --trash gives-way"}}
}

// Help implements kong.HelpProvider.
func (clusterSpaceCmd) Help() string {
	return "With --trash gives-way, a pool with less than 5 % free purges the oldest deleted volumes before it " +
		"deletes any snapshot. Volumes that locked snapshots or clones need are kept. The risk of this setting is " +
		"that anybody who can delete a volume and fill the pool can destroy that volume."
}

func (cmd clusterSpaceCmd) Run(e *env) error {
	change, err := cmd.change()
	if err != nil {
		return err
	}
	return e.call(func(c *api.Client) error {
		var s api.Space
		if change == (api.SetSpace{}) {
			s, err = c.Space(e.ctx)
		} else {
			s, err = c.SetSpace(e.ctx, change)
		}
		if err != nil {
			return err
		}
		return e.show(s, func(w io.Writer) { printSpace(w, s) })
	})
}

// change converts the command's flags into the API request that changes the space settings.
func (cmd clusterSpaceCmd) change() (s api.SetSpace, err error) {
	if cmd.Trash != nil {
		s.Trash = *cmd.Trash
	}
	if cmd.OverSubscription == nil {
		return s, nil
	}
	switch text := *cmd.OverSubscription; text {
	case "file":
		s.FromFile = true
	case "none":
		s.OverSubscription = new(0.0)
	default:
		times, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(times) || math.IsInf(times, 0) {
			return s, fmt.Errorf("--over-subscription: %.40q is not a number, none or file", text)
		}
		s.OverSubscription = &times
	}
	return s, nil
}

func printSpace(w io.Writer, s api.Space) {
	times, limit := "none", "a pool may provision any amount"
	if s.OverSubscription != 0 {
		times = fmt.Sprint(s.OverSubscription)
		limit = "the volumes in a pool may add up to " + times + " times its size"
	}
	if s.From == "file" {
		limit += " (volumes.over_subscription in the leader's file)"
	}
	trash := "deleted volumes stay until their time is over, also in a full pool"
	if s.Trash == api.TrashGivesWay {
		trash = "the oldest deleted volumes are purged when a pool is almost full"
	}
	row(w, "SETTING", "IS", "MEANS")
	row(w, "--over-subscription", times, limit)
	row(w, "--trash", s.Trash, trash)
}
