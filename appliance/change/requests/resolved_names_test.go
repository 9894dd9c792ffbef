package requests

import (
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// TestRecordedID: the record of a call is found again, and every release can read it. A record for another name does
// not count, and no other call can have an id that looks like a record.
func TestRecordedID(t *testing.T) {
	id, request := ids.ID{1, 2}, strings.Repeat("k", 64)
	st := &catalog.State{Epoch: 1}
	entry, err := catalog.Encode(catalog.Command{Request: nameRecordPrefix(request, "vm1") + id.String(),
		Body: catalog.AddEvents{}})
	if err != nil || catalog.SealedVersion(entry) != 0 {
		t.Fatal(err)
	}
	if st, _, err = catalog.Apply(st, 1, entry); err != nil || len(st.Events) != 0 {
		t.Fatal(st.Events, err)
	}
	if got, ok := RecordedID(st, request, "vm1"); !ok || got != id {
		t.Error(got, ok)
	}
	if got, ok := RecordedID(st, request, "vm2"); ok {
		t.Errorf("a deletion of vm2 means %v", got)
	}
	const own = "0123456789abcdef"
	st.Requests = append(st.Requests, catalog.Request{ID: own + "/" + id.String()}) // as long as an id may be
	if got, ok := RecordedID(st, own, "vm1"); ok {
		t.Errorf("the id of another call has a deletion mean %v", got)
	}
	for _, other := range []string{"", "k", request[1:], request + "k", request + "/" + id.String()} {
		if got, ok := RecordedID(st, other, "vm1"); ok {
			t.Errorf("%.9s means %v", other, got)
		}
	}
}

// TestDeletedBefore: a call has deleted a volume, and its answer was lost. If somebody has restored the volume since,
// the repeated call must not delete it again. A deletion that begins after the restore does.
func TestDeletedBefore(t *testing.T) {
	v := catalog.Volume{ID: ids.Volume{1}, Name: "vm1"}
	deleted := catalog.TrashedVolume{Volume: v, Since: 7}
	call := func(request string) string { return nameRecordPrefix(request, "vm1") + v.ID.String() }
	other := restoreRecord(catalog.TrashedVolume{Volume: catalog.Volume{ID: ids.Volume{2}}, Since: 7})
	for name, c := range map[string]struct {
		records []string
		trash   uint64 // Since of the volume in the trash; 0: it is not there
		want    bool
	}{
		"a new call":                    {},
		"not restored":                  {records: []string{call("k")}},
		"restored":                      {records: []string{call("k"), restoreRecord(deleted)}, want: true},
		"restored and deleted again":    {records: []string{call("k"), restoreRecord(deleted)}, trash: 9, want: true},
		"the restore has failed":        {records: []string{call("k"), restoreRecord(deleted)}, trash: 7},
		"another one was restored":      {records: []string{call("k"), other}},
		"deleted after the restore":     {records: []string{call("j"), restoreRecord(deleted), call("k")}},
		"restored after another's call": {records: []string{call("j"), restoreRecord(deleted)}},
	} {
		st := catalog.Empty()
		if c.trash == 0 {
			st.Volumes = map[ids.Volume]catalog.Volume{v.ID: v}
		} else {
			st.Trash = map[ids.Volume]catalog.TrashedVolume{v.ID: {Volume: v, Since: c.trash}}
		}
		for i, id := range c.records {
			entry, err := catalog.Encode(catalog.Command{Request: id, Body: catalog.AddEvents{}})
			if err == nil {
				st, _, err = catalog.Apply(st, uint64(i+1), entry)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := WasDeletedAndRestored(st, "k", "vm1"); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
