package catalog

import (
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// SetLabels changes the note and the labels of a volume. A field that is nil leaves the note or the labels unchanged.
// The cluster itself uses only the labels backup=none and squash-to-root.
type SetLabels struct {
	Volume ids.Volume        `json:"Volume"`
	Note   *string           `json:"Note,omitempty"`
	Labels map[string]string `json:"Labels"` // all labels of the volume; empty: it has none
}

func (b SetLabels) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setLabels(b)
}

// CheckLabels returns an error if a volume or a snapshot cannot have this note and these labels. At most MaxLabels
// labels are allowed, each with a name, and note and labels together may have MaxText bytes.
func CheckLabels(note string, labels map[string]string) error {
	x := Snapshot{Note: note, Labels: labels}
	return x.checkDetails(time.Time{})
}

func (s *State) setLabels(b SetLabels) error {
	v, ok := s.Volumes[b.Volume]
	if !ok {
		return ErrNoVolume
	}
	if b.Note != nil {
		v.Note = *b.Note
	}
	if b.Labels != nil {
		v.Labels = b.Labels
	}
	if err := CheckLabels(v.Note, v.Labels); err != nil {
		return fmt.Errorf("%s: %w", v.Name, err)
	}
	s.setVolume(v)
	return nil
}
