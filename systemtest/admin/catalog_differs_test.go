package admin

import (
	"bytes"
	"context"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/cli/local"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/nfs3"
	"github.com/pmsapp/pmsapp/internal/nfsclient"
	"github.com/pmsapp/pmsapp/systemtest/rig/testsite"
)

// These tests follow "The catalogs differ" in docs/RECOVERY.md.

// These names have the same CRC-32C, so one can take the place of the other in a node's log.
const commonName, oddName = "report-sqlbwhb", "ghosts-ovxndmd"

const fileContent = "the acknowledged bytes"

// oddSite is a site in which node1 leads, and node2 has another entry in its log than the others.
type oddSite struct{ *testsite.Site }

func newOddSite(t *testing.T, nodes int, hasWitness bool) oddSite {
	if testing.Short() {
		t.Skip("starts daemons")
	}
	t.Parallel()

	s := oddSite{testsite.New(t, testsite.Options{Nodes: nodes, Witness: hasWitness, NFS: true, CatalogsDiffer: true})}
	s.Insist("share create office --size 16M --replicas 2")
	s.Run("share export office --insecure --client 127.0.0.0/8 --squash none --yes")

	client, root := s.mount(0)
	for _, name := range []string{"unaffected", commonName} {
		f, err := client.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: name}, How: nfs3.Guarded})
		s.Must(err)
		s.Succeeds(client.Write(s.Ctx, f.File, 0, []byte(fileContent), nfs3.FileSync))
	}

	s.ExpectEqualCatalogs()
	s.plantDifference(1)
	s.AwaitHealthy()
	s.Insist("leader transfer node1")
	s.awaitReport()

	return s
}

func (s oddSite) plantDifference(node int) {
	table := crc32.MakeTable(crc32.Castagnoli)
	if crc32.Checksum([]byte(commonName), table) != crc32.Checksum([]byte(oddName), table) {
		s.T.Fatal("expected two names with the same checksum")
	}

	s.Must(s.Terminate(node, local.Timeout))

	for _, name := range []string{"catalog.db", "journal"} {
		file := filepath.Join(s.Nodes[node].Config.State, name)
		content, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) { // A new node may have no journal yet.
			continue
		}

		s.Must(err)
		s.Must(os.WriteFile(file, bytes.ReplaceAll(content, []byte(commonName), []byte(oddName)), 0o600))
	}

	s.Must(s.Start(node))
}

func (s oddSite) awaitReport() {
	var out string

	s.AwaitTrue("catalog compare to fail", func() bool {
		out, _ = s.Try("catalog compare")
		return strings.Contains(out, "the catalogs differ")
	})

	for _, want := range []string{"office differs on node2", "/" + commonName, "/" + oddName} {
		if !strings.Contains(out, want) || strings.Contains(out, "unaffected") {
			s.T.Fatalf("expected %q and no unaffected file, got:\n%s", want, out)
		}
	}

	s.awaitWarningUnder("node1")
}

// awaitWarningUnder waits until a node leads, and warns of node2.
func (s oddSite) awaitWarningUnder(name string) {
	s.AwaitStatus(name+" to lead, and to warn of node2", func(status api.Status) bool {
		return status.Leader == name && slices.ContainsFunc(status.Alerts, func(a api.Alert) bool {
			return a.Kind == "catalog-differs" && a.Level == "critical" && a.Subject.Name == "node2"
		})
	})
}

func (s oddSite) awaitServed() api.Status {
	return s.AwaitStatus("the share to be served", func(status api.Status) bool {
		return status.Leader != "" && status.Volumes[0].Served
	})
}

func (s oddSite) mount(node int) (client *nfsclient.Client, root nfs3.Handle) {
	client = nfsclient.New(nfsclient.Dial(s.Nodes[node].Config.Address.NFS))
	s.T.Cleanup(client.Close)

	s.Retry("a mount", func(ctx context.Context) (err error) {
		root, _, err = client.Mount(ctx, "/office")
		return err
	})

	return client, root
}

// replaceCatalog saves and moves the catalog of a stopped node, and starts the node. The saved one must have a file.
func (s oddSite) replaceCatalog(node int, file string) {
	backup, db := filepath.Join(s.T.TempDir(), "odd.catalog"), filepath.Join(s.Nodes[node].Config.State, "catalog.db")
	s.At(testsite.OnNode(node)).Run("catalog backup --offline", backup)
	s.Must(os.Rename(db, db+".odd"))
	s.Must(s.Start(node))

	content, err := os.ReadFile(backup)
	s.Must(err)
	saved, err := catalog.DecodeSnapshot(content)
	s.Must(err)

	if _, has := saved.Trees[saved.VolumesByName()[0].ID].Lookup(filetree.Root, file); !has {
		s.T.Errorf("expected the saved catalog to have the file %s", file)
	}
}

// expectRecovered checks that the warning ends, and that both storage nodes serve the file under this name.
func (s oddSite) expectRecovered(file string) {
	s.AwaitHealthy()
	s.ExpectEqualCatalogs()
	s.AwaitStatus("the warning to end", func(st api.Status) bool { return !testsite.HasAlert(st, "catalog-differs") })
	s.Insist("volume scrub office")

	for node := range 2 {
		s.Insist("leader transfer", s.Nodes[node].Name)
		s.AwaitHealthy()

		client, root := s.mount(node)
		found, err := client.Lookup(s.Ctx, root, file)
		s.Must(err)

		if got, err := client.Read(s.Ctx, found.File, 0, 100); err != nil || string(got.Data) != fileContent {
			s.T.Errorf("expected %q from %s, got %q, %v", fileContent, s.Nodes[node].Name, got.Data, err)
		}
	}
}

func (s oddSite) identityOf(node int) string { return s.AwaitHealthy().Nodes[node].ID }

func (s oddSite) keepTheOthers() {
	former := s.identityOf(1)

	s.Insist("node maintenance node2")
	s.Must(s.Terminate(1, local.Timeout))
	s.replaceCatalog(1, oddName)
	s.Insist("node maintenance node2 --end")
	s.expectRecovered(commonName)

	if s.identityOf(1) == former {
		s.T.Error("expected node2 to vote under a new identity, but it has the former one")
	}
}

func TestTheCatalogOfTheOthersIsKept(t *testing.T) {
	s := newOddSite(t, 3, true)

	if out := s.Run("event list"); !strings.Contains(out, "the catalog of node2 differs") {
		t.Errorf("expected an event about the difference, got:\n%s", out)
	}

	s.Refuses("its catalog differs", "leader transfer node2")
	s.Refuses("its catalog differs", "node maintenance node1")
	s.Refuses("no other storage node could lead", "leader transfer --yes")

	s.keepTheOthers()
}

func TestTheCatalogOfTheLeaderOfTwoIsKept(t *testing.T) { newOddSite(t, 2, false).keepTheOthers() }

func TestTheOddCatalogIsKept(t *testing.T) {
	s := newOddSite(t, 3, true)
	s.Site = s.At(testsite.OnNode(1))

	s.Must(s.Kill(2))
	s.Must(s.Terminate(0, local.Timeout))
	s.Insist("cluster force-quorum --new-cluster --yes")

	for _, node := range []int{0, 2} {
		s.Must(s.Start(node))
		s.Insist("node rejoin", s.Nodes[node].Name)

		if kept, _ := filepath.Glob(s.Nodes[node].Config.State + "/before-*/catalog.db"); len(kept) != 1 {
			t.Errorf("expected %s to keep its former catalog, got %q", s.Nodes[node].Name, kept)
		}
	}

	s.expectRecovered(oddName)
}

func TestTheOddCatalogOfTwoIsKept(t *testing.T) {
	s := newOddSite(t, 2, false)
	s.Site = s.At(testsite.OnNode(1))

	s.Must(s.Terminate(0, local.Timeout))
	s.Insist("cluster force-quorum --yes")
	s.replaceCatalog(0, commonName)

	s.expectRecovered(oddName)
}

func TestAnOddNodePassesTheLeadershipOn(t *testing.T) {
	s := newOddSite(t, 3, false)

	// Only node2 can be elected in the end, because node3 has missed an entry.
	s.Must(s.Terminate(2, local.Timeout))
	s.Insist("volume set office --note newer")
	s.Must(s.Kill(0))
	s.Must(s.Kill(1))
	s.Must(s.Start(1))
	s.Must(s.Start(2))

	s.awaitWarningUnder("node3")
}

func TestAnOddNodeLeadsIfNoOtherCan(t *testing.T) {
	s := newOddSite(t, 3, true)
	s.Must(s.Kill(0))

	s.awaitWarningUnder("node2")
	s.awaitServed()
}

func TestAnOddNodeThatHasLedLastGoesOnLeading(t *testing.T) {
	s := newOddSite(t, 3, true)
	s.Must(s.Kill(0))
	s.awaitWarningUnder("node2")
	s.awaitServed()

	// Only node2 can be elected in the end, because node1 has missed its take-over.
	s.Must(s.Kill(2))
	s.Must(s.Kill(1))
	s.Must(s.Start(1))
	s.Must(s.Start(0))

	if status := s.awaitServed(); status.Leader != "node2" {
		t.Errorf("expected node2 to go on leading, but %s leads", status.Leader)
	}
}
