package catalog

import (
	"fmt"
	"testing"
)

func TestFirstResultOfATaskStaysAndIsLogged(t *testing.T) {
	m := newMachine(t)
	m.s.Upgraded = Version
	seen := TaskRecord{Key: "scrub.1", Kind: "scrub"}
	asked := seen
	asked.Request = "key"
	asked.Audit = &AuditSubmission{Category: AuditUserChanges, Entry: AuditEntry{Who: "user anna"}}

	m.do(TrackTasks{[]TaskRecord{seen}})
	m.do(TrackTasks{[]TaskRecord{asked}})
	open := m.s
	m.do(EndTask{Key: "scrub.1", State: TaskCancelled})
	m.do(TrackTasks{[]TaskRecord{seen}})
	m.do(EndTask{Key: "scrub-1", State: TaskDone})

	first, _ := m.s.Tasks.Newest("scrub-1")
	second, _ := m.s.Tasks.Newest("scrub.1")
	if first.State != TaskCancelled || second.ID != "scrub-2" || !second.IsOpen() || !open.Tasks.Records[0].IsOpen() {
		t.Errorf("expected a cancelled task, an open one, and an unchanged former state, got %+v", m.s.Tasks)
	}

	logged := m.s.Audit.Categories[AuditFailedChanges].Recent
	if len(logged) != 1 || logged[0].Who != "user anna" || logged[0].Result != TaskCancelled {
		t.Errorf("expected one entry about anna's cancelled task, got %+v", m.s.Audit)
	}
}

func TestFloodOfTasksEvictsNoResultOfACallAndNoOpenRecord(t *testing.T) {
	m := newMachine(t)
	m.s.Upgraded = Version
	m.do(TrackTasks{[]TaskRecord{{Key: "asked", Request: "key"}, {Key: "open"}, {Key: "ended"}}})
	m.do(Batch{EndTask{Key: "asked", State: TaskDone}, EndTask{Key: "ended", State: TaskDone}})

	var flood TrackTasks
	for i := range MaxTaskRecords {
		flood.Records = append(flood.Records, TaskRecord{Key: fmt.Sprint(i)})
	}
	m.do(flood)

	for key, want := range map[string]bool{"asked": true, "open": true, "ended": false} {
		if _, isKnown := m.s.Tasks.Newest(key); isKnown != want {
			t.Errorf("expected the record %q to be known: %t", key, want)
		}
	}
	if got := len(m.s.Tasks.Records); got != MaxTaskRecords+1 {
		t.Errorf("expected %d records, got %d", MaxTaskRecords+1, got)
	}
}

func TestResultOfALongTaskOutlastsEarlierResults(t *testing.T) {
	m := newMachine(t)
	m.s.Upgraded = Version

	var begun TrackTasks
	for i := range MaxTaskRecords {
		begun.Records = append(begun.Records, TaskRecord{Key: fmt.Sprint(i)})
	}
	m.do(begun)
	m.do(Batch{EndTask{Key: "1", State: TaskDone}, EndTask{Key: "0", State: TaskDone}})
	m.do(TrackTasks{[]TaskRecord{{Key: "next"}}})

	for key, want := range map[string]bool{"0": true, "1": false} {
		if _, isKnown := m.s.Tasks.Newest(key); isKnown != want {
			t.Errorf("expected the record %q to be known: %t", key, want)
		}
	}
}
