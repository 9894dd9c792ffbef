package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/nodes/shutdowndelay"
)

type nodeLingerCmd struct {
	For   time.Duration `help:"How long to wait at most." default:"20m" placeholder:"20m"`
	Stall time.Duration `help:"How long at most without a further guest stopping." default:"4m" placeholder:"4m"`
	Quiet time.Duration `help:"For how long no guest has to use a disk that needs this node." default:"10s" placeholder:"10s"`
}

// lingerRound is the timeout of one API call that asks whether guests still need this node.
const lingerRound = 10 * time.Second

// Help implements kong.HelpProvider.
func (nodeLingerCmd) Help() string {
	return "A machine's shutdown runs this command, but systemctl stop pmsapp does not. After the wait, the node " +
		"stops even if the cluster loses its quorum by that, as when the witness is off. In that case the other " +
		"host's guests wait until this node is back."
}

func (cmd nodeLingerCmd) Run(e *env, c *api.Client) error {
	c.Refused = time.Millisecond // give up at once on a refused connection: the node has already stopped
	timeout := shutdowndelay.WaitPolicy{Quiet: cmd.Quiet, Stall: cmd.Stall, Max: cmd.For}
	request, w := api.NewRequest(), waiter{pause: time.Second, report: e.printNotice}
	if err := w.until(e.ctx, func() (done bool, report string, err error) {
		ctx, cancel := context.WithTimeout(e.ctx, lingerRound)
		defer cancel()
		l, err := c.Linger(ctx, request)
		if err != nil {
			return false, "", err
		}
		switch timeout.Next(time.Now(), l.WouldStop, l.InUse) {
		case shutdowndelay.Stop:
			return true, "", nil
		case shutdowndelay.GiveUp:
			return false, "", fmt.Errorf("guests do not shut down, and will wait for their disks when this node "+
				"stops (disks in use: %d)", l.InUse)
		}
		if l.InUse > 0 {
			report = fmt.Sprintf("Waiting for guests that need this node to shut down (disks in use: %d).", l.InUse)
		}
		return false, report, nil
	}); err != nil {
		return ifStopped(err, e.ctx.Err())
	}
	return e.done("No guest needs this node: it may stop.")
}
