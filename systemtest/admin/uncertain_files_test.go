package admin

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// In these tests the files "menu" and "salary" have the same blocks at different times, and "rules" never changes.

// officeSite is a site with the share "office", which is too small for both the menu and the salary.
type officeSite struct{ largeSite }

func officeFile(name string) []byte {
	if name == "rules" {
		return []byte("house rules")
	}

	return bytes.Repeat([]byte(name+" "), 9<<20/(len(name)+1))
}

// waysBackInTime lists how a tree and a replica come to be of different times. Each function leaves a served share
// whose tree gives the menu the blocks of the salary. The catalogs are too old to take the pool's newer tree.
var waysBackInTime = map[string]struct {
	nodes    int
	replicas string
	recover  func(officeSite)
}{
	"a restored catalog": {1, "node1", func(s officeSite) {
		s.restoreOldCatalog(s.copyCatalogAndReuse())
	}},
	"a catalog that is restored after a crash": {1, "node1", func(s officeSite) {
		backup := s.copyCatalogAndReuse()
		s.Must(s.Kill(0))
		s.restoreOldCatalog(backup)
	}},
	"a catalog that is restored twice": {1, "node1", func(s officeSite) {
		backup := s.copyCatalogAndReuse()
		s.restoreOldCatalog(backup)
		s.Insist("snapshot create office --name between")
		s.restoreOldCatalog(backup)
	}},
	"a stale replica": {3, "node1,node2", func(s officeSite) {
		s.save("salary")
		s.stop("node2")
		s.replace("salary", "menu")
		s.stop("node1")

		s.Must(s.Start(1))
		s.on("node2").Insist("volume force office --replica node2 --yes")
	}},
	"a quorum that is forced with a reverted pool": {3, "node1", func(s officeSite) {
		pool, earlier := s.Nodes[0].Config.Pools[0], filepath.Join(s.T.TempDir(), "pool")
		s.save("salary")
		s.stop("node1")
		s.Must(os.CopyFS(earlier, os.DirFS(pool)))
		s.Must(s.Start(0))
		s.replace("salary", "menu")
		s.ExpectEqualCatalogs()
		s.stop("node1", "node2", "node3")

		s.Must(errors.Join(os.RemoveAll(pool), os.Rename(earlier, pool), s.Start(0)))
		s.on("node1").Insist("cluster force-quorum --new-cluster --partial --yes")
	}},
}

func newOfficeSite(t *testing.T, nodes int, replicas string) officeSite {
	s := officeSite{newLargeSite(t, testsite.Options{Nodes: nodes, NFS: true})}

	count := "1"
	if strings.Contains(replicas, ",") {
		count = "2"
	}
	s.Insist("share create office --size 16M --replicas", count, "--nodes", replicas)
	s.export("office")
	s.save("rules")

	return s
}

func TestNoWayBackInTimeServesAnotherFilesBytes(t *testing.T) {
	for name, way := range waysBackInTime {
		t.Run(name, func(t *testing.T) {
			s := newOfficeSite(t, way.nodes, way.replicas)

			way.recover(s)

			s.expectOnlyMenuToFail("office", "")
			s.AwaitStatus("the warning", func(status api.Status) bool {
				return slices.ContainsFunc(status.Alerts, func(a api.Alert) bool { return a.Kind == "uncertain-files" })
			})
			if got := s.admin().Insist("share uncertain-files office"); !strings.HasSuffix(got, ":\n  \"/menu\"\n") {
				t.Errorf("expected only the menu to be listed, got %q", got)
			}

			s.admin().Insist("share accept-files office /")
			if got, err := s.load("office", "menu"); err != nil || !bytes.Contains(got, []byte("salary")) {
				t.Errorf("expected the accepted file to show that its blocks were reused, got %.20q (%v)", got, err)
			}
		})
	}
}

func TestNoReaderGetsTheBytesOfAnUncertainFile(t *testing.T) {
	s := newOfficeSite(t, 1, "node1")
	s.save("menu")
	s.Run("snapshot create office --name sound")
	backup := s.beforeNewerTrees(s.copyCatalog())
	s.replace("menu", "salary")
	s.restoreOldCatalog(backup)
	s.Insist("share resize office 64M")

	s.Insist("snapshot create office --name forced")
	s.expectOnlyMenuToFail("office", ".snapshots/forced/")
	s.Refuses("cannot be read", "snapshot restore office forced --path menu --to copy --yes")

	s.Run("clone create office forced clone")
	s.export("clone")
	s.expectOnlyMenuToFail("clone", "")

	s.Run("repository add offsite", t.TempDir())
	s.Run("backup create office --name daily")
	if out := s.Run("backup show office daily"); !strings.Contains(out, "damaged") {
		t.Errorf("expected a damaged backup, got %q", out)
	}
	s.Run("backup restore office daily --as restored --replicas 1 --incomplete --yes")
	s.export("restored")
	if got, err := s.load("restored", "menu"); err != nil || bytes.Contains(got, []byte("salary")) {
		t.Errorf("expected zeros in the backup, got %.20q (%v)", got, err)
	}

	s.Run("share accept-files office /rules /men")
	s.expectOnlyMenuToFail("office", "")

	s.Run("snapshot restore office sound --path menu --yes")
	if got, err := s.load("office", "menu"); err != nil || !bytes.Equal(got, officeFile("menu")) {
		t.Errorf("expected the menu of the earlier snapshot, got %.20q (%v)", got, err)
	}

	s.Run("share unexport office --yes")
	s.Insist("snapshot rollback office forced --discard-current --yes")
	s.export("office")
	s.expectOnlyMenuToFail("office", "")

	s.stop("node1")
	out, _ := s.Try("pool extract", s.Nodes[0].Config.Pools[0], "office", "--snapshot", "forced", "--to",
		filepath.Join(t.TempDir(), "files"))
	if !strings.Contains(out, "uncertain") || !strings.Contains(out, "/menu") {
		t.Errorf("expected the offline reader to name the menu, got %q", out)
	}
}

// leader waits for a leader, and returns its name.
func (s officeSite) leader() (name string) {
	s.T.Helper()

	s.Await("a leader", func(ctx context.Context) (bool, error) {
		for i, n := range s.Nodes {
			if !n.Running() {
				continue
			}
			if status, err := s.ClientOf(i).Status(ctx, false); err == nil && status.Leader == n.Name {
				name = n.Name
			}
		}

		return name != "", nil
	})

	return name
}

func (s officeSite) admin() *testsite.Site { return s.on(s.leader()) }

func (s officeSite) export(share string) {
	s.admin().Insist("share export --insecure --client 127.0.0.0/8 --squash none --yes", share)
}

func (s officeSite) stop(nodes ...string) {
	for _, node := range nodes {
		if i := s.Index(node); s.Nodes[i].Running() {
			s.Must(s.Terminate(i, local.Timeout))
		}
	}
}

func (s officeSite) save(name string) {
	s.T.Helper()

	client, root := s.mountAt(s.leader(), "office")
	file, err := client.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: name}})
	s.Must(err)

	off := 0
	for part := range slices.Chunk(officeFile(name), nfs3.MaxIO) {
		s.Succeeds(client.Write(s.Ctx, file.File, uint64(off), part, nfs3.FileSync))
		off += len(part)
	}
}

func (s officeSite) replace(deleted, created string) {
	s.T.Helper()

	client, root := s.mountAt(s.leader(), "office")
	s.Succeeds(client.Remove(s.Ctx, root, deleted))
	s.save(created)
}

func (s officeSite) copyCatalog() (backup string) {
	backup = filepath.Join(s.T.TempDir(), "catalog")
	s.Run("catalog backup", backup)

	return backup
}

// beforeNewerTrees changes a backup into one of a cluster whose upgrade to catalog.NewerTreesSince is not finished.
func (s officeSite) beforeNewerTrees(backup string) string {
	b, err := os.ReadFile(backup)
	s.Must(err)
	st, err := cluster.ReadBackup(b)
	s.Must(err)

	var older bytes.Buffer
	st.Upgraded = catalog.NewerTreesSince - 1
	s.Must(catalog.WriteBackup(&older, st))
	s.Must(os.WriteFile(backup, older.Bytes(), 0o600))

	return backup
}

func (s officeSite) copyCatalogAndReuse() (backup string) {
	s.save("menu")
	backup = s.beforeNewerTrees(s.copyCatalog())
	s.replace("menu", "salary")

	return backup
}

func (s officeSite) restoreCatalog(backup string) {
	s.T.Helper()

	s.restoreWithoutForce(backup)
	s.Insist("volume force office --replica node1 --yes")
}

// restoreOldCatalog restores a backup that cannot take the pool's newer tree, and gives the newer files up.
func (s officeSite) restoreOldCatalog(backup string) {
	s.T.Helper()

	s.restoreWithoutForce(backup)
	s.Insist("volume force office --replica node1 --incomplete --yes")
}

func (s officeSite) restoreWithoutForce(backup string) {
	s.T.Helper()

	s.stop("node1")
	s.Must(s.LoseState(0))
	s.Must(s.Restore(s.Ctx, backup))
}

func (s officeSite) open(share, path string) (*nfsclient.Client, nfs3.Handle) {
	s.T.Helper()

	client, file := s.mountAt(s.leader(), share)
	for name := range strings.SplitSeq(path, "/") {
		found, err := client.Lookup(s.Ctx, file, name)
		s.Must(err)
		file = found.File
	}

	return client, file
}

func (s officeSite) load(share, path string) (all []byte, _ error) {
	s.T.Helper()

	client, file := s.open(share, path)
	for {
		part, err := client.Read(s.Ctx, file, uint64(len(all)), nfs3.MaxIO)
		if err != nil || len(part.Data) == 0 {
			return all, err
		}

		all = append(all, part.Data...)
	}
}

func (s officeSite) expectOnlyMenuToFail(share, folder string) {
	s.T.Helper()

	if got, err := s.load(share, folder+"rules"); err != nil || !bytes.Equal(got, officeFile("rules")) {
		s.T.Errorf("expected the unchanged file in %s/%s, got %q (%v)", share, folder, got, err)
	}

	if got, err := s.load(share, folder+"menu"); len(got) > 0 || !errors.Is(err, nfs3.ErrIO) {
		s.T.Errorf("expected an I/O error from the menu in %s/%s, got %d bytes with %d salaries (%v)", share, folder,
			len(got), bytes.Count(got, []byte("salary")), err)
	}

	client, file := s.open(share, folder+"menu")
	if _, err := client.Write(s.Ctx, file, 0, []byte("soup"), nfs3.FileSync); err == nil {
		s.T.Errorf("expected a write to the menu in %s/%s to fail, but it succeeded", share, folder)
	}
}
