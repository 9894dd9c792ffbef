package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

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

// rekeyPause is the interval at which the progress of a key rotation is polled.
const rekeyPause = 500 * time.Millisecond

// Help implements kong.HelpProvider.
func (rekeyCmd) Help() string {
	return "After the change of keys, a machine that has only the former keys is refused, and has to join again."
}

func (cmd rekeyCmd) Run(e *env) error {
	return e.call(func(c *api.Client) error {
		k, err := c.ChangeKeys(e.ctx)
		if err != nil {
			return err
		}
		if cmd.NoWait {
			return e.show(k, func(w io.Writer) {
				fmt.Fprintln(w, "All nodes get new keys; pmsapp status shows for whom it waits, if it does.")
			})
		}
		if k, err = awaitKeys(e.ctx, c, k, func(waits string) {
			s, _ := c.Status(e.ctx, false) // on an error, the text just omits which nodes are offline
			fmt.Fprintln(e.Err, waitsForKeys(waits, s.Nodes))
		}); err != nil {
			return err
		}
		return e.show(k, func(w io.Writer) {
			fmt.Fprintln(w, "All nodes have new keys. The former ones, on disks that have left your control, open "+
				"nothing any more.")
			fmt.Fprintln(w, "The catalog on such a disk has other secrets, too: make new ones for CHAP, tokens, and "+
				"receivers.")
		})
	})
}

// waitsForKeys says which nodes a key rotation is waiting for. It advises to remove a node only if that node is dead,
// because a running node will get its new keys shortly.
func waitsForKeys(waits string, nodes []api.Node) string {
	text := fmt.Sprintf("Waiting for %s. The former keys hold until then.", waits)
	for _, n := range nodes {
		if n.State == api.NodeDead && slices.Contains(strings.Split(waits, ", "), n.Name) {
			text += fmt.Sprintf(" %s is offline, and gets the new ones when it is back. If it never comes back: "+
				"pmsapp node remove %s.", n.Name, n.Name)
		}
	}
	return text
}

// rekeyReportDelay is how long a key rotation may take before the command says which nodes it is waiting for.
const rekeyReportDelay = 5 * time.Second

// awaitKeys waits until the key rotation has finished. If that takes longer than rekeyReportDelay, it calls the
// callback report with the names of the nodes that the rotation is waiting for, and again whenever that list changes.
func awaitKeys(ctx context.Context, c interface {
	Keys(ctx context.Context) (api.Keys, error)
}, k api.Keys, report func(waits string)) (api.Keys, error) {
	w, isNew := waiter{pause: rekeyPause, quiet: rekeyReportDelay, report: report}, true
	err := w.until(ctx, func() (done bool, report string, err error) {
		if !isNew {
			if k, err = c.Keys(ctx); err != nil {
				err = fmt.Errorf("the change of keys goes on, but its progress could not be read: %w", err)
			}
		}
		isNew = false
		return !k.Changing, strings.Join(k.Waits, ", "), err
	})
	return k, ifStopped(err, fmt.Errorf("the change of keys goes on without this command: %w", context.Cause(ctx)))
}
