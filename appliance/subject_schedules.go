package appliance

import (
	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/schedules"
	"github.com/pmsapp/pmsapp/appliance/volumes"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// This file gives package schedules what it needs of the node and of the other subjects.

func (n *node) connectSchedules() {
	n.schedules = schedules.New(schedules.Config{Cluster: n.cluster, Controller: n.controller, Space: n.storage,
		Requests: n.requests, EventLog: n.events, Log: n.log, Time: n.clusterTime, Access: volumeAccess{},
		Volumes: scheduleVolumes{n.volumes, n.controller}})
}

// scheduleVolumes implements schedules.Volumes.
type scheduleVolumes struct {
	volumes    *volumes.Backend
	controller *controller.Controller
}

func (a scheduleVolumes) Describe(st *catalog.State, x catalog.Snapshot) api.Snapshot {
	return a.volumes.ShowSnapshot(st, x, a.controller.Snapshots(x.Volume))
}
