package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

// newClusterTimeout is how long `force-quorum --new-cluster` waits for the restart and for the volumes.
const newClusterTimeout = 3 * time.Minute

// forceNewCluster implements `force-quorum --new-cluster`: a survivor of three or more forms a new cluster.
func (cmd goAloneCmd) forceNewCluster(e *env) error {
	var a api.Alone
	if err := e.call(func(c *api.Client) (err error) {
		g := api.GoAlone{Anew: true, Partly: cmd.Partly}
		if a, err = c.GoAlone(e.ctx, g); err != nil || a.Done {
			return err
		}
		if e.Yes {
			fmt.Fprintln(e.Err, escapeControls(a.Loss))
		} else if err := e.confirmIrreversible(newClusterChecklist(a), "Is that so?", nil); err != nil {
			return err
		}
		g.OtherIsOff = true
		a, err = c.GoAlone(e.ctx, g)
		return err
	}); err != nil {
		return err
	}
	if a.Done {
		return e.done("%s leads alone already, so nothing was done.%s", a.Node, waitForForce(a))
	}
	r, err := e.awaitNewCluster(a.Node)
	if err != nil {
		return err
	}
	return e.done("%s leads alone, and what is written now has only one copy.%s\n%s", a.Node,
		waitForForce(a)+sheetNeeded(a), remainingSteps(r))
}

// remainingSteps lists the steps of a repair that have a command, and then its result.
func remainingSteps(r api.Repair) string {
	var lines []string
	for _, s := range r.Steps {
		if s.Command != "" {
			lines = append(lines, s.Title+": "+s.Command)
		}
	}

	result := r.Steps[len(r.Steps)-1]

	return strings.Join(slices.Concat(lines, result.Text, result.Warnings), "\n")
}

func lostNames(a api.Alone) (names []string) {
	for _, n := range a.Others {
		names = append(names, n.Name)
	}
	return names
}

// newClusterChecklist returns the confirmation text for forming a new cluster on a surviving node: what may be
// lost, and what the admin must check first.
func newClusterChecklist(a api.Alone) string {
	return fmt.Sprintf("this forces quorum, and forms a new cluster on %s. Start the missing nodes instead if you "+
		"can, because that loses nothing.\n%s%s\nMake sure that %s are switched off or stopped, and not only cut off "+
		"from %[1]s, that nobody has run this command there, and that all guests are stopped", a.Node, a.Loss,
		waitForForce(a)+sheetNeeded(a), and(lostNames(a)))
}

// waitForForce returns a sentence, with a leading space, that names the volumes which stay unavailable until an admin
// runs `pmsapp volume force`. It returns "" if there is no such volume.
func waitForForce(a api.Alone) string {
	if len(a.Waiting) == 0 {
		return ""
	}
	return fmt.Sprintf(" These volumes wait for pmsapp volume force: %s.", waitingNames(a))
}

// awaitNewCluster waits until the node has restarted, and the repair needs an admin again.
func (e *env) awaitNewCluster(node string) (r api.Repair, _ error) {
	pace := waiter{pause: 250 * time.Millisecond}
	until := time.Now().Add(newClusterTimeout)

	err := pace.until(e.ctx, func() (bool, string, error) {
		err := e.call(func(c *api.Client) (err error) { // a new client, because the node's token changes at a restart
			r, err = c.Repair(e.ctx, "go-alone", api.RepairQuery{})
			return err
		})

		switch {
		case err == nil && r.Forced:
			return true, "", nil
		case time.Now().After(until):
			return false, "", fmt.Errorf("%s does not serve the volumes of a new cluster; pmsapp status and the "+
				"node's log show more", node)
		}

		return false, "", nil
	})

	return r, err
}
