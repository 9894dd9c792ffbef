package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/appliance/volumes/sharetree"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// If a pool's copy of a share's tree is newer than the catalog's tree, the leader fetches it, and the share goes on
// with it.

const callReadPoolTree cluster.Method[poolTreeRequest, []byte] = "read-pool-tree"

// poolTreePart is how many bytes of a tree's image one answer has at most.
const poolTreePart = 2 << 20

type poolTreeRequest struct {
	Pool ids.Pool      `json:"pool"`
	Tree poolmeta.Tree `json:"tree"`
	Off  int64         `json:"off"`
}

// newerTree is a pool's tree that the leader has fetched and checked.
type newerTree struct {
	packed sharetree.Packed
	saved  time.Time
}

// These errors complete a sentence for the admin.
var (
	errUpgradeFirst = errors.New("to keep them, run pmsapp cluster upgrade finish first")
	errForcedBefore = errors.New("save them first with pmsapp pool extract, because the share was forced before")
	errTooManyFiles = errors.New("the shares of this cluster would have too many files")
)

// withNewerTree changes the check of the catalog's tree into that of the pool's newer tree, or adds why that is
// impossible.
func (b *Backend) withNewerTree(ctx context.Context, check fileCheck, v catalog.Volume,
	chosen controller.ForceCandidate, found poolmeta.NewerTree) (fileCheck, error) {
	if !v.Foreign {
		check.newerLost = errForcedBefore
		return check, nil
	}

	st := b.Cluster.State()
	if st.MayWrite(catalog.NewerTreesSince) != nil {
		check.newerLost = errUpgradeFirst
		return check, nil
	}

	image, err := b.fetchImage(ctx, chosen.Place, found.Tree)
	if err != nil {
		return fileCheck{}, api.Errorf(api.ErrConflict, "repeat the command", "node %s has not sent its list of the "+
			"files of %s: %v", st.NodeName(chosen.Place.Node), v.Name, err)
	}

	var packed sharetree.Packed
	tree, err := b.Volumes.Trees.OpenChecked(image, max(v.Size, chosen.Size))
	if err == nil && !st.HasSpaceForTree(v.ID, tree) {
		err = errTooManyFiles
	}
	if err == nil {
		packed, err = sharetree.PackToGoOn(tree)
	}
	if err != nil {
		check.newerLost = fmt.Errorf("save them first with pmsapp pool extract, because %w", err)
		return check, nil
	}

	return fileCheck{proof: found.Proof, uncertain: tree.WithUncertainFiles(found.Proof).UncertainCount(),
		newer: &newerTree{packed: packed, saved: found.Tree.Time}}, nil
}

// fetchImage reads the image of a tree from the pool at a place.
func (b *Backend) fetchImage(ctx context.Context, at catalog.Place, tree poolmeta.Tree) (image []byte, _ error) {
	for int64(len(image)) < tree.Size {
		request := poolTreeRequest{Pool: at.Pool, Tree: tree, Off: int64(len(image))}
		part, err := cluster.Call(ctx, b.Cluster, at.Node, callReadPoolTree, request)
		if err != nil {
			return nil, err
		}
		if len(part) == 0 {
			return nil, io.ErrUnexpectedEOF
		}

		image = append(image, part...)
	}

	return image, nil
}

// readOwnTree answers callReadPoolTree.
func (b *Backend) readOwnTree(_ context.Context, q poolTreeRequest) ([]byte, error) {
	dir := b.metadataDirOf(q.Pool)
	if dir == nil {
		return nil, catalog.ErrNoReplica
	}

	return poolmeta.ReadImage(dir, q.Tree, q.Off, poolTreePart)
}
