package catalog

import "time"

// RepositoryUsage has the size of a repository, and its traffic in one month. All sizes are in bytes.
type RepositoryUsage struct {
	Stored   int64     `json:"Stored,omitempty"` // size of its pack files, when a check last listed them
	Month    time.Time `json:"Month,omitzero"`   // the beginning of the month that Sent and Received cover, in UTC
	Sent     int64     `json:"Sent,omitempty"`
	Received int64     `json:"Received,omitempty"`
}

// At returns the usage at a time. The traffic counters are reset each month.
func (u RepositoryUsage) At(now time.Time) RepositoryUsage {
	year, month, _ := now.UTC().Date()
	if begin := time.Date(year, month, 1, 0, 0, 0, 0, time.UTC); !u.Month.Equal(begin) {
		return RepositoryUsage{Stored: u.Stored, Month: begin}
	}
	return u
}

// RepositoryUsed adds to the month's traffic of a repository. Stored is its size, or 0 if that was not measured.
type RepositoryUsed struct {
	RepositoryJob
	Stored   int64 `json:"Stored,omitempty"`
	Sent     int64 `json:"Sent,omitempty"`
	Received int64 `json:"Received,omitempty"`
}

func (b RepositoryUsed) apply(s *State, c Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		u := r.Usage.At(c.Time)
		if u.Sent, u.Received = u.Sent+b.Sent, u.Received+b.Received; b.Stored > 0 {
			u.Stored = b.Stored
		}
		r.Usage = u
		return nil
	})
}
