package offline

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

func TestAPoolProvesOnlyFilesWhoseBlocksWereNotReused(t *testing.T) {
	id := idOf("files")

	for name, test := range map[string]struct {
		uncertain string
		steps     func(*node)
	}{
		"an overwrite in place": {"", func(n *node) { n.write("files", 0, "a") }},
		"reuse after the save":  {"/a", (*node).reuse},
		"reuse before the save": {"/a", func(n *node) {
			n.reuse()
			n.save()
		}},
		"reuse before a restart": {"/a", func(n *node) {
			n.reuse()
			n.store.Close()
			n.start()
		}},
		"a resync": {"/a /b", func(n *node) {
			n.do("files", peer.Command{Kind: peer.ReadIntents, RecordZeroed: true})
		}},
		"a rollback": {"/a /b", func(n *node) {
			n.changeVolume("files", func(v *catalog.Volume) { v.Rollback = &catalog.Rollback{} })
			n.save()
		}},
		"a reset replica": {"/a /b", func(n *node) {
			n.do("files", peer.Command{Kind: peer.Reset, Spec: n.store.MetadataDirs()[0].Replicas()[0]})
		}},
		"no names": {"/a /b", func(n *node) {
			check(n.t, os.Remove(filepath.Join(n.path, "metadata", poolmeta.NamesFile)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, name == "reuse after the save")
			n.createShare()
			n.save()
			backup := n.state.Trees[id]

			test.steps(n)

			n.state.Trees[id] = backup
			n.expectUncertain(test.uncertain)
		})
	}
}

// expectUncertain compares the catalog's tree with the pool.
func (n *node) expectUncertain(want string) {
	n.t.Helper()

	tree := n.state.Trees[idOf("files")]
	found, err := poolmeta.Compare(n.store.MetadataDirs()[0], n.state.Volumes[idOf("files")], tree)

	paths := tree.Paths(tree.WithUncertainFiles(found.Proof).UncertainFiles())
	if got := strings.Join(slices.Sorted(maps.Values(paths)), " "); got != want {
		n.t.Errorf("expected the uncertain files %q, got %q (%v)", want, got, err)
	}
}

func TestARevertedPoolDoesNotTakeTheNewerTreeOfItsNode(t *testing.T) {
	n := newNode(t, false)
	n.createShare()
	n.save()
	n.store.Close()

	reverted := filepath.Join(t.TempDir(), "pool")
	check(t, os.CopyFS(reverted, os.DirFS(n.path)))

	n.start()
	n.reuse()
	n.save()
	n.store.Close()

	check(t, os.RemoveAll(n.path))
	check(t, os.Rename(reverted, n.path))
	n.startWithoutLeader()
	n.save()

	n.expectUncertain("/c")
}

func TestAPoolOffersItsTreeOnlyIfTheCatalogHasMissedCommands(t *testing.T) {
	n := newNode(t, false)
	n.createShare()
	older := n.state.Trees[idOf("files")]
	n.reuse()
	n.save()
	saved := n.state.Trees[idOf("files")]
	n.createFile(filetree.Root, "d", 2)

	for name, c := range map[string]struct {
		tree            *filetree.Tree
		isForeign, want bool
	}{
		"an older backup":       {older, true, true},
		"a backup of that time": {saved, true, false},
		"a newer backup":        {n.state.Trees[idOf("files")], true, false},
		"no restore":            {older, false, false},
	} {
		share := n.state.Volumes[idOf("files")]
		share.Foreign = c.isForeign

		found, err := poolmeta.Compare(n.store.MetadataDirs()[0], share, c.tree)
		check(t, err)

		if got := found.Newer != nil; got != c.want {
			t.Errorf("%s: expected an offer: %v, got %v", name, c.want, got)
		}
	}
}

func TestAReplicaThatAnEarlierForceHasNotChosenMayStillBeAhead(t *testing.T) {
	id := idOf("files")
	n := newNode(t, false)
	n.createShare()
	older := n.state.Trees[id]

	a, _ := older.Lookup(filetree.Root, "a")
	mark := filetree.Batch{Ops: []filetree.Op{{Kind: filetree.Mark, Ino: a.Ino}}}
	n.state.Trees[id], _ = older.Apply(mark, math.MaxInt64)
	n.createFile(filetree.Root, "c", 2)
	n.save()

	n.state.Trees[id] = older
	n.expectUncertain("")

	n.changeVolume("files", func(v *catalog.Volume) { v.Lineage = ids.NewLineage() })
	n.expectUncertain("/a")

	found, err := poolmeta.Compare(n.store.MetadataDirs()[0], n.state.Volumes[id], older)
	if err != nil || found.Newer == nil {
		t.Errorf("expected the pool to report its newer tree, got none (%v)", err)
	}
}
