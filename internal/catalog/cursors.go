package catalog

import "github.com/pmsapp/pmsapp/internal/ids"

// Cursors says where the unfinished work on a volume resumes after an interruption (docs/adr/cursors.md). Losing a
// cursor does no harm: the work then begins again. Nothing in it is changed in place.
type Cursors struct {
	Scrub         *ScrubCursor `json:"Scrub,omitempty"`
	SnapshotScrub *ScrubCursor `json:"SnapshotScrub,omitempty"`
	// Rollback is the offset below which the volume durably has the content of the snapshot Volume.Rollback.To.
	Rollback int64 `json:"Rollback,omitempty"`
}

// AdvanceCursors records the progress of the work on a volume. It ignores the progress of work that has ended or was
// replaced, so a delayed command neither revives a scrub nor applies to another rollback.
type AdvanceCursors struct {
	Epoch         uint64            `json:"Epoch"`
	Volume        ids.Volume        `json:"Volume"`
	Scrub         *ScrubCursor      `json:"Scrub,omitempty"`
	SnapshotScrub *ScrubCursor      `json:"SnapshotScrub,omitempty"`
	Rollback      *RollbackProgress `json:"Rollback,omitempty"`
}

// RollbackProgress says that an attempt of a rollback has written and flushed everything below an offset.
type RollbackProgress struct {
	Of Rollback `json:"Of"`
	// Losses is Volume.Losses when the attempt began. If it has risen since, the flush proves nothing.
	Losses uint64 `json:"Losses,omitempty"`
	Offset int64  `json:"Offset"`
}

func (b AdvanceCursors) apply(s *State, c Command) (Result, error) {
	if err := s.checkServed(b.Epoch, b.Volume); err != nil {
		return Result{}, err
	}
	v := s.Volumes[b.Volume]
	if !b.Scrub.isValid() || !b.SnapshotScrub.isValid() ||
		b.Rollback != nil && (b.Rollback.Offset < 0 || b.Rollback.Offset > v.Size) {
		return Result{}, invalid("%s: a cursor has impossible numbers", v.Name)
	}
	if v.Cursors.Scrub.isSameScrub(b.Scrub) {
		v.Cursors.Scrub = v.Cursors.Scrub.advancedTo(*b.Scrub, c.Time)
	}
	if old := v.Cursors.SnapshotScrub; old.isSameScrub(b.SnapshotScrub) {
		v.Cursors.SnapshotScrub = old.advancedTo(b.SnapshotScrub.keepingMarks(old.HasMarkFor), c.Time)
	}
	if p := b.Rollback; p != nil && v.Rollback != nil && *v.Rollback == p.Of && v.Losses == p.Losses {
		v.Cursors.Rollback = p.Offset
	}
	s.setVolume(v)
	return Result{}, nil
}

// AdvanceCheck records that a requested check of all backup data has found no damage in the chunks below a percentage.
// It is ignored if the check was requested again since.
type AdvanceCheck struct {
	RepositoryJob
	Request uint64 `json:"Request"` // WantedCheck.Index
	Percent int    `json:"Percent"`
}

func (b AdvanceCheck) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		if b.Percent < 0 || b.Percent >= 100 {
			return invalid("an unfinished check has read %d %% of the data", b.Percent)
		}
		if r.Check != nil && r.Check.Index == b.Request {
			r.setCheckedPercent(b.Percent)
		}
		return nil
	})
}

// setCheckedPercent sets where the requested check resumes, if there is one.
func (r *Repository) setCheckedPercent(percent int) {
	if r.Check != nil {
		next := *r.Check
		next.Percent = percent
		r.Check = &next
	}
}
