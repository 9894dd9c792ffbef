package volumes

import (
	"context"
	"errors"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/health"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/controller"
)

// Clones of clones form a chain. Programs make such chains without knowing it, for example when they restore a
// Kubernetes volume claim from its own snapshot again and again. This file keeps chains short:
// docs/adr/clones.md.

// chainWait is how long a request to clone a volume waits for a flatten, if the volume's chain already has the maximum
// length. It is below the 15 s after which the CSI driver gives up a call.
const chainWait = 10 * time.Second

// isChainFull tells whether the catalog would refuse a clone of the volume because of the length of its chain.
func isChainFull(st *catalog.State, v ids.Volume) bool {
	return st.ChainLength(st.Volumes[v]) >= catalog.MaxChain
}

// mustShorten tells whether a volume that is being cloned must be flattened, to keep its chain short. If the chain has
// the maximum length, the volume must be flattened even if an ancestor is being flattened already, because the
// ancestor's flatten may be waiting for an offline replica.
func mustShorten(st *catalog.State, v catalog.Volume) bool {
	return !v.Flatten && (health.ChainLeft(st, v)+1 >= health.LongChain || isChainFull(st, v.ID))
}

// shortenChain is called after a volume was cloned. If the new clone ends a long chain, its parent (the volume id) is
// flattened in the background.
func (b *Backend) shortenChain(ctx context.Context, id ids.Volume) {
	st := b.Cluster.State()
	v := st.Volumes[id]
	if !mustShorten(st, v) {
		return
	}
	if err := b.flattenParent(ctx, v); err != nil {
		b.Log.Info("a long chain of clones is not shortened until the next clone", "volume", v.Name, "err", err)
	}
}

// awaitShorterChain is called before a volume is cloned. If its chain has the greatest length, it flattens the volume,
// and waits for that. It returns an error if the clone cannot be made now.
func (b *Backend) awaitShorterChain(ctx context.Context, id ids.Volume) error {
	st := b.Cluster.State()
	v := st.Volumes[id]
	if isChainFull(st, id) && mustShorten(st, v) {
		if err := b.flattenParent(ctx, v); err != nil {
			return explainFullChain(v, err)
		}
	}
	if await.Within(ctx, chainWait, func() bool { return !isChainFull(b.Cluster.State(), id) }) {
		return nil
	}
	return api.Errorf(api.ErrNoLeader, "try again later; pmsapp clone list shows how far the copy is",
		"%s is the last of %d clones in a row, and can be cloned when it has copied the data that it shares", v.Name,
		catalog.MaxChain)
}

// explainFullChain explains that a volume with a full chain cannot be cloned, because its flatten could not begin.
func explainFullChain(v catalog.Volume, err error) error {
	var e *api.Error
	if !errors.As(err, &e) {
		return err
	}
	hint := e.Hint
	if refused := (copyRefused{}); errors.As(err, &refused) {
		hint = refused.todo // omit the advice to make a linked clone: that is what was asked for
	}
	return api.Errorf(e, hint, "%s is the last of %d clones in a row, and needs "+
		"data of its own before it is cloned; %s", v.Name, catalog.MaxChain, e.Message)
}

// flattenParent begins to flatten a volume that is cloned, if its pools have enough free space.
func (b *Backend) flattenParent(ctx context.Context, v catalog.Volume) error {
	release, err := b.admitFlatten(ctx, b.WhenServed(ctx, v))
	if err != nil {
		return err
	}
	defer release()
	if err := b.propose(ctx, catalog.Command{Body: catalog.SetFlatten{Volume: v.ID, On: true}}); err != nil {
		return err
	}
	b.Log.Info("a clone is flattened, because it is the last of a long chain and is cloned again", "volume", v.Name)
	// If this fails, flattenLoop finds the request in the catalog.
	_ = b.Controller.FlattenVolume(ctx, controller.FlattenVolume{Volume: v.ID})
	return nil
}
