package requests

import (
	"fmt"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/fault"
	"github.com/pmsapp/pmsapp/internal/ids"
)

func TestOnlyNewCallsOfACallerAtItsLimitAreRefused(t *testing.T) {
	full := make([]catalog.CallRecord, maxRecordsOfCaller)
	full[len(full)-1].Key = recordKey("begun")

	one := &catalog.State{Calls: map[string][]catalog.CallRecord{"token 0": full}}
	many := &catalog.State{Calls: map[string][]catalog.CallRecord{}}
	for i := range maxRecords / maxRecordsOfCaller {
		many.Calls[fmt.Sprint("token ", i)] = full
	}

	for _, c := range []struct {
		st                *catalog.State
		caller, role, key string
		want              string
	}{
		{one, "token 0", "admin", "new", fault.TooManyDeletions},
		{one, "token 0", "plugin", "begun", ""},
		{one, "token other", "plugin", "new", ""},
		{many, "token other", "operator", "new", fault.TooManyDeletions},
		{many, "user boss", "admin", "new", ""},
	} {
		reason, _ := fault.Facts(mayRecord(c.st, api.Caller{Name: c.caller, Role: c.role}, c.key))
		if reason != c.want {
			t.Errorf("a %s call of %s: expected the reason %q, got %q", c.key, c.caller, c.want, reason)
		}
	}
}

func TestUnfinishedDeletionKeepsItsObjectAfterTheListHasForgottenIt(t *testing.T) {
	id := ids.New()
	st := catalog.Empty()
	st.Calls = map[string][]catalog.CallRecord{"token ci": {{
		Key: recordKey("key"), Steps: []string{nameRecordPrefix("key", "vm1") + id.String()},
	}}}

	if got, again := RecordedID(st, "key", "vm1"); !again || got != id {
		t.Errorf("expected the name to mean %v, got %v", id, got)
	}
	if WasDeletedAndRestored(st, "key", "vm1") {
		t.Error("expected the deletion to go on")
	}
}
