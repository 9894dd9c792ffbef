package catalog

import (
	"fmt"

	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Result is the outcome of a command that was applied.
type Result struct {
	Index   uint64       `json:"Index"`
	Version uint64       `json:"Version,omitempty"` // set by RemoveMember and AddMember
	InSync  []Place      `json:"InSync,omitempty"`  // set by RemoveMember and AddMember
	Left    []ids.Volume `json:"Left,omitempty"`    // the volumes that a command for many has skipped

	Tree []filetree.Result `json:"-"` // set by ChangeTree
}

// Apply applies an entry of the log and returns the next state. If it returns an error, the returned state differs from
// s only in its Index.
func Apply(s *State, index uint64, entry []byte) (*State, Result, error) {
	next := s.clone()
	next.Index = index
	c, since, err := decode(entry)
	if err != nil {
		return next, Result{}, err
	}
	if c.Request != "" {
		for _, r := range s.Requests {
			if r.ID == c.Request {
				return next, r.Result, nil
			}
		}
	}
	if _, finish := c.Body.(FinishUpgrade); !finish { // FinishUpgrade checks the versions of the nodes itself
		if err := s.MayWrite(since); err != nil {
			return next, Result{}, fmt.Errorf("%s: %w", kindOf(c.Body), err)
		}
	}
	changed := next.clone()
	result, err := changed.applyBody(c.Body, c)
	if err != nil {
		return next, Result{}, err
	}
	changed.endWithMakers(c)
	changed.emitBackupReductions(s, c.Body, c.Time)
	result.Index = index
	if c.Request != "" {
		changed.Requests = appendBounded(changed.Requests, MaxRequests, Request{c.Request, result})
	}
	return changed, result, nil
}
