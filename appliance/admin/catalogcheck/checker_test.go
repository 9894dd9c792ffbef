package catalogcheck

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/change/memcluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
)

var withWitness = memcluster.Shape{Witness: true}

func TestADifferenceIsReportedWithinAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, withWitness)
		s.nodes[0].Run([]base.Loop{s.nodes[0].checker.loop()})

		index := s.State().Index
		time.Sleep(3*time.Hour + 90*time.Second) // virtual time
		if got := s.State().Index; got != index {
			t.Fatalf("expected an idle cluster to stay at index %d, got %d", index, got)
		}

		// The first comparison after the difference fails.
		s.nodes[1].rename("other")
		s.nodes[1].missesState.Store(true)
		time.Sleep(checkInterval + tick) // virtual time
		s.expectOdd()

		s.nodes[1].missesState.Store(false)
		time.Sleep(time.Hour - checkInterval - 2*tick) // virtual time
		s.expectOdd("node2")

		if got := s.State().Index; got != index+1 {
			t.Errorf("expected one command, got %d", got-index)
		}
	})
}

func TestTheOddNodesAreChosen(t *testing.T) {
	for name, x := range map[string]struct {
		catalogs string // a letter for each node; node1 leads, and "-" is offline
		odd      []string
	}{
		"all agree":                  {"aaa", nil},
		"a follower":                 {"aba", []string{"node2"}},
		"the leader":                 {"baa", []string{"node1"}},
		"two nodes":                  {"ab", []string{"node2"}},
		"all differ":                 {"abc", []string{"node2", "node3"}},
		"the third is offline":       {"ab-", []string{"node2"}},
		"most of those that run":     {"abb--", []string{"node2", "node3"}},
		"the leader has a companion": {"aabbb", []string{"node1", "node2"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, memcluster.Shape{Storage: len(x.catalogs)})
			for i, letter := range x.catalogs {
				s.nodes[i].rename(string(letter))
				if letter == '-' {
					s.nodes[i].Kill()
				}
			}

			s.compare(0)
			s.expectOdd(x.odd...)
		})
	}
}

func TestOnlyAgreementEndsTheWarning(t *testing.T) {
	s := newSite(t, withWitness)
	s.nodes[1].rename("other")
	s.compare(0)

	s.nodes[1].Kill()
	s.compare(0)
	s.expectOdd("node2")

	// The odd node leads. Neither a tie nor its being alone changes the verdict.
	s.nodes[1].Revive()
	s.Elect(s.Nodes[1])
	for _, other := range []int{0, 2} {
		s.nodes[other].Kill()
		s.compare(1)
		s.expectOdd("node2")
	}

	s.nodes[0].Revive()
	s.nodes[1].distortion.Store(nil)
	s.compare(1)
	s.expectOdd()
}

func TestAnotherReleaseIsNotCompared(t *testing.T) {
	s := newSite(t, withWitness)
	s.nodes[1].rename("other")
	s.nodes[1].checker.Release = "9.0.0"

	if got := s.compare(0); got.Nodes[1].Result != api.CatalogNotCompared || got.Nodes[2].Result != api.CatalogEqual {
		t.Errorf("expected only the witness to be compared, got %+v", got)
	}
	s.expectOdd()
}

func TestANodeDropsItsStatesIfTheLeaderDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, withWitness)
		round := s.nodes[0].checker.newComparison()
		round.holdStates(t.Context(), round.nodes)

		time.Sleep(recordLimit + time.Second) // virtual time
		if s.nodes[1].isRecording.Load() {
			t.Error("expected the recording to end, but it goes on")
		}
	})
}

// withFiles returns a tree with further files in its root.
func withFiles(t *filetree.Tree, count int, prefix string) *filetree.Tree {
	var batch filetree.Batch
	for i := range count {
		batch.Ops = append(batch.Ops, filetree.Op{Kind: filetree.Create, Dir: filetree.Root, Type: filetree.Regular,
			Name: fmt.Sprint(prefix, i)})
	}

	t, _ = t.Apply(batch, filetree.MaxMeta)

	return t
}

func TestTheDifferingVolumesAndFilesAreNamed(t *testing.T) {
	s := newSite(t, memcluster.Shape{})
	share, lost := s.Volume("office", 1<<20, s.Nodes[0]), s.Volume("vm1", 1<<20, s.Nodes[0])
	common := withFiles(filetree.New(1<<20, 1, 1), 3000, "common")

	s.nodes[0].setTree(share.ID, withFiles(common, 1, "report"))
	s.nodes[1].setTree(share.ID, withFiles(common, 1, "ghost"))
	setTree := *s.nodes[1].distortion.Load()
	s.nodes[1].distort(func(st *catalog.State) {
		setTree(st)
		st.Volumes = map[ids.Volume]catalog.Volume{share.ID: st.Volumes[share.ID]}
		st.ClusterName, st.APITokens = "other", make([]catalog.APIToken, 1)
	})

	want := []api.CatalogDifference{
		{Node: "node2", Parts: []string{"api tokens", "cluster name"}},
		{Node: "node2", Volume: "office", Parts: []string{"files"},
			Files: []api.DifferingFile{{Inode: 3002, Path: "/ghost0", ReferencePath: "/report0"}}},
		{Node: "node2", Volume: lost.Name, OnlyOn: "node1", Parts: []string{"settings and replicas"}},
	}
	if d := cmp.Diff(want, s.compare(0).Differences); d != "" {
		t.Errorf("the differences (-expected +got):\n%s", d)
	}

	s.nodes[1].setTree(share.ID, withFiles(common, 2*maxListedFiles, "ghost"))
	if got := s.compare(0).Differences[0]; len(got.Files) != maxListedFiles || !got.MoreFiles {
		t.Errorf("expected %d files and more, got %d and %v", maxListedFiles, len(got.Files), got.MoreFiles)
	}
}
