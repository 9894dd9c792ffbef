package catalog

import (
	"cmp"
	"time"

	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// A maintenance is expected to last defaultMaintenance, unless an admin names another time of up to MaxMaintenance.
const (
	defaultMaintenance = 4 * time.Hour
	MaxMaintenance     = 7 * 24 * time.Hour
)

// MaintenanceWindow describes the present maintenance. It means nothing while no node is in maintenance.
type MaintenanceWindow struct {
	Since time.Time `json:"Since"` // when it began
	Until time.Time `json:"Until"` // when it is expected to have ended
	// Started is the start time of the node's process when the maintenance began, so that a restart can be recognized.
	// It is zero if the node did not answer then.
	Started time.Time `json:"Started,omitzero"`
	// Overdue is set when a leader has seen Until pass. From then on the node's absence is treated like any other
	// outage.
	Overdue bool `json:"Overdue,omitempty"`
	// Countdown sets Overdue after the expected duration, if a wrong clock keeps Until from coming.
	Countdown Countdown `json:"Countdown,omitzero"`
}

// MarkOverdue sets MaintenanceWindow.Overdue if the expected end of a node's maintenance has passed.
type MarkOverdue struct{}

// SetMaintenance begins or ends the maintenance of a node. Only one node is in maintenance at a time. If the command
// is repeated, it succeeds again, and the expected duration starts again.
type SetMaintenance struct {
	Node    ids.Node      `json:"Node"`
	On      bool          `json:"On"`
	For     time.Duration `json:"For,omitempty"`    // how long it is expected to last; 0: defaultMaintenance
	Started time.Time     `json:"Started,omitzero"` // when the node's process started; see MaintenanceWindow
}

func (b SetMaintenance) apply(s *State, c Command) (Result, error) {
	if _, ok := s.Nodes[b.Node]; !ok {
		return Result{}, ErrNoNode
	}
	switch other, taken := s.Nodes[s.Maintenance]; {
	case b.On && taken && other.ID != b.Node:
		return Result{}, fault.Because(ErrInUse, "%s is in maintenance, and only one node can be at a time", other.Name)
	case b.For < 0 || b.For > MaxMaintenance:
		return Result{}, invalid("a maintenance cannot last %v, only up to %v", b.For, MaxMaintenance)
	case b.On:
		if !taken {
			s.Maintenance, s.Window = b.Node, MaintenanceWindow{Since: c.Time}
		}
		s.Window.Until, s.Window.Overdue = c.Time.Add(cmp.Or(b.For, defaultMaintenance)), false
		s.Window.Countdown = s.prolonged(Countdown{}, c.Time, s.Window.Until)
		if !b.Started.IsZero() {
			s.Window.Started = b.Started
		}
	case s.InMaintenance(b.Node):
		s.Maintenance, s.Window = ids.Node{}, MaintenanceWindow{}
	}
	return Result{}, nil
}

func (MarkOverdue) apply(s *State, c Command) (Result, error) {
	if !s.Maintenance.IsZero() && !c.Time.Before(s.Window.Until) {
		s.Window.Overdue = true
	}
	return Result{}, nil
}

// InMaintenanceWindow tells whether a node may be offline without alarms, and without its replicas being rebuilt
// elsewhere.
func (s *State) InMaintenanceWindow(n ids.Node) bool { return s.InMaintenance(n) && !s.Window.Overdue }

// InMaintenance tells whether a node is in maintenance.
func (s *State) InMaintenance(n ids.Node) bool { return !n.IsZero() && s.Maintenance == n }
