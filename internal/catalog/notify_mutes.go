package catalog

import (
	"fmt"
	"maps"
	"time"
)

// MaxMute is the longest time for which a warning can be muted.
const MaxMute = 30 * 24 * time.Hour

// Mute puts a warning aside until a time, unless it gets worse than Severity.
type Mute struct {
	Severity int       `json:"Severity"`
	Until    time.Time `json:"Until"`
}

// Holds tells whether the mute applies to a warning now. It does not if the clock was put back by too much.
func (m Mute) Holds(severity int, now time.Time) bool {
	return severity <= m.Severity && now.Before(m.Until) && m.Until.Sub(now) <= MaxMute
}

// SetMutes adds or replaces mutes, by the keys of their alarms. It removes all that have ended by the command's time,
// so the zero Mute ends one.
type SetMutes struct {
	Mutes map[string]Mute `json:"Mutes"`
}

func (b SetMutes) apply(s *State, c Command) (Result, error) {
	next := map[string]Mute{}
	maps.Copy(next, s.Mutes)
	maps.Copy(next, b.Mutes)
	maps.DeleteFunc(next, func(_ string, m Mute) bool { return !m.Until.After(c.Time) })

	switch {
	case len(next) > MaxAlarms:
		return Result{}, fmt.Errorf("%w muted warnings: at most %d are allowed", ErrLimit, MaxAlarms)
	case len(next) == 0:
		next = nil
	}

	s.Mutes = next

	return Result{}, nil
}

// endMutesOfWorse ends the mutes of alarms that have got worse, so that they do not return if these get better again.
func (s *State) endMutesOfWorse(alarms []Alarm) {
	for _, a := range alarms {
		if m, isMuted := s.Mutes[a.Key()]; isMuted && a.Severity > m.Severity {
			s.Mutes = maps.Clone(s.Mutes)
			delete(s.Mutes, a.Key())
		}
	}

	if len(s.Mutes) == 0 {
		s.Mutes = nil
	}
}
