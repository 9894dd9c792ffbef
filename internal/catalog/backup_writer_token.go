package catalog

import (
	"fmt"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file keeps the writer tokens, which ensure that only one cluster writes to a repository (invariant 36).

// WriterToken is a record that a leader saves in a repository before each job, to show which cluster writes there. The
// zero value is no token.
type WriterToken struct {
	Number uint64 `json:"Number"` // higher than that of all tokens before it
	ID     ids.ID `json:"ID"`     // random, so that two copies of one cluster have different tokens
}

// WriterState tells whether this cluster is the one that writes to a repository.
type WriterState struct {
	Saved WriterToken `json:"Saved,omitzero"` // the newest token that is known to be in the repository
	Next  WriterToken `json:"Next,omitzero"`  // the token being saved, which may or may not be there yet
	// TakingOver is set by TakeOverRepository, and cleared when the next token is saved. Meanwhile the tokens of other
	// clusters are ignored.
	TakingOver bool         `json:"TakingOver,omitempty"`
	Other      *OtherWriter `json:"Other,omitempty"` // not nil: the highest token is not ours. Never changed in place
}

// OtherWriter describes the highest token in a repository, if that is not the token that this cluster saved last. All
// of it is zero if the repository has no token any more.
type OtherWriter struct {
	Token   WriterToken `json:"Token"`
	Cluster string      `json:"Cluster"` // for people to read
	Lineage ids.Lineage `json:"Lineage"`
	Time    time.Time   `json:"Time"` // when the token was saved, by its writer's clock
}

type (
	// NextToken records the token that the leader is about to save. The token must either equal WriterState.Next, or
	// have a higher number than both WriterState.Saved and WriterState.Next.
	NextToken struct {
		RepositoryJob
		Token WriterToken `json:"Token"`
	}
	// TokenSaved records that the token being saved is now in the repository. A repetition succeeds.
	TokenSaved struct {
		RepositoryJob
		Token WriterToken `json:"Token"`
	}
	// WriterFound records that somebody else has written to the repository. From then on the repository is read-only
	// for this cluster, and its queue of deletions is emptied. The command changes nothing while an admin takes the
	// repository over.
	WriterFound struct {
		RepositoryJob
		Other OtherWriter `json:"Other"`
	}
	// TakeOverRepository makes this cluster the writer of a repository. Only an admin asks for it.
	TakeOverRepository struct {
		Repository ids.ID `json:"Repository"`
	}
)

// MayWrite returns ErrNotWriter if the cluster only reads the repository.
func (r *Repository) MayWrite() error {
	if r.ReadOnly || r.Writer.Other != nil {
		return fmt.Errorf("%s: %w", r.Name, ErrNotWriter)
	}
	return nil
}

func (b NextToken) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		w := &r.Writer
		if b.Token.ID.IsZero() || b.Token != w.Next && b.Token.Number <= max(w.Saved.Number, w.Next.Number) {
			return invalid("token %d of repository %s is not the next one", b.Token.Number, r.Name)
		}
		w.Next = b.Token
		return r.MayWrite()
	})
}

func (b TokenSaved) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		switch {
		case b.Token.ID.IsZero() || b.Token != r.Writer.Next && b.Token != r.Writer.Saved:
			return invalid("token %d of repository %s is not under way", b.Token.Number, r.Name)
		case b.Token == r.Writer.Next:
			r.Writer = WriterState{Saved: b.Token, Other: r.Writer.Other}
		}
		return r.MayWrite()
	})
}

func (b WriterFound) apply(s *State, _ Command) (Result, error) {
	return s.applyJobReport(b.RepositoryJob, func(r *Repository) error {
		if !r.Writer.TakingOver {
			b.Other.Cluster = b.Other.Cluster[:min(len(b.Other.Cluster), MaxName)]
			b.Other.Cluster = strings.ToValidUTF8(b.Other.Cluster, "")
			r.Writer.Other, r.Deletions, r.Upkeep.PruneDue = &b.Other, nil, false

			if r.RestoreMode == RestoreReal { // The confirmation was not about the cluster that writes there now.
				r.RestoreMode = ""
			}
		}
		return nil
	})
}

func (b TakeOverRepository) apply(s *State, c Command) (Result, error) {
	return s.changeRepository(b.Repository, func(r *Repository) error {
		if !r.AsOf.IsZero() {
			return fault.Because(ErrInvalid, "%s shows a bucket as it was in the past, and cannot be written to: "+
				"add a new repository for new backups", r.Name)
		}
		s.emitRepositoryEvent(event.RepositoryChanged, r, ids.Volume{}, c.Time, map[string]any{"case": event.Adopted})
		if r.ReadOnly {
			r.Added = c.Time // garbage collection and lock extensions are due only from now on
		}
		r.ReadOnly, r.Writer.Other, r.Writer.TakingOver = false, nil, true
		r.Upkeep.CheckDue = true // the other writer may have deleted the backups in r.Last
		r.endBackoffs()
		return nil
	})
}
