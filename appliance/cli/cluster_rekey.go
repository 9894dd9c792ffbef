package cli

import (
	"cmp"
	"fmt"
	"io"
	"slices"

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

	_, err = e.await(watch{look: func(c *api.Client) (_ api.Task, err error) {
		k, err = c.Keys(e.ctx)
		if err != nil || !k.Changing {
			return waitingFor(""), err
		}

		s, _ := c.Status(e.ctx, false) // on an error, the text just omits which nodes are offline

		return api.Task{Title: "change of keys", Why: waitsForKeys(k.Waits, s.Nodes)}, nil
	}})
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

// waitsForKeys says which nodes a key rotation is waiting for. It advises to remove a node only if that node is dead,
// because a running node will get its new keys shortly.
func waitsForKeys(waits []string, nodes []api.Node) string {
	text := "the former keys hold until it has reached " + cmp.Or(and(waits), "all nodes")
	for _, n := range nodes {
		if n.State == api.NodeDead && slices.Contains(waits, n.Name) {
			text += fmt.Sprintf(". %s is offline, and gets the new ones when it is back. If it never comes back: "+
				"pmsapp node remove %s", n.Name, n.Name)
		}
	}
	return text
}
