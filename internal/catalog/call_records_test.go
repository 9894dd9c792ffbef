package catalog

import (
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/internal/ids"
)

// recordStep commits a step of the call with a key.
func (m *machine) recordStep(request string, record RecordCall) {
	m.t.Helper()
	if _, err := m.try(Command{Request: request, Body: Batch{AddEvents{}, record}}); err != nil {
		m.t.Fatal(err)
	}
}

func TestCallIsRememberedForADayOfRunningTime(t *testing.T) {
	m := newMachine(t)
	m.s.Upgraded = Version
	for _, key := range []ids.ID{{3}, {1}, {2}} {
		m.recordStep(key.String(), RecordCall{Caller: "token ci", Key: key, Done: true})
	}
	before := m.s

	for m.s.ExpiryClock < 24*60*60 {
		if m.s.NextCountdown(m.at) == 0 {
			t.Fatal("expected the records to keep the expiry clock running")
		}
		m.do(AdvanceExpiryClock{m.s.ExpiryClock, m.s.ExpiryClock + MaxExpiryClockStep})
	}

	for _, key := range []ids.ID{{1}, {2}, {3}} {
		if r, _, _ := m.s.CallRecord(key); !r.Done {
			t.Errorf("expected the call %v to be known as done after a day, got %+v", key, r)
		}
	}

	m.do(AdvanceExpiryClock{m.s.ExpiryClock, m.s.ExpiryClock + MaxExpiryClockStep})
	if len(m.s.Calls) != 0 || len(before.Calls["token ci"]) != 3 {
		t.Errorf("expected only the former state to have records, got %v and %v", m.s.Calls, before.Calls)
	}
}

func TestRecordKeepsTheFirstAndTheNewestSteps(t *testing.T) {
	m := newMachine(t)
	m.s.Upgraded = Version
	for i := range 2 * maxCallSteps {
		m.recordStep(fmt.Sprint("step ", i), RecordCall{Caller: fmt.Sprint("token ", i), Key: ids.ID{1}})
	}

	r, caller, _ := m.s.CallRecord(ids.ID{1})
	last := fmt.Sprint("step ", 2*maxCallSteps-1)
	if len(r.Steps) != maxCallSteps || r.Steps[0] != "step 0" || !slices.Contains(r.Steps, last) {
		t.Errorf("expected %d steps with the first and the last one, got %q", maxCallSteps, r.Steps)
	}
	if caller != "token 0" || len(m.s.Calls) != 1 {
		t.Errorf("expected one record, for the first caller, got %v", m.s.Calls)
	}
}

func TestRestoreEndsTheCallsThatWereDeletingTheVolume(t *testing.T) {
	m := newMachine(t)
	_, v := m.three()
	m.s.Upgraded = Version
	m.recordStep("this", RecordCall{Key: ids.ID{1}, Object: ids.ID(v.ID)})
	m.recordStep("other", RecordCall{Key: ids.ID{2}, Object: ids.New()})

	m.do(DeleteVolume{1, v.ID, m.s.Volumes[v.ID].Version, 60})
	m.do(RestoreVolume{Volume: v.ID, Since: m.s.Trash[v.ID].Since})

	this, _, _ := m.s.CallRecord(ids.ID{1})
	other, _, _ := m.s.CallRecord(ids.ID{2})
	if !this.Done || other.Done {
		t.Errorf("expected only the call about the volume to be done, got %+v and %+v", this, other)
	}
}
