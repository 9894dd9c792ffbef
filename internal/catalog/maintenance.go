package catalog

import (
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MaintenanceSince is the first version of the commands that knows the maintenance of a node, and the commands of
// votes.go.
const MaintenanceSince = 11

// SetMaintenance begins or ends the maintenance of a node. Only one node is in maintenance at a time. If the command
// is repeated, it succeeds again.
type SetMaintenance struct {
	Node ids.Node
	On   bool
}

// maintenanceCommands returns the commands of this file and of votes.go, each with the first version of the catalog
// that knows it.
func maintenanceCommands() []commandType {
	return []commandType{
		commandOf[SetMaintenance](MaintenanceSince),
		commandOf[TakeVote](MaintenanceSince),
		commandOf[ReturnVote](MaintenanceSince),
		commandOf[GoAlone](MaintenanceSince),
		commandOf[Reunite](MaintenanceSince),
	}
}

func (SetMaintenance) kind() Kind { return "set-maintenance" }
func (b SetMaintenance) apply(s *State, _ Command) (Result, error) {
	if _, ok := s.Nodes[b.Node]; !ok {
		return Result{}, ErrNoNode
	}
	switch other, taken := s.Nodes[s.Maintenance]; {
	case b.On && taken && other.ID != b.Node:
		return Result{}, fault.Because(ErrInUse, "%s is in maintenance, and only one node can be at a time", other.Name)
	case b.On:
		s.Maintenance = b.Node
	case s.InMaintenance(b.Node):
		s.Maintenance = ids.Node{}
	}
	return Result{}, nil
}

// InMaintenance tells whether a node is in maintenance.
func (s *State) InMaintenance(n ids.Node) bool { return !n.IsZero() && s.Maintenance == n }
