package storage

import (
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/mirror"
)

const (
	// firstScrubDelay is how long a node leads before it scrubs a volume that was never scrubbed.
	firstScrubDelay = time.Hour
	// scrubStallLimit is how long a scrub may make no progress before the next volume gets its turn.
	scrubStallLimit = time.Hour
	// minScrubGrace is how long a scrub may at least be due before it is overdue.
	minScrubGrace = 14 * 24 * time.Hour
	// deadlineInterval is how often the leader gives deadlines to scrubs that have become due, all in one command.
	deadlineInterval = 10 * time.Minute
)

// scrubSchedule has what the leader knows of scrubs since it began to lead. Its methods do no I/O.
type scrubSchedule struct {
	recorded    map[ids.Volume]*mirror.ScrubReport // for each volume, the last report written to the catalog
	since       time.Time                          // when this node began to lead
	deadlinesAt time.Time                          // when deadlines were last given out
	advanced    map[ids.Volume]scrubAdvance        // the last progress of the unfinished scrubs that ran since then
}

// scrubAdvance says how far a scrub was, and since when.
type scrubAdvance struct {
	done int64
	at   time.Time
}

func newScrubSchedule(now time.Time) *scrubSchedule {
	return &scrubSchedule{recorded: map[ids.Volume]*mirror.ScrubReport{}, since: now, deadlinesAt: now,
		advanced: map[ids.Volume]scrubAdvance{}}
}

// scrubFacts is what a scrubSchedule decides on.
type scrubFacts struct {
	now   time.Time
	every time.Duration // scrub.interval; 0: volumes are scrubbed only by command
	open  map[ids.Volume]mirror.Status
	st    *catalog.State
}

// grace returns how long a scrub may be due before it is overdue.
func (f scrubFacts) grace() time.Duration { return max(f.every, minScrubGrace) }

// scrubPlan says what the leader is to do about scrubs now.
type scrubPlan struct {
	start   []ids.Volume // their scrubs resume if they have a cursor, and otherwise begin
	suspend []ids.Volume // their scrubs stop, and keep their cursors
	forget  []ids.Volume // their cursors are deleted
}

// plan decides which scrubs run. A scrub that an admin has asked for resumes at once. Of the scheduled scrubs only one
// runs at a time, and none begins while any scrub advances. The one that has waited longest goes first. An interrupted
// scrub waits from its last activity on, so it cannot keep the turn if it is interrupted again and again.
func (s *scrubSchedule) plan(f scrubFacts) (p scrubPlan) {
	var next ids.Volume
	var stalled []ids.Volume
	oldest, isBusy := f.now, false
	for id, m := range f.open {
		v := f.st.Volumes[id]
		cursor := interruptedScrub(v, m)
		switch {
		case m.Scrub != nil && isReplaced(v, m.Scrub):
			p.suspend, isBusy = append(p.suspend, id), true
		case m.Scrub != nil && !s.isStalled(f, id, m.Scrub):
			isBusy = true
		case m.Scrub != nil:
			if m.Scrub.Report.Request == "" {
				stalled = append(stalled, id)
			}
		case !m.Opened || m.Draining:
		case cursor != nil && cursor.Report.Request != "":
			p.start, isBusy = append(p.start, id), true
		case cursor != nil && f.every == 0:
			p.forget = append(p.forget, id)
		case f.every > 0:
			at := s.waitsSince(f, v, cursor)
			if at.Before(oldest) || at.Equal(oldest) && slices.Compare(id[:], next[:]) < 0 {
				next, oldest = id, at
			}
		}
	}
	if !isBusy && !next.IsZero() {
		p.start, p.suspend = []ids.Volume{next}, stalled
	}
	for _, id := range p.start {
		s.advanced[id] = scrubAdvance{at: f.now}
	}
	return p
}

// isReplaced tells whether the catalog asks for a new scrub in the place of a scheduled one that runs. A pool move does
// that when it meets a bad sector, which the running scrub may have passed.
func isReplaced(v catalog.Volume, running *mirror.ScrubStatus) bool {
	cursor := v.Cursors.Scrub
	return cursor != nil && cursor.Report.Request != "" && running.Report.Request == ""
}

// isStalled notes the progress of a running scrub, and tells whether it has made none for scrubStallLimit. The time for
// which an admin has paused scrubs does not count.
func (s *scrubSchedule) isStalled(f scrubFacts, v ids.Volume, now *mirror.ScrubStatus) bool {
	if last, isKnown := s.advanced[v]; !isKnown || last.done != now.Done || f.st.Resync.Paused {
		s.advanced[v] = scrubAdvance{done: now.Done, at: f.now}
	}
	return f.now.Sub(s.advanced[v].at) >= scrubStallLimit
}

// waitsSince returns since when the scheduled scrub of a volume waits for its turn. That is in the future if none is
// due.
func (s *scrubSchedule) waitsSince(f scrubFacts, v catalog.Volume, cursor *catalog.ScrubCursor) time.Time {
	at, _ := s.dueAt(f, v)
	if cursor != nil {
		if at = cursor.Active; at.After(f.now) { // a clock was ahead
			at = s.since
		}
	}
	if last := s.advanced[v.ID].at; last.After(at) {
		return last
	}
	return at
}

// dueAt returns when the next scrub of a volume is due: one interval after the last one has ended.
//
// The result isFirst is true for a volume that was never scrubbed. It is due only after this node has led for an hour,
// because a new cluster is busy enough. If a former leader has given it a deadline, the hour counts from then. The same
// applies to a volume whose last scrub is dated in the future. A clock was ahead then, and waiting for that date could
// take years.
func (s *scrubSchedule) dueAt(f scrubFacts, v catalog.Volume) (at time.Time, isFirst bool) {
	if v.ScrubDue {
		return s.since, false
	}

	if r := v.Scrub; r != nil && !r.Ended.After(f.now) {
		return r.Ended.Add(f.every), false
	}
	at = s.since
	if given := v.ScrubDeadline.Add(-f.grace()); !v.ScrubDeadline.IsZero() && given.Before(at) {
		at = given
	}
	return at.Add(firstScrubDelay), true
}

// deadlines returns the commands that give deadlines to the scrubs that are due, and take them from all others. A
// deadline counts from when a leader sees that the scrub is due, and not from the last scrub. So no scrub is overdue
// just because scrubs were switched off, the cluster was shut down, or it ran a release without deadlines.
func (s *scrubSchedule) deadlines(f scrubFacts) (out []catalog.SetScrubDeadline) {
	give := catalog.SetScrubDeadline{Epoch: f.st.Epoch, Deadline: f.now.Add(f.grace()).UTC()}
	take := catalog.SetScrubDeadline{Epoch: f.st.Epoch}
	for id, v := range f.st.Volumes {
		at, isFirst := s.dueAt(f, v)
		isDue := f.every > 0 && (isFirst || at.Before(f.now))
		switch {
		case v.ScrubDeadline.IsZero():
			if isDue && f.open[id].Opened {
				give.Volumes = append(give.Volumes, id)
			}
		// A deadline is too far away if a clock was ahead, or if the interval was shortened.
		case !isDue || v.ScrubDeadline.After(give.Deadline.Add(time.Hour)):
			take.Volumes = append(take.Volumes, id)
		}
	}
	if len(take.Volumes) > 0 {
		out = append(out, take)
	}
	if len(give.Volumes) > 0 && f.now.Sub(s.deadlinesAt) >= deadlineInterval {
		out, s.deadlinesAt = append(out, give), f.now
	}
	return out
}

// interruptedScrub returns the cursor of a volume's scrub that neither runs nor has just ended, or nil.
func interruptedScrub(v catalog.Volume, m mirror.Status) *catalog.ScrubCursor {
	if m.Scrub != nil || m.Scrubbed != nil && v.Cursors.Scrub.BeganAt(m.Scrubbed.Began) {
		return nil
	}
	return v.Cursors.Scrub
}
