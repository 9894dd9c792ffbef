package cli

import (
	"fmt"
	"io"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type rekeyCmd struct {
	NoWait bool `help:"Return when the change has begun, and not when all nodes have the new keys."`
}

func (rekeyCmd) examples() []example {
	return []example{
		{"Give all nodes new keys, after a node was removed or a disk was stolen:", "pmsapp cluster rekey"},
	}
}

// Help implements kong.HelpProvider.
func (rekeyCmd) Help() string {
	return "After the change of keys, a machine that has only the former keys is refused, and has to join again."
}

func (cmd rekeyCmd) Run(e *env, c *api.Client) error {
	k, err := c.ChangeKeys(e.ctx)
	if err != nil {
		return err
	}
	if cmd.NoWait {
		return e.show(k, func(w io.Writer) {
			fmt.Fprintln(w, "All nodes get new keys; pmsapp status shows for whom it waits, if it does.")
		})
	}

	if _, err := e.awaitTask(e.task()); err != nil {
		return err
	}

	k, err = c.Keys(e.ctx)
	if err != nil {
		return err
	}

	return e.show(k, func(w io.Writer) {
		fmt.Fprintln(w, "All nodes have new keys. The former ones, on disks that have left your control, open "+
			"nothing any more.")
		fmt.Fprintln(w, "The catalog on such a disk has other secrets, too: make new ones for CHAP, tokens, and "+
			"receivers.")
	})
}
