package maintenance

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (k *Service) registerTasks(r *subject.Registry) {
	r.AddTasks(Tasks)
	r.AddOutcome(api.TaskMaintenance, func(st *catalog.State, t task.Ref) task.Task {
		n, exists := st.Nodes[ids.Node(t.ID(0))]

		return task.Of(exists && !st.InMaintenance(n.ID), exists)
	})
}

// Tasks is a task.Source. It returns one task if a node is in maintenance, and otherwise nil.
func Tasks(st *catalog.State) []task.Task {
	n, ok := st.Nodes[st.Maintenance]
	if !ok {
		return nil
	}
	t := task.Task{ID: "maintenance." + n.ID.String(), Kind: api.TaskMaintenance, Title: "maintenance of " + n.Name,
		State: task.Running, Node: n.Name, Why: "pmsapp status shows whether " + n.Name + " may be shut down",
		Stop: api.CallOf(api.EndMaintenanceEndpoint, nil, n.Name)}
	if st.Window.Overdue {
		t.State, t.Why = task.Waiting, "it lasts longer than expected; pmsapp node maintenance "+n.Name+" --end ends it"
	}
	return []task.Task{t}
}
