package replace

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/humanize"
)

// removalStatus has what this leader has learnt of drains and removals. It is used for the status, and to know whether
// a client waits. No step depends on it.
type removalStatus struct {
	mu  sync.Mutex // guards all
	all map[catalog.Place]lastStep
}

// lastStep is the outcome of the latest step in the drain or removal of one pool or node.
type lastStep struct {
	out       *api.Emptying // nil until a step has succeeded
	called    time.Time     // when a client last repeated its call
	why       []string      // what holds the work up
	isRefused bool          // the step was refused
	left      int64         // bytes that the new copies have yet to get
	most      int64         // the most bytes that were left at any time
}

func placeOf(r catalog.Removal) catalog.Place { return catalog.Place{Node: r.Node, Pool: r.Pool} }

func (s *removalStatus) lastStepOf(r catalog.Removal) lastStep {
	return s.change(placeOf(r), func(*lastStep) {})
}

func (s *removalStatus) change(at catalog.Place, f func(*lastStep)) lastStep {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.all[at]
	f(&last)
	if s.all == nil {
		s.all = map[catalog.Place]lastStep{}
	}
	s.all[at] = last
	return last
}

// recordStep keeps the outcome of a step. The parameter called is the time of a client's repeated call, and
// otherwise zero.
func (s *removalStatus) recordStep(r catalog.Removal, out api.Emptying, err error, called time.Time) {
	s.change(placeOf(r), func(last *lastStep) {
		last.called, last.why, last.isRefused = called, describeObstacles(out, err), err != nil
		if err == nil {
			last.out = new(out.After(last.out))
			last.left, last.most = out.BytesLeft, max(last.most, out.BytesLeft)
		}
	})
}

// forgetEnded deletes the status of the drains and removals that the catalog no longer has.
func (s *removalStatus) forgetEnded(st *catalog.State) {
	going := append(drainsAndRemovals(st), orderedRemovals(st)...)
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.all, func(at catalog.Place, _ lastStep) bool {
		return !slices.ContainsFunc(going, func(r catalog.Removal) bool { return placeOf(r) == at })
	})
}

// describeObstacles returns sentences that explain why a step could not do all that is to be done.
func describeObstacles(out api.Emptying, err error) (why []string) {
	if apiErr := (*api.Error)(nil); errors.As(err, &apiErr) && apiErr.Hint != "" {
		return []string{apiErr.Message + " (" + apiErr.Hint + ")"}
	} else if err != nil {
		return []string{err.Error()}
	}
	if len(out.Stays) > 0 {
		why = append(why, "no other node has space for "+humanize.Names(out.Stays)+" ("+out.SpaceHint+")")
	}
	if len(out.Waits) > 0 {
		why = append(why, "only "+humanize.Listed(out.Waits, "or")+" might have space, and is offline")
	}
	if len(out.Unreadable) > 0 {
		why = append(why, "the last copy of "+humanize.Names(out.Unreadable)+" is there, and nobody can read it now")
	}
	return append(why, out.Obstacles...)
}
