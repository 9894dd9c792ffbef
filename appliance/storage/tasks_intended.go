package storage

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

func (m *Manager) registerIntendedTasks(r *subject.Registry) {
	r.AddTasks(m.intendedTasks)
}

// intendedTasks is the task.Source for the rebuilds, and the moves into a class, that the leader has yet to begin.
func (m *Manager) intendedTasks(st *catalog.State) (all []task.Task) {
	unplaceable := sync.OnceValue(m.cfg.Controller.Unplaceable)

	for _, v := range st.VolumesByName() {
		intend := func(key string, kind task.Kind, title, obstacle string) {
			all = append(all, task.Task{ID: key, Kind: kind, Title: title, Volume: v.Name,
				State: task.Waiting, Intended: true, Blocked: obstacle != "",
				Why: cmp.Or(obstacle, "the leader has not chosen a place yet")})
		}

		if v.MissingReplicas() > 0 && !v.Foreign {
			intend(task.OfRebuild(v), api.TaskResync, "rebuild of a replica of "+v.Name, unplaceable()[v.ID])
		}
		if len(st.ReplicasOutsideClass(v)) > 0 && !v.Foreign {
			intend(task.OfClassMove(v), api.TaskMove, "move of "+v.Name+" to the class "+v.Class,
				m.whyOutsideClass(st, v))
		}
	}

	return all
}

// whyOutsideClass returns an obstacle if the leader has found no move for the volume and the pools as they are in st.
func (m *Manager) whyOutsideClass(st *catalog.State, v catalog.Volume) string {
	planned := m.nothingToMove.Load()
	if planned == nil || planned.Epoch != st.Epoch || !maps.Equal(planned.Classes, st.Classes) ||
		!reflect.DeepEqual(planned.Nodes, st.Nodes) {
		return ""
	}

	was := planned.Volumes[v.ID]
	if was.Class != v.Class || !slices.Equal(was.Replicas, v.Replicas) {
		return ""
	}

	return "no pool of that class can take the replica"
}
