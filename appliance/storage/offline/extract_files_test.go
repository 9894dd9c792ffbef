package offline

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// expectFiles extracts the share. In want, a question mark follows each file that a finding names.
func (n *node) expectFiles(path, want string) {
	n.t.Helper()

	to, findings := n.extract(Request{Volume: "files", Path: path}, Options{})

	var got []string
	for file, b := range filesIn(n.t, to) {
		name := strings.TrimPrefix(file, to+"/")
		if slices.ContainsFunc(findings, func(f Finding) bool { return f.Path == "/"+name }) {
			name += "?"
		} else if !bytes.Equal(b, blockOf(filepath.Base(name))[:fileSize]) {
			n.t.Errorf("expected the data of %s, or a finding, got %.20q", name, b)
		}
		got = append(got, name)
	}

	slices.Sort(got)
	if strings.Join(got, " ") != want {
		n.t.Errorf("expected the files %s, got %v, with the findings %v", want, got, findings)
	}
}

func TestReusedExtentIsNeverPassedOffAsTheOldFile(t *testing.T) {
	for name, test := range map[string]struct {
		want  string
		steps func(*node)
	}{
		"an overwrite in place": {"a b", func(n *node) { n.write("files", 0, "a") }},
		"a new leader":          {"a b", func(n *node) { n.do("files", peer.Command{Kind: peer.ReadIntents}) }},
		"reuse after the save":  {"a? b", (*node).reuse},
		"reuse before the save": {"b c", func(n *node) {
			n.reuse()
			n.save()
		}},
		"reuse during the save": {"a? b", func(n *node) {
			n.zero("files", 9)
			n.saveWith(func() bool {
				n.reuseUnseen()
				return true
			})
		}},
		"a catalog that lags": {"a? b", func(n *node) {
			n.reuseUnseen()
			n.saveWith(func() bool { return false })
		}},
		"reuse after a restart": {"a? b", func(n *node) {
			n.store.Close()
			n.start()
			n.reuse()
		}},
		"an old catalog after a restart": {"b c", func(n *node) {
			old := n.state.Trees[idOf("files")]
			n.reuse()
			n.save()
			n.store.Close()
			n.start()
			n.state.Index, n.state.Trees[idOf("files")] = 0, old
			n.saveWith(func() bool { return false })
		}},
		"a resync": {"a? b?", func(n *node) {
			n.do("files", peer.Command{Kind: peer.ReadIntents, RecordZeroed: true})
			n.write("files", 0, "c")
		}},
		"a zeroing that is skipped for a hole": {"a? b", func(n *node) {
			n.do("files", peer.Command{Kind: peer.Extents, Len: blockSize, RecordZeroed: true})
			n.write("files", 0, "c")
		}},
		"a stale replica": {"a b", func(n *node) {
			n.changeVolume("files", func(v *catalog.Volume) {
				v.InSync, v.StaleReplicas = nil, []catalog.StaleReplica{{Pool: n.pool, Synced: true}}
			})
			n.createEntry(filetree.Root, "missed", filetree.Regular)
			n.save()
		}},
		"a reset replica": {"a? b?", func(n *node) {
			n.do("files", peer.Command{Kind: peer.Reset, Spec: n.store.MetadataDirs()[0].Replicas()[0]})
		}},
		"a restored catalog without the share": {"a b", func(n *node) {
			n.state = &catalog.State{Lineage: ids.NewLineage(), Upgraded: catalog.Version, Index: 7}
			n.save()
		}},
		"a damaged record": {"a? b?", func(n *node) { n.corrupt("PMSZERO") }},
		"a record that cannot be written": {"a? b?", func(n *node) {
			record := filepath.Join(n.path, "metadata", replica.ZeroedRangesFile(idOf("files")))
			check(n.t, os.Remove(record))
			check(n.t, os.Mkdir(record, 0o700))
			n.reuse()
		}},
		"a lost end of the names": {"a? b?", func(n *node) {
			n.reuse()
			n.save()
			check(n.t, os.Truncate(filepath.Join(n.path, "metadata", poolmeta.NamesFile), 2*blockSize))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, false)
			n.createShare()
			n.save()

			test.steps(n)

			n.expectFiles("", test.want)
		})
	}
}

func TestDataThatIsNewerThanTheTreeIsReported(t *testing.T) {
	for name, test := range map[string]struct {
		findings int
		steps    func(*node)
	}{
		"none":              {0, func(*node) {}},
		"in free space":     {1, func(n *node) { n.write("files", 30, "new") }},
		"in reserved space": {1, func(n *node) { n.write("files", 2, "new") }},
		"in freed space": {1, func(n *node) {
			n.zero("files", 1)
			n.write("files", 1, "new")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, true)
			n.createShare()
			n.apply(filetree.Op{Kind: filetree.Remove, Dir: filetree.Root, Name: "b"})
			n.apply(filetree.Op{Kind: filetree.Ahead, Spans: []filetree.Span{{Vol: 2 * blockSize, Len: blockSize}}})
			n.save()

			test.steps(n)

			if _, got := n.extract(Request{Volume: "files"}, Options{}); len(got) != test.findings {
				t.Errorf("expected %d findings, got %v", test.findings, got)
			}
		})
	}
}

func TestForceAfterRestoreKeepsTheNewerTrees(t *testing.T) {
	id := idOf("files")
	n := newNode(t, false)
	n.createShare()
	backup := n.state.Trees[id]
	n.createFile(filetree.Root, "c", 2)
	n.snapshot("files", "friday")
	n.state.Snapshots[id][0].Files = &catalog.TreeImageLocation{Size: blockSize}
	n.save()

	n.state.Trees[id], n.state.Snapshots[id] = backup, nil
	n.changeVolume("files", func(v *catalog.Volume) {
		v.Adopted, v.Lineage = catalog.Adoption{Pool: n.pool, Lineage: v.Lineage}, ids.NewLineage()
	})
	n.store.Close()
	n.start()
	n.save()

	found := catalog.Snapshot{ID: ids.ID(idOf("friday")), Name: "found"}
	n.state.Snapshots[id] = []catalog.Snapshot{found}
	n.zero("files", 2)
	n.save()

	to, findings := n.extract(Request{Volume: "files", Snapshot: "found", FormerTree: true}, Options{})
	if got := readFile(t, to, "c"); !bytes.Equal(got, blockOf("c")[:fileSize]) || len(findings) != 3 {
		t.Errorf("expected c among three uncertain files, got %.20q and %v", got, findings)
	}

	p, err := Open(t.Context(), n.path, Options{})
	check(t, err)
	defer p.Close()

	if p.names.Snapshots[found.ID].Files == nil {
		t.Error("expected the place of the snapshot's own tree to be kept, but it is lost")
	}
}

func TestShareKeepsLinksAndAttributes(t *testing.T) {
	onBothKinds(t, func(t *testing.T, n *node) {
		n.createShare()
		dir := n.createEntry(filetree.Root, "dir", filetree.Directory)
		file := n.createFile(dir, "c", 2)
		n.createEntry(dir, "pipe", filetree.FIFO)
		n.apply(filetree.Op{Kind: filetree.Link, Ino: file, Dir: filetree.Root, Name: "c"})
		n.apply(filetree.Op{Kind: filetree.Create, Dir: dir, Name: "up", Type: filetree.Symlink, Name2: "../.."})
		n.save()

		n.expectFiles("", "a b c dir/c")
		n.expectFiles("/dir/", "dir/c")

		to, findings := n.extract(Request{Volume: "files"}, Options{})
		first, err := os.Stat(to + "/c")
		check(t, err)
		second, err := os.Stat(to + "/dir/c")
		check(t, err)
		target, err := os.Readlink(to + "/dir/up")
		check(t, err)

		if !os.SameFile(first, second) || first.Mode() != 0o750 || first.ModTime().Unix() != 0 || target != "../.." {
			t.Errorf("expected a hard link of 1970 without setuid, and a link to ../.., got %+v and %q", first, target)
		}
		if len(findings) != 1 || findings[0].Kind != Skipped {
			t.Errorf("expected only the FIFO to be skipped, got %v", findings)
		}

		n.corrupt("data of c")
		n.expectFiles("", "a b c? dir/c?")
	})
}

func TestFailingLogTakesNoSpaceAndRecovers(t *testing.T) {
	n := newNode(t, false)
	n.createShare()
	n.save()

	log := filepath.Join(n.path, "metadata", poolmeta.NamesFile)
	check(t, os.Remove(log))
	check(t, os.Mkdir(log, 0o700))

	var sizes []int
	for i := range int64(3) {
		n.createFile(filetree.Root, fmt.Sprint("c", i), 2+i)
		n.state.Index++
		if err := n.writer.Save(time.Now(), func() bool { return true }); err == nil {
			t.Fatal("expected the save to fail, but it has succeeded")
		}
		sizes = append(sizes, n.metadataBytes())
	}
	if sizes[2] != sizes[1] {
		t.Errorf("expected repeated failures to take no more space, got the sizes %v", sizes)
	}

	check(t, os.Remove(log))
	n.save()
	n.expectFiles("", "a b c0 c1 c2")
}

// metadataBytes returns how much was written to the files of the copy.
func (n *node) metadataBytes() (sum int) {
	for _, b := range filesIn(n.t, filepath.Join(n.path, "metadata")) {
		sum += len(bytes.TrimRight(b, "\x00"))
	}

	return sum
}

func TestCostOfTheCopyFollowsTheChanges(t *testing.T) {
	n := newNode(t, false)
	n.createShare()
	dir := n.createEntry(filetree.Root, "dir", filetree.Directory)
	for i := range 5000 {
		n.createEntry(dir, fmt.Sprint("file-", i), filetree.Regular)
	}
	for range 1000 {
		n.state.Snapshots[idOf("files")] = append(n.state.Snapshots[idOf("files")], catalog.Snapshot{ID: ids.New()})
	}

	now := time.Now()
	costOfSave := func() int {
		n.state.Index++
		check(t, n.writer.Save(now, func() bool { return true }))

		return n.metadataBytes()
	}

	whole := costOfSave()
	idle := costOfSave() - whole
	n.createFile(dir, "c", 2)
	change := costOfSave() - whole
	if idle != 0 || change > 16<<10 {
		t.Errorf("expected 0 bytes without a change and 16 KiB for a file, got %d and %d, of %d", idle, change, whole)
	}

	for i := range 400 {
		n.createEntry(dir, fmt.Sprint("later-", i), filetree.Regular)
		n.save()
	}
	if got := n.metadataBytes(); got > 3<<20 {
		t.Errorf("expected compaction to keep the copy below 3 MiB, got %d bytes", got)
	}

	n.expectFiles("dir/c", "dir/c")
}
