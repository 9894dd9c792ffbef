package cli

import (
	"context"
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
	var before api.Status
	if err := e.call(func(c *api.Client) (err error) {
		g := api.GoAlone{Anew: true, Partly: cmd.Partly}
		if a, err = c.GoAlone(e.ctx, g); err != nil || a.Done {
			return err
		}
		if e.Yes {
			fmt.Fprintln(e.Err, escapeControls(mayBeLost(a)))
		} else if err := e.confirmIrreversible(newClusterChecklist(a), "Is that so?", nil); err != nil {
			return err
		}
		if before, err = c.Status(e.ctx, false); err != nil {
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
	if err := e.awaitNewCluster(a, before); err != nil {
		return err
	}
	return e.done("%s leads alone, and what is written now has only one copy. Start the guests, and have them check "+
		"their file systems.%s\n%s\n"+
		"Repositories of backups are only read until you take them over; pmsapp status names them.",
		a.Node, waitForForce(a)+sheetNeeded(a), stepsAfterNewCluster(a))
}

// stepsAfterNewCluster says how the other nodes and the waiting volumes come back.
func stepsAfterNewCluster(a api.Alone) string {
	text := "The other nodes are superseded. Start pmsApp on each that has survived, and let it rejoin: pmsapp node " +
		"rejoin NODE\n"
	if len(a.Waiting) > 0 {
		text += "Then force the volumes that wait: pmsapp volume force --all\n"
	}

	return text + "In the end, remove each node that is gone for good: pmsapp node remove NODE"
}

func lostNames(a api.Alone) (names []string) {
	for _, n := range a.Others {
		names = append(names, n.Name)
	}
	return names
}

// mayBeLost says when the surviving node last had a leader, and since when the other nodes had been offline. It warns
// that writes which those nodes accepted without the survivor are lost.
func mayBeLost(a api.Alone) string {
	when := func(t time.Time) string { return t.Local().Format(time.DateTime + " MST") }
	text := a.Node + " does not know when it last had a leader."
	if !a.LastLeader.IsZero() {
		text = fmt.Sprintf("%s last had a leader at %s.", a.Node, when(a.LastLeader))
	}
	for _, n := range a.Others {
		if !n.AwaySince.IsZero() {
			text += fmt.Sprintf(" %s had been offline since %s.", n.Name, when(n.AwaySince))
		}
	}

	majority := and(lostNames(a))
	if votes := len(a.Others) + 1; votes > 4 {
		majority = fmt.Sprintf("%d of the other nodes", votes/2+1)
	}

	return fmt.Sprintf("%s If %s have run together without %s, what was written and changed then is lost. %[3]s "+
		"cannot know whether they have.", text, majority, a.Node)
}

// newClusterChecklist returns the confirmation text for forming a new cluster on a surviving node: what may be
// lost, and what the admin must check first.
func newClusterChecklist(a api.Alone) string {
	return fmt.Sprintf("this forces quorum, and forms a new cluster on %s. Start the missing nodes instead if you "+
		"can, because that loses nothing.\n%s%s\nMake sure that %s are switched off or stopped, and not only cut off "+
		"from %[1]s, that nobody has run this command there, and that all guests are stopped", a.Node, mayBeLost(a),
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

// awaitNewCluster waits until the node has restarted, and serves all volumes that do not wait for an admin. The
// parameter before is the cluster's status prior to the restart.
func (e *env) awaitNewCluster(a api.Alone, before api.Status) error {
	ctx, cancel := context.WithTimeout(e.ctx, newClusterTimeout)
	defer cancel()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		var s api.Status
		err := e.call(func(c *api.Client) (err error) { // a new client, because the node's token changes at a restart
			s, err = c.Status(ctx, false)
			return err
		})
		left := notServed(s, a)
		switch {
		case err != nil:
		case idOfNode(s, a.Node) == idOfNode(before, a.Node):
			err = fmt.Errorf("%s has not formed the new cluster", a.Node)
		case s.Leader != a.Node:
			err = fmt.Errorf("%s does not lead yet", a.Node)
		case len(left) == 0:
			return nil
		default:
			err = fmt.Errorf("these volumes are still unavailable: %s", strings.Join(left, ", "))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; pmsapp status and the node's log show more", err)
		case <-tick.C:
		}
	}
}

// notServed returns the names of the volumes that the survivor is going to serve, but does not serve yet.
func notServed(s api.Status, a api.Alone) (names []string) {
	for _, v := range s.Volumes {
		if !v.Served && !slices.ContainsFunc(a.Waiting, func(w api.WaitingVolume) bool { return w.Volume == v.Name }) {
			names = append(names, v.Name)
		}
	}
	return names
}

// idOfNode returns the ID of the node with the given name, or "" if the status does not list that node.
func idOfNode(s api.Status, name string) string {
	if i := slices.IndexFunc(s.Nodes, func(n api.Node) bool { return n.Name == name }); i >= 0 {
		return s.Nodes[i].ID
	}
	return ""
}
