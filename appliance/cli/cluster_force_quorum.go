package cli

import (
	"fmt"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type goAloneCmd struct {
	Partly     bool `name:"partial" help:"Force quorum even if this node lacks writes of some volumes. These wait for the other node, or with --new-cluster for volume force."`
	NewCluster bool `help:"As a survivor of three or more nodes, form a new cluster. What the others have written without this node is lost."`
}

func (goAloneCmd) examples() []example {
	return []example{
		{"Force quorum on one of two nodes, when the other is dead:", "pmsapp cluster force-quorum"},
		{"Force quorum on the last of three nodes:", "pmsapp cluster force-quorum --new-cluster"},
		{"Force quorum in a larger cluster, when the other survivors are stopped:",
			"pmsapp cluster force-quorum --new-cluster --partial"},
	}
}

// Help implements kong.HelpProvider.
func (goAloneCmd) Help() string {
	return "With --yes you state that the missing nodes are switched off, and that nobody has run this command " +
		"there.\n\n" +
		"Run this on the survivor's own machine. With two nodes, it is refused if the other node answers, or may " +
		"have acknowledged writes that this one lacks. For --new-cluster, pmsapp status names the survivor with the " +
		"newest catalog. Stop pmsApp on the other survivors first. All other nodes are then superseded, and come " +
		"back by pmsapp node rejoin.\n\n" +
		"The new cluster keeps the settings for copying catalog backups, and the expiry dates of snapshots. A " +
		"two-factor recovery code that was used while the survivor was cut off works once more."
}

func (cmd goAloneCmd) Run(e *env) error {
	if cmd.NewCluster {
		return cmd.forceNewCluster(e)
	}
	return e.call(func(c *api.Client) error {
		if !e.Yes {
			plan, err := c.GoAlone(e.ctx, api.GoAlone{Partly: cmd.Partly})
			if err != nil {
				return err
			}
			if err := e.confirmIrreversible(forceQuorumChecklist(plan), "Is that so?", nil); err != nil {
				return err
			}
		}
		a, err := c.GoAlone(e.ctx, api.GoAlone{OtherIsOff: true, Partly: cmd.Partly})
		if err != nil {
			return err
		}
		return e.done("%s leads alone, and what is written now has only one copy.%s Start %s when you can: it catches "+
			"up by itself. Do not run this command there.", a.Node, leftWaiting(a)+sheetNeeded(a), a.Without)
	})
}

// forceQuorumChecklist returns the confirmation text for forcing quorum. It lists what the admin must check first to
// avoid a split brain.
func forceQuorumChecklist(a api.Alone) string {
	return fmt.Sprintf("this forces quorum on %[1]s, without %[2]s.%[3]s Make sure that %[2]s is switched off, and "+
		"not only cut off from %[1]s, and that nobody has run this command on %[2]s. If both nodes force quorum, the "+
		"writes of one of them are lost (split brain)", a.Node, a.Without, leftWaiting(a)+sheetNeeded(a))
}

// leftWaiting returns a sentence, with a leading space, that names the volumes which stay unavailable until the other
// node returns. It returns "" if there is no such volume.
func leftWaiting(a api.Alone) string {
	if len(a.Waiting) == 0 {
		return ""
	}
	return fmt.Sprintf(" These volumes wait for %s: %s.", a.Without, waitingNames(a))
}

func waitingNames(a api.Alone) string {
	var names []string
	for _, w := range a.Waiting {
		names = append(names, w.Volume)
	}
	return strings.Join(names, ", ")
}

// sheetNeeded returns a sentence, with a leading space, if the node will need the recovery sheet because no other
// machine can unlock it. Otherwise it returns "".
func sheetNeeded(a api.Alone) string {
	if !a.NeedsSheet {
		return ""
	}
	return " While it is alone, each start of its machine needs the recovery sheet."
}
