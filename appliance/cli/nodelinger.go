package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/linger"
)

type nodeLingerCmd struct {
	For   time.Duration `help:"How long at most." default:"20m" placeholder:"20m"`
	Stall time.Duration `help:"How long at most without a further guest stopping." default:"4m" placeholder:"4m"`
	Quiet time.Duration `help:"For how long no guest has to use a disk that needs this node." default:"10s" placeholder:"10s"`
}

// lingerRound is how long a node may take for one round of its questions.
const lingerRound = 10 * time.Second

func (cmd nodeLingerCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		c.Refused = time.Millisecond // nobody needs a node that has stopped already
		patience, told := linger.Patience{Quiet: cmd.Quiet, Stall: cmd.Stall, Most: cmd.For}, 0
		request := api.NewRequest()
		for {
			ctx, cancel := context.WithTimeout(e.ctx, lingerRound)
			l, err := c.Linger(ctx, request)
			cancel()
			if err != nil {
				return err
			}
			switch patience.Next(time.Now(), l.WouldStop, l.InUse) {
			case linger.Free:
				return e.done("No guest needs this node: it may stop.")
			case linger.GiveUp:
				return fmt.Errorf("guests do not shut down, and will wait for their disks when this node stops "+
					"(disks in use: %d)", l.InUse)
			}
			if l.InUse > 0 && l.InUse != told {
				told = l.InUse
				fmt.Fprintf(e.Err, "Waiting for guests that need this node to shut down (disks in use: %d).\n", told)
			}
			select {
			case <-e.ctx.Done():
				return e.ctx.Err()
			case <-time.After(time.Second):
			}
		}
	})
}
