package notify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/appliance/health/warning"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// clearDelay is how long a warning must have been absent before its alarm ends. A warning that returns sooner counts as
// the same one.
const clearDelay = minute

// alarmTracker measures how long each warning has been present, or how long it has been absent since its alarm began.
// It has no clock of its own and does no I/O. The measurements are lost when the leader changes. The next leader starts
// from zero, which can only delay a notification.
type alarmTracker struct {
	// pending has the warnings for which an alarm (the catalog's record of a lasting warning) has to be stored: those
	// without an alarm, those whose severity differs from their alarm's, and those whose alarm is still in the format
	// of an older release.
	pending map[warning.ID]*presence
	// absentFor says for how long the warning of an alarm has been absent, by the alarm's key.
	absentFor map[string]time.Duration
	last      time.Time // the time of the previous call of update; zero: there was none
	// The fields begins and ends rate-limit the beginning and the ending of alarms. So when many alarms begin or end
	// one after the other, as during the resyncs of many volumes, one notification covers many of them.
	begins, ends backoff
}

// presence is an entry of alarmTracker.pending.
type presence struct {
	since time.Time     // when the warning was first seen
	lasts time.Duration // how long it has been present
}

func newAlarmTracker() *alarmTracker {
	return &alarmTracker{pending: map[warning.ID]*presence{}, absentFor: map[string]time.Duration{}}
}

// update compares the present warnings with the alarms that have begun. It returns the warnings whose alarms are to be
// stored, sorted by key, and the keys of the alarms to end. The parameter named every is the usual polling interval.
// The time since the previous call is capped at two such intervals, because the machine may have been suspended.
func (w *alarmTracker) update(now time.Time, every time.Duration, present []warning.Warning, st *catalog.State) (
	begin []warning.WarningAlarm, end []string) {
	passed := time.Duration(0)
	if !w.last.IsZero() {
		passed = min(max(now.Sub(w.last), 0), 2*every)
	}
	w.last = now
	pairs := warning.MatchAlarms(present, st)
	begin, end = w.beginning(now, passed, pairs), w.ending(passed, pairs, st.Alarms)
	if len(begin) > 0 && !w.mayBegin(now, begin, st) {
		begin = nil
	}
	if len(end) > 0 && !w.ends.take(now, false) {
		end = nil
	}
	return begin, end
}

// mayBegin tells whether the backoff allows these alarms to begin now. If so, it starts the next backoff period.
func (w *alarmTracker) mayBegin(now time.Time, begin []warning.WarningAlarm, st *catalog.State) bool {
	var topics []topic
	isCritical := false
	for _, p := range begin {
		if isCritical = isCritical || p.Kind.Row().Level == Critical; isNews(p) {
			node, _ := subjectIDs(st, p.Subject)
			topics = append(topics, topic{string(p.Kind), node.String()})
		}
	}
	may := w.begins.take(now, isCritical || w.begins.hasNew(now, topics))
	if may {
		w.begins.note(now, topics)
	}
	return may
}

// beginning adds the elapsed time (passed) to the age of each pending warning, and returns the warnings that have been
// present for long enough. For each of them it fills in the text and the start time of the alarm to store
// (WarningAlarm.Next).
func (w *alarmTracker) beginning(now time.Time, passed time.Duration,
	pairs []warning.WarningAlarm) (begin []warning.WarningAlarm) {
	before := w.pending
	w.pending = map[warning.ID]*presence{}
	for _, p := range pairs {
		if p.Recorded() {
			continue
		}
		s := &presence{since: now.UTC()}
		if old, ok := before[p.ID]; ok {
			s.since, s.lasts = old.since, old.lasts+passed
		}
		w.pending[p.ID] = s
		wait := clearDelay
		if isNews(p) {
			wait = time.Duration(p.Kind.Row().Delay) * minute
		}
		if s.lasts < wait {
			continue
		}
		p.Next.Text, p.Next.Since = truncate(p.Text, catalog.MaxText), s.since
		if p.Has != nil {
			p.Next.Since = p.Has.Since
		}
		begin = append(begin, p)
	}
	slices.SortFunc(begin, func(a, b warning.WarningAlarm) int { return cmp.Compare(a.Next.Key(), b.Next.Key()) })
	return begin
}

// isNews tells whether a warning needs a notification, because it has no alarm yet or has become worse.
func isNews(p warning.WarningAlarm) bool { return p.Has == nil || p.Worse() }

// ending looks at the alarms whose warning is gone. It adds the elapsed time (passed) to the absence of each, and
// returns the keys of those that have been absent for long enough.
func (w *alarmTracker) ending(passed time.Duration, pairs []warning.WarningAlarm,
	lasting map[string]catalog.Alarm) (end []string) {
	present := map[string]bool{}
	for _, p := range pairs {
		if p.Has != nil {
			present[p.Has.Key()] = true
		}
	}
	for key := range lasting {
		if present[key] {
			delete(w.absentFor, key)
			continue
		}
		if _, ok := w.absentFor[key]; ok {
			w.absentFor[key] += passed
		} else {
			w.absentFor[key] = 0
		}
		if w.absentFor[key] >= clearDelay {
			end = append(end, key)
		}
	}
	for key := range w.absentFor {
		if _, still := lasting[key]; !still {
			delete(w.absentFor, key)
		}
	}
	slices.Sort(end)
	return end
}

// maxAlarmsPerCommand is how many alarms one catalog command may begin. The command then stays within
// catalog.MaxCommand even if all texts have the maximum length.
const maxAlarmsPerCommand = catalog.MaxCommand / (3 * catalog.MaxText)

// maxAlarmEvents is how many events one alarmCommand may add. If there are more, one further event says how many were
// left out.
const maxAlarmEvents = 64

// Kinds of the events that report the beginning and the end of an alarm.
const (
	began = "warning"
	over  = "warning-over"
)

// alarmCommand returns the catalog command that begins and ends alarms, and adds the events about them. If a warning in
// the parameter begin already has an alarm, the alarm is replaced, and a new notification is sent only if the warning
// has become worse.
func alarmCommand(st *catalog.State, words Words, begin []warning.WarningAlarm, end []string,
	now time.Time) catalog.SetAlarms {
	// Alarms that do not fit now begin in a later poll.
	begin = begin[:min(len(begin), maxAlarmsPerCommand, max(catalog.MaxAlarms-len(st.Alarms), 0))]
	c := catalog.SetAlarms{End: slices.Clone(end)}
	var news, ended []warning.Warning
	for _, p := range begin {
		c.Begin = append(c.Begin, p.Next)
		if p.Has != nil {
			c.End = append(c.End, p.Has.Key())
		}
		if isNews(p) {
			news = append(news, p.Warning)
		}
	}
	for _, key := range end {
		ended = append(ended, warning.OfAlarm(st.Alarms[key]))
	}
	c.Events = slices.Concat(eventsOf(st, began, news, words.Summary, now), eventsOf(st, over, ended, words.GoodNews,
		now))
	if more := len(c.Events) - maxAlarmEvents; more > 0 {
		c.Events = append(c.Events[:maxAlarmEvents], catalog.Event{Time: now, Kind: began, Warning: "many",
			Text: fmt.Sprintf("%d more warnings have begun or ended: pmsapp status has all", more)})
	}
	return c
}

// eventsOf returns the events of one kind about some warnings. Many similar warnings share an event, as they share a
// line in pmsapp status. The function summarize returns the sentence for a warning.
func eventsOf(st *catalog.State, kind string, all []warning.Warning, summarize func(warning.Warning) string,
	now time.Time) (out []catalog.Event) {
	for _, w := range warning.Merge(all) {
		out = append(out, eventOf(st, kind, w, summarize(w), now))
	}
	return out
}

// eventOf returns the event about a warning. It stores the summary, because the names in it may be unknown later.
func eventOf(st *catalog.State, kind string, w warning.Warning, summary string, now time.Time) catalog.Event {
	e := catalog.Event{Time: now, Kind: kind, Warning: string(w.Kind), Text: truncate(w.Text, catalog.MaxText)}
	if w.Likewise == nil {
		e.Node, e.Volume = subjectIDs(st, w.Subject)
	} else {
		summary = fmt.Sprintf("%s (the same for %d other volumes)", strings.TrimSuffix(summary, "."), len(w.Likewise))
	}
	s := w.Subject
	a := event.Args{SubjectType: string(s.Type), Name: s.Name, Node: s.Node, Part: w.Part, Summary: summary}
	if kind == began {
		a.Why = e.Text
	}
	e.Args = a.Encode()
	return e
}

// subjectIDs returns the node and the volume of a subject. An id is zero if the subject is not tied to a node, or to a
// volume.
func subjectIDs(st *catalog.State, s warning.Subject) (ids.Node, ids.Volume) {
	var volume catalog.Volume
	switch s.Type {
	case warning.OfNode:
		s.Node = s.Name
	case warning.OfVolume:
		volume, _ = st.VolumeNamed(s.Name)
	}
	node, _ := st.NodeNamed(s.Node)
	return node.ID, volume.ID
}
