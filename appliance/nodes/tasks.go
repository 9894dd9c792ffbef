package nodes

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

func (m *Manager) registerTasks(r *subject.Registry) {
	r.AddTasks(Tasks)
	r.AddOutcome(api.TaskRekey, func(st *catalog.State, _ task.Ref) task.Task {
		return task.Of(st.Keys.Change == nil, true) // Nothing can stop a change.
	})
}

// Tasks is the task.Source for a change of the nodes' keys.
func Tasks(st *catalog.State) []task.Task {
	if st.Keys.Change == nil {
		return nil
	}
	t := task.Task{ID: "rekey", Kind: api.TaskRekey, Title: "change of the nodes' keys", State: task.Running}
	if lack := KeysWaitFor(st); len(lack) > 0 {
		t.Why = "it waits for " + humanize.Names(lack)
	}
	return []task.Task{t}
}
