package catalog

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file has the record from which each leader goes on with the restore of a site (appliance/site/DESIGN.md).

// Limits of the record of a site's restore.
const (
	MaxSiteRestoreSteps    = 1 << 16
	MaxSiteRestoreFailures = 100
)

// StepID is a hash of the kind and the name of a step in the restore of a site.
type StepID uint64

// StepFailure says why a step has failed.
type StepFailure struct {
	Step StepID `json:"Step"`
	Why  string `json:"Why"`
}

// SiteRestore is the newest restore of a site from a repository. It is never changed in place.
type SiteRestore struct {
	ID ids.ID `json:"ID"`
	// Attempt changes whenever an admin repeats the command. The request ids of the steps are derived from it.
	Attempt    ids.ID `json:"Attempt"`
	Run        ids.ID `json:"Run"`
	Incomplete bool   `json:"Incomplete,omitempty"` // unreadable parts of the backups are restored as zeros
	Bytes      int64  `json:"Bytes,omitempty"`      // the size of the volumes that it restores
	// Owed has the steps that an admin has ordered. Done has those that have been in effect at some time since the
	// restore began, which are never carried out again. Both are sorted.
	Owed     []StepID      `json:"Owed,omitempty"`
	Done     []StepID      `json:"Done,omitempty"`
	Failures []StepFailure `json:"Failures,omitempty"`
	Ended    time.Time     `json:"Ended,omitzero"`
	Failure  string        `json:"Failure,omitempty"` // what the ended restore has left undone; empty: nothing
}

// IsRunning tells whether there is a restore that has not ended.
func (g *SiteRestore) IsRunning() bool { return g != nil && g.Ended.IsZero() }

// Owes tells whether an admin has ordered a step.
func (g *SiteRestore) Owes(step StepID) bool { return g != nil && hasStep(g.Owed, step) }

// HasDone tells whether a step has been in effect since the restore began.
func (g *SiteRestore) HasDone(step StepID) bool { return g != nil && hasStep(g.Done, step) }

// FailureOf returns why a step has failed, or "".
func (g *SiteRestore) FailureOf(step StepID) string {
	for i := 0; g != nil && i < len(g.Failures); i++ {
		if g.Failures[i].Step == step {
			return g.Failures[i].Why
		}
	}

	return ""
}

func hasStep(sorted []StepID, step StepID) bool {
	_, isFound := slices.BinarySearch(sorted, step)

	return isFound
}

func unionOfSteps(a, b []StepID) []StepID {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

type (
	// BeginSiteRestore records a restore. If one is running in that repository, it keeps its ID and its steps, and
	// forgets its failures.
	BeginSiteRestore struct {
		Repository ids.ID   `json:"Repository"`
		Attempt    ids.ID   `json:"Attempt"`
		Run        ids.ID   `json:"Run"`
		Incomplete bool     `json:"Incomplete,omitempty"`
		Bytes      int64    `json:"Bytes,omitempty"`
		Owed       []StepID `json:"Owed,omitempty"`
		Done       []StepID `json:"Done,omitempty"`
	}
	// AdvanceSiteRestore adds to the steps that are done or have failed, and may end the restore. It returns
	// ErrNotWanted unless that attempt is running.
	AdvanceSiteRestore struct {
		Repository ids.ID        `json:"Repository"`
		Attempt    ids.ID        `json:"Attempt"`
		Done       []StepID      `json:"Done,omitempty"`
		Failures   []StepFailure `json:"Failures,omitempty"`
		Ends       bool          `json:"Ends,omitempty"`
		Failure    string        `json:"Failure,omitempty"`
	}
)

func (b BeginSiteRestore) apply(s *State, _ Command) (Result, error) {
	return s.changeRepository(b.Repository, func(r *Repository) error {
		if b.Attempt.IsZero() || b.Run.IsZero() {
			return invalid("the restore of a site has no id")
		}

		former := SiteRestore{ID: b.Attempt}
		if r.SiteRestore.IsRunning() {
			former = *r.SiteRestore
		}

		r.SiteRestore = &SiteRestore{ID: former.ID, Attempt: b.Attempt, Run: b.Run, Incomplete: b.Incomplete,
			Bytes: b.Bytes, Owed: unionOfSteps(former.Owed, b.Owed), Done: unionOfSteps(former.Done, b.Done)}

		return r.SiteRestore.checkSize()
	})
}

func (b AdvanceSiteRestore) apply(s *State, c Command) (Result, error) {
	return s.changeRepository(b.Repository, func(r *Repository) error {
		if !r.SiteRestore.IsRunning() || r.SiteRestore.Attempt != b.Attempt {
			return ErrNotWanted
		}

		g := *r.SiteRestore
		g.Done = unionOfSteps(g.Done, b.Done)

		for _, f := range b.Failures {
			if len(g.Failures) < MaxSiteRestoreFailures && g.FailureOf(f.Step) == "" {
				f.Why = r.Secrets.Redact(f.Why)
				g.Failures = append(slices.Clip(g.Failures), f)
			}
		}

		if b.Ends {
			g.Ended, g.Failure = c.Time, r.Secrets.Redact(b.Failure)
		}

		r.SiteRestore = &g

		return g.checkSize()
	})
}

func (g *SiteRestore) checkSize() error {
	if max(len(g.Owed), len(g.Done)) > MaxSiteRestoreSteps {
		return invalid("the restore of a site has at most %d steps", MaxSiteRestoreSteps)
	}

	return nil
}
