package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// drainTarget says what a command empties: one pool of a node or, if pool is empty, all pools of that node.
type drainTarget struct{ node, pool string }

// describeAfterInterrupt tells the user that the drain continues after the CLI command was interrupted, and how to
// cancel the drain. The parameter finishes says that the leader will also remove the emptied pool or node.
func (w drainTarget) describeAfterInterrupt(finishes bool) string {
	from, cancel := w.node, "node drain "+w.node
	if w.pool != "" {
		from, cancel = w.pool+" on "+w.node, "pool evacuate "+w.node+" "+humanize.Word(w.pool)
	}
	if finishes {
		return fmt.Sprintf("replicas go on moving away from %s, and the leader removes it when it is empty. pmsapp "+
			"task list shows how far that is, and pmsapp %s --cancel ends it", from, cancel)
	}
	return fmt.Sprintf("replicas go on moving away from %s. Repeat the command to wait for them again. "+
		"pmsapp %s --cancel lets those stay that are still there", from, cancel)
}

// printLeaderContinues prints that the leader takes the remaining steps.
func (w drainTarget) printLeaderContinues(to io.Writer) {
	fmt.Fprintf(to, "The command has begun: %s.\n", w.describeAfterInterrupt(true))
}

// split divides names into two lists: those that also occur in the second argument, and the rest.
func split(names, these []string) (in, out []string) {
	for _, name := range names {
		if slices.Contains(these, name) {
			in = append(in, name)
		} else {
			out = append(out, name)
		}
	}
	return in, out
}

// waitsFor says which nodes or disks must come back before a pool or node can become empty. It returns "" if none
// must.
func (what drainTarget) waitsFor(out api.Emptying) string {
	var text []string
	if len(out.Waits) > 0 {
		text = append(text, fmt.Sprintf("It waits for %s to come back: no other node has space.",
			strings.Join(out.Waits, " or ")))
	}
	if len(out.Unreadable) > 0 {
		text = append(text, lastCopyAdvice(out.Unreadable, what.node))
	}
	for _, why := range out.Obstacles {
		text = append(text, "It waits: "+why+".")
	}
	return strings.Join(text, "\n")
}

// lastCopyAdvice says what an admin can do about volumes whose last copy is on a node and cannot be read now.
func lastCopyAdvice(volumes []string, node string) string {
	v := volumes[0]
	return fmt.Sprintf("It waits for the disk, or for %s, to work again: the last copy of %s is there, and nobody "+
		"can read it now. If it never works again, go on with an older copy (pmsapp volume force %s) or give the "+
		"data up (pmsapp volume force-unexport %s, if it is exported, and pmsapp volume delete %s --purge --yes).",
		node, and(volumes), v, v, v)
}

func replicasLeft(n int) string {
	if n == 1 {
		return "1 replica is left"
	}
	return fmt.Sprintf("%d replicas are left", n)
}

// reportDisconnected prints the result of a command that takes access away from hosts, such as `lun unexport`: the
// formatted message, and then which hosts were connected.
func (e *env) reportDisconnected(out api.Ended, format string, a ...any) error {
	return e.show(out, func(w io.Writer) {
		fmt.Fprintf(w, format+"\n", a...)
		if text := out.Text(); text != "" {
			fmt.Fprintln(w, text)
		}
	})
}

// printDrain prints what an admin may have to act on: replicas that are left, and volumes that have lost a replica.
func printDrain(w io.Writer, what string, out api.Emptying) {
	if out.Left > 0 {
		fmt.Fprintf(w, "%s: %s.\n", what, replicasLeft(out.Left))
	}
	if len(out.OutOfSync) > 0 {
		fmt.Fprintf(w, "No replica can read some blocks of %s, so one copy stays out of sync until they are written "+
			"again; pmsapp status shows more.\n", and(out.OutOfSync))
	}
	if len(out.Purged) > 0 {
		fmt.Fprintf(w, "The last copy of %s, in the trash, could not be saved, and was purged.\n", and(out.Purged))
	}
	if len(out.Stays) > 0 {
		fmt.Fprintf(w, "No other node has space for the replicas of %s. They stay where they are, so that no copy is "+
			"missing, and move as soon as a node without a copy has space (pmsapp node token: what another node "+
			"joins with). With --yes they are deleted now, and each of these volumes has one copy less; so they "+
			"are with --accept reduces-protection.\n",
			strings.Join(out.Stays, ", "))
		if again, _ := split(out.Stays, out.OtherPool); len(again) > 0 {
			fmt.Fprintf(w, "After that a new copy of %s is made in another pool of the same node. pmsapp pool "+
				"replace moves replicas there without that gap.\n", and(again))
		}
	}
	again, nowhere := split(out.Fewer, out.OtherPool)
	if len(again) > 0 {
		fmt.Fprintf(w, "No other node has space for a replica of %s, so a new copy is made in another pool of the "+
			"same node. Until it is in sync, one copy is missing.\n", and(again))
	}
	if len(nowhere) > 0 {
		missing := "one copy is missing"
		if len(nowhere) > 1 {
			missing = "one copy of each is missing"
		}
		fmt.Fprintf(w, "No other node has space for a replica of %s: %s from now on, and is made as soon as there is "+
			"a place.\n", and(nowhere), missing)
	}
	if out.SpaceHint != "" {
		fmt.Fprintf(w, "To make space, %s.\n", out.SpaceHint)
	}
}
