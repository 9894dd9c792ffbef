package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

// oneShare is a node in which only the volume "files" is a share.
type oneShare struct{ ServerNode }

func (oneShare) Volume(_ context.Context, name string) (Volume, error) {
	return Volume{Name: name, Share: name == "files"}, nil
}

func TestRestoreOfFilesIsNotLoggedAsRollback(t *testing.T) {
	calls, server := newWorld(t).a.server.calls, &Server{node: oneShare{}}
	c := calls[slices.IndexFunc(calls, func(c call) bool { return c.pattern == "POST "+snapshotPath+"/restore" })]

	for _, x := range []struct{ volume, body, want string }{
		{"disk", `{}`, "rolled back disk to snapshot s"},
		{"files", `{}`, "restored the files of files from snapshot s"},
		{"files", `{"delete":true}`, "restored the files of files from snapshot s, and deleted newer files"},
		{"files", `{"to":"old"}`, "restored the files of files from snapshot s to old"},
		{"files", `{"path":"letter"}`, "restored letter in files from snapshot s"},
		{"files", `{"dry_run":true}`, "asked what restoring files from snapshot s would change"},
		{"files", `{"discard_current":true}`, "rolled back files to snapshot s, and discarded all that was newer"},
	} {
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		r.SetPathValue("name", x.volume)
		r.SetPathValue("snapshot", "s")

		got := c.auditEntry(r, []byte(x.body), strings.Clone, server.textsIfShare(t.Context(), c, r)...).Did
		if got != x.want {
			t.Errorf("%s %s: got %q, want %q", x.volume, x.body, got, x.want)
		}
	}
}
