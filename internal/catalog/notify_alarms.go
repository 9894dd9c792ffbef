package catalog

import (
	"fmt"
	"maps"
	"time"
)

// MaxAlarms bounds the number of alarms in a catalog.
const MaxAlarms = 8192

// MaxSubject bounds the length of an alarm's subject, in bytes.
const MaxSubject = 4200

// Alarm is a warning that has lasted for a while. People are notified when it begins and when it ends.
type Alarm struct {
	Kind string `json:"Kind"` // a kind from the table of warnings in docs/EVENTS.md
	// Subject says which problem of that kind the alarm is about (docs/dev/FORMATS.md).
	Subject string    `json:"Subject"`
	Text    string    `json:"Text"`  // as it was when the alarm began
	Since   time.Time `json:"Since"` // when the warning first appeared, by the clock of the leader at that time
	// Severity is how bad the warning is; a higher number is worse. It is 0 until the upgrade is finished.
	Severity int `json:"Severity,omitempty"`
}

// Key returns the key of the alarm in State.Alarms.
func (a Alarm) Key() string { return a.Kind + " " + a.Subject }

// SetAlarms raises the alarms in Begin, clears the alarms whose keys are in End, and adds Events to the event log.
// Several similar alarms may share an event. A repeated command changes nothing.
type SetAlarms struct {
	Begin  []Alarm  `json:"Begin"`
	End    []string `json:"End"`
	Events []Event  `json:"Events"`
}

func (b SetAlarms) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.setAlarms(b)
}

func (s *State) setAlarms(b SetAlarms) error {
	next := maps.Clone(s.Alarms)
	if next == nil {
		next = map[string]Alarm{}
	}
	changed := false
	for _, key := range b.End {
		_, had := next[key]
		changed = changed || had
		delete(next, key)
	}
	for _, a := range b.Begin {
		if a.Kind == "" || len(a.Kind) > 64 || len(a.Subject) > MaxSubject || len(a.Text) > MaxText {
			return invalid("an alarm has no kind, or a text that is too long: %.64q", a.Kind)
		}
		if _, had := next[a.Key()]; !had {
			changed = true
			next[a.Key()] = a
		}
	}
	switch {
	case !changed:
		return nil
	case len(next) > MaxAlarms:
		return fmt.Errorf("%w alarms: at most %d are allowed", ErrLimit, MaxAlarms)
	}
	s.Alarms = next
	s.endMutesOfWorse(b.Begin)
	return s.addEvents(b.Events)
}
