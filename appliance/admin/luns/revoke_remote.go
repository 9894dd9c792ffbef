package luns

import (
	"context"
	"slices"
	"sync"

	"github.com/pmsapp/pmsapp/appliance/base"
	"github.com/pmsapp/pmsapp/appliance/base/subject"
	"github.com/pmsapp/pmsapp/appliance/volumes/lookup"
	"github.com/pmsapp/pmsapp/cluster"
	"github.com/pmsapp/pmsapp/internal/await"
	"github.com/pmsapp/pmsapp/internal/ids"
)

// LockoutMethod asks the serving node to lock hosts out.
const LockoutMethod cluster.Method[lockoutRequest, struct{}] = "keep-out"

// ReadmitMethod asks the serving node to end a lockout.
const ReadmitMethod cluster.Method[readmitRequest, struct{}] = "let-in"

// This file is for a node to which the leader has delegated a volume. The leader asks it to lock hosts out while their
// access is revoked: see revoke.go.

// lockoutRequest asks a node to end the I/O of hosts, and to keep them out until a readmitRequest with this ID comes.
type lockoutRequest struct {
	ID      ids.ID         `json:"ID"`
	Hosts   hostSet        `json:"Party"`
	Service lookup.Service `json:"Service"` // the lockout applies only while this Service is current
}

// readmitRequest says that the hosts of a lockoutRequest may come back. The node first has to apply the state of the
// catalog with this Index.
type readmitRequest struct {
	ID    ids.ID `json:"ID"`
	Index uint64 `json:"Index"`
}

func (b *Backend) registerRevokeRemote(r *subject.Registry) {
	r.AddLoops(b.lockoutLoop())
}

// HandleLockout ends the I/O of the hosts that the leader names, and keeps them out of this node until they are
// readmitted. It returns ErrNotServer if the volume's Service is not the one in the request.
func (b *Backend) HandleLockout(ctx context.Context, o lockoutRequest) (none struct{}, err error) {
	serves := func() bool { return lookup.ServiceOf(b.Cluster.State(), o.Hosts.Volume) == o.Service }
	// This node's copy of the catalog may be a little older than the leader's.
	if !await.Within(ctx, readmitTimeout, serves) {
		return none, lookup.ErrNotServer
	}
	undo, err := b.lockOutLocally(ctx, o.Hosts)
	if err == nil {
		b.lockouts.add(o, undo)
	}
	return none, err
}

// HandleReadmit lifts a lockout at the leader's request. First it waits until this node's catalog has reached the
// requested index, and updates the targets, so that revoked access stays revoked.
func (b *Backend) HandleReadmit(ctx context.Context, o readmitRequest) (none struct{}, err error) {
	if !await.True(ctx, func() bool { return b.Cluster.State().Index >= o.Index }) {
		return none, context.Cause(ctx)
	}
	if err := b.ApplyExports(); err != nil { // only logged: the remaining exports were applied
		b.Log.Warn("not all exports could be made as the catalog has them", "err", err)
	}
	b.lockouts.end(o.ID)
	return none, nil
}

// lockoutLoop readmits the hosts that a remote leader had asked to lock out, as soon as its request is obsolete:
// another leader has taken over, or another node serves the volume. It does nothing while nobody is kept out.
func (b *Backend) lockoutLoop() base.Loop {
	return base.Loop{Name: "kept-out-hosts", Wake: b.lockouts.wake, Step: func(ctx context.Context) error {
		b.lockouts.watch(ctx, func(o lockoutRequest) bool {
			return lookup.ServiceOf(b.Cluster.State(), o.Hosts.Volume) != o.Service
		})
		return nil
	}}
}

// lockouts has the hosts that this node keeps out because a leader has asked for it. Its methods are safe for
// concurrent use.
type lockouts struct {
	mu    sync.Mutex // guards the fields below
	all   []activeLockout
	ended []ids.ID // the newest lockouts that have ended, because their requests may arrive late

	wake chan struct{} // wakes lockoutLoop; buffers one signal
}

type activeLockout struct {
	lockoutRequest
	readmit func()
}

// maxEndedLockouts is the largest length of lockouts.ended.
const maxEndedLockouts = 64

func newLockouts() *lockouts { return &lockouts{wake: make(chan struct{}, 1)} }

// add registers a lockout, and the function readmit that lifts it. If the leader's request to end this lockout has
// already arrived, add calls that function at once.
func (k *lockouts) add(o lockoutRequest, readmit func()) {
	k.mu.Lock()
	hasEnded := slices.Contains(k.ended, o.ID)
	if !hasEnded {
		k.all = append(k.all, activeLockout{o, readmit})
	}
	k.mu.Unlock()
	if hasEnded {
		readmit()
		return
	}
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// end readmits the hosts of a lockout. It remembers the id, so that the lockout is lifted at once if its lockoutRequest
// arrives late.
func (k *lockouts) end(id ids.ID) {
	k.mu.Lock()
	if k.ended = append(k.ended, id); len(k.ended) > maxEndedLockouts {
		k.ended = slices.Delete(k.ended, 0, 1)
	}
	k.mu.Unlock()
	k.release(func(o lockoutRequest) bool { return o.ID == id })
}

// release readmits the hosts whose lockouts have ended, and returns how many lockouts are left.
func (k *lockouts) release(hasEnded func(lockoutRequest) bool) (left int) {
	ended, left := k.removeEnded(hasEnded)
	for _, p := range ended {
		p.readmit()
	}
	return left
}

// removeEnded removes the lockouts that have ended.
func (k *lockouts) removeEnded(hasEnded func(lockoutRequest) bool) (ended []activeLockout, left int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.all = slices.DeleteFunc(k.all, func(p activeLockout) bool {
		if !hasEnded(p.lockoutRequest) {
			return false
		}
		ended = append(ended, p)
		return true
	})
	return ended, len(k.all)
}

// watch releases the lockouts that have ended, until none is left or ctx ends.
func (k *lockouts) watch(ctx context.Context, hasEnded func(lockoutRequest) bool) {
	await.True(ctx, func() bool { return k.release(hasEnded) == 0 })
}
