package catalog

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// Event is an entry of the event log.
type Event struct {
	Index  uint64     `json:"Index"`
	Time   time.Time  `json:"Time"`
	Kind   string     `json:"Kind"`
	Node   ids.Node   `json:"Node"`
	Volume ids.Volume `json:"Volume"`
	Text   string     `json:"Text"`
	// Warning is the kind of the warning that began or ended with this event. Only SetAlarms writes it.
	Warning string `json:"Warning,omitempty"`
	// Args has the facts of the event, as a JSON object (event.Args). The state machine does not look into it, so
	// releases can add keys. It is empty before EventArgsSince.
	Args string `json:"Args,omitempty"`
	// ByProgram says that a program has made the change. It is meaningful only if Args is set.
	ByProgram bool `json:"ByProgram,omitempty"`
}

// maxArgs is the longest Args of an event, in bytes.
const maxArgs = 4096

// EntryOf returns the entry of the event log for an event, without its time.
func EntryOf(e event.Event) Event {
	return Event{Kind: string(e.Kind), Node: e.Node, Volume: e.Volume, Text: e.Text(), Args: e.Args.Encode(),
		ByProgram: e.Args.IsProgram}
}

// eventsMinVersion returns the catalog version that the events in a command need.
func eventsMinVersion(b Body) int {
	var events []Event
	switch b := b.(type) {
	case AddEvents:
		events = b.Events
	case SetAlarms:
		events = b.Events
	case RescueReplica:
		events = []Event{b.Event}
	}
	if slices.ContainsFunc(events, func(e Event) bool { return e.Args != "" || e.ByProgram }) {
		return EventArgsSince
	}
	return firstVersion
}

// encodeEventArgs returns the Args of an event that the state machine writes itself. All releases must store the same
// bytes, so the caller passes a map with fixed keys instead of an event.Args, whose fields may differ between releases.
func (s *State) encodeEventArgs(args map[string]any) string {
	if s.Upgraded < EventArgsSince {
		return ""
	}
	b, _ := json.Marshal(args) // strings and numbers cannot fail
	return string(b)
}

// AddEvents appends to the event log. Index is set by the state machine.
type AddEvents struct {
	Events []Event `json:"Events"`
}

func (b AddEvents) apply(s *State, _ Command) (Result, error) {
	return Result{}, s.addEvents(b.Events)
}

func (s *State) addEvents(events []Event) error {
	if len(events) > 256 {
		return invalid("one command cannot have %d events", len(events))
	}
	for i := range events {
		events[i].Index = s.Index
		if len(events[i].Text) > MaxText {
			events[i].Text = events[i].Text[:MaxText]
		}
		if len(events[i].Args) > maxArgs {
			events[i].Args = "{}"
		}
		if len(events[i].Kind) > 64 {
			events[i].Kind = events[i].Kind[:64]
		}
	}
	s.appendEvents(events)
	return nil
}

// appendEvents appends to the event log, which drops its oldest events when it is full. If a dropped event was not
// delivered to a receiver yet, the event is counted in the receiver's Missed or Later.
func (s *State) appendEvents(events []Event) {
	kept, gone := s.newestEvents(slices.Concat(s.Events, events))
	for _, r := range s.Receivers {
		if len(gone) > 0 && gone[len(gone)-1].Index > r.Delivered {
			s.setReceiver(r.withMissed(gone))
		}
	}
	s.Events = kept
}

// eventCategory is a part of the event log. Each category keeps up to MaxEvents events, so a flood of events in one
// category does not evict the events of another.
type eventCategory uint8

const (
	systemEvents    eventCategory = iota // events of all kinds except AuditEventKind
	userAuditEvents                      // changes that people have made
	// changes that programs have made, which identify themselves by an API token
	programAuditEvents
)

// AuditEventKind is the kind of the audit log's entries, which record who has changed what. If such an event has no
// Args, its text begins with the name of the person or program, and the prefix "token " marks a program. This
// convention must not change, because old logs rely on it.
const AuditEventKind = string(event.Command)

func (s *State) categoryOf(e Event) eventCategory {
	switch {
	case s.Upgraded < eventCategoriesSince || e.Kind != AuditEventKind:
		return systemEvents
	case e.Args != "" && e.ByProgram, e.Args == "" && strings.HasPrefix(e.Text, "token "):
		return programAuditEvents
	}
	return userAuditEvents
}

// newestEvents splits the event log in two. The result kept has the newest MaxEvents events of each category, and the
// result gone has the older ones. Both are in the order of the log.
func (s *State) newestEvents(all []Event) (kept, gone []Event) {
	var on [programAuditEvents + 1]int // the number of events in each category
	for _, e := range all {
		on[s.categoryOf(e)]++
	}
	if max(on[systemEvents], on[userAuditEvents], on[programAuditEvents]) <= MaxEvents {
		return all, nil
	}
	kept = make([]Event, 0, len(all))
	for _, e := range all {
		at := s.categoryOf(e)
		if on[at] > MaxEvents {
			on[at]--
			gone = append(gone, e)
			continue
		}
		kept = append(kept, e)
	}
	return kept, gone
}
