package admin

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/systemtest/rig/child"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

func isCopyingFiles(t api.Task) bool { return t.Kind == api.TaskRestore && t.Total > 0 }

// killLeader kills the leader and starts it again. It returns another node, once that has a leader.
func (s officeSite) killLeader() *testsite.Site {
	leader := s.Index(s.leader())
	s.Must(s.Kill(leader))

	other := s.At(testsite.OnHost((leader + 1) % len(s.Nodes)))
	other.Insist("resync resume")
	s.Must(s.Start(leader))

	return other
}

func TestRestoreOfFilesBringsNothingBackThatWasDeletedBeforeAFailover(t *testing.T) {
	s := newOfficeSite(t, 3, "node1,node2")
	added, err := s.Client().AddRepository(s.Ctx, api.NewRepository{Name: "nas", Address: t.TempDir(), Node: "node3"})
	s.Must(err)
	s.Succeeds(s.Client().ConfirmSheet(s.Ctx, "nas", added.Sheet.Passphrase))
	s.writePage("letter", 0, "old letter")
	s.writePage("plan", 0, "old plan")
	s.Insist("backup create office --name first")
	s.writePage("letter", 0, "ruined")
	s.writePage("plan", 0, "ruined")
	s.Insist("resync pause")

	admin := child.Start(t, s.Command(s.Ctx, "backup restore office first --into office --yes"))
	id := listedTask(s.Site, isCopyingFiles)
	admin.Kill()

	client, root := s.mountAt(s.leader(), "office")
	s.Succeeds(client.Remove(s.Ctx, root, "plan"))

	s.killLeader().Refuses("clients were using 1 file", "task wait", id)
	s.AwaitHealthy()
	s.expectFile("letter", imagePage("old letter"))

	client, root = s.mountAt(s.leader(), "office")
	if _, err := client.Lookup(s.Ctx, root, "plan"); err == nil {
		t.Error("expected the deleted file to stay deleted")
	}
}

// Nothing holds a restore from a snapshot up. So it gets much to copy, but may still end before the leader does.
func TestRestoreOfFilesFromASnapshotOutlastsItsLeader(t *testing.T) {
	s := newOfficeSite(t, 3, "node1,node2")
	s.Insist("share resize office 256M")

	client, root := s.mountAt(s.leader(), "office")
	files := map[string][]byte{}
	for i := range 64 {
		name, data := fmt.Sprint("file", i), bytes.Repeat([]byte{byte(i + 1)}, nfs3.MaxIO)
		files[name] = data

		made, err := client.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: name}})
		s.Must(err)
		s.Succeeds(client.Write(s.Ctx, made.File, 0, data, nfs3.FileSync))
	}

	s.Insist("snapshot create office --name monday")
	for name := range files {
		s.Succeeds(client.Remove(s.Ctx, root, name))
	}

	admin := child.Start(t, s.Command(s.Ctx, "snapshot rollback office monday --yes"))

	var id string
	s.Await("the restore to begin", func(ctx context.Context) (bool, error) {
		all, err := s.Client().AllTasks(ctx)
		if i := slices.IndexFunc(all, isCopyingFiles); i >= 0 {
			id = all[i].ID
		}

		_, missing := client.Lookup(ctx, root, "file0")

		return id != "" || missing == nil, err
	})
	admin.Kill()

	other := s.killLeader()
	if id != "" {
		other.Run("task wait", id)
	}
	other.Run("cluster wait")

	for name, want := range files {
		if got, err := s.load("office", name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("expected the old content of %s, got %d bytes (%v)", name, len(got), err)
		}
	}
}
