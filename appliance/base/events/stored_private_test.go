package events

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/event"
)

// The actions and calls are all that 0.5.0 stored for the calls that name files.
func TestStoredCommandsShowNoFileNames(t *testing.T) {
	const name = "staff/secret in the share x, size 1 (secret)"
	const snapshot = "POST /v1/volumes/s/snapshots/a/restore"

	for did, call := range map[string]string{
		"created the folder § in the share s":            "POST /v1/shares/s/folders, path §",
		"renamed § in the share s":                       "POST /v1/shares/s/files/rename, path §, to §",
		"deleted § in the share s":                       "DELETE /v1/shares/s/files",
		"began to upload § to the share s":               "POST /v1/shares/s/uploads, path §, size 5",
		"uploaded § (5 bytes) to the share s":            "POST /v1/shares/s/uploads/finish, path §, size 5",
		"deleted the unfinished upload § in the share s": "DELETE /v1/shares/s/uploads",
		"restored § in s from snapshot a":                snapshot + ", path §, to §, delete true",
		"restored the files of s from snapshot a to §":   snapshot + ", to §",
		"asked what restoring s from snapshot a would":   snapshot + ", path §",
		"restored § from backup a of s":                  "POST /v1/backups/s/a/restore-files, path §, repository r",
	} {
		e := event.Event{Kind: event.Command, Args: event.Args{By: "user anna",
			Did: strings.ReplaceAll(did, "§", name), Call: strings.ReplaceAll(call, "§", name)}}
		want := "anna " + strings.ReplaceAll(did, "§", "(hidden)")

		for _, entry := range []catalog.Event{catalog.EntryOf(e), {Kind: string(e.Kind), Text: legacyText(e)}} {
			got := fmt.Sprint(Text(entry), Decode(entry))
			if strings.Contains(got, "secret") || !strings.Contains(got, want) {
				t.Errorf("expected %q without the name, got %q", want, got)
			}
		}
	}
}

func TestStoredEventsShowNoPrivateValues(t *testing.T) {
	const failed = "node n1 could not back up the catalog: https://h/secret/b did not accept the backup: 507"
	const unread = "some of their data cannot be read or written: /secret; all others are restored"

	for _, entry := range []catalog.Event{
		{Kind: "warning", Warning: "catalog-backup", Text: failed, Args: event.Args{Why: failed}.Encode()},
		{Kind: string(event.RestoreFailed), Text: unread, Args: event.Args{Error: unread}.Encode()},
		{Kind: string(event.FilesRestored), Text: "clients were using 1 file, which did not change: /secret",
			Args: `{"files":["/secret"]}`},
	} {
		if got := fmt.Sprint(Text(entry), Decode(entry)); strings.Contains(got, "secret") {
			t.Errorf("expected no secret, got %q", got)
		}
	}
}

func TestPathOfAPoolStaysInItsEvent(t *testing.T) {
	e := event.Event{Kind: event.Command,
		Args: event.Args{By: "user anna", Did: "added the pool /srv/a", Call: "POST /v1/pools, path /srv/a"}}

	if got := Decode(catalog.EntryOf(e)).Args; got.Did != e.Args.Did || got.Call != e.Args.Call {
		t.Errorf("expected %+v, got %+v", e.Args, got)
	}
}
