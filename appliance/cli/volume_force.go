package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
)

type volumeForceCmd struct {
	Volume  string `arg:"" optional:"" help:"The volume's name."`
	Replica string `help:"The node whose replica the volume goes on with; without it nothing is done, and they are listed." placeholder:"NODE"`
	Pool    string `help:"The pool on that node, if it has several replicas." placeholder:"PATH"`

	Incomplete bool `help:"Accept a replica that was never in sync, is half resynced or is half rolled back: no copy of any one moment. After a restore of the catalog: one that another has on record as not in sync, or whose newer files are lost. Until an upgrade is finished: one with uncertain files, which are then served."`

	KeepContent bool `help:"Give up the rollback or restore that a forced quorum has interrupted."`

	All    bool `help:"After cluster force-quorum --new-cluster: force all volumes whose replicas all answer and agree, and list the others."`
	DryRun bool `help:"With --all: list the volumes, and change nothing."`
}

func (volumeForceCmd) examples() []example {
	return []example{
		{"See the replicas of a volume that waits:", "pmsapp volume force vm1"},
		{"Serve a volume from one replica, and lose the writes that it lacks:",
			"pmsapp volume force vm1 --replica node2"},
		{"Serve the volumes of the survivors that have rejoined after a forced quorum:", "pmsapp volume force --all"},
	}
}

// Help implements kong.HelpProvider.
func (volumeForceCmd) Help() string {
	return "With --yes the command does not ask for the volume's name, and goes on even if hosts are logged in.\n\n" +
		"If the command recommends no replica, choose by these rules. If its list names a replica that was not " +
		"found, look for that one first. Replicas that were in sync to the end are equally good, but with the " +
		"durability memory they might lack unflushed writes. If one replica has recorded another as out of date, " +
		"forcing the outdated one needs --incomplete. If two replicas say this of each other, choose the one with " +
		"the higher epoch, a number that rises with each new leader. If the epochs are equal, choose the higher " +
		"number after \"marks\".\n\n" +
		"After cluster force-quorum --new-cluster, volumes in the trash need pmsapp volume force when you restore " +
		"them. The command also finishes a rollback or restore that the forced quorum has interrupted, and keeps the " +
		"former content as the snapshot found-ID. Add --keep-content if the other nodes had already finished that " +
		"work on the chosen replica."
}

func (cmd volumeForceCmd) Run(e *env) error {
	switch {
	case cmd.All:
		return cmd.forceAll(e)
	case cmd.Volume == "":
		return usageError{error: errors.New("name a volume, or give --all")}
	case cmd.DryRun:
		return usageError{error: errors.New("--dry-run needs --all; for one volume, leave --replica out")}
	}

	return e.call(func(c *api.Client) error {
		would, err := c.ForceVolume(e.ctx, cmd.Volume, api.Force{Replica: cmd.Replica, Pool: cmd.Pool,
			Incomplete: cmd.Incomplete, KeepContent: cmd.KeepContent})
		if err != nil {
			return err
		}
		if cmd.Replica == "" {
			return e.show(would, func(w io.Writer) {
				fmt.Fprintf(w, "%s may go on with one of these (--replica NODE):\n", would.Volume)
				listForce(w, would)
			})
		}
		if !e.Yes {
			warnForce(e.Err, would)
			if err := e.confirmByName(would.Volume); err != nil {
				return err
			}
		}
		out, err := c.ForceVolume(e.ctx, cmd.Volume, api.Force{Replica: cmd.Replica, Pool: cmd.Pool,
			Confirm: would.Volume, Incomplete: cmd.Incomplete, KeepContent: cmd.KeepContent})
		if err != nil {
			return err
		}
		return e.show(out, func(w io.Writer) {
			warnForce(w, would)
			fmt.Fprintf(w, "Done: %s goes on with the replica on %s.\n", out.Volume, cmd.Replica)
		})
	})
}

// confirmByName asks the user to type the name of the volume. It returns an error if they type anything else.
func (e *env) confirmByName(volume string) error {
	name, err := e.promptLine(e.In, "Type the name of the volume to go on: ")
	if err != nil {
		return err
	}
	if name != volume {
		return fmt.Errorf("this is not the name %q, so nothing was done", volume)
	}
	return nil
}

// warnForce says with which replica a volume is to continue, and which writes may be lost if it is forced online with
// that replica.
func warnForce(w io.Writer, f api.Forced) {
	fmt.Fprintf(w, "%s is to go on with the replica on %s.\n", f.Volume, f.Replica)
	listForce(w, f)
	fmt.Fprintf(w, "%s\n%s\n", f.Loss, f.Running)
}

// listForce lists the replicas with which a volume could be forced online, and the places that could not be searched
// for replicas.
func listForce(w io.Writer, f api.Forced) {
	for _, r := range f.Replicas {
		where := r.Node
		if f.Restored { // a node may have several replicas after a restore
			where += ", pool " + r.Pool
		}
		what := describeForce(r, f)
		if r.Recommended {
			what += " (recommended)"
		}
		fmt.Fprintf(w, "  %s: %s\n", where, what)
	}
	for _, u := range f.Unseen {
		fmt.Fprintf(w, "  not looked at: %s\n", u)
	}
	if f.Advice != "" {
		fmt.Fprintln(w, f.Advice)
	}
}

// describeRestored returns the part of a replica's description that applies only after the catalog was restored from a
// backup: its state according to that backup, and according to the records of the replicas. describeForce adds the
// rest.
func describeRestored(r api.ForceReplica, isQuorumForced bool) (out []string) {
	state := "in sync by the backup"
	if isQuorumForced {
		state = "in sync when the quorum was forced"
	}

	if !r.InSync {
		state = "not " + state
	}

	out = append(out, state)
	if r.Other {
		out = append(out, "of another history, older or newer")
	}
	if r.Silent {
		out = append(out, "did not report its state")
	}
	if len(r.DoubtedBy) > 0 {
		out = append(out, "not in sync by that on "+strings.Join(r.DoubtedBy, " and "))
	}
	if len(r.With) > 0 {
		out = append(out, "in sync to the end with "+strings.Join(r.With, " and "))
	}
	if len(r.Missing) > 0 {
		out = append(out, "has one on record that nobody has found, on "+strings.Join(r.Missing, " and "))
	}
	if r.Reached && r.Why == "" {
		out = append(out, fmt.Sprintf("marks up to %d", r.Marks))
	}
	return out
}

// describeForce describes a replica with which a volume could be forced online: whether it is in sync, and what speaks
// against it.
func describeForce(r api.ForceReplica, f api.Forced) string {
	var out []string
	switch {
	case f.Restored:
		out = describeRestored(r, f.QuorumForced)
	case r.InSync:
		out = append(out, "in sync")
	case r.FromBeforeForce:
		out = append(out, "not in sync since the volume was last forced")
	case r.Resyncing:
		out = append(out, "not in sync")
	case r.Left.IsZero():
		out = append(out, "never in sync")
	default:
		out = append(out, fmt.Sprintf("not in sync since %s (epoch %d)", r.Left.Local().Format(time.DateTime),
			r.LeftEpoch))
	}
	if r.Resyncing {
		out = append(out, "partly overwritten by a resync")
	} else if r.Incomplete && !f.Restored && !r.Left.IsZero() {
		out = append(out, "partly overwritten by a resync or a rollback")
	}
	if r.Reverted {
		out = append(out, "put back to an earlier state")
	}
	switch {
	case r.Reached && r.Epoch > 0:
		out = append(out, fmt.Sprintf("its pool last knew epoch %d", r.Epoch))
	case !r.Reached:
		out = append(out, "cannot be reached")
	}
	if r.Reached && r.Why != "" {
		out = append(out, r.Why)
	}
	return strings.Join(out, ", ")
}
