package catalog

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func (m *machine) events(kind string, n int) {
	m.t.Helper()
	for i := 0; i < n; i += 200 {
		var all []Event
		for j := i; j < min(i+200, n); j++ {
			all = append(all, Event{Kind: kind, Time: m.at.Add(time.Duration(j) * time.Second),
				Text: fmt.Sprint(kind, " ", j)})
		}
		m.do(AddEvents{all})
	}
}

// TestReceivers: the position of a receiver only moves forward, and only by the message in progress. A receiver that
// was removed and added again counts as another one.
func TestReceivers(t *testing.T) {
	m := newMachine(t)
	m.three()
	mail := Receiver{Name: "ops", Form: "mail", URL: "smtps://mail.example", To: "ops@example.com", MinLevel: "warning"}
	m.fails(ErrUnfinished, PutReceiver{Receiver: mail})
	m.do(FinishUpgrade{To: NotifySince})
	m.events("before", 1)
	m.do(PutReceiver{Receiver: mail})
	r := m.s.Receivers["ops"]
	if r.Delivered != m.s.Index || r.Until != r.Delivered || r.Added != r.Delivered {
		t.Fatalf("%+v: it is told what was before it", r)
	}
	m.fails(ErrNameTaken, PutReceiver{Receiver: mail})
	m.events("a", 1)
	first := m.s.Index
	m.do(RecordDelivery{"ops", r.Added, r.Delivered, first})
	m.do(RecordDelivery{"ops", r.Added, r.Delivered, first})
	m.events("b", 1)
	m.fails(ErrInvalid, RecordDelivery{"ops", r.Added, m.s.Index, m.s.Index}) // no message up to there was begun
	// a message that was begun cannot be withdrawn
	m.fails(ErrInvalid, RecordDelivery{"ops", r.Added, r.Delivered, r.Delivered})
	m.do(RecordDelivery{"ops", r.Added, first, m.s.Index})
	m.fails(ErrInvalid, RecordDelivery{"ops", r.Added, r.Delivered, m.s.Index})

	reached := SetReceiverReached{"ops", r.Added, m.at.UTC()}
	m.fails(ErrUnfinished, reached)
	m.do(FinishUpgrade{To: reachSince})
	m.do(reached)
	if got := m.s.Receivers["ops"].Reached; !got.Equal(m.at) {
		t.Error(got)
	}
	mail.URL = "smtps://other.example"
	m.do(PutReceiver{Receiver: mail, Change: true})
	if got := m.s.Receivers["ops"].Reached; !got.IsZero() {
		t.Errorf("with other settings it was reached at %v", got)
	}
	if got := m.s.Receivers["ops"]; got.Delivered != first || got.Until != m.s.Index-6 || got.URL != mail.URL {
		t.Fatalf("%+v", got)
	}
	for _, token := range []Receiver{
		{TokenURL: "https://login.example/token"}, {ClientID: "app"}, {Refresh: []byte("r")},
	} {
		token.Name, token.Form, token.URL = "ops", mail.Form, mail.URL
		m.fails(ErrUnfinished, PutReceiver{Receiver: token, Change: true})
	}
	m.do(RemoveReceiver{"ops"})
	m.fails(ErrNoReceiver, RemoveReceiver{"ops"})
	m.fails(ErrNoReceiver, PutReceiver{Receiver: mail, Change: true})
	m.do(PutReceiver{Receiver: mail})
	m.fails(ErrNoReceiver, RecordDelivery{"ops", r.Added, first, m.s.Index})
}

// TestMissed: when events leave the log before they were delivered to a receiver, their number and the text of the last
// one are kept. Those of the message in progress are counted separately from later ones.
func TestMissed(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: NotifySince})
	m.do(PutReceiver{Receiver: Receiver{Name: "r", Form: "webhook", URL: "https://example"}})
	added := m.s.Receivers["r"].Added
	m.events("early", 100)
	until := m.s.Index
	m.do(RecordDelivery{"r", added, added, until})
	m.events("late", MaxEvents+500)
	r := m.s.Receivers["r"]
	at := func(i int) time.Time { return m.at.Add(time.Duration(i) * time.Second) }
	early := []MissedEvents{{Kind: "early", Count: 100, First: at(0), Last: at(99), Text: "early 99"}}
	if d := cmp.Diff(early, r.Missed); d != "" {
		t.Fatal(d)
	}
	late := []MissedEvents{{Kind: "late", Count: 500, First: at(0), Last: at(499), Text: "late 499"}}
	if d := cmp.Diff(late, r.Later); d != "" {
		t.Fatal(d)
	}
	// The message did not arrive, so the next attempt also contains the later events.
	m.do(RecordDelivery{"r", added, added, m.s.Index})
	if r = m.s.Receivers["r"]; len(r.Missed) != 2 || len(r.Later) != 0 {
		t.Fatalf("%+v", r)
	}
	m.do(RecordDelivery{"r", added, r.Until, r.Until})
	if r = m.s.Receivers["r"]; len(r.Missed)+len(r.Later) != 0 {
		t.Fatalf("%+v", r)
	}

	// If there are too many kinds, the rest are counted together.
	for i := range 100 {
		m.events(fmt.Sprint("kind", i), 1)
	}
	m.events("flood", 2*MaxEvents)
	sum := 0
	r = m.s.Receivers["r"]
	for _, k := range r.Later {
		sum += k.Count
	}
	if len(r.Later) != maxMissed || sum != 100+MaxEvents {
		t.Fatalf("%d kinds, %d events", len(r.Later), sum)
	}
}

// TestAlarms: a repeated SetAlarms adds no second event.
func TestAlarms(t *testing.T) {
	m := newMachine(t)
	m.three()
	m.do(FinishUpgrade{To: NotifySince})
	away := Alarm{Kind: "node-away", Subject: "node node2", Text: "node node2 does not answer", Since: m.at}
	begin := SetAlarms{Begin: []Alarm{away}, Events: []Event{{Kind: "warning", Warning: away.Kind, Text: away.Text}}}
	m.do(begin)
	delivered := len(m.s.Events)
	m.do(begin)
	if len(m.s.Events) != delivered || m.s.Alarms[away.Key()].Text != away.Text {
		t.Fatalf("%+v", m.s.Alarms)
	}
	end := SetAlarms{End: []string{away.Key()}, Events: begin.Events}
	m.do(end)
	m.do(end)
	if len(m.s.Events) != delivered+1 || len(m.s.Alarms) != 0 ||
		!slices.ContainsFunc(m.s.Events, func(e Event) bool { return e.Warning == away.Kind }) {
		t.Fatalf("%+v", m.s.Events)
	}
	many := SetAlarms{}
	for i := range MaxAlarms + 1 {
		many.Begin = append(many.Begin, Alarm{Kind: "k", Subject: fmt.Sprint(i)})
	}
	m.fails(ErrLimit, many)
}

// TestEventCategories: once the upgrade is finished, events of changes that people made stay in the log, however many
// other events there are. Before that there is one limit for all events, because older programs must reach the same
// state.
func TestEventCategories(t *testing.T) {
	for upgraded, want := range map[int]map[eventCategory]int{
		NotifySince:          {systemEvents: MaxEvents},
		eventCategoriesSince: {systemEvents: MaxEvents, userAuditEvents: 2, programAuditEvents: MaxEvents},
	} {
		m := newMachine(t)
		m.three()
		m.do(FinishUpgrade{To: upgraded})
		m.do(PutReceiver{Receiver: Receiver{Name: "r", Form: "webhook", URL: "https://example"}})
		m.do(AddEvents{[]Event{{Kind: AuditEventKind, Text: "user anna takes a node out of the cluster"},
			{Kind: AuditEventKind, Text: "the admin token makes a volume"}}})
		for range 2 * MaxEvents / 200 {
			m.do(AddEvents{slices.Repeat([]Event{{Kind: AuditEventKind, Text: "token csi makes a volume"}}, 200)})
		}
		m.events("pool-full", 2*MaxEvents)
		got := map[eventCategory]int{}
		for i, e := range m.s.Events {
			got[m.s.categoryOf(e)]++
			if i > 0 && e.Index < m.s.Events[i-1].Index {
				t.Fatal("the log is not in order")
			}
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("version %d: %s", upgraded, d)
		}
		missed := 0
		for _, k := range m.s.Receivers["r"].Later {
			missed += k.Count
		}
		if missed+len(m.s.Events) != 2+4*MaxEvents {
			t.Errorf("version %d: %d events have left the log, and %d are there", upgraded, missed, len(m.s.Events))
		}
	}
}
