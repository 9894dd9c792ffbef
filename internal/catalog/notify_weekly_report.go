package catalog

import "time"

// WeeklyReport is the latest weekly report to a receiver. Package notify explains why no report is lost.
type WeeklyReport struct {
	Due  time.Time `json:"Due"`            // the time for which the report is made; zero: there was none yet
	Done bool      `json:"Done,omitempty"` // it has arrived, or need not be sent
}

// SetReport records that the weekly report to a receiver is about to be sent, or that it is done.
type SetReport struct {
	Name   string       `json:"Name"`
	Added  uint64       `json:"Added"`
	Report WeeklyReport `json:"Report"`
}

func (b SetReport) apply(s *State, _ Command) (Result, error) {
	r, ok := s.Receivers[b.Name]
	switch {
	case !ok || r.Added != b.Added:
		return Result{}, ErrNoReceiver
	case !r.Weekly || b.Report.Due.IsZero():
		return Result{}, invalid("receiver %s gets no weekly reports, or the report has no time", r.Name)
	case r.Report.Done && r.Report.Due.Equal(b.Report.Due): // a report that is done stays done
		return Result{}, nil
	}
	r.Report = b.Report
	s.setReceiver(r)
	return Result{}, nil
}
