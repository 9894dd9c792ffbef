package controller

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/pmsapp/pmsapp/internal/catalog"
	"github.com/pmsapp/pmsapp/internal/ids"
	"github.com/pmsapp/pmsapp/replication/peer"
)

// A return is the resync of a replica that has missed nothing. Returns run side by side, and share their commits
// (DESIGN.md, "Replicas that have missed nothing").

const (
	// maxRunningResyncs is how many resyncs may run at once. A replica is not eligible during its resync, so this also
	// limits how many volumes stop if the source dies.
	maxRunningResyncs = 32
	// returnBatchWait is how long a batch waits for the commands of the other returns.
	returnBatchWait = 250 * time.Millisecond
)

// hasMissedNothing tells whether the resync of the replica at p is expected to copy nothing.
func (c *Core) hasMissedNothing(tv *catalog.Volume, p catalog.Place) bool {
	b, _ := tv.StaleReplicaIn(p.Pool)
	kind, rep, _ := c.assessReplica(tv, p)
	isIntact := kind != foreign && uint64(rep.Seq) >= b.MinSeq && peer.ContainsEpoch(c.provenEpochs(p), b.Epoch)

	// Each resync leaves one region active for a while, by its seal.
	return b.Eligible && isIntact && rep.Active <= 1 && !c.snapshots.isRescued(tv, p)
}

// returnsBeside returns how many returns are running, or 0 if the volume has none of them.
func (c *Core) returnsBeside(id ids.Volume) int {
	if c.current == nil || c.current.vols[id] == nil {
		return 0
	}

	for _, rs := range c.current.vols[id].resyncs {
		if rs.isReturn {
			return c.current.returns
		}
	}

	return 0
}

func (r *Controller) returnsBeside(id ids.Volume) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.core.returnsBeside(id)
}

// returnProposer is a catalog.Proposer that commits the commands of returns in batches.
type returnProposer struct {
	catalog.Proposer
	returnsBeside func(ids.Volume) int

	mu   sync.Mutex   // guards next, and the commands of that batch
	next *returnBatch // the batch that takes further commands; nil: there is none
}

// returnBatch has at most one command of each return.
type returnBatch struct {
	commands catalog.Batch
	cancel   context.CancelFunc // ends the context of its proposal
	full     chan struct{}      // closed when each return has a command in it
	done     chan struct{}      // closed when result and err are set
	result   catalog.Result
	err      error
}

// Propose implements catalog.Proposer.
func (p *returnProposer) Propose(ctx context.Context, command catalog.Body) (catalog.Result, error) {
	returns := 0
	add, isAdd := command.(catalog.AddMember)

	if begin, isBegin := command.(catalog.BeginCopy); isBegin {
		returns = p.returnsBeside(begin.Volume)
	} else if isAdd {
		returns = p.returnsBeside(add.Volume)
	}

	if returns <= 1 {
		return p.Proposer.Propose(ctx, command)
	}

	result, err := p.submit(ctx, command, returns)
	switch {
	case err != nil && ctx.Err() != nil:
		return catalog.Result{}, fmt.Errorf("%w: %w", catalog.ErrUnknown, context.Cause(ctx))
	case errors.Is(err, catalog.ErrRejected): // The batch was refused or dropped, and has changed nothing.
		return p.Proposer.Propose(ctx, command)
	case err != nil || !isAdd:
		return result, err
	}

	for _, v := range p.View().Volumes {
		if v.ID == add.Volume && v.Version == add.Version+1 {
			return catalog.Result{Index: result.Index, Version: v.Version, InSync: v.InSync}, nil
		}
	}

	return p.Proposer.Propose(ctx, command) // The set has changed again, and the refusal says how.
}

// submit adds a command to the next batch, and waits for its outcome. The first caller of a batch proposes it.
func (p *returnProposer) submit(ctx context.Context, command catalog.Body, returns int) (catalog.Result, error) {
	var proposing context.Context

	p.mu.Lock()
	if p.next == nil {
		p.next = &returnBatch{full: make(chan struct{}), done: make(chan struct{})}
		proposing, p.next.cancel = context.WithCancel(ctx)
	}

	b := p.next
	b.commands = append(b.commands, command)
	if len(b.commands) >= returns {
		p.next = nil
		close(b.full)
	}
	p.mu.Unlock()

	// No caller leaves before the batch has ended, or its next proposal could overtake this one.
	stop := context.AfterFunc(ctx, b.cancel)
	defer stop()

	if proposing != nil {
		b.result, b.err = p.propose(proposing, b)
		b.cancel()
		close(b.done)
	}
	<-b.done

	return b.result, b.err
}

// propose waits for the other commands of a batch, and proposes it.
func (p *returnProposer) propose(ctx context.Context, b *returnBatch) (catalog.Result, error) {
	select {
	case <-b.full:
	case <-time.After(returnBatchWait):
	case <-ctx.Done():
	}

	p.mu.Lock()
	if p.next == b {
		p.next = nil
	}
	p.mu.Unlock()

	if ctx.Err() != nil {
		return catalog.Result{}, catalog.ErrRejected
	}

	return p.Proposer.Propose(ctx, b.commands)
}
