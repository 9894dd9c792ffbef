package nodes

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func (m *Manager) registerTasks(r *subject.Registry) {
	r.AddTasks(Tasks)
	r.AddTasks(joinTasks)
	r.AddOutcome(api.TaskJoin, joinOutcome)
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

// joinTasks is the task.Source for the machines that have joined, and have not started as nodes. The cluster waits for
// them as long as a change of keys does.
func joinTasks(st *catalog.State) (all []task.Task) {
	awaited := st.JoiningNodes(time.Now().Add(-cluster.JoinWait))

	for _, token := range st.JoinTokens {
		if token.By == nil || joinOutcome(st, task.Ref{Key: task.Key(api.TaskJoin, token.Used)}).Ended {
			continue
		}

		name := token.By.Name
		if _, exists := st.NodeNamed(name); exists { // The machine has joined again, with another identity.
			continue
		}

		all = append(all, task.Task{ID: task.Key(api.TaskJoin, token.Used), Kind: api.TaskJoin, Node: name,
			Title: "joining of " + name, State: task.Waiting, Intended: true, Blocked: !slices.Contains(awaited, name),
			Why:  name + " has not started as a node yet; start pmsapp there",
			Stop: api.CallOf(api.EndJoinTokenEndpoint, nil, token.ID())})
	}

	return all
}

func joinOutcome(st *catalog.State, t task.Ref) task.Task {
	id := ids.Node(t.ID(0))
	_, isNode := st.Nodes[id]
	hasToken := slices.ContainsFunc(st.JoinTokens, func(token catalog.JoinToken) bool { return token.Used == id })

	return task.Of(isNode, hasToken && !id.IsZero() && !slices.Contains(st.Removed, id))
}
