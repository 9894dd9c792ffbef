package admin

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/internal/nfs3"
)

// In these tests a thin image has an index in its first block. Its guest adds tables, and updates the index in place.

const imageBlock = 4096

func imagePage(text string) []byte { return fmt.Appendf(nil, "%-4096s", text) }

// imageWith returns an image that has the given pages at these block numbers.
func imageWith(blocks int, pages map[int]string) []byte {
	image := make([]byte, blocks*imageBlock)
	for at, text := range pages {
		copy(image[at*imageBlock:], imagePage(text))
	}

	return image
}

func newImage() []byte {
	return imageWith(13, map[int]string{0: "index of 3", 4: "table 2", 8: "table 1", 12: "table 3"})
}

func (s officeSite) writePage(name string, at uint64, text string) {
	s.T.Helper()

	client, root := s.mountAt(s.leader(), "office")
	file, err := client.Create(s.Ctx, nfs3.CreateArgs{Where: nfs3.DirOp{Dir: root, Name: name}})
	s.Must(err)
	s.Succeeds(client.Write(s.Ctx, file.File, at*imageBlock, imagePage(text), nfs3.FileSync))
}

func (s officeSite) createImage() {
	s.writePage("image", 0, "index of 1")
	s.writePage("image", 8, "table 1")
}

// workForADay makes the file "letter", and gives the image the content of newImage.
func (s officeSite) workForADay() {
	s.writePage("letter", 0, "letter")
	s.writePage("image", 4, "table 2")
	s.writePage("image", 12, "table 3")
	s.writePage("image", 0, "index of 3")
}

func (s officeSite) expectFile(name string, want []byte) {
	s.T.Helper()

	if got, err := s.load("office", name); err != nil || !bytes.Equal(got, want) {
		s.T.Errorf("expected %s to have %q, got %q (%v)", name, wordsOf(want), wordsOf(got), err)
	}
}

func wordsOf(b []byte) []string {
	return strings.FieldsFunc(string(b), func(r rune) bool { return r == 0 || r == ' ' })
}

func (s officeSite) expectOnlyImageToBeUncertain() {
	s.T.Helper()

	if got, err := s.load("office", "image"); !errors.Is(err, nfs3.ErrIO) {
		s.T.Errorf("expected an I/O error from the image, got %q (%v)", wordsOf(got), err)
	}
	if got := s.admin().Insist("share uncertain-files office"); !strings.HasSuffix(got, ":\n  \"/image\"\n") {
		s.T.Errorf("expected only the image to be listed, got %q", got)
	}
	s.expectFile("rules", officeFile("rules"))
}

// waysToAnOlderCatalog lists how a catalog comes to lack the work of a day. All nodes stop in order right after it.
var waysToAnOlderCatalog = map[string]struct {
	nodes   int
	recover func(officeSite)
}{
	"a restored catalog": {1, func(s officeSite) {
		backup := s.copyCatalog()
		s.workForADay()
		s.restoreCatalog(backup)
	}},
	"a catalog that is restored after a shutdown of the cluster": {1, func(s officeSite) {
		backup := s.copyCatalog()
		s.workForADay()
		s.Run("cluster shutdown --yes")
		s.restoreCatalog(backup)
	}},
	"a catalog that is restored twice": {1, func(s officeSite) {
		backup := s.copyCatalog()
		s.workForADay()
		s.restoreCatalog(backup)
		s.Insist("snapshot create office --name between")
		s.restoreCatalog(backup)
	}},
	"a restored catalog whose upgrade is finished first": {1, func(s officeSite) {
		backup := s.beforeNewerTrees(s.copyCatalog())
		s.workForADay()
		s.restoreWithoutForce(backup)
		s.expectPreview("to keep them, run pmsapp cluster upgrade finish first")
		s.Refuses("the force would erase them", "volume force office --replica node1 --yes")

		s.Insist("cluster upgrade finish --yes")
		s.expectPreview("which is newer than that of the catalog")
		s.Insist("volume force office --replica node1 --yes")
	}},
	"a quorum that is forced with a lagging log": {4, func(s officeSite) {
		s.ExpectEqualCatalogs()
		s.stop("node2")
		s.workForADay()
		_, _ = s.admin().Try("cluster shutdown --yes") // It complains that node2 is off already.
		s.stop("node1", "node3", "node4")

		s.Must(s.Start(1))
		s.on("node2").Insist("cluster force-quorum --new-cluster --partial --yes")
		s.Must(s.Start(0))
		s.on("node2").Insist("node rejoin node1")
		s.on("node2").Insist("volume force office --replica node1 --yes")
	}},
}

func (s officeSite) expectPreview(want string) {
	s.T.Helper()

	var preview api.Forced
	s.Await("the preview", func(ctx context.Context) (_ bool, err error) {
		preview, err = s.Client().ForceVolume(ctx, "office", api.Force{Replica: "node1", Incomplete: true})
		return err == nil, nil
	})

	if !strings.Contains(preview.Loss, want) {
		s.T.Errorf("expected the preview to say %q, got %q", want, preview.Loss)
	}
}

func TestAForcedShareGoesOnWithThePoolsNewerTree(t *testing.T) {
	for name, way := range waysToAnOlderCatalog {
		t.Run(name, func(t *testing.T) {
			s := newOfficeSite(t, way.nodes, "node1")
			s.createImage()

			way.recover(s)

			s.expectFile("image", newImage())
			s.expectFile("letter", imagePage("letter"))
			s.expectFile("rules", officeFile("rules"))

			s.writePage("later", 0, "later")
			s.expectFile("later", imagePage("later"))
		})
	}
}

func TestAFileThatWasBeingWrittenAtThePoolsLastSaveIsUncertainAfterACrash(t *testing.T) {
	s := newOfficeSite(t, 1, "node1")
	s.createImage()
	backup := s.copyCatalog()

	s.workForADay()
	s.copyCatalog() // The pool saves its tree.
	s.writePage("image", 0, "index of 4")
	s.Must(s.Kill(0))
	s.restoreCatalog(backup)

	s.expectOnlyImageToBeUncertain()
	s.expectFile("letter", imagePage("letter"))
}

func TestAFileThatIsFirstWrittenAfterThePoolsLastSaveIsUncertainAfterACrash(t *testing.T) {
	s := newOfficeSite(t, 1, "node1")
	s.createImage()
	backup := s.copyCatalog()

	s.workForADay()
	s.Must(s.Kill(0))
	s.restoreCatalog(backup)

	s.expectOnlyImageToBeUncertain()
}

func TestAnOldCatalogKeepsTheNewerBlocksOfAnUncertainFile(t *testing.T) {
	s := newOfficeSite(t, 1, "node1")
	s.createImage()
	backup := s.beforeNewerTrees(s.copyCatalog())

	s.workForADay()
	s.restoreOldCatalog(backup)
	s.expectOnlyImageToBeUncertain()
	s.save("menu") // It needs most of the share's space to be zeroed.

	s.stop("node1")
	saved := filepath.Join(t.TempDir(), "files")
	out, _ := s.Try("pool extract", s.Nodes[0].Config.Pools[0], "office", "--former-tree", "--to", saved)

	got, err := os.ReadFile(filepath.Join(saved, "image"))
	if err != nil || !bytes.Equal(got, newImage()) {
		t.Errorf("expected the newest image in the pool, got %q (%v) after %q", wordsOf(got), err, out)
	}
}

func TestAnOldCatalogErasesNoNewerFileWithoutConsent(t *testing.T) {
	s := newOfficeSite(t, 1, "node1")
	backup := s.beforeNewerTrees(s.copyCatalog())
	s.writePage("letter", 0, "letter")

	s.restoreWithoutForce(backup)
	s.expectPreview("newer files are lost")
	s.Refuses("the force would erase them", "volume force office --replica node1 --yes")

	s.Insist("cluster upgrade finish --yes")
	s.Insist("volume force office --replica node1 --yes")
	s.expectFile("letter", imagePage("letter"))
}
