package poolmeta

import (
	"errors"
	"fmt"
	"slices"
	"weak"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// treeImage is the file to which the versions of a share's tree are appended.
type treeImage struct {
	dir    *replica.MetadataDir
	image  *filetree.Image
	limit  int64                       // the size at which a new file begins
	newest weak.Pointer[filetree.Tree] // the version that was saved last
	saved  Tree                        // where it is
}

// WriteAt implements io.WriterAt.
func (t *treeImage) WriteAt(b []byte, off int64) (int, error) {
	if err := t.dir.Write(t.saved.FileName(), b, off); err != nil {
		return 0, err
	}

	return len(b), nil
}

// matchesTree reports whether a share's replica has all data that the catalog's tree refers to. The in-sync set alone
// does not prove that: a leader finds reverted disks only when it begins to serve the share. And a disk may
// have been reverted while its pool was closed, so only a leader that has fenced the pool since can vouch for it.
func (w *Writer) matchesTree(s *catalog.State, v catalog.Volume, state ReplicaState) bool {
	return state == InSync && v.LastServed == s.Epoch && w.dir.FencedEpoch() == s.Epoch
}

// saveTrees saves the file trees that match their replicas, and returns these shares. Any other replica keeps the tree
// that it has, or gets a first one. It puts the locations into next.
func (w *Writer) saveTrees(s *catalog.State, next Names) (upToDate []ids.Volume, failed error) {
	images := map[ids.Volume]*treeImage{}

	for id, record := range next.Volumes {
		v, _ := lookUp(s, id)
		isMatch := w.matchesTree(s, v, record.State)

		switch {
		case !record.IsShare:
			record.Tree = Tree{}
		case s.Trees[id] != nil && (isMatch || record.Tree.Size == 0):
			image, err := w.saveTree(s, id, next.Header)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("the file tree of %s: %w", record.Name, err))
				continue
			}

			images[id], record.Tree = image, image.saved
			if isMatch {
				upToDate = append(upToDate, id)
			}
		case w.images[id] != nil && w.images[id].saved == record.Tree:
			images[id] = w.images[id]
		}

		next.Volumes[id] = record
	}

	w.images = images
	w.keepOverwrittenStates(next, upToDate)

	return upToDate, failed
}

// keepOverwrittenStates leaves a share in the state RollingBack or Standby until the pool has its new tree. In these
// states its data is replaced, so the tree from before does not fit any more.
func (w *Writer) keepOverwrittenStates(next Names, upToDate []ids.Volume) {
	for id, record := range next.Volumes {
		former := w.saved.Volumes[id].State
		wasOverwritten := former == RollingBack || former == Standby

		if wasOverwritten && record.IsShare && !record.State.IsMixed() && !slices.Contains(upToDate, id) {
			record.State = former
			next.Volumes[id] = record
		}
	}
}

// saveTree appends the nodes of a share's tree that its file lacks, or begins a new file.
func (w *Writer) saveTree(s *catalog.State, id ids.Volume, header Header) (*treeImage, error) {
	tree, t := s.Trees[id], w.images[id]
	if t != nil && t.newest.Value() == tree {
		return t, nil
	}

	if t == nil || t.image.Size() >= t.limit {
		if !w.dir.HasSpaceFor(tree.ImageSize()) {
			return nil, peer.ErrNoSpace
		}

		t = &treeImage{dir: w.dir, saved: Tree{File: ids.New()}}
		t.image = filetree.NewImage(t)
		if err := t.image.Add(tree); err != nil {
			return nil, err
		}
		t.limit = 2*t.image.Size() + compactionSlack
	}

	if err := t.image.Finish(tree); err != nil {
		return nil, err
	}

	t.newest = weak.Make(tree)
	t.saved = Tree{File: t.saved.File, Size: t.image.Size(), Lineage: s.Lineage, Index: s.Index, Time: header.Time}

	return t, nil
}
