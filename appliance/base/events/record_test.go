package events

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
)

// log plays a cluster that applies commands. It may apply a command only together with the next one.
type log struct {
	t     *testing.T
	state *catalog.State
	leads bool
	late  []catalog.Command // commands that were proposed, but not decided yet
	next  error             // the error of the next proposal
	hangs bool              // the next proposal is decided only together with the one after it
}

func (l *log) IsLeader() bool        { return l.leads }
func (l *log) State() *catalog.State { return l.state }

func (l *log) Propose(_ context.Context, c catalog.Command) (catalog.Result, error) {
	c.Time = time.Now()
	l.late = append(l.late, c)
	err := l.next
	l.next = nil
	if l.hangs {
		l.hangs = false
		return catalog.Result{}, err
	}
	l.decide()
	return catalog.Result{}, err
}

func (l *log) decide() {
	l.t.Helper()
	for _, c := range l.late {
		entry, err := catalog.Encode(c)
		if err == nil {
			l.state, _, err = catalog.Apply(l.state, l.state.Index+1, entry)
		}
		if err != nil {
			l.t.Fatal(err)
		}
	}
	l.late = nil
}

// TestRecordedOnce: a node sends events again if it did not get the answer, to the same leader or to the next one.
// They are recorded only once, also if the first command with them was still under way.
func TestRecordedOnce(t *testing.T) {
	l := &log{t: t, state: &catalog.State{Epoch: 1}, leads: true}
	first, second := NewRecorder(l), NewRecorder(l)
	at := time.Now()
	batch := []catalog.Event{{Time: at, Kind: "command", Text: "a"}, {Time: at.Add(1), Kind: "command", Text: "a"}}
	l.next = cluster.ErrUnknown // the command takes effect all the same
	if err := first.Record(t.Context(), batch); !errors.Is(err, cluster.ErrUnknown) {
		t.Fatal(err)
	}
	for _, r := range []*Recorder{first, second} {
		if err := r.Record(t.Context(), batch); err != nil {
			t.Fatal(err)
		}
	}
	more := append(batch, catalog.Event{Time: at.Add(2), Kind: "command", Text: "b"})
	l.next, l.hangs = cluster.ErrUnknown, true
	if err := first.Record(t.Context(), more); !errors.Is(err, cluster.ErrUnknown) {
		t.Fatal(err)
	}
	if err := first.Record(t.Context(), more); err != nil {
		t.Fatal(err)
	}
	texts := ""
	for _, e := range l.state.Events {
		texts += fmt.Sprint(e.Text)
	}
	if texts != "aab" {
		t.Errorf("recorded are %q", texts)
	}
	l.leads = false
	if err := first.Record(t.Context(), more); !errors.Is(err, cluster.ErrNotLeader) {
		t.Error(err)
	}
}
