package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareUnlockCmd struct {
	Share  string   `arg:"" help:"The share's name."`
	Client []string `required:"" sep:"none" help:"Whose locks go: an address, or the name that share locks shows; repeat it, or separate several by commas." placeholder:"CLIENT"`

	Running       bool `xor:"which" help:"Free the locks even if the host answers. Nothing there may use the locked files."`
	BeforeRestart bool `xor:"which" help:"Free only the locks that share locks marks as from before the host's restart."`
}

func (shareUnlockCmd) examples() []example {
	return []example{{line: "pmsapp share unlock images --client 192.168.1.21 --yes"}}
}

func (cmd shareUnlockCmd) Run(e *env) error {
	clients, err := list("--client", cmd.Client)
	if err != nil {
		return err
	}

	for i := range clients {
		clients[i] = canonicalIP(clients[i])
	}

	return e.call(func(c *api.Client) error {
		unlock := c.UnlockShare
		if cmd.Running {
			unlock = c.UnlockRunning
		}
		if cmd.BeforeRestart {
			unlock = c.UnlockBeforeRestart
		}
		freed, err := unlock(e.ctx, cmd.Share, clients)
		if err != nil {
			return err
		}
		return e.show(freed, func(w io.Writer) {
			fmt.Fprintf(w, "These locks in %s are free; who waits for one gets it within half a minute:\n", cmd.Share)
			showLocks(w, freed)
		})
	})
}
