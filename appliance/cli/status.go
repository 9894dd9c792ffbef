package cli

import (
	"fmt"
	"io"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

type statusCmd struct {
	Local bool `help:"Show only the local view of the node that is asked."`
	All   bool `help:"List every node, volume and warning, even if the site is healthy."`
	alertFlags
}

func (statusCmd) examples() []example {
	return []example{
		{line: "pmsapp status"},
		{line: "pmsapp status --check"},
	}
}

// Help implements kong.HelpProvider.
func (statusCmd) Help() string {
	return "The command names hosts whose only session or NFS mount is at a node's own address, because a failover " +
		"does not help them. It sees only the sessions that exist now, and the mounts that were used since the " +
		"leader started.\n\n" +
		"The warning guest-backup-missing has one of these reasons: overlay (an unfinished live restore), scratch, " +
		"unscheduled, paused, no-config, stale-config or split (disks in different repositories)."
}

func (cmd statusCmd) Run(e *env, c *api.Client) error {
	s, err := c.Status(e.ctx, cmd.Local)
	if err != nil {
		return err
	}

	err = e.show(s, func(w io.Writer) {
		if !cmd.All && !cmd.Local && isQuiet(s) {
			showQuietStatus(w, s)
		} else { // A pipe gets all warnings and volumes, because scripts may look for any.
			showStatus(w, s, cmd.All || widthOf(e.Out) == 0)
		}
	})
	if err != nil {
		return err
	}

	return cmd.verdict(s)
}

// describeLeader says which node leads. Scripts parse the long form to find the leader, so its wording must not change.
func describeLeader(s api.Status, long bool) string {
	switch {
	case long && s.Leader != "":
		return fmt.Sprintf("%s leads in epoch %d", s.Leader, s.Epoch)
	case long:
		return "no node leads: " + s.Answered + " tells what it knows"
	case s.Leader != "":
		return s.Leader + " is the leader"
	}
	return "no quorum: " + s.Answered + " shows what it knew last"
}

// showStatus prints the status. If the parameter all is false, it prints a summary: the root causes instead of the
// individual warnings, and one line for the healthy volumes if there are more than fewHealthy.
func showStatus(w io.Writer, s api.Status, all bool) {
	isBrief := !all && len(s.Problems) > 0
	if isBrief {
		showProblems(w, s)
	}
	fmt.Fprintf(w, "Cluster %s: %s.\n", s.Cluster, describeLeader(s, all))
	if s.ClusterName != "" {
		fmt.Fprintf(w, "Name: %s\n", s.ClusterName)
	}
	fmt.Fprint(w, describeDelegation(s))
	if s.Virtual != "" {
		bound := "nobody has it"
		switch {
		case s.Bound:
			bound = s.Leader + " has it"
		case s.BoundUnknown:
			bound = s.Answered + " does not know who has it, because no leader has answered"
		}
		fmt.Fprintf(w, "Virtual address %s: %s.\n", s.Virtual, bound)
	}
	if !isBrief {
		showWarnings(w, s)
	}
	if s.Open != nil {
		fmt.Fprintf(w, "Note: %s\n", s.Open.Text)
	}
	showProtection(w, s.Protection)
	showBackupStatus(w, s.Backups)
	showStandbyStatus(w, s.Standby)
	showUpdates(w, s)
	showCapacities(w, s)
	fmt.Fprintln(w)
	nodeTable(w, s.Nodes)
	listed := unhealthyVolumes(s)
	healthy := len(s.Volumes) - len(listed)
	if all || healthy <= fewHealthy {
		listed, healthy = s.Volumes, 0
	}
	if len(listed) > 0 {
		fmt.Fprintln(w)
		volumeTable(w, listed)
	}
	if healthy > 0 {
		which := fmt.Sprintf("All %d", healthy)
		if len(listed) > 0 {
			which = fmt.Sprintf("The other %d", healthy)
		}
		fmt.Fprintf(w, "\n%s volumes are available and in sync. pmsapp status --all lists them.\n", which)
	}
}

// fewHealthy is the maximum number of healthy volumes that the status lists individually.
const fewHealthy = 12

// unhealthyVolumes returns the volumes that are not healthy, or that a warning is about.
func unhealthyVolumes(s api.Status) []api.Volume {
	warned := map[string]bool{}
	for _, a := range s.Alerts {
		if a.Subject.Type == string(warning.OfVolume) {
			warned[a.Subject.Name] = true
		}
		if a.Likewise != nil {
			for _, name := range *a.Likewise {
				warned[name] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(s.Volumes), func(v api.Volume) bool {
		return isHealthy(v) && !warned[v.Name]
	})
}

// isHealthy tells whether a volume is served by the intended node, and all its replicas are complete and none is being
// moved or removed.
func isHealthy(v api.Volume) bool {
	return v.Served && v.Restoring == nil && v.Importing == nil && v.Reason == "" && v.Holding == "" &&
		v.ServerReason == "" && v.Missing() <= 0 && !slices.ContainsFunc(v.Replicas, func(r api.Replica) bool {
		return r.State != api.ReplicaInSync || r.Leaves != "" || r.Missed > 0
	})
}
