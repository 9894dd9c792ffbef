package target

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pmsapp/pmsapp/internal/block"
)

// A task is postponed if its unit cannot carry it out now (Want.Later), or was interrupted while it did (Task.Again).
// The initiator is told nothing, because it would count each answer as a failed attempt. Whenever the initiator has
// answered a ping, the nexus is shown the postponed tasks again, as if they had just arrived. "Postponed commands" in
// DESIGN.md argues why that is safe.

// postpone takes back a task that the nexus has ended with Again. The task keeps the data that it has received, and
// gives its other memory back. It returns the result of keep. Called with mu.
func (s *session) postpone(t *Task) (fits bool) {
	data := t.DataOut
	t.DataOut = nil
	t.free()
	s.refund(t)
	t.clearResult()
	if t.pushing { // Its buffer has no room for the unsolicited data that is still to come, and some may be gone.
		t.got = t.ExpOut
	}
	t.stage, t.admitted, t.held = postponed, false, data
	s.postponed = append(s.postponed, t)
	s.reopen()
	return s.keep(t, int64(len(data)))
}

// resume shows the postponed tasks to the nexus again, in the order of their arrival. Only the reader calls it, when
// the initiator has answered a ping. If it returns an error, the session ends.
func (s *session) resume() error {
	s.mu.Lock()
	slices.SortFunc(s.postponed, func(a, b *Task) int { return cmp.Compare(a.order, b.order) })
	n := len(s.postponed) // Tasks that are postponed anew are added at the end, and wait for the next ping.
	s.mu.Unlock()
	for range n {
		s.mu.Lock()
		if len(s.postponed) == 0 || s.closed {
			s.mu.Unlock()
			return nil
		}
		t := s.postponed[0]
		s.postponed = slices.Delete(s.postponed, 0, 1)
		s.handling = t
		s.mu.Unlock()
		if err := s.accept(t, false); err != nil {
			return err
		}
		s.proceed(t)
	}
	return nil
}

// errDataGone ends a session if the nexus wants more of a postponed task's data than it did before. Those bytes were
// thrown away, and cannot be asked for a second time.
var errDataGone = fmt.Errorf("target: the data of a postponed command is gone: %w", block.ErrEnded)

// lacksData tells whether the task has received bytes that the nexus wants now, and has not kept them.
func (t *Task) lacksData() bool { return min(t.got, t.Accepted.Out) > int64(len(t.held)) }
