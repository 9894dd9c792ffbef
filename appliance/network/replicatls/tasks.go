package replicatls

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func (s *Switch) registerTasks(r *subject.Registry) {
	r.AddTasks(Tasks)
	r.AddOutcome(api.TaskEncryption, outcome)
}

// taskKey has the direction of the switch, because an admin may reverse it before it has ended.
func taskKey(isEncrypted bool) string { return task.Key(api.TaskEncryption, isEncrypted) }

// outcome is the task.Outcome of a switch.
func outcome(st *catalog.State, t task.Ref) task.Task {
	isWanted := t.Key == taskKey(st.EncryptsReplicaTraffic())

	return task.Of(isWanted && st.ReplicaTLS.Outdated == 0, isWanted)
}

// Tasks returns one running task while the sessions between nodes are being replaced, after a change of the encryption
// or of the keys. Otherwise it returns nil. It is a task.Source.
func Tasks(st *catalog.State) []task.Task {
	t := task.Task{ID: taskKey(st.EncryptsReplicaTraffic()), Kind: api.TaskEncryption, State: task.Running}
	switch {
	case st.ReplicaTLS.Outdated == 0:
		return nil
	case st.ReplicaTLS.Outdated == catalog.ByKeys:
		t.Title = "switch of the traffic between replicas to the new keys"
	case st.EncryptsReplicaTraffic():
		t.Title = "switch to encrypted traffic between replicas"
	default:
		t.Title = "switch to unencrypted traffic between replicas"
	}
	return []task.Task{t}
}
