package admin

import (
	"github.com/pmsapp/pmsapp/appliance/base/task"
	"github.com/pmsapp/pmsapp/appliance/monitor"
	"github.com/pmsapp/pmsapp/appliance/network/encryption"
	"github.com/pmsapp/pmsapp/appliance/nodes"
	"github.com/pmsapp/pmsapp/appliance/nodes/maintenance"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// This file gives package monitor what it needs of the node and of the other subjects.

// taskSources lists the subjects that have long work, beside the volumes. A new source is a line here.
func taskSources(s *subjects) []task.Source {
	return []task.Source{
		s.BackupTasks,
		maintenance.Tasks,
		nodes.Tasks,
		encryption.Tasks,
		s.replacer.Tasks,
	}
}

// monitorNode tells package monitor what this node knows.
type monitorNode struct{ b *Backend }

func (n monitorNode) Volumes(st *catalog.State) (out []monitor.Volume) {
	b := n.b
	states, mirrors, returns := statesOf(b.Controller.Status()), b.Node.Mirrors(), b.Controller.Returns()
	for _, v := range st.AllVolumes() {
		r := states[v.ID]
		now := b.gatherVolume(st, v, r, mirrors[v.ID])
		out = append(out, monitor.Volume{Volume: v, Shown: b.showVolume(st, v, r, now), Now: now.Replicas,
			Missed: r.Missed, Return: returns[v.ID], Files: b.restores.tasks(v.ID)})
	}
	return out
}
