package standby

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/humanize"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// This file finds the shares whose file trees the catalog would refuse in a promotion.

// treeSize has the bytes that a file tree takes.
type treeSize struct {
	packed int64 // while it is staged; 0 for a tree that is far below the limit
	meta   int64 // in the catalog: see filetree.Tree.Meta
}

var defaultTreeLimits = treeSize{packed: catalog.MaxStagedTree, meta: filetree.MaxMeta}

// checkTree checks the file tree in the finished copy of a share, and records its size. A share that is too large fails
// only the last run of a planned move, which would leave it without a site that serves it.
func (c *copier) checkTree(ctx context.Context, of catalog.SourceSnapshot) error {
	tree, err := c.m.cfg.Trees.Read(ctx, c.readAt, of.Files, of.Size)
	if err != nil {
		return err
	}

	size := treeSize{meta: tree.Meta()}
	if size.meta > c.m.treeLimits.packed/2 {
		size.packed, err = sharetree.PackedSize(tree.AsOf(of.Files.Clock))
		if err != nil {
			return err
		}
	}

	st := c.m.state()
	c.m.recordTreeSize(st, c.v.ID, size)

	if cut := st.Pairing.Cut; cut == nil || cut.Demotion.IsZero() {
		return nil
	}

	if reasons := c.m.oversizedShares(st); len(reasons) > 0 {
		return errors.New(reasons[0])
	}

	return nil
}

func (m *Manager) recordTreeSize(st *catalog.State, volume ids.Volume, size treeSize) {
	m.mu.Lock()
	defer m.mu.Unlock()

	maps.DeleteFunc(m.treeSizes, func(id ids.Volume, _ treeSize) bool { return st.Volumes[id].Standby == nil })
	m.treeSizes[volume] = size
}

// oversizedShares returns why shares of the saved cut could not be promoted, and what to do about that.
func (m *Manager) oversizedShares(st *catalog.State) (reasons []string) {
	m.mu.Lock()
	sizes := maps.Clone(m.treeSizes)
	m.mu.Unlock()

	var copied int64

	for _, w := range slices.Concat(groupsOf(st)...) {
		size := sizes[w.local.ID]
		copied += size.meta

		if size.packed > m.treeLimits.packed {
			reasons = append(reasons, fmt.Sprintf("the share %s has too many files to be promoted: their list takes "+
				"%s, and at most %s are allowed; move some of its folders to another share at the primary", w.Name,
				humanize.Bytes(size.packed), humanize.Bytes(m.treeLimits.packed)))
		}
	}

	if copied > 0 && copied+st.TreeMeta() > m.treeLimits.meta {
		reasons = append(reasons, "the standby's catalog cannot hold the files of the primary's shares beside those "+
			"of its own; delete files in the standby's own shares, or purge shares from its trash")
	}

	return reasons
}
