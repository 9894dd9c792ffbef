package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type shareUnlockCmd struct {
	Share  string   `arg:"" help:"The share's name."`
	Client []string `required:"" sep:"none" help:"Whose locks go: an address, or the name that share locks shows; repeat it, or separate several by commas." placeholder:"CLIENT"`

	Running bool `help:"Free the locks even if the host answers. Nothing there may use the locked files."`
}

func (shareUnlockCmd) examples() []example {
	return []example{
		{"Free the locks of a host that is gone for good:", "pmsapp share unlock images --client 192.168.1.21 --yes"},
	}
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
		if !e.Yes {
			return cmd.ask(e, c, clients)
		}
		unlock := c.UnlockShare
		if cmd.Running {
			unlock = c.UnlockRunning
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

// ask prints the locks that --yes would free, and returns an error that asks for --yes.
func (cmd shareUnlockCmd) ask(e *env, c *api.Client, clients []string) error {
	all, err := c.ShareLocks(e.ctx, cmd.Share)
	if err != nil {
		return err
	}
	for _, client := range clients {
		theirs := slices.DeleteFunc(slices.Clone(all), func(l api.ShareLock) bool {
			return l.Client != client && !strings.EqualFold(l.Name, client)
		})
		if len(theirs) == 0 {
			return fmt.Errorf("%s has no locks in %s: pmsapp share locks %s lists who has some", client, cmd.Share,
				cmd.Share)
		}
		if err := e.show(theirs, func(w io.Writer) { showLocks(w, theirs) }); err != nil {
			return err
		}
	}
	return fmt.Errorf("nothing is freed yet. A host that lives does not hear that its locks are gone: if another "+
		"starts its guests, "+
		"both write to their disks and destroy them. Make sure that %s is off, then use --yes",
		strings.Join(clients, " and "))
}
