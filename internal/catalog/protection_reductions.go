package catalog

import (
	"strings"
	"time"
)

// OpenReductions is the record of the reductions of protection that no admin has acknowledged. It has a fixed size, so
// nothing can displace it.
type OpenReductions struct {
	Count int       `json:"Count,omitempty"`
	Since time.Time `json:"Since,omitzero"` // the time of the first one
	Text  string    `json:"Text,omitempty"` // who has made the last one, and what it was
}

type (
	// RecordReduction adds a reduction to State.Reductions. It is committed in one Batch with its change.
	RecordReduction struct {
		Time time.Time `json:"Time"`
		Text string    `json:"Text"`
	}
	// AcknowledgeReductions ends as many reductions as the admin has seen. One that was recorded meanwhile stays.
	AcknowledgeReductions struct {
		Count int `json:"Count"`
	}
)

func (b RecordReduction) apply(s *State, _ Command) (Result, error) {
	if s.Reductions.Count == 0 {
		s.Reductions.Since = b.Time
	}

	s.Reductions.Count++
	s.Reductions.Text = strings.ToValidUTF8(b.Text[:min(len(b.Text), MaxText)], "")

	return Result{}, nil
}

func (b AcknowledgeReductions) apply(s *State, _ Command) (Result, error) {
	if b.Count < 0 {
		return Result{}, invalid("%d reductions cannot be acknowledged", b.Count)
	}

	s.Reductions.Count -= b.Count
	if s.Reductions.Count <= 0 {
		s.Reductions = OpenReductions{}
	}

	return Result{}, nil
}
