package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/internal/outcome"
)

// ChangeOutcomes changes the recorded outcomes of COMPARE AND WRITE commands to a volume. Only the leader that serves
// the volume can do so (invariant 18).
type ChangeOutcomes struct {
	Epoch  uint64            `json:"Epoch"`
	Volume ids.Volume        `json:"Volume"`
	Add    []outcome.Outcome `json:"Add,omitempty"` // recorded outcomes that overlap these are dropped
	Drop   []outcome.Outcome `json:"Drop,omitempty"`
	// Serving is the value of the counter Volume.Servings that the proposer has read. If a node has begun to serve the
	// volume since, the command is rejected. 0: only the epoch is checked.
	Serving uint64 `json:"Serving,omitempty"`
}

func (b ChangeOutcomes) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.changeOutcomes(b)
}

// MaxOutcomes bounds the lengths of ChangeOutcomes.Add and ChangeOutcomes.Drop.
const MaxOutcomes = outcome.Max

func (s *State) changeOutcomes(b ChangeOutcomes) error {
	if err := s.mayExport(b.Epoch, b.Volume); err != nil {
		return err
	}
	v := s.Volumes[b.Volume]
	if b.Serving != 0 && b.Serving != v.Servings {
		return fmt.Errorf("%s: another node has begun to serve it: %w", v.Name, ErrNotServed)
	}
	bad := func(o outcome.Outcome) bool { return o.Valid() != nil }
	if slices.ContainsFunc(b.Add, bad) || len(b.Add) > MaxOutcomes || len(b.Drop) > MaxOutcomes {
		return invalid("outcomes that nobody can have recorded")
	}
	list := outcome.Change(s.Outcomes[b.Volume], b.Epoch, v.Servings, b.Add, b.Drop)
	s.Outcomes = maps.Clone(s.Outcomes)
	if s.Outcomes == nil {
		s.Outcomes = map[ids.Volume][]outcome.Record{}
	}
	if len(list) == 0 {
		delete(s.Outcomes, b.Volume)
		return nil
	}
	s.Outcomes[b.Volume] = list
	return nil
}

// endOutcomes drops a volume's entries in State.Outcomes, which are results of COMPARE AND WRITE commands. It is called
// when the volume is unexported, rolled back, forced or purged.
func (s *State) endOutcomes(v ids.Volume) {
	if _, ok := s.Outcomes[v]; ok {
		s.Outcomes = maps.Clone(s.Outcomes)
		delete(s.Outcomes, v)
	}
}
