package health

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
)

// This file suppresses the warnings that are expected while a node is in maintenance, and warns if the maintenance is
// overdue.

// nodeInMaintenance returns the node that is in maintenance mode, unless its maintenance is overdue. That node may be
// offline without causing a warning.
func (f Facts) nodeInMaintenance() (n Node, ok bool) {
	n, ok = f.Node(f.State.Maintenance)
	return n, ok && f.State.InMaintenanceWindow(n.ID)
}

// maintenanceBrief returns the Brief of the node in maintenance. If the leader has begun the maintenance to encrypt the
// node's state or to update it, the leader also ends it.
func (f Facts) maintenanceBrief(n Node) warning.Brief {
	if f.State.DiskEncryption.ConvertingNode == n.ID {
		return warning.Brief{Summary: "is in maintenance to encrypt its state", SelfHealing: true,
			Do: "Restart no other node. The cluster ends this maintenance by itself."}
	}
	if f.isBeingUpdated(n) {
		return warning.Brief{Summary: "is in maintenance for its update", SelfHealing: true,
			Do: "Restart no other node. The cluster ends this maintenance by itself."}
	}
	return warning.NewBrief("is in maintenance", "Restart no other node. When the work is done, end the maintenance.",
		"pmsapp node maintenance", n.Name, "--end")
}

// isExpected tells whether a warning only reports that the node in maintenance is offline, or is catching up.
func (f Facts) isExpected(w warning.Warning) bool {
	n, ok := f.nodeInMaintenance()
	if !ok {
		return false
	}
	s := w.Subject
	switch a := w.Args.(type) {
	case warning.Absence:
		return s.Name == n.Name
	case warning.Copies:
		i := slices.IndexFunc(f.Volumes, func(v Volume) bool { return v.Name == s.Name })
		return a.Cause == warning.CopyBehind && i >= 0 && f.lacksOnly(f.Volumes[i], n)
	case warning.OnlyThere:
		return s.Node == n.Name && n.State != Alive
	case warning.Transfer:
		return a.To == n.Name && a.Error == "" && !a.WaitsForSpace
	}
	return s.Type == warning.OfLink && (s.Name == n.Name || s.Node == n.Name) && n.State != Alive
}

// lacksOnly tells whether the volume's only defect is its replica on node n, which is offline or being resynced.
func (f Facts) lacksOnly(v Volume, n Node) bool {
	return !slices.ContainsFunc(v.Replicas, func(r Replica) bool {
		p, _ := f.On(r.Place)
		if r.Node == n.ID {
			return n.State == Alive && (r.State == ResyncFailed || p.IsFailing())
		}
		return r.State != InSync || p.IsFailing()
	})
}

// maintenanceOverdue warns of a node that is still in maintenance mode after its maintenance window has ended. The
// admin may have forgotten to end the maintenance.
func maintenanceOverdue(f Facts) []warning.Warning {
	n, ok := f.Node(f.State.Maintenance)
	if !ok || f.State.InMaintenanceWindow(n.ID) {
		return nil
	}
	return singleWarning(warning.Maintenance.About(warning.Node(n.Name),
		warning.Overdue{Since: f.State.Window.Since.UTC().Truncate(time.Second), Offline: n.State != Alive}))
}
