package api

import (
	"context"
	"errors"
	"testing"
)

// logged is a back end whose event log has these events.
type logged struct {
	all []Event
}

func (l logged) Events(_ context.Context, _ uint64, limit int) ([]Event, error) {
	return l.all[max(len(l.all)-limit, 0):], nil
}

func (l logged) ask(t *testing.T, query eventsQuery) ([]Event, error) {
	return eventsOf(t.Context(), Input[eventsQuery, None]{Query: query}, l.Events)
}

// TestEventsOf: a client that asks for a level gets the newest events of that level, however many events of lower
// levels came after them.
func TestEventsOf(t *testing.T) {
	l := logged{all: []Event{{Index: 1, Level: "critical"}, {Index: 2, Level: "warning"}, {Index: 3, Level: "warning"}}}
	for i := range uint64(500) {
		l.all = append(l.all, Event{Index: 4 + i, Level: "info"})
	}
	for _, c := range []struct {
		q     eventsQuery
		first uint64
		n     int
	}{
		{eventsQuery{}, 404, 100}, {eventsQuery{Level: "info"}, 404, 100}, {eventsQuery{Level: "warning"}, 1, 3},
		{eventsQuery{Level: "warning", Limit: new(uint64(2))}, 2, 2}, {eventsQuery{Level: "critical"}, 1, 1},
	} {
		if got, err := l.ask(t, c.q); err != nil || len(got) != c.n || got[0].Index != c.first {
			t.Errorf("%+v: %v, %v", c.q, got, err)
		}
	}
	if _, err := l.ask(t, eventsQuery{Level: "bad"}); !errors.Is(err, ErrInvalid) {
		t.Error(err)
	}
	if got, err := (logged{}).ask(t, eventsQuery{}); err != nil || got == nil {
		t.Error("no events are an empty list", got, err)
	}
}
