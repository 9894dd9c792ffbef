package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// RecordScrub records the report of a volume's last complete scrub, and deletes that scrub's cursor and the
// deadline. It changes neither the in-sync set nor its version.
type RecordScrub struct {
	Epoch  uint64      `json:"Epoch"`
	Volume ids.Volume  `json:"Volume"`
	Report ScrubReport `json:"Report"`
}

// maxRequest is the longest request id in a report, in bytes.
const maxRequest = 64

// ScrubReport is the result of a scrub.
type ScrubReport struct {
	// when the scrub began, by the leader's clock; nothing was read before. Zero in a report of an older program
	Began   time.Time `json:"Began,omitzero"`
	Ended   time.Time `json:"Ended"` // when the scrub ended; nothing was read later
	Seconds float64   `json:"Seconds"`
	// Request is the id of the request that started the scrub; empty if it started by itself.
	Request    string `json:"Request,omitempty"`
	Bytes      int64  `json:"Bytes"`      // read from all replicas together
	Repaired   int64  `json:"Mended"`     // rewritten because a replica could not read them or their checksum was wrong
	Unreadable int64  `json:"Unreadable"` // that no replica could read with a correct checksum
	Differing  int64  `json:"Differing"`  // with correct checksums on each replica, but different content
	// Pools has the pools whose replicas were read completely. It is empty if that was not recorded.
	Pools []ids.Pool `json:"Pools,omitempty"`
}

// Covers tells whether the scrub has read the whole replica in a pool. A report that lists no pools is taken to cover
// all of them.
func (r *ScrubReport) Covers(p ids.Pool) bool {
	return len(r.Pools) == 0 || slices.Contains(r.Pools, p)
}

func (r *ScrubReport) hasValidCounts() bool {
	return len(r.Request) <= maxRequest && len(r.Pools) <= MaxNodes*MaxPools && r.Seconds >= 0 &&
		min(r.Bytes, r.Repaired, r.Unreadable, r.Differing) >= 0
}

func (b RecordScrub) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.recordScrub(b)
}

func (s *State) recordScrub(b RecordScrub) error {
	if err := s.checkEpoch(b.Epoch); err != nil {
		return err
	}
	v, ok := s.Volumes[b.Volume]
	r := b.Report
	switch {
	case !ok:
		return ErrNoVolume
	case v.LastServed != b.Epoch:
		return ErrNotServed
	case r.Ended.Before(r.Began) || r.Ended.IsZero() || !r.hasValidCounts():
		return invalid("the result of a scrub has impossible numbers (%d bytes)", r.Bytes)
	}
	v.Scrub, v.ScrubDeadline = &r, time.Time{}
	v.ScrubDue = v.ScrubDue && slices.ContainsFunc(v.InSync, func(p Place) bool { return !r.Covers(p.Pool) })
	if v.Cursors.Scrub.BeganAt(r.Began) {
		v.Cursors.Scrub = nil
	}
	s.setVolume(v)
	return nil
}
