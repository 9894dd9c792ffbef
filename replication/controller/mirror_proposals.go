package controller

import (
	"context"
	"fmt"
	"sync"

	"github.com/pmsapp/pmsapp/internal/catalog"
)

// mirrorProposer passes the proposals of all mirrors on to the catalog. After a failover, each volume in use ends the
// eligibility of a replica while its hosts wait. So these proposals share their commits (group commit).
type mirrorProposer struct {
	catalog.Proposer
	ends, confirmations *batchQueue
}

func newMirrorProposer(p catalog.Proposer) mirrorProposer {
	return mirrorProposer{
		Proposer: p,
		ends: newBatchQueue(p, func(b *servedBatch) catalog.Body {
			return catalog.EndEligibility{Epoch: b.epoch, Volumes: b.volumes}
		}),
		confirmations: newBatchQueue(p, func(b *servedBatch) catalog.Body {
			return catalog.ConfirmServers{Epoch: b.epoch, Volumes: b.volumes}
		}),
	}
}

// Propose implements catalog.Proposer. Result.Left may also name the volumes of other mirrors.
func (p mirrorProposer) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	switch b := b.(type) {
	case catalog.EndEligibility:
		return p.ends.submit(ctx, b.Epoch, b.Volumes)
	case catalog.ConfirmServers:
		return p.confirmations.submit(ctx, b.Epoch, b.Volumes)
	}

	return p.Proposer.Propose(ctx, b)
}

// openMirrorProposer passes the proposals of one mirror on, until Core has closed it. That mirror may see its sessions
// end before it learns of its own end, and would then remove healthy members.
type openMirrorProposer struct {
	mirrorProposer
	r      *Controller
	mirror *mirrorHandle
}

// Propose implements catalog.Proposer. A closed mirror gets the same answer as if its context had ended.
func (p openMirrorProposer) Propose(ctx context.Context, b catalog.Body) (catalog.Result, error) {
	p.r.mu.Lock()
	isClosed, cause := p.mirror.closed, p.mirror.cause
	p.r.mu.Unlock()

	if isClosed {
		return catalog.Result{}, fmt.Errorf("%w: %w", catalog.ErrUnknown, cause)
	}

	return p.mirrorProposer.Propose(ctx, b)
}

// servedBatch is one command for the volumes of several mirrors.
type servedBatch struct {
	epoch   uint64
	volumes []catalog.ServedSet
	done    chan struct{} // closed when result and err are set
	result  catalog.Result
	err     error
}

// batchQueue proposes one batch at a time, and collects the next one meanwhile.
type batchQueue struct {
	catalog catalog.Proposer
	command func(*servedBatch) catalog.Body
	turn    chan struct{} // has an element while a batch is proposed

	mu   sync.Mutex   // guards next, and the volumes of that batch
	next *servedBatch // the batch that takes further volumes; nil: there is none
}

func newBatchQueue(p catalog.Proposer, command func(*servedBatch) catalog.Body) *batchQueue {
	return &batchQueue{catalog: p, command: command, turn: make(chan struct{}, 1)}
}

// submit adds volumes to a batch that was not proposed yet, and waits for its outcome. The first caller of a batch
// proposes it.
func (q *batchQueue) submit(ctx context.Context, epoch uint64, volumes []catalog.ServedSet) (catalog.Result, error) {
	q.mu.Lock()
	isFirst := q.next == nil || q.next.epoch != epoch
	if isFirst {
		q.next = &servedBatch{epoch: epoch, done: make(chan struct{})}
	}
	b := q.next
	b.volumes = append(b.volumes, volumes...)
	q.mu.Unlock()

	if isFirst {
		b.result, b.err = q.propose(ctx, b)
		close(b.done)

		return b.result, b.err
	}

	select {
	case <-b.done:
		return b.result, b.err
	case <-ctx.Done():
		return catalog.Result{}, fmt.Errorf("%w: %w", catalog.ErrUnknown, context.Cause(ctx))
	}
}

// propose waits until the batch before b is decided, and then proposes b.
func (q *batchQueue) propose(ctx context.Context, b *servedBatch) (catalog.Result, error) {
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
	}

	q.mu.Lock()
	if q.next == b {
		q.next = nil
	}
	q.mu.Unlock()

	if ctx.Err() != nil {
		return catalog.Result{}, fmt.Errorf("%w: %w", catalog.ErrUnknown, context.Cause(ctx))
	}

	return q.catalog.Propose(ctx, q.command(b))
}
