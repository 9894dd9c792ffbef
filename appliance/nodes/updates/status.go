package updates

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// Show describes the rolling update. It returns nil if the facts are not a leader's, or have no appliance.
func Show(f health.Facts, m *api.Maintenance) *api.Updates {
	if !f.Leading || len(f.Appliances()) == 0 {
		return nil
	}

	failure := f.UpdateFailure()
	return &api.Updates{Running: f.RunningUpdate() != "", Progress: plan(f, m).progress, Note: f.OnlyDebianNote(),
		Failure: strings.FieldsFunc(failure.Reason, func(r rune) bool { return r == '\n' }), FailedNode: failure.Node}
}

// ShowNode describes the updates of a node. It returns nil unless the node has reported to be an appliance.
func ShowNode(f health.Facts, n health.Node) *api.NodeUpdates {
	if n.Machine == nil || n.Machine.Updates == nil {
		return nil
	}

	u := n.Machine.Updates
	return &api.NodeUpdates{Pending: u.Pending, Security: u.Security, NeedsReboot: u.NeedsReboot,
		NeedsRestart: u.NeedsRestart, OwnSource: u.OwnSource, Unattended: u.Unattended, Due: isDue(f, n),
		Checked: u.Checked, UncheckedSeconds: int64(n.Machine.UncheckedFor() / time.Second),
		Error: cmp.Or(u.InstallError, u.CheckError), Text: n.Machine.DescribeUpdates()}
}

// isDue tells whether an appliance may install security updates unattended now. A node may repeat its own failed
// installation, but waits for that of another one.
func isDue(f health.Facts, n health.Node) bool {
	all := f.Appliances()
	day := uint64(f.Now.Unix()) / uint64(24*time.Hour/time.Second)
	if all[day%uint64(len(all))].ID != n.ID || f.RunningUpdate() != "" {
		return false
	}

	failsElsewhere := slices.ContainsFunc(all, func(o health.Node) bool {
		return o.ID != n.ID && o.Machine.Updates.HasInstallFault()
	})
	return !failsElsewhere && len(clusterObstacles(f)) == 0
}

func (s *Service) registerTasks(r *subject.Registry) {
	r.AddTasks(s.Tasks)
	r.AddOutcome(api.TaskUpdate, s.outcome)
}

// outcome is the task.Outcome of a rolling update. The appliances keep its records until the next one.
func (s *Service) outcome(_ *catalog.State, ref task.Ref) (t task.Task) {
	f := s.cfg.Status.LatestFacts()
	if !f.Leading || f.Now.Before(ref.Began) || f.RunningUpdate() == ref.Part(0) {
		return task.Continues()
	}

	for _, n := range f.Appliances() {
		switch r := recordOf(n); {
		case r.Run != ref.Part(0):
		case r.Failure.Reason != "":
			return task.Fails(r.Failure.Reason)
		case r.Cancelled:
			t = task.Cancels("")
		case t.State == "":
			t = task.Succeeded("")
		}
	}

	// The only record of the running update may be on a node that reboots.
	isSilent := func(n health.Node) bool { return n.IsOffline() || n.Machine == nil }
	if slices.ContainsFunc(f.Nodes, isSilent) && t.State != api.TaskCancelled {
		return task.Continues()
	}

	return t
}

// Tasks is a task.Source. It returns one task while a rolling update is under way.
func (s *Service) Tasks(*catalog.State) []task.Task {
	f := *s.cfg.Status.LatestFacts()
	if f.RunningUpdate() == "" {
		return nil
	}

	next := plan(f, s.cfg.Status.ShowMaintenance(f))
	return []task.Task{{ID: task.Key(api.TaskUpdate, f.RunningUpdate()), Kind: api.TaskUpdate,
		Title: "update of the appliances", State: task.Running, Node: next.node.Name, Why: next.progress,
		Stop: api.CallOf(api.CancelUpdatesEndpoint, nil)}}
}
