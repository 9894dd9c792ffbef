package events

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// upgraded returns an empty catalog whose upgrade is finished.
func upgraded() *catalog.State {
	st := catalog.Empty()
	st.Upgraded = catalog.Version
	return st
}

// add applies the command that adds entries to the log.
func add(t *testing.T, st *catalog.State, entries ...catalog.Event) *catalog.State {
	t.Helper()
	b, err := catalog.Encode(catalog.Command{Body: catalog.AddEvents{Events: entries}})
	if err == nil {
		st, _, err = catalog.Apply(st, st.Index+1, b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// legacyText returns the text under which releases before 0.3.0 have stored an event.
func legacyText(e event.Event) string {
	a, text := e.Args, e.Text()
	switch {
	case e.Kind == event.Command:
		text = storedAuditText(a)
	case a.Case == event.WithExports:
		text = "volume " + a.Volume + withExports + strings.Join(a.Commands(a.Volume), betweenCommands)
	case e.Kind == event.VolumeDeleted && deletedName(text) != a.Volume:
		text = "volume " + a.Volume + wasDeleted
	case e.Kind == event.VolumePurged && a.Case != event.ForClones && deletedName(text) != a.Volume:
		text = "volume " + a.Volume + wasPurged
	}
	return text
}

// TestFactsSurvive: the arguments on which code decides can be read from the log, also if an old release wrote it.
func TestFactsSurvive(t *testing.T) {
	exports := []event.Export{{Verb: "lun export"}, {Verb: "lun map", Options: "h --lun 3"}}
	for _, e := range []event.Event{
		{Kind: event.Command, Args: event.Args{By: "user anna", Did: "did (a) thing", Call: "POST /v1/x, name (b)"}},
		{Kind: event.Command, Args: event.Args{By: "token ci", Did: "did it", Call: "DELETE /v1/x",
			Error: "no leader (b, c)", IsProgram: true}},
		{Kind: event.Command, Args: event.Args{By: "the token of node a", Did: "did it", Call: "POST /v1/x"}},
		{Kind: event.Command, Args: event.Args{By: "the admin token", Did: "did it", Call: "POST /v1/x"}},
		{Kind: event.Command, Args: event.Args{By: "somebody at 192.0.2.9:4711", Did: "did it", Call: "POST /v1/x"}},
		{Kind: event.VolumeDeleted, Args: event.Args{Volume: "export", Case: event.WithExports, Exports: exports}},
		{Kind: event.VolumeDeleted, Args: event.Args{Volume: "v"}},
		{Kind: event.VolumePurged, Args: event.Args{Volume: "v"}},
	} {
		for _, entry := range []catalog.Event{{Kind: string(e.Kind), Text: legacyText(e)}, Entry(e, time.Now())} {
			if d := cmp.Diff(e, Decode(add(t, upgraded(), entry).Events[0])); d != "" {
				t.Errorf("%q is read as another event (-want +got): %s", entry.Text, d)
			}
		}
	}
}

// TestProgramsDropOnlyTheirOwn: many changes by programs do not drive out a change by a person, even by one with the
// name "token". That does not depend on the words of the events.
func TestProgramsDropOnlyTheirOwn(t *testing.T) {
	person := event.Event{Kind: event.Command, Args: event.Args{By: "user token", Did: "did it"}}
	program := event.Event{Kind: event.Command, Args: event.Args{By: "token csi", Did: "did it", IsProgram: true}}
	first, many := Entry(person, time.Now()), Entry(program, time.Now())
	first.Text, many.Text = "token did it", "a program did it"
	st := add(t, upgraded(), first)
	for range catalog.MaxEvents/200 + 1 {
		st = add(t, st, slices.Repeat([]catalog.Event{many}, 200)...)
	}
	if len(st.Events) != catalog.MaxEvents+1 || st.Events[0].Text != first.Text {
		t.Errorf("%d events, the first is %+v", len(st.Events), st.Events[0])
	}
}

// TestVolumeName: an event names its volume also after the volume was deleted, or deleted for good.
func TestVolumeName(t *testing.T) {
	there, trashed, purged, dropped, unknown := ids.NewVolume(), ids.NewVolume(), ids.NewVolume(), ids.NewVolume(),
		ids.NewVolume()
	st := upgraded()
	st.Volumes[there] = catalog.Volume{ID: there, Name: "there"}
	st.Trash = map[ids.Volume]catalog.TrashedVolume{trashed: {Volume: catalog.Volume{ID: trashed, Name: "trashed"}}}
	st.Events = []catalog.Event{
		{Kind: "volume-deleted", Volume: purged, Text: "volume old was deleted; it is in the trash"},
		Entry(event.Event{Kind: event.VolumePurged, Volume: purged, Args: event.Args{Volume: "purged"}},
			time.Now()),
		{Kind: "volume-deleted", Volume: dropped, Text: "volume dropped was deleted"},
		{Kind: "snapshot-deleted", Volume: dropped, Text: "a was deleted"},
		{Kind: "volume-holds", Volume: unknown, Text: "hosts can use this volume again"},
	}
	for id, want := range map[ids.Volume]string{there: "there", trashed: "trashed", purged: "purged",
		dropped: "dropped", unknown: ""} {
		if got := VolumeName(st, id); got != want {
			t.Errorf("%q is named %q", want, got)
		}
	}
}

// FuzzOlderArgs: any text can be read.
func FuzzOlderArgs(f *testing.F) {
	f.Add("user a did (POST /v1/x)")
	f.Add("volume v" + withExports + "pmsapp lun export v; x")
	f.Fuzz(func(_ *testing.T, text string) {
		storedArgs(catalog.Event{Kind: string(event.Command), Text: text})
		storedArgs(catalog.Event{Kind: string(event.VolumeDeleted), Text: text})
	})
}

func TestNameOfStandbyVolume(t *testing.T) {
	st, id := upgraded(), ids.Volume{1}
	st.Volumes[id] = catalog.Volume{ID: id, Name: catalog.StandbyName(id), Standby: &catalog.StandbyVolume{Name: "erp"}}
	if got := VolumeName(st, id); got != "erp" {
		t.Errorf("the copy of erp is called %s", got)
	}
}
