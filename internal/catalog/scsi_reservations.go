package catalog

import (
	"fmt"
	"maps"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/reservation"
)

// ChangeReservations changes the persistent reservations of a volume. Only the leader that serves the volume can do so,
// after the I/O that the change forbids has drained (invariant 17). Seq is the sequence number of the reservation state
// on which the leader has based the change. If two changes are based on the same Seq, the second one is rejected.
type ChangeReservations struct {
	Epoch  uint64              `json:"Epoch"`
	Volume ids.Volume          `json:"Volume"`
	Seq    uint64              `json:"Seq"`
	Change reservation.Command `json:"Change"`
}

func (b ChangeReservations) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.changeReservations(b)
}

func (s *State) changeReservations(b ChangeReservations) error {
	if err := s.mayExport(b.Epoch, b.Volume); err != nil {
		return err
	}
	old := s.Reservations[b.Volume]
	if old.Seq != b.Seq {
		return fmt.Errorf("the command builds on change %d of the reservations, and the catalog has change %d: %w",
			b.Seq, old.Seq, ErrReservations)
	}
	next, o := reservation.Apply(old, b.Change)
	if !o.Good() || next.Seq == old.Seq {
		return invalid("a change of reservations that changes nothing")
	}
	s.setReservations(b.Volume, next)
	return nil
}

func (s *State) setReservations(v ids.Volume, r reservation.State) {
	s.Reservations = maps.Clone(s.Reservations)
	if s.Reservations == nil {
		s.Reservations = map[ids.Volume]reservation.State{}
	}
	s.Reservations[v] = r
}

// endReservations removes all reservations of a volume whose hosts may no longer use it. It raises Seq, so a change
// that is based on the old reservations is rejected.
func (s *State) endReservations(v ids.Volume) {
	if old, ok := s.Reservations[v]; ok {
		s.setReservations(v, reservation.State{Seq: old.Seq + 1})
	}
}
