package admin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pmsapp/pmsapp/appliance/api"
	"github.com/pmsapp/pmsapp/appliance/storage/replace"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// MayRemoveNode implements api.Backend.
func (b *Backend) MayRemoveNode(ctx context.Context, name string) error {
	m, err := b.named(name)
	if err != nil {
		return unlessReplaced(b.Cluster.State(), name, err)
	}
	if err := b.mayRemove(ctx, m, false); err != nil {
		return err
	}
	return b.whyNeeded(ctx, m, b.Controller.RemoveNode(m.ID, func() (decided bool, err error) {
		return true, b.Cluster.State().Rehearse(time.Now(), catalog.RemoveNode{Node: m.ID})
	}))
}

// unlessReplaced returns the error for a node that is not found, unless its replacement has removed it. Scripts remove
// a node after they have replaced it.
func unlessReplaced(st *catalog.State, name string, err error) error {
	if replace.WasReplaced(st, name) {
		return nil
	}
	return err
}

// mayRemove returns an error if a node must not be removed. again says that the removal has begun already.
func (b *Backend) mayRemove(ctx context.Context, m catalog.Node, again bool) error {
	if m.ID == b.Cluster.Self() {
		return api.Errorf(api.ErrConflict, "pmsapp leader transfer first", "%s leads", m.Name)
	}
	await.Within(ctx, formerWait, func() bool { return !replicasLeave(b.Cluster.State(), m.ID) })
	if !again {
		if err := mayLoseVote(b.gather(ctx), m.ID); err != nil {
			return err
		}
	}
	return mayGiveUp(findStrays(b.Cluster.State(), b.Controller.Status(), b.Controller.Candidates), m, ids.Pool{})
}

// replicasLeave tells whether replicas of a node are about to leave in-sync sets, because an admin has removed them a
// moment ago. Until then the node cannot be removed. Replicas that move to another node do not count: that may take
// hours.
func replicasLeave(st *catalog.State, n ids.Node) bool {
	return slices.ContainsFunc(st.AllVolumes(), func(v catalog.Volume) bool {
		return catalog.HasNode(v.InSync, n) && slices.ContainsFunc(v.Leaving, func(l catalog.Leave) bool {
			return l.Node == n && l.For.IsZero()
		})
	})
}

// whyNeeded adds to the catalog's refusal to remove a node what the admin can do about it.
func (b *Backend) whyNeeded(ctx context.Context, m catalog.Node, err error) error {
	if !errors.Is(err, catalog.ErrInUse) {
		return err
	}
	return api.Errorf(api.ErrConflict, neededHint(b.Cluster.State(), b.gather(ctx), m),
		"%s is needed: %v", m.Name, err)
}

// MayDeleteVolume implements api.Backend.
func (b *Backend) MayDeleteVolume(_ context.Context, name string, purge, unexport bool) error {
	v, err := b.volumeNamed(name)
	if err != nil {
		return err
	}
	st := b.Cluster.State()
	if !unexport {
		if err := notInUse(st, v); err != nil {
			return err
		}
	}
	return mayDelete(st, v, b.Node.Tunables().Volumes.TrashKeep, purge)
}

// MayPurgeVolume implements api.Backend.
func (b *Backend) MayPurgeVolume(_ context.Context, name string) error {
	st := b.Cluster.State()
	t, err := trashed(st, name, false)
	if err != nil {
		return err
	}
	return st.MayPurge(t, time.Now())
}
