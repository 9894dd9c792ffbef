package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/offline/poolmeta"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/filetree"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
	"github.com/pmsapp/pmsapp/replication/replica"
)

// Before a share is forced, the node of the chosen replica proves which files that replica has as they once were. See
// "A tree and a replica of different times" in nfs/share/DESIGN.md.

const callProveFiles cluster.Method[proofRequest, poolmeta.Comparison] = "prove-files"

type proofRequest struct {
	Volume ids.Volume `json:"volume"`
	Pool   ids.Pool   `json:"pool"`
}

// fileCheck is the result of comparing a share's tree with a replica.
type fileCheck struct {
	proof     filetree.Proof
	uncertain int // the number of files that a force to this replica leaves uncertain

	newer     *newerTree // the pool's tree, if it replaces that of the catalog; proof is then about it
	newerLost error      // why the share cannot go on with the pool's newer tree
}

// Force forces a volume. Every force goes through here, because a share without a proof has only uncertain files.
func (b *Backend) Force(ctx context.Context, req controller.ForceVolume) error {
	check, err := b.checkFiles(ctx, req)
	if err != nil {
		return err
	}
	if err := check.refusal(req); err != nil {
		return err
	}

	req.Proof = check.proof
	if check.newer == nil {
		return b.Controller.ForceVolume(ctx, req)
	}

	return b.Volumes.Trees.WithPackedTree(ctx, check.newer.packed, func(tree catalog.StagedTreeRef) error {
		req.Tree = tree
		return b.Controller.ForceVolume(ctx, req)
	})
}

// checkFiles compares a share's tree with the replica that a request chooses. For a LUN the result is zero.
func (b *Backend) checkFiles(ctx context.Context, req controller.ForceVolume) (fileCheck, error) {
	st := b.Cluster.State()
	v, tree := st.Volumes[req.Volume], st.Trees[req.Volume]
	if tree == nil {
		return fileCheck{}, nil
	}

	all, err := b.Controller.ForceCandidates(v.ID)
	if err != nil {
		return fileCheck{}, err
	}

	// A candidate is fenced, so no former leader writes to it after the comparison.
	chosen := chosenCandidate(all, req.Node, req.Pool)
	if chosen.Place.Pool.IsZero() {
		return fileCheck{}, fmt.Errorf("%w: the replica of %s does not answer", controller.ErrUnusable, v.Name)
	}

	found, err := cluster.Call(ctx, b.Cluster, req.Node, callProveFiles,
		proofRequest{Volume: v.ID, Pool: chosen.Place.Pool})
	if err != nil || !found.Fits(tree) {
		return fileCheck{}, api.Errorf(api.ErrConflict, "repeat the command", "node %s has not compared the files "+
			"of %s with its replica: %v", st.NodeName(req.Node), v.Name, cmp.Or(err, errTreeChanged))
	}

	check := fileCheck{proof: found.Proof}

	// A rollback that goes on writes all bytes that its tree needs.
	givesRollbackUp := (v.Foreign && req.KeepContent) || chosen.Rollback != controller.RollbackResumes
	if v.Rollback != nil && !givesRollbackUp {
		return check, nil
	}

	check.uncertain = tree.WithUncertainFiles(found.Proof).UncertainCount()
	if found.Newer == nil {
		return check, nil
	}

	return b.withNewerTree(ctx, check, v, chosen, *found.Newer)
}

var errTreeChanged = errors.New("they have changed meanwhile")

// refusal returns an error if newer files would be lost without an admin's consent.
func (c fileCheck) refusal(req controller.ForceVolume) error {
	if req.Incomplete || c.newerLost == nil {
		return nil
	}

	return api.Errorf(api.ErrConflict, c.newerLost.Error()+"; or give them up: --incomplete",
		"the replica's pool knows newer files of the share than the catalog, and the force would erase them")
}

// describe says in some sentences what becomes of the files of a volume.
func (c fileCheck) describe(v catalog.Volume) (sentences []string) {
	switch {
	case c.newer != nil:
		sentences = append(sentences, "The share gets the list of files that this replica's pool has saved at "+
			c.newer.saved.UTC().Format(time.RFC3339)+", which is newer than that of the catalog.")
	case c.newerLost != nil:
		sentences = append(sentences, fmt.Sprintf("The share keeps the catalog's list of files, so newer files are "+
			"lost, although this replica's pool knows them: %v.", c.newerLost))
	case v.Foreign && v.Share:
		sentences = append(sentences, "The share keeps the catalog's list of files: what was made since is gone.")
	}

	if c.uncertain == 0 {
		return sentences
	}

	return append(sentences,
		fmt.Sprintf("Of the share's files, %d may have bytes of other files, or be corrupt.", c.uncertain),
		"They give I/O errors, and pmsapp share uncertain-files "+v.Name+" will list them.")
}

// proveOwnFiles answers callProveFiles with this node's copy of the tree.
func (b *Backend) proveOwnFiles(ctx context.Context, q proofRequest) (poolmeta.Comparison, error) {
	if err := b.CatchUp(ctx); err != nil {
		return poolmeta.Comparison{}, err
	}

	st, dir := b.Cluster.State(), b.metadataDirOf(q.Pool)
	if dir == nil || st.Trees[q.Volume] == nil {
		return poolmeta.Comparison{}, catalog.ErrNoReplica
	}

	found, err := poolmeta.Compare(dir, st.Volumes[q.Volume], st.Trees[q.Volume])
	if errors.Is(err, replica.ErrClosed) {
		return found, catalog.ErrNoReplica
	}
	if err != nil {
		b.Log.Warn("a replica proves none of its share's files", "volume", st.Volumes[q.Volume].Name, "err", err)
	}

	return found, nil
}

// metadataDirOf returns nil unless this node has the pool open.
func (b *Backend) metadataDirOf(pool ids.Pool) *replica.MetadataDir {
	for _, dir := range b.MetadataDirs() {
		if dir.Pool() == pool {
			return dir
		}
	}

	return nil
}
