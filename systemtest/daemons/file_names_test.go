package daemons

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func TestViewerAndBundleGetNoFileNames(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a daemon")
	}
	t.Parallel()

	s := testsite.New(t, testsite.Options{Nodes: 1, NFS: true})
	admin := s.Client()
	mountShare(s, 1)

	s.Must(admin.CreateFolder(s.Ctx, "s", "dismissal-draft"))
	s.Must(admin.RenameFile(s.Ctx, "s", api.RenameFile{Path: "dismissal-draft", To: "dismissal-final", Force: true}))
	s.Await("the event of the rename", func(ctx context.Context) (bool, error) {
		all, err := admin.Events(ctx, 0, 1000)
		return slices.ContainsFunc(all, func(e api.Event) bool { return strings.Contains(e.Text, "renamed") }), err
	})

	var made struct{ Token string }
	s.Must(json.Unmarshal([]byte(s.Run("token add viewer --role read-only --json")), &made))
	viewer, err := api.NewClient([]string{s.Nodes[0].Config.Address.API}, made.Token)
	s.Must(err)
	defer viewer.Close()

	hasName := func(answer any, err error) bool {
		s.Must(err)
		text, _ := json.Marshal(answer)

		return strings.Contains(string(text), "dismissal")
	}

	if !hasName(admin.AuditLog(s.Ctx, api.AuditQuery{})) || !hasName(admin.Share(s.Ctx, "s")) {
		t.Error("expected the name in an admin's audit log and share, got none")
	}

	for what, isShown := range map[string]bool{"events": hasName(viewer.Events(s.Ctx, 0, 1000)),
		"share": hasName(viewer.Share(s.Ctx, "s")), "shares": hasName(viewer.Shares(s.Ctx)),
		"status": hasName(viewer.Status(s.Ctx, false))} {
		if isShown {
			t.Errorf("expected no name of a file in a viewer's %s, got one", what)
		}
	}

	bundle, err := admin.Support(s.Ctx)
	s.Must(err)
	files, err := zip.NewReader(bytes.NewReader(bundle), int64(len(bundle)))
	s.Must(err)

	for _, f := range files.File {
		if text, err := fs.ReadFile(files, f.Name); hasName(string(text), err) {
			t.Errorf("expected no name of a file in the bundle's %s, got one", f.Name)
		}
	}
}
